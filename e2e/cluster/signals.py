"""Turn termination signals into KeyboardInterrupt, without letting them interrupt cleanup."""

from __future__ import annotations

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

TERMINATION_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
"""Sent by Ctrl-C, by `kill`, and when the terminal closes."""


def handle_termination_signals() -> None:
    """Raise KeyboardInterrupt on the first termination signal, and ignore later ones.

    Cleanup takes several seconds, and a second signal must not interrupt it. If SIGHUP is already
    ignored, it stays ignored, to respect `nohup`. SIGINT is handled even if it was ignored, because
    shell scripts start every background job with SIGINT ignored.
    """
    for number in TERMINATION_SIGNALS:
        if number is not signal.SIGHUP or signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _interrupt)


@contextmanager
def signals_blocked() -> Iterator[None]:
    """Block termination signals during the block. Pending signals are delivered afterwards."""
    previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, TERMINATION_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)


def _interrupt(number: int, frame: FrameType | None) -> None:
    for other in TERMINATION_SIGNALS:
        signal.signal(other, signal.SIG_IGN)
    raise KeyboardInterrupt(signal.Signals(number).name)

"""Turn termination signals into KeyboardInterrupt, without letting them interrupt cleanup."""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

TERMINATION_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
"""Sent by Ctrl-C, by `kill`, and when the terminal closes."""

_RETRY_SIGNAL = signal.SIGUSR1
_RETRY_SECONDS = 0.05


def handle_termination_signals() -> None:
    """Raise KeyboardInterrupt on the first termination signal, and ignore later ones.

    Cleanup takes several seconds, and a second signal must not interrupt it. If SIGHUP is already
    ignored, it stays ignored, to respect `nohup`. SIGINT is handled even if it was ignored, because
    shell scripts start every background job with SIGINT ignored.

    Python discards an exception that a finalizer raises, such as the `__del__` of a gRPC channel.
    Such an interrupt is raised again, because the run would otherwise ignore signals forever.
    """
    for number in TERMINATION_SIGNALS:
        if number is not signal.SIGHUP or signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _interrupt)
    report = sys.unraisablehook

    def retry_or_report(unraisable: sys.UnraisableHookArgs) -> None:
        if isinstance(unraisable.exc_value, KeyboardInterrupt):
            _interrupt_later(signal.Signals[str(unraisable.exc_value) or "SIGINT"])
        else:
            report(unraisable)

    sys.unraisablehook = retry_or_report


@contextmanager
def signals_blocked() -> Iterator[None]:
    """Block termination signals during the block. Pending signals are delivered afterwards."""
    previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, (*TERMINATION_SIGNALS, _RETRY_SIGNAL))
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)


def _interrupt(number: int, frame: FrameType | None) -> None:
    for other in TERMINATION_SIGNALS:
        signal.signal(other, signal.SIG_IGN)
    raise KeyboardInterrupt(signal.Signals(number).name)


def _interrupt_later(number: signal.Signals) -> None:
    """Interrupt the main thread after a pause, in which it can leave the finalizer."""
    signal.signal(_RETRY_SIGNAL, lambda _, frame: _interrupt(number, frame))
    arguments = (threading.main_thread().ident, _RETRY_SIGNAL)
    threading.Timer(_RETRY_SECONDS, signal.pthread_kill, arguments).start()

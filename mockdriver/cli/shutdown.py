"""Supervises a server: stops it on a signal, when stdin closes, or when a socket is removed."""

from __future__ import annotations

import contextlib
import logging
import os
import signal
import stat
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NoReturn

from mockdriver.runtime import Runtime, WallRuntime
from mockdriver.server.config import ServerConfig
from mockdriver.server.listening import Listening
from mockdriver.server.runtime_files import remove_own_files

STOP_SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP}
"""The last one comes when the terminal is closed."""

_TOGETHER_SECONDS = 0.5
"""Signals that come so close are one: `timeout` sends its own twice."""

_STDIN = 0
_READ_BYTES = 65536

_log = logging.getLogger("mockdriver")


@contextlib.contextmanager
def blocked_signals() -> Iterator[None]:
    """Leave stop signals pending for sigwait(). Threads started in the block inherit the mask."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def serve_until_stopped(listening: Listening, config: ServerConfig) -> int:
    """Wait for a reason to stop, shut down gracefully, and return the exit code."""
    runtime = WallRuntime()
    wait_for_signal = on_signals(runtime)
    lost: list[Path] = []

    def stop_for_loss(paths: list[Path]) -> None:
        lost.extend(paths)
        _log.error(
            "socket %s was removed or replaced; shutting down because clients can no longer "
            "connect",
            ", ".join(map(str, paths)),
        )
        os.kill(os.getpid(), signal.SIGTERM)

    if config.until_stdin_closes:
        stop_when_stdin_closes(runtime)
    listening.watch(stop_for_loss)
    name = wait_for_signal().name
    _log.info("%s: shutting down with a grace period of %g s", name, config.grace_seconds)
    listening.close(config.grace_seconds)
    _log.info("stopped")
    for number in STOP_SIGNALS:  # A late signal must not change the exit code.
        signal.signal(number, signal.SIG_IGN)
    return 1 if lost else 0


def end_at_once(number: int) -> NoReturn:
    """End the process as a signal does, without what it has made for others to find."""
    remove_own_files()
    os._exit(128 + number)


def on_signals(runtime: Runtime) -> Callable[[], signal.Signals]:
    """Return a function that waits for the first signal; the second one ends the process at once.

    They are read on a thread, which may take its time and locks; a handler must not.
    """
    came: list[signal.Signals] = []
    stopping = runtime.event()

    def read() -> None:
        came.append(signal.Signals(signal.sigwait(STOP_SIGNALS)))
        stopping.set()
        while signal.sigpending() & STOP_SIGNALS:
            signal.sigwait(STOP_SIGNALS)
        again_from = runtime.now() + _TOGETHER_SECONDS
        number = signal.sigwait(STOP_SIGNALS)
        while runtime.now() < again_from:
            number = signal.sigwait(STOP_SIGNALS)
        end_at_once(number)

    def wait() -> signal.Signals:
        runtime.wait(stopping)
        return came[0]

    runtime.start(read, "signals")
    return wait


def stop_when_stdin_closes(runtime: Runtime) -> None:
    """Send this process SIGTERM, from another thread, at the end of standard input.

    What is written there is thrown away. The end comes too when the writer is killed, which no
    other signal of a parent's death tells on every system; Linux's own comes when the thread that
    started us ends.

    Only a pipe or a socket can be held open by somebody. A shell gives a job in the background
    /dev/null, which is at its end at once; a terminal says by SIGHUP that it is closed.
    """
    if not _is_held_open():
        _log.warning("ignoring --until-stdin-closes because standard input is not a pipe")
        return

    def read_to_the_end() -> None:
        # Not sys.stdin: its lock, held by a thread that reads, would disturb Python's end.
        with contextlib.suppress(OSError):
            while os.read(_STDIN, _READ_BYTES):
                pass
        _log.info("standard input is closed")
        os.kill(os.getpid(), signal.SIGTERM)

    runtime.start(read_to_the_end, "stdin-watch")


def _is_held_open() -> bool:
    try:
        mode = os.fstat(_STDIN).st_mode
    except OSError:
        return False
    return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)

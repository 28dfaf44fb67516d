"""Stops a command on a signal, and a server also when stdin closes or a socket is removed."""

from __future__ import annotations

import contextlib
import logging
import os
import signal
import stat
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from mockdriver.runtime import Runtime, WallRuntime
from mockdriver.server.runtime_files import remove_runtime_files

if TYPE_CHECKING:  # Commands that only handle signals need not import the server.
    from mockdriver.server.config import ServerConfig
    from mockdriver.server.listening import Listening

STOP_SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP}
"""The signals that stop a server. SIGHUP is included because closing the terminal sends it."""

DEBOUNCE_SECONDS = 0.5
"""Signals within this interval count as one, because timeout(1) sends its signal twice."""

_STDIN = 0
_READ_BYTES = 65536

_log = logging.getLogger("mockdriver")


def _heeded(numbers: Iterable[int]) -> set[int]:
    """Return the signals to handle. nohup(1) ignores SIGHUP, and then it must stay ignored."""
    under_nohup = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
    return {number for number in numbers if not (under_nohup and number == signal.SIGHUP)}


@contextlib.contextmanager
def blocked_signals() -> Iterator[None]:
    """Block the stop signals, so that they stay pending until `on_signals` calls sigwait().

    Threads that start inside the `with` block inherit the signal mask.
    """
    previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, _heeded(STOP_SIGNALS))
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)


@contextlib.contextmanager
def handling_signals(
    callback: Callable[[int], object], numbers: Iterable[int] = STOP_SIGNALS
) -> Iterator[None]:
    """Pass each signal's number to `callback` in the main thread, until the block ends."""
    previous = {
        n: signal.signal(n, lambda number, frame: callback(number)) for n in _heeded(numbers)
    }
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def interrupt_on_signals() -> contextlib.AbstractContextManager[None]:
    """Make SIGTERM and SIGHUP raise KeyboardInterrupt, as Ctrl-C does.

    Only the first signal does. timeout(1) sends two, and the second would interrupt the cleanup.
    """
    received: list[int] = []

    def interrupt(number: int) -> None:
        received.append(number)
        if len(received) == 1:
            raise KeyboardInterrupt

    return handling_signals(interrupt, (signal.SIGTERM, signal.SIGHUP))


@contextlib.contextmanager
def exit_on_ctrl_c() -> Iterator[None]:
    """Make Ctrl-C exit immediately, wherever it would raise KeyboardInterrupt.

    If that exception interrupts gRPC while it starts a stream, closing the channel blocks forever.
    """
    with contextlib.ExitStack() as stack:
        if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
            with contextlib.suppress(ValueError):  # Only the main thread handles signals.
                stack.enter_context(handling_signals(exit_immediately, [signal.SIGINT]))
        yield


def serve_until_stopped(listening: Listening, config: ServerConfig) -> int:
    """Wait for a reason to stop, shut down gracefully, and return the exit code."""
    runtime = WallRuntime()
    wait_for_signal = on_signals(runtime)
    lost: list[Path] = []
    reasons: list[str] = []

    def stop(reason: str) -> None:
        reasons.append(reason)
        _terminate()

    def stop_on_lost_sockets(paths: list[Path]) -> None:
        lost.extend(paths)
        _log.error(
            "socket %s was removed or replaced; shutting down because clients can no longer "
            "connect",
            ", ".join(map(str, paths)),
        )
        stop("a socket is lost")

    if config.until_stdin_closes:
        stop_when_stdin_closes(runtime, stop)
    listening.watch(stop_on_lost_sockets)
    reasons.append(wait_for_signal().name)
    _log.info("%s: shutting down with a grace period of %g s", reasons[0], config.grace_seconds)
    listening.close(config.grace_seconds)
    _log.info("stopped")
    for number in STOP_SIGNALS:  # A late signal must not change the exit code.
        signal.signal(number, signal.SIG_IGN)
    return 1 if lost else 0


def exit_immediately(number: int) -> NoReturn:
    """Remove the runtime files and exit with the conventional code for signal `number`."""
    remove_runtime_files()
    os._exit(128 + number)


def on_signals(runtime: Runtime) -> Callable[[], signal.Signals]:
    """Return a function that waits for the first stop signal. A second signal exits immediately.

    A dedicated thread receives the signals, because a signal handler cannot safely block or take
    locks.
    """
    received: list[signal.Signals] = []
    stopping = runtime.event()
    numbers = _heeded(STOP_SIGNALS)

    def read() -> None:
        received.append(signal.Signals(signal.sigwait(numbers)))
        stopping.set()
        while signal.sigpending() & numbers:
            signal.sigwait(numbers)
        debounce_end = runtime.now() + DEBOUNCE_SECONDS
        number = signal.sigwait(numbers)
        while runtime.now() < debounce_end:
            number = signal.sigwait(numbers)
        exit_immediately(number)

    def wait() -> signal.Signals:
        runtime.wait(stopping)
        return received[0]

    runtime.start(read, "signals")
    return wait


def _terminate() -> None:
    os.kill(os.getpid(), signal.SIGTERM)


def stop_when_stdin_closes(runtime: Runtime, stop: Callable[[str], None] | None = None) -> None:
    """Start a thread that calls `stop` with the reason when standard input reaches EOF.

    Without `stop`, the thread sends SIGTERM to this process.

    The input is discarded. EOF also arrives when the writer is killed, so this detects the parent's
    death portably. The alternative, PR_SET_PDEATHSIG, is Linux-only, and fires as soon as the
    thread that started this process exits, even if the parent process is still running.

    Nothing is watched unless standard input is a pipe or a socket. A shell gives a background job
    /dev/null, which is always at EOF and would stop the server at once. A terminal needs no
    watching, because closing it sends SIGHUP.
    """
    if not _stdin_is_pipe_or_socket():
        _log.warning("ignoring --until-stdin-closes because standard input is not a pipe")
        return

    def read_until_eof() -> None:
        # Avoid sys.stdin: a blocked reader holds its lock, which breaks interpreter shutdown.
        with contextlib.suppress(OSError):
            while os.read(_STDIN, _READ_BYTES):
                pass
        if stop is None:
            _terminate()
        else:
            stop("standard input is closed")

    runtime.start(read_until_eof, "stdin-watch")


def _stdin_is_pipe_or_socket() -> bool:
    try:
        mode = os.fstat(_STDIN).st_mode
    except OSError:
        return False
    return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)

"""Ends the processes and removes the directories of a run, even if `explore` is killed.

Each has a guard, which is a shell that reads a pipe from `explore`. If the pipe closes before a
line arrives, `explore` is gone, and the guard runs this module as a program. A waiting shell costs
about a millisecond, so a run that ends normally never pays for starting Python.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

from mockdriver.mounts.private_directory import private_directory, remove_private_directory
from mockdriver.runtime import WallRuntime

GRACE_SECONDS = 2.0
"""How long processes have between SIGTERM and SIGKILL."""

_PROC = Path("/proc")
_POLL_SECONDS = 0.01
_REMOVAL_ATTEMPTS = 3


@contextmanager
def owned_session(leader: subprocess.Popen[bytes]) -> Iterator[None]:
    """End every process in the session of `leader` when the block exits."""
    with ExitStack() as stack:
        try:
            stack.enter_context(_guard("session", str(leader.pid)))
            yield
        finally:
            _end_session(leader.pid)
            leader.wait()


@contextmanager
def owned_directory(parent: str | None = None) -> Iterator[Path]:
    """Yield a temporary directory. It is kept, with a warning, if a mount remains inside it."""
    with ExitStack() as guard, private_directory("explore-", parent) as directory:
        guard.enter_context(removed_if_killed(directory))
        yield directory


def removed_if_killed(directory: Path) -> AbstractContextManager[None]:
    """Remove a temporary directory if this process is killed before the block exits."""
    return _guard("directory", str(directory))


@contextmanager
def _guard(kind: str, value: str) -> Iterator[None]:
    cleanup = [sys.executable, "-P", "-m", __name__, kind, value]
    guard = subprocess.Popen(  # noqa: S603 - our own program
        ["/bin/sh", "-c", 'read -r line || exec "$@"', "mockdriver-guard", *cleanup],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,  # It must survive a signal to the process group of `explore`.
    )
    try:
        yield
    finally:
        guard.communicate(b"done\n")


def _end_session(session: int) -> None:
    """Send SIGTERM to a session's processes, and SIGKILL to those that outlast the grace period.

    Signaling the process group is not enough: timeout(1) and shells with job control start others.
    """
    if _signal(session, signal.SIGTERM) and not _wait_until(lambda: not _members(session)):
        # Repeat the signal, because a process can fork after it was listed.
        _wait_until(lambda: not _signal(session, signal.SIGKILL))


def _signal(session: int, number: int) -> bool:
    """Signal the processes of a session, and return whether it had any."""
    members = _members(session)
    for pid in members:
        with suppress(ProcessLookupError, PermissionError):
            os.kill(pid, number)
    return bool(members)


def _members(session: int) -> list[int]:
    """Return the processes of a session, except zombies.

    A chroot without /proc cannot list processes. The result is then the leader's process group, as
    the negative ID that kill(2) accepts.
    """
    with suppress(OSError, subprocess.CalledProcessError):
        has_proc = (_PROC / str(os.getpid()) / "stat").exists()
        return _members_from_proc(session) if has_proc else _members_from_ps(session)
    try:
        os.killpg(session, 0)
    except OSError:
        return []
    return [-session]


def _members_from_proc(session: int) -> list[int]:
    members = []
    for pid in (int(name) for name in os.listdir(_PROC) if name.isdecimal()):  # noqa: PTH208 - a Path for each process is slow
        with suppress(OSError):  # The process has exited.
            if os.getsid(pid) == session:
                # The state follows the program's name, which is in parentheses.
                after_name = (_PROC / str(pid) / "stat").read_bytes().rpartition(b") ")[2]
                if not after_name.startswith(b"Z"):
                    members.append(pid)
    return members


def _members_from_ps(session: int) -> list[int]:
    command = ["ps", "-A", "-o", "pid=", "-o", "stat="]
    table = subprocess.check_output(command, stderr=subprocess.DEVNULL, text=True)  # noqa: S603
    members = []
    for pid, state in map(str.split, table.splitlines()):
        with suppress(OSError):  # The process has exited.
            if os.getsid(int(pid)) == session and not state.startswith("Z"):
                members.append(int(pid))
    return members


def _wait_until(condition: Callable[[], bool]) -> bool:
    """Wait for at most the grace period, and return whether the condition is met."""
    clock = WallRuntime()
    deadline = clock.now() + GRACE_SECONDS
    while not condition():
        if clock.now() >= deadline:
            return False
        clock.wait(clock.event(), clock.now() + _POLL_SECONDS)
    return True


def _remove_abandoned(directory: Path) -> None:
    """Remove a directory after the other guards have ended the processes that use it.

    A mount in a run's directory prevents that until the guard of the driver has unmounted it.
    """
    clock = WallRuntime()
    for _ in range(_REMOVAL_ATTEMPTS):
        clock.wait(clock.event(), clock.now() + 2 * GRACE_SECONDS)
        if remove_private_directory(directory):
            return


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["session", leader_pid]:
            _end_session(int(leader_pid))
        case ["directory", path]:
            _remove_abandoned(Path(path))

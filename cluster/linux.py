"""Linux system calls that the Python 3.11 standard library does not wrap."""

from __future__ import annotations

import ctypes
import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

CLONE_NEWNS = 0x00020000
CLONE_NEWUTS = 0x04000000
CLONE_NEWIPC = 0x08000000
CLONE_NEWPID = 0x20000000
CLONE_NEWNET = 0x40000000

_PR_SET_PDEATHSIG = 1

_libc = ctypes.CDLL(None, use_errno=True)


def unshare(flags: int) -> None:
    """Move this thread and its future children to new namespaces. Raises PermissionError."""
    _check(_libc.unshare(flags))


@contextmanager
def network_of(process: int) -> Iterator[None]:
    """Switch this thread to the network namespace of another process during the block."""
    with (
        Path("/proc/thread-self/ns/net").open("rb") as own,
        Path(f"/proc/{process}/ns/net").open("rb") as other,
    ):
        _check(_libc.setns(other.fileno(), CLONE_NEWNET))
        try:
            yield
        finally:
            _check(_libc.setns(own.fileno(), CLONE_NEWNET))


def has_own_network(process: int) -> bool:
    """Return whether a process is in a different network namespace than this process."""
    return Path(f"/proc/{process}/ns/net").readlink() != Path("/proc/self/ns/net").readlink()


def exit_with_parent() -> None:
    """Make the kernel kill this process when the thread that started it exits."""
    _check(_libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL))


def _check(result: int) -> None:
    if result != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))

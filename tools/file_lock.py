"""A cross-process lock that serializes concurrent installations.

Standard library only.
"""

from __future__ import annotations

import fcntl
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from tools.bootstrap import CACHE


@contextmanager
def file_lock(subject: str) -> Iterator[None]:
    """Hold the exclusive lock named `subject` during the block, waiting for it if necessary."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{subject}.lock").open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"{subject}: waiting for another process to finish", file=sys.stderr)
            fcntl.flock(file, fcntl.LOCK_EX)  # released on close, even after a crash
        yield

"""Flags and cleanup for file descriptors. It imports no driver code, as the fixtures use it."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager

O_PATH = getattr(os, "O_PATH", 0o10000000 if sys.platform == "linux" else os.O_RDONLY)
"""Only Linux has this flag, and some of conda's Pythons lack its name."""


@contextmanager
def closing(fd: int) -> Iterator[int]:
    """Close a file descriptor after the block."""
    try:
        yield fd
    finally:
        os.close(fd)

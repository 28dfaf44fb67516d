"""Closes file descriptors. The fixtures import this module, so it imports nothing of the driver."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def closing(fd: int) -> Iterator[int]:
    """Close a file descriptor after the block."""
    try:
        yield fd
    finally:
        os.close(fd)

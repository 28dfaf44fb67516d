"""Recursively removes a directory whose contents are untrusted."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterator
from itertools import count

MOVED_PREFIX = ".removed-"
"""The name prefix of the entries that an interrupted removal leaves behind."""

_OPEN = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


def remove_directory(name: bytes, *, parent_fd: int | None) -> None:
    """Remove a directory and its contents from an open parent. Raises OSError.

    Symlinks are removed but never followed. The entries of each subdirectory are first moved to the
    top level, so that even thousands of levels need neither recursion nor a descriptor per level.

    Mounts are left untouched. The kernel refuses to move an entry out of a mount, even a bind mount
    of the same file system, and refuses to remove a mount point even before it is empty.
    """
    try:
        os.rmdir(name, dir_fd=parent_fd)
    except OSError as error:
        if error.errno not in {errno.ENOTEMPTY, errno.EEXIST}:
            raise
    else:
        return
    fd = os.open(name, _OPEN, dir_fd=parent_fd)
    try:
        free_names = (f"{MOVED_PREFIX}{number}".encode() for number in count())
        while entries := os.listdir(fd):  # noqa: PTH208 - pathlib has no open directories
            for entry in entries:
                _remove(os.fsencode(entry), fd, free_names)
    finally:
        os.close(fd)
    os.rmdir(name, dir_fd=parent_fd)


def _remove(name: bytes, fd: int, free_names: Iterator[bytes]) -> None:
    """Remove one entry of the directory `fd`. A subdirectory's entries move to `fd` first."""
    try:
        os.unlink(name, dir_fd=fd)
    except (IsADirectoryError, PermissionError) as error:  # EISDIR on Linux, EPERM in POSIX.
        try:
            inner_fd = os.open(name, _OPEN, dir_fd=fd)
        except NotADirectoryError:
            raise error from None
        try:
            for entry in os.listdir(inner_fd):  # noqa: PTH208 - pathlib has no open directories
                _move_up(os.fsencode(entry), inner_fd, fd, free_names)
        finally:
            os.close(inner_fd)
        os.rmdir(name, dir_fd=fd)


def _move_up(name: bytes, from_fd: int, to_fd: int, free_names: Iterator[bytes]) -> None:
    for free in free_names:
        try:
            os.stat(free, dir_fd=to_fd, follow_symlinks=False)
        except FileNotFoundError:
            os.rename(name, free, src_dir_fd=from_fd, dst_dir_fd=to_fd)
            return

"""Validates and opens the paths in requests without following symlinks.

These paths are untrusted: a directory can be replaced with a symlink between check and use. Each
component is therefore opened relative to the previous one, and the last component is used relative
to its open parent. Names are encoded as UTF-8, as in CSI, regardless of the locale.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from mockdriver.deprecated import forward_names
from mockdriver.message_text import single_quoted
from mockdriver.mounts.file_descriptors import O_PATH
from mockdriver.request_errors import InvalidField, PathInTheWay

forward_names(globals())

NAME_BYTES = 255
"""The maximum length of a path component on Linux."""

# With O_PATH, search permission on a directory is enough. Other platforms also need read access.
_WALK = O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


class PathEntry(NamedTuple):
    """The last component of a path, with a descriptor for its parent directory."""

    parent_fd: int
    name: bytes
    path: str

    def lstat(self) -> os.stat_result | None:
        """Return the entry's status without following a symlink, or None if it does not exist."""
        try:
            return os.stat(self.name, dir_fd=self.parent_fd, follow_symlinks=False)
        except FileNotFoundError:
            return None


def validate(field: str, path: str) -> str:
    """Return the normalized path.

    Raises InvalidField if the path is relative or the root, or if it contains `..`, a NUL byte or
    a component that is too long.
    """
    if not path.startswith("/"):
        raise InvalidField(field, f"must be an absolute path, got {single_quoted(path)}")
    if "\0" in path:
        raise InvalidField(field, f"must not contain a NUL byte, got {single_quoted(path)}")
    names = _names(path)
    if ".." in names:
        raise InvalidField(field, f"must not contain '..', got {single_quoted(path)}")
    if not names:
        raise InvalidField(field, f"must not be the root directory, got {single_quoted(path)}")
    for name in names:
        if len(name.encode()) > NAME_BYTES:
            raise InvalidField(
                field,
                f"a path component must be at most {NAME_BYTES} bytes, got {single_quoted(name)}",
            )
    return normalize(path)


def normalize(path: str) -> str:
    """Remove `//`, `/./` and a trailing slash from an absolute path. Relative paths are kept."""
    return "/" + "/".join(_names(path)) if path.startswith("/") else path


@contextmanager
def opened(field: str, path: str, *, create_parents: bool = False) -> Iterator[PathEntry]:
    """Open the parent directory of a validated path for the duration of the block.

    Raises InvalidField if a parent is a symlink. Raises PathInTheWay if a parent is missing, not a
    directory or inaccessible, and for any OSError in the block.
    """
    *directories, name = _names(path)
    try:
        fd = os.open("/", _WALK)
        try:
            walked = ""
            for directory in directories:
                walked += f"/{directory}"
                if create_parents:
                    create_directory(directory.encode(), fd)
                fd = _enter(field, walked, directory.encode(), fd)
            yield PathEntry(fd, name.encode(), path)
        finally:
            os.close(fd)
    except OSError as error:
        raise PathInTheWay(
            field, f"{single_quoted(path)} cannot be used: {_reason(error)}"
        ) from None


def create_directory(name: bytes, parent_fd: int) -> None:
    with suppress(FileExistsError):
        os.mkdir(name, 0o750, dir_fd=parent_fd)


def missing_directory(field: str, path: str) -> PathInTheWay:
    return PathInTheWay(
        field,
        f"the directory {single_quoted(path)} does not exist; create it, or set "
        "driver.create_missing_directories: true in the scenario",
        missing=True,
    )


def is_link(status: os.stat_result) -> bool:
    return stat.S_ISLNK(status.st_mode)


def _names(path: str) -> list[str]:
    return [name for name in path.split("/") if name not in ("", ".")]


def _enter(field: str, walked: str, directory: bytes, fd: int) -> int:
    """Open a subdirectory of `fd`. On success, close `fd`."""
    try:
        entered = os.open(directory, _WALK, dir_fd=fd)
    except FileNotFoundError:
        raise missing_directory(field, walked) from None
    except OSError as error:
        if error.errno not in (errno.ELOOP, errno.ENOTDIR):
            raise PathInTheWay(
                field, f"the directory {single_quoted(walked)} cannot be used: {_reason(error)}"
            ) from None
        if is_link(os.stat(directory, dir_fd=fd, follow_symlinks=False)):
            raise InvalidField(
                field,
                f"{single_quoted(walked)} is a symbolic link; to allow it, set "
                "driver.follow_symlinks: true in the scenario",
            ) from None
        raise PathInTheWay(
            field, f"{single_quoted(walked)} is not a directory", missing=True
        ) from None
    os.close(fd)
    return entered


def _reason(error: OSError) -> str:
    return os.strerror(error.errno or errno.EIO)

"""Files that a server creates for its clients and removes on exit."""

from __future__ import annotations

import contextlib
import json
import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

from mockdriver.endpoint import EndpointError
from mockdriver.message_text import single_quoted

MAX_READY_FILE_BYTES = 1024 * 1024
"""An existing file at --ready-file that is larger than this is not a ready file. It is never read
or replaced."""


class Removable(Protocol):
    def remove(self) -> None: ...


REMOVE_ON_EXIT: set[Removable] = set()
"""The files and directories to remove on exit, even if graceful shutdown is skipped."""


class RuntimeFile:
    """A file that this process created, such as a socket, and removes on exit."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._identity = _identity(path)
        REMOVE_ON_EXIT.add(self)

    def exists(self) -> bool:
        """Return whether the path still refers to the same file."""
        return _identity(self._path) == self._identity

    def remove(self) -> None:
        """Remove the file, unless another process has replaced it."""
        REMOVE_ON_EXIT.discard(self)
        if self._identity is not None and self.exists():
            with contextlib.suppress(OSError):
                self._path.unlink()


def remove_runtime_files() -> None:
    for file in tuple(REMOVE_ON_EXIT):
        file.remove()


class AnnouncedFile:
    """A JSON file that exists while the server's sockets are serving."""

    def __init__(self, path: Path, contents: object, name: str) -> None:
        """`name` identifies the file in error messages, usually by its option."""
        self._path = path
        self._contents = contents
        self._name = name
        self._file: RuntimeFile | None = None

    def open(self) -> None:
        """Write the file atomically. Raises EndpointError."""
        temporary = self._path.with_name(f".{self._path.name}.{os.getpid()}")
        try:
            # Unlink and create exclusively, so that a symlink at this path is not followed.
            temporary.unlink(missing_ok=True)
            with temporary.open("x", encoding="utf-8") as file:
                file.write(json.dumps(self._contents, indent=1) + "\n")
            temporary.replace(self._path)
        except OSError as error:
            with contextlib.suppress(OSError):
                temporary.unlink()
            raise EndpointError(f"{self._name} cannot be written: {error.strerror}") from None
        self._file = RuntimeFile(self._path)

    def close(self) -> None:
        if self._file is not None:
            self._file.remove()

    def maintain(self) -> None:
        """Do not recreate the file: a client may remove it after reading it."""


def _identity(path: Path) -> tuple[int, int] | None:
    try:
        status = os.lstat(path)
    except OSError:
        return None
    return status.st_dev, status.st_ino


class ReadyFile(AnnouncedFile):
    """The file at --ready-file, which tells clients that the server is serving.

    A file left by a dead server is removed at startup, so that a waiting client does not mistake it
    for this server's.
    """

    def __init__(self, path: Path, contents: Mapping[str, Any]) -> None:
        """Check the path and remove a stale ready file. Raises EndpointError."""
        # Use an absolute path, because the working directory may change before removal.
        path = Path(os.path.abspath(path))  # noqa: PTH100 - Path.absolute() keeps `..`
        super().__init__(path, contents, f"--ready-file {single_quoted(str(path))}:")
        problem = _prepare_path(path)
        if problem is not None:
            raise EndpointError(f"{self._name} {problem}")


def _prepare_path(path: Path) -> str | None:
    """Remove a stale ready file. Return the reason if the path is unusable, or else None."""
    if not path.parent.is_dir():
        return f"cannot find the directory {str(path.parent)!r}; create it first"
    if not os.access(path.parent, os.W_OK | os.X_OK):
        return f"this user cannot write to the directory {str(path.parent)!r}"
    try:
        previous = _read_previous(path)
        # Keep a running server's file until this server is ready, because startup may still fail.
        if previous is not None and not _is_running(previous.get("pid")):
            path.unlink(missing_ok=True)
    except ValueError:
        return "the path exists and is not a ready file; remove it or choose another path"
    except OSError as error:
        return f"cannot be used: {error.strerror}"
    return None


def _read_previous(path: Path) -> Mapping[str, Any] | None:
    """Return the contents of an existing ready file, or None if there is no file.

    An empty file, such as `mktemp` creates, gives an empty dict. Raises ValueError for any other
    kind of file.
    """
    try:
        status = os.lstat(path)
    except FileNotFoundError:
        return None
    if not stat.S_ISREG(status.st_mode) or status.st_size > MAX_READY_FILE_BYTES:
        raise ValueError(path)
    if status.st_size == 0:
        return {}
    previous = json.loads(path.read_text(encoding="utf-8"))
    if not isinstance(previous, dict) or not {"pid", "version", "driver_name"} <= previous.keys():
        raise ValueError(path)
    return previous


def _is_running(pid: object) -> bool:
    """Return whether another process has this PID."""
    if not isinstance(pid, int) or pid <= 0 or pid == os.getpid():
        return False
    try:
        os.kill(pid, 0)
    except (ProcessLookupError, OverflowError):
        return False
    except PermissionError:
        pass
    return True

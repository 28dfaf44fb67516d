"""Files that a server makes for others to find, and removes when it ends."""

from __future__ import annotations

import contextlib
import json
import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

from mockdriver.cloud.errors import quoted
from mockdriver.endpoint import EndpointError

MAX_FORMER_BYTES = 1024 * 1024
"""A ready file has less than this, so what is larger is somebody else's."""


class Own(Protocol):
    def remove(self) -> None: ...


THERE: set[Own] = set()
"""What goes away with the process, also when that ends at once."""


class OwnFile:
    """A file that a server has made, a socket for one; it goes away with the server."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._identity = _identity(path)
        THERE.add(self)

    def is_there(self) -> bool:
        """Tell whether the file is still at its path, and no other one in its place."""
        return _identity(self._path) == self._identity

    def remove(self) -> None:
        """Remove the file, unless another process has put its own in the place."""
        THERE.discard(self)
        if self._identity is not None and self.is_there():
            with contextlib.suppress(OSError):
                self._path.unlink()


def remove_own_files() -> None:
    for file in tuple(THERE):
        file.remove()


class AnnouncedFile:
    """A file of JSON that is there from `open`, when all sockets answer, to `close`."""

    def __init__(self, path: Path, contents: object, name: str) -> None:
        """`name` is what a mistake calls the file: the option that it comes from."""
        self._path = path
        self._contents = contents
        self._name = name
        self._file: OwnFile | None = None

    def open(self) -> None:
        """Write the file so that readers find all of it or none; raises EndpointError."""
        draft = self._path.with_name(f".{self._path.name}.{os.getpid()}")
        try:
            # Made anew, so that no link that somebody has put there is followed.
            draft.unlink(missing_ok=True)
            with draft.open("x", encoding="utf-8") as file:
                file.write(json.dumps(self._contents, indent=1) + "\n")
            draft.replace(self._path)
        except OSError as error:
            with contextlib.suppress(OSError):
                draft.unlink()
            raise EndpointError(f"{self._name} cannot be written: {error.strerror}") from None
        self._file = OwnFile(self._path)

    def close(self) -> None:
        if self._file is not None:
            self._file.remove()

    def look(self) -> None:
        """Do nothing: who has read the file may remove it."""


def _identity(path: Path) -> tuple[int, int] | None:
    try:
        found = os.lstat(path)
    except OSError:
        return None
    return found.st_dev, found.st_ino


class ReadyFile(AnnouncedFile):
    """What an earlier server has left there is removed at once: who waits must not read it."""

    def __init__(self, path: Path, contents: Mapping[str, Any]) -> None:
        """Make way for the file; raises EndpointError."""
        # An absolute path: whoever removes it later may be in another folder.
        path = Path(os.path.abspath(path))  # noqa: PTH100 - Path.absolute() keeps `..`
        super().__init__(path, contents, f"--ready-file {quoted(str(path))}:")
        problem = _make_way(path)
        if problem is not None:
            raise EndpointError(f"{self._name} {problem}")


def _make_way(path: Path) -> str | None:
    """Remove what a server that runs no more has left; return why the file cannot be there."""
    if not path.parent.is_dir():
        return f"cannot find the directory {str(path.parent)!r}; create it first"
    if not os.access(path.parent, os.W_OK | os.X_OK):
        return f"this user cannot write to the directory {str(path.parent)!r}"
    try:
        former = _former(path)
        # That of a server which runs is let be until this one is ready: it may never be.
        if former is not None and not _runs(former.get("pid")):
            path.unlink(missing_ok=True)
    except ValueError:
        return "the path exists and is not a ready file; remove it or choose another path"
    except OSError as error:
        return f"cannot be used: {error.strerror}"
    return None


def _former(path: Path) -> Mapping[str, Any] | None:
    """Return what an earlier server has written there, or None if there is no file.

    An empty file, as `mktemp` makes it, says nothing. Raises ValueError for something else.
    """
    try:
        found = os.lstat(path)
    except FileNotFoundError:
        return None
    if not stat.S_ISREG(found.st_mode) or found.st_size > MAX_FORMER_BYTES:
        raise ValueError(path)
    if found.st_size == 0:
        return {}
    former = json.loads(path.read_text(encoding="utf-8"))
    if not isinstance(former, dict) or not {"pid", "version", "driver_name"} <= former.keys():
        raise ValueError(path)
    return former


def _runs(pid: object) -> bool:
    """Tell whether another process has this pid."""
    if not isinstance(pid, int) or pid <= 0 or pid == os.getpid():
        return False
    try:
        os.kill(pid, 0)
    except (ProcessLookupError, OverflowError):
        return False
    except PermissionError:
        pass
    return True

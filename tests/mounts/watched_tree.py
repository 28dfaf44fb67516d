"""Captures the state of a directory tree, so that tests can detect any change in it."""

from __future__ import annotations

import os
import stat
from pathlib import Path

State = dict[str, tuple[object, ...]]


def state_of(root: Path) -> State:
    """Return the mode, inode and content of every entry by path, without following symlinks."""
    state: State = {}
    for directory, directories, files in os.walk(root):
        for name in (*directories, *files):
            path = Path(directory, name)
            status = path.lstat()
            state[str(path)] = (
                stat.filemode(status.st_mode),
                status.st_ino,
                _content(path, status.st_mode),
            )
    return state


def _content(path: Path, mode: int) -> object:
    if stat.S_ISLNK(mode):
        return path.readlink()
    return path.read_bytes() if stat.S_ISREG(mode) else None


def canaries(root: Path) -> Path:
    """Create and return a directory of files and symlinks that the driver must not change."""
    directory = root / "canaries"
    (directory / "full" / "deep").mkdir(parents=True)
    (directory / "empty").mkdir()
    (directory / "full" / "deep" / "bird").write_text("sings")
    (directory / "bird").write_text("sings")
    (directory / "nothing-in-it").touch()
    (directory / "to-the-full").symlink_to(directory / "full")
    (directory / "to-a-bird").symlink_to("bird")
    (directory / "to-nowhere").symlink_to("no-such")
    return directory

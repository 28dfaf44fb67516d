"""Mounts that only this run's programs see, and that end with them, however that happens."""

from __future__ import annotations

import subprocess
from functools import cache
from pathlib import Path

from e2e.cluster import linux


@cache  # a second cluster in this process uses the same namespace
def have_our_own() -> None:
    """Let no mount that we make be seen elsewhere on this machine; raises PermissionError."""
    linux.unshare(linux.CLONE_NEWNS)
    _mount("--make-rprivate", "/")


def share(folder: Path) -> None:
    """Let what one of our programs mounts in `folder` be seen by all of them."""
    _mount("--bind", str(folder), str(folder))
    _mount("--make-shared", str(folder))


def drop(folder: Path) -> None:
    """Take everything away that is mounted in a folder that was shared."""
    subprocess.run(["umount", "--lazy", str(folder)], check=True)  # noqa: S603, S607


def _mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)  # noqa: S603, S607

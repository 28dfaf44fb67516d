"""Keep a run's mounts in a private mount namespace, which disappears with its processes."""

from __future__ import annotations

import subprocess
from functools import cache
from pathlib import Path

from e2e.cluster import linux


@cache  # a second cluster in this process uses the same namespace
def enter_private_namespace() -> None:
    """Enter a mount namespace that does not propagate to the host. Raises PermissionError."""
    linux.unshare(linux.CLONE_NEWNS)
    _mount("--make-rprivate", "/")


def share(directory: Path) -> None:
    """Propagate mounts below `directory` to all processes of this run."""
    _mount("--bind", str(directory), str(directory))
    _mount("--make-shared", str(directory))


def unmount(directory: Path) -> None:
    """Unmount a directory that was passed to `share`, and everything below it."""
    subprocess.run(["umount", "--lazy", str(directory)], check=True)  # noqa: S603, S607


def _mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)  # noqa: S603, S607

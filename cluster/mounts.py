"""Keep a run's mounts in a private mount namespace, which disappears with its processes."""

from __future__ import annotations

import subprocess
from functools import cache
from pathlib import Path

from cluster import linux


@cache  # a second cluster in this process uses the same namespace
def enter_private_namespace(temporary_directory: Path) -> None:
    """Enter a mount namespace that does not propagate to the host. Raises PermissionError.

    In that namespace, `temporary_directory` can hold block volumes and the programs of containers,
    even if the host mounts it with nodev or noexec.
    """
    linux.unshare(linux.CLONE_NEWNS)
    _mount("--make-rprivate", "/")
    command = ["findmnt", "--noheadings", "--output=TARGET", f"--target={temporary_directory}"]
    mount_point = subprocess.check_output(command, text=True).splitlines()[-1]  # noqa: S603
    _mount("-o", "remount,bind,dev,exec", mount_point)


def share(directory: Path) -> None:
    """Propagate mounts below `directory` to all processes of this run."""
    _mount("--bind", str(directory), str(directory))
    _mount("--make-shared", str(directory))


def unmount(directory: Path) -> None:
    """Unmount a directory that was passed to `share`, and everything below it."""
    subprocess.run(["umount", "--lazy", str(directory)], check=True)  # noqa: S603, S607


def _mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)  # noqa: S603, S607

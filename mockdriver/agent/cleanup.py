"""Deletes the state and volume data of every installation on a node, for deploy/cleanup.

The DaemonSet runs `python -m mockdriver.agent.cleanup LOCAL SHARED`. Each of these directories has
a subdirectory for each driver, with `state` and `volumes` in it. The pod must see the host's
processes and loop devices, because earlier releases recorded no mounts.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

from mockdriver.mounts import mount_records, ownership
from mockdriver.mounts.claim_file import is_claimed
from mockdriver.mounts.volume_data import VolumeData, discard, locked
from mockdriver.mounts.volume_mounts import VolumeMounts, describe_error


def clean_up(local: Path, shared: Path) -> list[ownership.Kept]:
    """Empty both directories, or return what is in use. Raises OSError.

    If anything is in use, nothing is deleted, because unmounting a volume needs the driver's state.
    """
    with locked(shared):  # Every node's pod deletes the shared data.
        volumes = [*_volumes(local), *_volumes(shared)]
        kept = [
            ownership.Kept(path, reason)
            for path, mounts in volumes
            if (reason := _describe_use(path, mounts, is_shared=path.is_relative_to(shared)))
        ]
        kept += [
            ownership.Kept(directory, "the driver is still running; uninstall it")
            for directory in (*_volumes_directories(local), *_volumes_directories(shared))
            if is_claimed(directory)
        ]
        if kept:
            return kept
        for path, mounts in volumes:
            token = ownership.stored_token(path) or ownership.LEGACY  # Every owner is meant.
            if refusal := ownership.delete(path, token, mounts):
                return [refusal]
        for path in (*local.iterdir(), *shared.iterdir()):
            discard(path)
    return []


def _volumes_directories(root: Path) -> list[Path]:
    return [path / "volumes" for path in _subdirectories(root) if (path / "volumes").is_dir()]


def _volumes(root: Path) -> Iterator[tuple[Path, VolumeMounts]]:
    """Yield the directory of each disk, snapshot and inline volume."""
    for directory in _volumes_directories(root):
        if not directory.is_symlink():
            mounts = VolumeMounts(directory)
            yield from ((path, mounts) for path in _subdirectories(directory))


def _subdirectories(directory: Path) -> list[Path]:
    return sorted(path for path in directory.iterdir() if path.is_dir() and not path.is_symlink())


def _describe_use(volume: Path, mounts: VolumeMounts, *, is_shared: bool) -> str | None:
    with locked(volume):
        if reason := mounts.describe_use(volume):
            return reason
    if is_shared and VolumeData(volume).kind and not mount_records.are_enabled(volume):
        # This pod cannot see the processes of the other nodes.
        return (
            "an earlier release recorded no mounts, so another node may have it mounted; start "
            "this release of the driver once, or remove the directory yourself"
        )
    return None


def main(local: str, shared: str) -> str | None:
    """Return the error message for `sys.exit`, or None if everything was deleted."""
    try:
        kept = clean_up(Path(local).absolute(), Path(shared).absolute())
    except OSError as error:
        return f"Cannot delete all data: {describe_error(error)}"
    if not kept:
        return None
    # Kubernetes shows the end of the log as the termination message, so the summary comes last.
    summary = "Keeping all data. To unmount a volume, install the driver and delete its pods."
    return "\n".join([*map(str, kept), summary])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))

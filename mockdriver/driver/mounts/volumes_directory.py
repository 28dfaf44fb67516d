"""The directory that stores volumes and snapshots in bind mode (`--volumes-dir`)."""

from __future__ import annotations

import fcntl
import logging
import os
import stat
import tempfile
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import InvalidField, NotUsable
from mockdriver.driver.mounts import file_systems
from mockdriver.driver.mounts.contents import Contents
from mockdriver.driver.mounts.copying import copy_all
from mockdriver.driver.mounts.removal import MOVED_PREFIX
from mockdriver.driver.mounts.volume_data import (
    BLOCK,
    FILES,
    VolumeData,
    check_fs_type,
    name_of,
    remove,
)
from mockdriver.driver.mounts.volume_mounts import (
    CannotMount,
    VolumeMounts,
    reason_of,
    reporting_errors,
    require_mounts,
    volume_directories,
)

_CLAIM = ".mockdriver"

_log = logging.getLogger("mockdriver.driver")


class VolumesDirectory(Contents):
    """Keeps one subdirectory for each disk and snapshot."""

    def __init__(self, folder: Path) -> None:
        """Find again what is mounted; raises CannotMount."""
        require_mounts()
        folder = folder.absolute()
        self._lock = _claim(folder)
        self.path = folder
        self.mounts = VolumeMounts(folder)
        for found in volume_directories(folder):
            if image := VolumeData(found).image:
                file_systems.thaw(image)

    def check(
        self, capabilities: Iterable[csi_pb2.VolumeCapability], id: str | None = None
    ) -> None:
        for index, capability in enumerate(capabilities):
            field = f"volume_capabilities[{index}]"
            check_fs_type(field, capability)
            if id is not None:
                with reporting_errors(id):
                    try:
                        self.mounts.data(id).kind_for(capability)
                    except NotUsable as error:
                        raise InvalidField(
                            field, f"is incompatible with {quoted(id)}: {error}"
                        ) from None

    def tracks_blocks(self, id: str) -> bool:
        return self.mounts.data(id).kind != FILES

    def copy(self, copies: Mapping[str, str]) -> None:
        with reporting_errors(", ".join(copies)):
            copy_all({self._of(source): self._of(to) for source, to in copies.items()})

    def remove(self, id: str) -> None:
        with reporting_errors(id):
            self._remove(self._of(id))

    def image(self, id: str) -> Path | None:
        return self.mounts.data(id).image

    def keep_only(self, ids: Collection[str]) -> None:
        for folder in self.others(ids):
            self._discard(folder)

    def others(self, ids: Collection[str]) -> list[Path]:
        """Return the volumes that have none of these IDs. A user's own directories do not count."""
        names = set(map(name_of, ids))
        found = volume_directories(self.path)
        return [folder for folder in found if folder.name not in names and _is_volume(folder)]

    def set_aside(self, folders: Collection[Path]) -> Path:
        """Unmount volumes and move them to a new subdirectory that only the user removes."""
        destination = Path(tempfile.mkdtemp(prefix="orphaned.", dir=self.path))
        for folder in folders:
            self.mounts.unmount_all(folder)
            folder.rename(destination / folder.name)
        return destination

    def remove_partial_copies(self) -> None:
        for folder in self.others(()):
            if folder.name.startswith("."):
                self._discard(folder)

    def owner(self) -> str:
        return os.fsdecode((self.path / _CLAIM).read_bytes())

    def set_owner(self, owner: str) -> None:
        if owner != self.owner():
            (self.path / _CLAIM).write_bytes(os.fsencode(owner))

    def abandon(self) -> None:
        """Undo the claim to a directory that was never used."""
        if not self.owner() and len(_entries(self.path)) == 1:
            (self.path / _CLAIM).unlink()

    def _discard(self, folder: Path) -> None:
        try:
            self._remove(folder)
        except OSError as error:
            _log.warning("cannot remove the volume data in %s: %s", folder, reason_of(error))

    def _of(self, id: str) -> Path:
        return self.path / name_of(id)

    def _remove(self, folder: Path) -> None:
        """Remove what a volume held. Nobody could tell later on whose its mounts are."""
        self.mounts.unmount_all(folder)
        remove(folder)


def _is_volume(folder: Path) -> bool:
    """Return whether a directory holds only what VolumeData creates, such as .ext4 or loop3."""
    kinds = (FILES, BLOCK, *file_systems.KINDS)
    return all(
        item.name.lstrip(".") in kinds
        or item.name.startswith(MOVED_PREFIX)
        or item.is_block_device()
        for item in folder.iterdir()
    )


def is_claimed(directory: Path) -> bool:
    """Return whether a running server on this kernel has claimed the directory."""
    try:
        with (directory / _CLAIM).open("rb") as claim:
            fcntl.flock(claim, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def _claim(folder: Path) -> int:
    """Take a folder for as long as this process lives, by a locked file in it.

    What else is there will be removed, so it must be new or have that file. Raises CannotMount.
    """
    what = f"the volumes directory {quoted(str(folder))}"
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        found = folder.lstat()
        if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.geteuid() or found.st_mode & 0o022:
            raise CannotMount(f"{what} must be owned by this user and not writable by others")
        file = folder / _CLAIM
        if not file.exists() and _entries(folder):
            raise CannotMount(f"{what} is not empty and was not created by mockdriver")
        fd = os.open(file, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise CannotMount(f"{what} is used by another server") from None
    except OSError as error:
        raise CannotMount(f"{what}: {error.strerror}") from None
    return fd


def _entries(folder: Path) -> list[Path]:
    """Return what is in a folder, which may be the root of a disk that is there for it."""
    return [path for path in folder.iterdir() if path.name != "lost+found"]

"""The directory that stores volumes and snapshots in bind mode (`--volumes-dir`)."""

from __future__ import annotations

import fcntl
import os
import stat
import tempfile
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.deprecated import forward_names
from mockdriver.message_text import single_quoted
from mockdriver.mounts import claim_file, file_systems, mount_records
from mockdriver.mounts.copying import copy_all
from mockdriver.mounts.ownership import TOKEN_FILE
from mockdriver.mounts.removal import MOVED_PREFIX
from mockdriver.mounts.volume_data import (
    BLOCK,
    FILES,
    VolumeData,
    check_fs_type,
    directory_name,
    remove,
)
from mockdriver.mounts.volume_mounts import (
    CannotMount,
    VolumeMounts,
    reporting_errors,
    require_mounts,
    volume_directories,
)
from mockdriver.request_errors import InvalidField, NotUsable

forward_names(globals())


class VolumesDirectory:
    """Keeps one subdirectory for each disk and snapshot. `ownership.delete` deletes them."""

    def __init__(self, directory: Path, node: str = "") -> None:
        """Claim the directory and recover an earlier process's mounts. Raises CannotMount."""
        require_mounts()
        directory = directory.absolute()
        self._lock = _claim(directory)
        self.path = directory
        try:
            self.mounts = VolumeMounts(directory, node)
        except OSError as error:
            os.close(self._lock)
            raise CannotMount(f"bind mode requires /proc to show its mounts: {error}") from None
        for path in volume_directories(directory):
            if image := VolumeData(path).image:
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
                            field, f"is incompatible with {single_quoted(id)}: {error}"
                        ) from None

    def tracks_blocks(self, id: str) -> bool:
        return self.mounts.data(id).kind != FILES

    def copy(self, copies: Mapping[str, str], tokens: Mapping[str, str] | None = None) -> None:
        """Copy the data of volumes or snapshots.

        `copies` maps each source ID to its destination ID. `tokens` maps destination IDs to their
        ownership tokens (see `ownership`).
        """
        with reporting_errors(", ".join(copies)):
            copy_all(
                {
                    self.path_of(source): self.path_of(destination)
                    for source, destination in copies.items()
                },
                {self.path_of(id): token for id, token in (tokens or {}).items()},
            )

    def image(self, id: str) -> Path | None:
        return self.mounts.data(id).image

    def volumes(self) -> list[Path]:
        """Return the directories of disks and snapshots, ignoring those that a user created."""
        paths = volume_directories(self.path)
        return [path for path in paths if "." not in path.name and _is_volume(path)]

    def move_to_orphaned(self, directories: Collection[Path]) -> Path:
        """Move volumes to a new subdirectory that only the user removes."""
        destination = Path(tempfile.mkdtemp(prefix="orphaned.", dir=self.path))
        for directory in directories:
            directory.rename(destination / directory.name)
        return destination

    def remove_partial_copies(self) -> None:
        """Remove the interrupted copies, which never became a volume or snapshot."""
        for directory in volume_directories(self.path):
            with suppress(OSError):
                if directory.name.startswith(".") and _is_volume(directory):
                    remove(directory)

    def owner(self) -> str:
        return os.fsdecode((self.path / claim_file.NAME).read_bytes())

    def set_owner(self, owner: str) -> None:
        if owner != self.owner():
            (self.path / claim_file.NAME).write_bytes(os.fsencode(owner))

    def abandon(self) -> None:
        """Remove the marker file after a failed start, if the directory has no owner or data."""
        if not self.owner() and len(_entries(self.path)) == 1:
            (self.path / claim_file.NAME).unlink()

    def path_of(self, id: str) -> Path:
        return self.path / directory_name(id)


def _is_volume(directory: Path) -> bool:
    """Return whether a directory holds only what VolumeData creates, such as .ext4 or loop3."""
    kinds = (FILES, BLOCK, *file_systems.KINDS)
    return all(
        item.name.lstrip(".") in kinds
        or item.name in (TOKEN_FILE, mount_records.DIRECTORY)
        or item.name.startswith(MOVED_PREFIX)
        or item.is_block_device()
        for item in directory.iterdir()
    )


def _claim(directory: Path) -> int:
    """Claim a directory for the lifetime of this process by locking a marker file in it.

    The server deletes data there, so the directory must be empty or already have the marker.
    Raises CannotMount.
    """
    subject = f"the volumes directory {single_quoted(str(directory))}"
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        info = directory.lstat()
        if not stat.S_ISDIR(info.st_mode) or info.st_uid != os.geteuid() or info.st_mode & 0o022:
            raise CannotMount(f"{subject} must be owned by this user and not writable by others")
        file = directory / claim_file.NAME
        if not file.exists() and _entries(directory):
            raise CannotMount(f"{subject} is not empty and was not created by mockdriver")
        fd = os.open(file, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise CannotMount(f"{subject} is used by another server") from None
    except OSError as error:
        raise CannotMount(f"{subject}: {error.strerror}") from None
    return fd


def _entries(directory: Path) -> list[Path]:
    """List a directory, ignoring lost+found because it can be the root of a dedicated disk."""
    return [path for path in directory.iterdir() if path.name != "lost+found"]

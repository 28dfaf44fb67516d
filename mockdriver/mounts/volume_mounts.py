"""Finds and removes this machine's mounts of the volumes in a directory.

Mounts are looked up in the kernel's mount table, so a new process finds those of a killed one. A
mount belongs to the driver if its source, or the file behind its loop device, is in the directory.
"""

from __future__ import annotations

import errno
import logging
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from mockdriver.message_text import single_quoted
from mockdriver.mounts import file_systems, loop_devices, mount_api, mount_options, mount_records
from mockdriver.mounts.safe_path import PathEntry, opened
from mockdriver.mounts.volume_data import BLOCK, INLINE_SUFFIX, VolumeData, directory_name
from mockdriver.request_errors import InvalidField, NotUsable, OutOfSpace, PathInTheWay

_log = logging.getLogger("mockdriver.driver")


class CannotMount(ValueError):
    """This process cannot mount, or cannot use the volumes directory."""


class VolumeMounts:
    """The mounts of the volumes in one directory. Several nodes can share that directory."""

    def __init__(self, directory: Path, node: str = "") -> None:
        """`node` is the name of an agent's node. It is empty for a server."""
        self.node = node
        self._directory = directory
        self._device, self._root = mount_api.locate_in_file_system(directory)
        self.open_devices: dict[str, int] = {}
        """The open loop device of each published block volume, by target path.

        The driver keeps these descriptors open, because the kernel would otherwise free a device
        while the workload does not have it open.
        """
        for path in volume_directories(directory):
            self._reopen_devices(path)
            # An agent of an earlier release recorded no mounts. A server cannot assume that a mount
            # is its own, so it records only those in its mount table, when it restores them.
            for mount in self.mounts_of(path).values() if node else ():
                with suppress(OSError):
                    mount_records.add(path, node, mount.point)
        try:
            loop_devices.require()
        except OSError as error:
            _log.warning(
                "loop devices are unavailable, so block, ext4 and xfs volumes will fail: %s",
                describe_error(error),
            )

    def data(self, id: str) -> VolumeData:
        return VolumeData(self._directory / directory_name(id))

    def is_mounted(self, path: str, directory: Path) -> bool:
        with suppress(InvalidField, PathInTheWay), opened("target_path", path) as entry:
            return _mount_at(entry) in self.mounts_of(directory)
        return False

    def unmount(self, path: str, directory: Path, *, in_use: bool = False) -> bool:
        """Unmount a volume from a path, and return whether it was mounted there."""
        unmounted = False
        try:
            with opened("target_path", path) as entry:
                while _mount_at(entry) in self.mounts_of(directory):
                    mount_api.unmount(entry.parent_fd, entry.name, in_use=in_use)
                    unmounted = True
        except PathInTheWay as error:
            if not error.missing:
                raise
        if path in {mount.point for mount in self.mounts_of(directory).values()}:
            raise PathInTheWay(
                "target_path", f"another mount covers {single_quoted(path)}; unmount it first"
            )
        # If nothing was unmounted and the path is still a mount point, another volume is published
        # there, and its loop device must stay open.
        if unmounted or path not in {mount.point for mount in mount_api.mounts()}:
            self.release_device(path)
        self.forget(path, directory)
        return unmounted

    def forget(self, path: str, directory: Path) -> None:
        """Remove this node's record of a volume's mount at a path."""
        mount_records.remove(directory, lambda item: (item.node, item.path) == (self.node, path))

    def release_device(self, path: str) -> None:
        if path in self.open_devices:
            os.close(self.open_devices.pop(path))

    def mounts_of(
        self, directory: Path, among: Iterable[mount_api.Mount] | None = None
    ) -> dict[str | None, mount_api.Mount]:
        """Return the mounts of the volume that is stored in `directory`, by mount ID.

        By default, only this process's mount namespace is searched.
        """
        volume, loops = VolumeData(directory), list[str]()
        if volume.kind in file_systems.KINDS:
            loops = [f"7:{number}" for number in loop_devices.numbers(directory / volume.kind)]
        return {
            mount.id: mount
            for mount in (mount_api.mounts() if among is None else among)
            if mount.device in loops
            or (mount.device == self._device and self._root / directory.name in mount.root.parents)
        }

    def describe_use(self, directory: Path) -> str | None:
        """Return why a volume may still be mounted, or None if it is not. Lock the volume first."""
        volume = VolumeData(directory)
        if volume.kind is None:
            return None
        for mount in self.mounts_of(directory, mount_api.visible_mounts()).values():
            return f"it is still mounted at {mount.point}"
        for file, record in mount_records.unverifiable(directory, self.node).items():
            user = f"node {single_quoted(record.node)}" if record.node else "a server"
            return f"{user} may still have it mounted at {record.path}; if not, remove {file}"
        self.release_unmounted_devices(directory)
        for number in loop_devices.numbers(volume.image) if volume.image else ():
            return f"it is still in use as /dev/loop{number}"
        return None

    def release_unmounted_devices(self, directory: Path) -> None:
        """Close a volume's loop devices for the block targets that someone else has unmounted."""
        if VolumeData(directory).kind == BLOCK:
            numbers = loop_devices.numbers(directory / BLOCK)
            points = {mount.point for mount in self.mounts_of(directory).values()}
            for path, device in list(self.open_devices.items()):
                with suppress(OSError):  # Another volume's device was closed concurrently.
                    if path not in points and os.minor(os.fstat(device).st_rdev) in numbers:
                        self.release_device(path)

    def unmount_own(self, directory: Path) -> None:
        """Unmount the targets at which this node recorded a volume, even those in use."""
        for record in mount_records.read(directory).values():
            if record.node == self.node:
                with suppress(PathInTheWay, InvalidField):
                    self.unmount(record.path, directory, in_use=True)

    def _reopen_devices(self, directory: Path) -> None:
        """Hold the loop devices of the block targets that an earlier process left mounted."""
        volume = VolumeData(directory)
        for mount in self.mounts_of(directory).values() if volume.kind == BLOCK else ():
            try:
                self.open_devices[mount.point] = volume.reopen_device(mount.root.name)
            except OSError:  # The device now has another backing file, which must not be exposed.
                self.unmount(mount.point, directory, in_use=True)


def require_mounts() -> None:
    """Raise CannotMount unless this process can mount."""
    if sys.platform != "linux":
        raise CannotMount("bind mode requires Linux")
    try:
        with mount_api.bound(Path("/")):  # A detached mount, discarded immediately.
            pass
    except PermissionError:
        raise CannotMount(
            "bind mode requires root with CAP_SYS_ADMIN (`privileged: true` in a container)"
        ) from None
    except OSError as error:
        reason = {
            errno.ENOSYS: "requires Linux 5.12 or newer",
            # The kernel refuses the probe there, because it would uncover what other mounts hide.
            errno.EINVAL: "does not work in a user namespace, such as a rootless container's",
        }.get(error.errno or 0, "cannot create a mount")
        raise CannotMount(f"bind mode {reason}: {error.strerror}") from None


def volume_directories(directory: Path) -> list[Path]:
    """Return the directories of disks and snapshots.

    Inline volumes are excluded, because NodeUnpublishVolume removes their directories.
    """
    return [
        path
        for path in directory.iterdir()
        if path.is_dir() and path.name != "lost+found" and path.suffix != INLINE_SUFFIX
    ]


def _mount_at(entry: PathEntry) -> str | None:
    return None if entry.lstat() is None else mount_api.mount_at(entry.parent_fd, entry.name)


@contextmanager
def reporting_errors(id: str) -> Iterator[None]:
    """Convert operating system errors to driver errors."""
    try:
        yield
    except mount_api.UnknownOption as error:
        raise InvalidField(mount_options.FIELD, f"{error}; {mount_options.HOW_TO_IGNORE}") from None
    except OSError as error:
        if error.errno in {errno.ENOSPC, errno.EDQUOT}:
            raise OutOfSpace(
                f"the volumes directory has no space left for the data of {single_quoted(id)}"
            ) from None
        raise NotUsable(
            f"volume {single_quoted(id)} cannot be used: {describe_error(error)}"
        ) from None


def describe_error(error: OSError) -> str:
    return f"{error.strerror}: {error.filename}" if error.filename else str(error.strerror)

"""Finds and removes this machine's mounts of the volumes in a directory.

Mounts are looked up in the kernel's mount table, so a new process finds those of a killed one. A
mount belongs to the driver if its source, or the file behind its loop device, is in the directory.
"""

from __future__ import annotations

import errno
import logging
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import InvalidField, NotUsable, OutOfSpace, PathInTheWay
from mockdriver.driver.mounts import file_systems, loop_devices, mount_api, mount_options
from mockdriver.driver.mounts.safe_path import Place, opened
from mockdriver.driver.mounts.volume_data import BLOCK, INLINE_SUFFIX, VolumeData, name_of

_log = logging.getLogger("mockdriver.driver")


class CannotMount(ValueError):
    """This process cannot mount anything, or cannot keep volumes where it was told to."""


class VolumeMounts:
    """Several nodes can each have one of these for the same directory."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._device, self._root = mount_api.place_in_file_system(folder)
        self.held: dict[str, int] = {}
        """Opened loop devices of block volumes, by target: the kernel frees one without a user."""
        for found in volume_directories(folder):
            self._reopen_devices(found)
        try:
            loop_devices.require()
        except OSError as error:
            _log.warning(
                "loop devices are unavailable, so block, ext4 and xfs volumes will fail: %s",
                reason_of(error),
            )

    def data(self, id: str) -> VolumeData:
        return VolumeData(self._folder / name_of(id))

    def is_mounted(self, path: str, folder: Path) -> bool:
        with suppress(InvalidField, PathInTheWay), opened("target_path", path) as place:
            return _mount_at(place) in self.of_volume(folder)
        return False

    def unmount(self, path: str, folder: Path, *, in_use: bool = False) -> bool:
        """Unmount what shows a volume at a path; return whether there was something."""
        unmounted = False
        try:
            with opened("target_path", path) as place:
                while _mount_at(place) in self.of_volume(folder):
                    mount_api.unmount(place.parent_fd, place.name, in_use=in_use)
                    unmounted = True
        except PathInTheWay as problem:
            if not problem.missing:
                raise
        if path in {mount.point for mount in self.of_volume(folder).values()}:
            raise PathInTheWay(
                "target_path", f"another mount covers {quoted(path)}; unmount it first"
            )
        # The path may belong to another volume, whose device must stay open.
        if unmounted or path not in {mount.point for mount in mount_api.mounts()}:
            self.release_device(path)
        return unmounted

    def release_device(self, path: str) -> None:
        if path in self.held:
            os.close(self.held.pop(path))

    def of_volume(self, folder: Path) -> dict[str | None, mount_api.Mount]:
        """Return the mounts that show what is in a volume's folder, by id."""
        volume, loops = VolumeData(folder), list[str]()
        if volume.kind in file_systems.KINDS:
            loops = [f"7:{number}" for number in loop_devices.numbers(folder / volume.kind)]
        return {
            mount.id: mount
            for mount in mount_api.mounts()
            if mount.device in loops
            or (mount.device == self._device and self._root / folder.name in mount.root.parents)
        }

    def unmount_all(self, folder: Path) -> None:
        """Unmount every target of a volume, even those in use."""
        for mount in self.of_volume(folder).values():
            with suppress(PathInTheWay, InvalidField):
                self.unmount(mount.point, folder, in_use=True)

    def _reopen_devices(self, folder: Path) -> None:
        """Hold the loop devices of the block targets that an earlier process left mounted."""
        volume = VolumeData(folder)
        for mount in self.of_volume(folder).values() if volume.kind == BLOCK else ():
            try:
                self.held[mount.point] = volume.device_again(mount.root.name)
            except OSError:  # somebody else has a device of this number now, and not to be shown
                self.unmount(mount.point, folder, in_use=True)


def require_mounts() -> None:
    """Raise CannotMount unless this process can mount."""
    if sys.platform != "linux":
        raise CannotMount("bind mode requires Linux")
    try:
        with mount_api.bound(Path("/")):  # it is nowhere, and goes at once
            pass
    except PermissionError:
        raise CannotMount(
            "bind mode requires root with CAP_SYS_ADMIN (`privileged: true` in a container)"
        ) from None
    except OSError as error:
        raise CannotMount(f"bind mode requires Linux 5.12 or newer: {error.strerror}") from None


def volume_directories(folder: Path) -> list[Path]:
    """Return the directories of disks and snapshots. Inline volumes belong to their node."""
    return [
        path
        for path in folder.iterdir()
        if path.is_dir() and path.name != "lost+found" and path.suffix != INLINE_SUFFIX
    ]


def _mount_at(place: Place) -> str | None:
    return None if place.look() is None else mount_api.mount_at(place.parent_fd, place.name)


@contextmanager
def reporting_errors(id: str) -> Iterator[None]:
    """Convert operating system errors to driver errors."""
    try:
        yield
    except mount_api.UnknownOption as problem:
        raise InvalidField(mount_options.FIELD, str(problem)) from None
    except OSError as error:
        if error.errno in {errno.ENOSPC, errno.EDQUOT}:
            raise OutOfSpace(
                f"the volumes directory has no space left for the data of {quoted(id)}"
            ) from None
        raise NotUsable(f"volume {quoted(id)} cannot be used: {reason_of(error)}") from None


def reason_of(error: OSError) -> str:
    return f"{error.strerror}: {error.filename}" if error.filename else str(error.strerror)

"""Targets that are plain directories or files (`--node-mounts directory`). Needs no privileges.

Each target is marked with its volume ID in an extended attribute, so a restarted driver recognizes
it. On file systems without extended attributes, the driver remembers the inode instead.
"""

from __future__ import annotations

import errno
import os
import re
import stat
from contextlib import suppress
from pathlib import Path

from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import InvalidField, PathInTheWay
from mockdriver.driver.mounts.removal import remove_folder
from mockdriver.driver.mounts.safe_path import (
    Place,
    create_directory,
    is_link,
    missing_directory,
    opened,
)
from mockdriver.driver.mounts.targets import Amount, Identity, Target, Targets, amounts

MARK = "user.mockdriver.volume"
_COUNTED_ENTRIES = 10_000
_COUNTED_DEPTH = 50
"""A walk over a volume's files ends here: a workload can make as many as it likes, and as deep."""

_GROUP = re.compile(r"[0-9]{1,10}")
_MAX_GROUP = 2**32 - 2
"""The number above it means "no group" to the kernel."""

_NO_MARK = {errno.ENODATA, errno.ENOTSUP, getattr(errno, "ENOATTR", errno.ENODATA)}


class DirectoryTargets(Targets):
    """A published volume is a folder, or for block access a file."""

    def __init__(self, *, for_kubelet: bool = False) -> None:
        """Refuse block volumes `for_kubelet`: it wants a device, and never ends a pod without."""
        self._for_kubelet = for_kubelet

    def stage(self, target: Target) -> None:
        field, create = "staging_target_path", target.create_missing_directories
        with opened(field, real_path(target), create_parents=create) as place:
            if create:
                create_directory(place.name, place.parent_fd)
            found = _look_at_no_link(field, place)
            if found is None:
                raise missing_directory(field, target.path)
            if not stat.S_ISDIR(found.st_mode):
                raise PathInTheWay(field, f"{quoted(target.path)} is not a directory")

    def publish(self, target: Target) -> Identity | None:
        path, volume_id, use = real_path(target), target.volume_id, target.use
        if use.block and self._for_kubelet:
            raise InvalidField(
                "volume_capability.block",
                "the kubelet requires a real block device; use --node-mounts bind",
            )
        field = "target_path"
        with opened(field, path, create_parents=target.create_missing_directories) as place:
            found = _look_at_no_link(field, place)
            if found is not None:
                if _is_kind(found, use.block) and _mark_of(place) == volume_id:
                    return None  # made by this driver before it was started again
                _clear(field, place, found, use.block)
            fd = _make(place, use.block)
            try:
                marked = _mark(fd, volume_id)
                if not use.writable:  # only now: a mark needs the permission to write
                    os.fchmod(fd, 0o440 if use.block else 0o550)
                if use.mount_group and not use.block:
                    _give_to_group(fd, use.mount_group, readonly=not use.writable)
                made = os.fstat(fd)
            finally:
                os.close(fd)
        return None if marked else (made.st_dev, made.st_ino)

    def is_published(self, target: Target) -> bool:
        with (
            suppress(InvalidField, PathInTheWay),
            opened("target_path", real_path(target)) as place,
        ):
            found = place.look()
            return found is not None and _is_own(place, found, target)
        return False

    def unpublish(self, target: Target) -> bool:
        try:
            with opened("target_path", real_path(target)) as place:
                found = place.look()
                if found is None or not _is_own(place, found, target):
                    return False
                if stat.S_ISDIR(found.st_mode):
                    self._remove_folder(place)
                else:
                    os.unlink(place.name, dir_fd=place.parent_fd)
                return True
        except PathInTheWay as problem:
            if problem.missing:
                return False  # a parent has gone, and the target with it
            raise

    def _remove_folder(self, place: Place) -> None:
        remove_folder(place.name, parent_fd=place.parent_fd)

    def usage(self, target: Target) -> list[Amount]:
        if not target.use.capability and Path(target.path).is_file():  # From an earlier process.
            return [Amount(target.size_bytes)]
        return amounts(target, *_used(real_path(target)))


def real_path(target: Target) -> str:
    """Return the target's path, with links in its parent directories resolved if allowed."""
    if not target.follow_symlinks:
        return target.path
    path = Path(target.path)
    return str(Path(os.path.realpath(path.parent), path.name))


def _used(path: str) -> tuple[int, int]:
    """Count the bytes and inodes below a path, without following links."""
    used_bytes = used_inodes = 0
    with suppress(PathInTheWay, InvalidField), opened("volume_path", path) as place:
        found = place.look()
        if found is None or is_link(found):
            return 0, 0
        if not stat.S_ISDIR(found.st_mode):
            return found.st_size, 1
        walk = os.fwalk(place.name, dir_fd=place.parent_fd, follow_symlinks=False)
        for folder, folders, files, fd in walk:
            used_inodes += len(folders) + len(files)
            for name in files:
                with suppress(OSError):
                    used_bytes += os.stat(name, dir_fd=fd, follow_symlinks=False).st_size
            if used_inodes > _COUNTED_ENTRIES:
                break
            if folder.count(b"/") >= _COUNTED_DEPTH:
                folders.clear()
    return used_bytes, used_inodes


def _look_at_no_link(field: str, place: Place) -> os.stat_result | None:
    found = place.look()
    if found is not None and is_link(found):
        raise InvalidField(
            field,
            f"{quoted(place.path)} is a symbolic link; the last path component must not be one",
        )
    return found


def _is_kind(found: os.stat_result, block: bool) -> bool:
    return stat.S_ISREG(found.st_mode) if block else stat.S_ISDIR(found.st_mode)


def _clear(field: str, place: Place, found: os.stat_result, block: bool) -> None:
    """Remove an empty target of the right kind; raises PathInTheWay for anything else.

    It is made anew rather than taken: what cannot be removed now could not be removed when the
    volume is unpublished (a mount point, a file of /proc).
    """
    try:
        if _is_kind(found, block):
            if not block:
                os.rmdir(place.name, dir_fd=place.parent_fd)
                return
            if found.st_size == 0:
                os.unlink(place.name, dir_fd=place.parent_fd)
                return
    except OSError as error:
        if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
            raise
    wanted = "file" if block else "directory"
    raise PathInTheWay(field, f"{quoted(place.path)} already exists and is not an empty {wanted}")


def _make(place: Place, block: bool) -> int:
    """Make the target where nothing is, and return it opened."""
    if block:
        flags = os.O_CREAT | os.O_EXCL | os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC
        return os.open(place.name, flags, 0o660, dir_fd=place.parent_fd)
    os.mkdir(place.name, 0o770, dir_fd=place.parent_fd)
    return _open(place)


def _open(place: Place) -> int:
    """Open a folder or a file to look at it. It cannot be a link, nor block."""
    flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
    return os.open(place.name, flags, dir_fd=place.parent_fd)


def _is_own(place: Place, found: os.stat_result, target: Target) -> bool:
    if not (stat.S_ISDIR(found.st_mode) or stat.S_ISREG(found.st_mode)):
        return False
    mark = _mark_of(place)
    if mark is None:
        return (found.st_dev, found.st_ino) == target.made
    return mark == target.volume_id


def _mark(fd: int, volume_id: str) -> bool:
    """Put the volume's id on what was made; False where there are no extended attributes."""
    try:
        os.setxattr(fd, MARK, volume_id.encode())
    except (OSError, AttributeError):
        return False
    return True


def _mark_of(place: Place) -> str | None:
    """Return the id of the volume that a folder or a file was made for, None without a mark."""
    fd = _open(place)
    try:
        return os.getxattr(fd, MARK).decode(errors="replace")
    except AttributeError:  # this platform has no extended attributes
        return None
    except OSError as error:
        if error.errno in _NO_MARK:
            return None
        raise
    finally:
        os.close(fd)


def group_number(mount_group: str) -> int | None:
    """Return the group that volume_mount_group means; None if it is no number of a group.

    The identifier is opaque to CSI.
    """
    number = int(mount_group) if _GROUP.fullmatch(mount_group) else -1
    return number if 0 <= number <= _MAX_GROUP else None


def _give_to_group(fd: int, mount_group: str, *, readonly: bool) -> None:
    """Let a group use an opened folder, as far as this process may; what it may not is left out.

    The folder gets the group, and so does what is made in it (setgid); the group may write there
    unless it is `readonly` (CSI spec, VolumeCapability.MountVolume.volume_mount_group).
    """
    group = group_number(mount_group)
    if group is None:
        return
    more = stat.S_ISGID if readonly else stat.S_ISGID | stat.S_IRWXG
    # Who is neither root nor a member may not. To open the folder to another group would be wrong.
    with suppress(OSError):
        os.fchown(fd, -1, group)
        os.fchmod(fd, stat.S_IMODE(os.fstat(fd).st_mode) | more)

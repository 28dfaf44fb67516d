"""Targets that are ordinary directories or files (`--node-mounts directory`). Needs no privileges.

Each target is marked with its volume ID in an extended attribute, so a restarted driver recognizes
it. On file systems without extended attributes, the driver remembers the inode instead. A separate
list could be stale after a crash, a marker file would make the volume non-empty, and inode numbers
are reused.
"""

from __future__ import annotations

import errno
import os
import re
import stat
from contextlib import suppress
from pathlib import Path

from mockdriver.message_text import single_quoted
from mockdriver.mounts.kubelet_directory import explaining_invisible
from mockdriver.mounts.removal import remove_directory
from mockdriver.mounts.safe_path import (
    PathEntry,
    create_directory,
    is_link,
    missing_directory,
    opened,
)
from mockdriver.mounts.targets import Amount, Identity, Target, Targets, amounts
from mockdriver.request_errors import InvalidField, PathInTheWay

MARK = "user.mockdriver.volume"
_MAX_COUNTED_ENTRIES = 10_000
_MAX_COUNTED_DEPTH = 50
"""Limits for measuring usage, because a workload can create any number of files at any depth."""

_GROUP = re.compile(r"[0-9]{1,10}")
_MAX_GROUP = 2**32 - 2
"""The kernel reserves the next number, (gid_t) -1, to mean "no group"."""

_NO_MARK_ERRORS = {errno.ENODATA, errno.ENOTSUP, getattr(errno, "ENOATTR", errno.ENODATA)}

_SYSTEM_LINKS = {
    f"{path}/": f"{os.path.realpath(path)}/"
    for path in map(Path, (os.environ.get("TMPDIR", ""), "/tmp", "/var"))  # noqa: S108
    if path.is_absolute() and os.path.realpath(path) != str(path)
}
"""The real paths of the temporary directories. On macOS, /tmp and /var are symbolic links.

They are resolved once, so a link that appears while the driver runs is not followed.
"""


class DirectoryTargets(Targets):
    """Publishes a volume as a directory, or as a regular file for block access."""

    def __init__(self, *, for_kubelet: bool = False) -> None:
        """Set `for_kubelet` if the CO is a real kubelet, to reject block volumes.

        This class publishes a block volume as a regular file. The kubelet needs a real device, and
        would hang when it deletes the pod.
        """
        self._for_kubelet = for_kubelet

    def stage(self, target: Target) -> None:
        field, create = "staging_target_path", target.create_missing_directories
        with (
            explaining_invisible(field, Path(target.path)),
            opened(field, real_path(target), create_parents=create) as entry,
        ):
            if create:
                create_directory(entry.name, entry.parent_fd)
            status = _lstat_rejecting_symlink(field, entry)
            if status is None:
                raise missing_directory(field, target.path)
            if not stat.S_ISDIR(status.st_mode):
                problem = f"{single_quoted(target.path)} is not a directory"
                raise PathInTheWay(field, problem, missing=True)

    def publish(self, target: Target) -> Identity | None:
        path, volume_id, access = real_path(target), target.volume_id, target.use
        if access.block and self._for_kubelet:
            raise InvalidField(
                "volume_capability.block",
                "the kubelet requires a real block device; use --node-mounts bind",
            )
        field = "target_path"
        with (
            explaining_invisible(field, Path(path).parent),
            opened(field, path, create_parents=target.create_missing_directories) as entry,
        ):
            status = _lstat_rejecting_symlink(field, entry)
            if status is not None:
                if _has_expected_type(status, access.block) and _mark_of(entry) == volume_id:
                    # The target is already marked as this volume's, so the driver created it before
                    # a restart.
                    return None
                _remove_if_empty(field, entry, status, access.block)
            fd = _create(entry, access.block)
            try:
                marked = _mark(fd, volume_id)
                if not access.writable:  # Do this last, because marking requires write permission.
                    os.fchmod(fd, 0o440 if access.block else 0o550)
                if access.mount_group and not access.block:
                    _grant_group_access(fd, access.mount_group, readonly=not access.writable)
                created = os.fstat(fd)
            finally:
                os.close(fd)
        return None if marked else (created.st_dev, created.st_ino)

    def is_published(self, target: Target) -> bool:
        with (
            suppress(InvalidField, PathInTheWay),
            opened("target_path", real_path(target)) as entry,
        ):
            status = entry.lstat()
            return status is not None and _belongs_to_volume(entry, status, target)
        return False

    def unpublish(self, target: Target) -> bool:
        try:
            with opened("target_path", real_path(target)) as entry:
                status = entry.lstat()
                if status is None or not _belongs_to_volume(entry, status, target):
                    return False
                if stat.S_ISDIR(status.st_mode):
                    self._remove_directory(entry)
                else:
                    os.unlink(entry.name, dir_fd=entry.parent_fd)
                return True
        except PathInTheWay as error:
            if error.missing:
                return False  # A parent directory was removed, so the target is gone too.
            raise

    def _remove_directory(self, entry: PathEntry) -> None:
        remove_directory(entry.name, parent_fd=entry.parent_fd)

    def usage(self, target: Target) -> list[Amount]:
        # The access type is unknown if an earlier driver process published the target. A regular
        # file is then a block volume, for which only the size is reported.
        if not target.use.capability and Path(target.path).is_file():
            return [Amount(target.size_bytes)]
        return amounts(target, *_measure_usage(real_path(target)))


def real_path(target: Target) -> str:
    """Return the target's path, with links in its parent directories resolved if allowed."""
    if not target.follow_symlinks:
        for link, real in _SYSTEM_LINKS.items():
            if target.path.startswith(link):
                return real + target.path.removeprefix(link)
        return target.path
    path = Path(target.path)
    return str(Path(os.path.realpath(path.parent), path.name))


def _measure_usage(path: str) -> tuple[int, int]:
    """Count the bytes and inodes below a path, without following links."""
    used_bytes = used_inodes = 0
    with suppress(PathInTheWay, InvalidField), opened("volume_path", path) as entry:
        status = entry.lstat()
        if status is None or is_link(status):
            return 0, 0
        if not stat.S_ISDIR(status.st_mode):
            return status.st_size, 1
        walk = os.fwalk(entry.name, dir_fd=entry.parent_fd, follow_symlinks=False)
        for directory, directories, files, fd in walk:
            used_inodes += len(directories) + len(files)
            for name in files:
                with suppress(OSError):
                    used_bytes += os.stat(name, dir_fd=fd, follow_symlinks=False).st_size
            if used_inodes > _MAX_COUNTED_ENTRIES:
                break
            if directory.count(b"/") >= _MAX_COUNTED_DEPTH:
                directories.clear()
    return used_bytes, used_inodes


def _lstat_rejecting_symlink(field: str, entry: PathEntry) -> os.stat_result | None:
    status = entry.lstat()
    if status is not None and is_link(status):
        raise InvalidField(
            field,
            f"{single_quoted(entry.path)} is a symbolic link; the last path component "
            "must not be one",
        )
    return status


def _has_expected_type(status: os.stat_result, block: bool) -> bool:
    return stat.S_ISREG(status.st_mode) if block else stat.S_ISDIR(status.st_mode)


def _remove_if_empty(field: str, entry: PathEntry, status: os.stat_result, block: bool) -> None:
    """Remove an existing empty target of the expected type. Otherwise raise PathInTheWay.

    The target is recreated rather than reused. This detects paths that NodeUnpublishVolume could
    not remove later, such as a mount point or a file in /proc.
    """
    try:
        if _has_expected_type(status, block):
            if not block:
                os.rmdir(entry.name, dir_fd=entry.parent_fd)
                return
            if status.st_size == 0:
                os.unlink(entry.name, dir_fd=entry.parent_fd)
                return
    except OSError as error:
        if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
            raise
    expected = "file" if block else "directory"
    raise PathInTheWay(
        field, f"{single_quoted(entry.path)} already exists and is not an empty {expected}"
    )


def _create(entry: PathEntry, block: bool) -> int:
    """Create the target, which must not exist, and return an open descriptor for it."""
    if block:
        flags = os.O_CREAT | os.O_EXCL | os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC
        return os.open(entry.name, flags, 0o660, dir_fd=entry.parent_fd)
    os.mkdir(entry.name, 0o770, dir_fd=entry.parent_fd)
    return _open(entry)


def _open(entry: PathEntry) -> int:
    """Open a directory or file for inspection, without following a symlink or blocking."""
    flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
    return os.open(entry.name, flags, dir_fd=entry.parent_fd)


def _belongs_to_volume(entry: PathEntry, status: os.stat_result, target: Target) -> bool:
    if not (stat.S_ISDIR(status.st_mode) or stat.S_ISREG(status.st_mode)):
        return False
    mark = _mark_of(entry)
    if mark is None:
        return (status.st_dev, status.st_ino) == target.identity
    return mark == target.volume_id


def _mark(fd: int, volume_id: str) -> bool:
    """Mark a target with its volume ID. Return False if extended attributes are unsupported."""
    try:
        os.setxattr(fd, MARK, volume_id.encode())
    except (OSError, AttributeError):
        return False
    return True


def _mark_of(entry: PathEntry) -> str | None:
    """Return the volume ID that a target is marked with, or None if it has no mark."""
    fd = _open(entry)
    try:
        return os.getxattr(fd, MARK).decode(errors="replace")
    except AttributeError:  # This platform has no extended attributes.
        return None
    except OSError as error:
        if error.errno in _NO_MARK_ERRORS:
            return None
        raise
    finally:
        os.close(fd)


def parse_group_id(mount_group: str) -> int | None:
    """Return `volume_mount_group` as a numeric group ID, or None if it is not a valid one.

    CSI treats the field as opaque, so other values are not errors.
    """
    number = int(mount_group) if _GROUP.fullmatch(mount_group) else -1
    return number if 0 <= number <= _MAX_GROUP else None


def _grant_group_access(fd: int, mount_group: str, *, readonly: bool) -> None:
    """Give a group access to an open directory, if this process has permission to do so.

    The group owns the directory, and new files inherit it (setgid). It gets write access unless
    `readonly` is set (CSI spec, VolumeCapability.MountVolume.volume_mount_group).
    """
    group = parse_group_id(mount_group)
    if group is None:
        return
    extra_mode = stat.S_ISGID if readonly else stat.S_ISGID | stat.S_IRWXG
    # Only root or a member of the group can assign the directory to it. If fchown fails, fchmod is
    # skipped, so that the directory's current group gains no access.
    with suppress(OSError):
        os.fchown(fd, -1, group)
        os.fchmod(fd, stat.S_IMODE(os.fstat(fd).st_mode) | extra_mode)

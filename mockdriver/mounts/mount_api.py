"""Wraps the Linux mount API (5.12 or newer) and reads the kernel's mount table.

A mount starts detached: it has no mount point, and disappears when its descriptor is closed. It is
fully configured first, so a killed process never leaves a partly configured mount. It is then
attached to a mount point that is given as an open descriptor, not a path, which prevents symlink
races.
"""

from __future__ import annotations

import ctypes
import errno
import os
import re
import struct
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from mockdriver.mounts.file_descriptors import O_PATH, closing

_OPEN_TREE, _MOVE_MOUNT, _FSOPEN, _FSCONFIG, _FSMOUNT, _MOUNT_SETATTR = 428, 429, 430, 431, 432, 442
"""System call numbers. Python has no wrappers for these calls, and glibc only since 2022."""

PATH_ONLY = O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
"""Flags that obtain a handle to a path, even to a symlink, without opening the file for I/O."""

_AT_FDCWD, _AT_EMPTY_PATH, _CLONE, _CLOEXEC = -100, 0x1000, 1, 1
_MOVE_FROM_AND_TO_DESCRIPTORS = 0x4 | 0x40
_SET_FLAG, _SET_STRING, _CREATE = 0, 1, 6
_UMOUNT_DETACH, _UMOUNT_NOFOLLOW = 2, 8

_BASIC_ATTRIBUTES = 0xFF
NOSYMFOLLOW = 0x200000
"""MOUNT_ATTR_NOSYMFOLLOW. It requires Linux 5.14, while the other attributes work on 5.12."""

FREEZE, THAW = 0xC0045877, 0xC0045878
"""The ioctl requests FIFREEZE and FITHAW."""

_MAX_COPY_BYTES = 1 << 30
"""Keeps the result of copy_file_range within a C int, which is what ctypes reads."""

_libc = ctypes.CDLL(None, use_errno=True)


class Mount(NamedTuple):
    """A line of /proc/self/mountinfo.

    `device` is MAJOR:MINOR. `root` is the path, within that device's file system, that is mounted
    at `point`.
    """

    id: str
    device: str
    root: Path
    point: str
    options: str


class UnknownOption(Exception):
    """The file system rejected a mount option."""


def call(number: int, *arguments: int | bytes | None) -> int:
    c_arguments = [ctypes.c_long(item) if isinstance(item, int) else item for item in arguments]
    return _checked(_libc.syscall(ctypes.c_long(number), *c_arguments))


def copy_range(source: int, destination: int, offset: int, length: int) -> int:
    """Copy up to `length` bytes between two files, and return how many were copied.

    A Python that was built for an old glibc, such as conda's, has no `os.copy_file_range`.
    """
    read_at, write_at = ctypes.byref(ctypes.c_int64(offset)), ctypes.byref(ctypes.c_int64(offset))
    size = ctypes.c_size_t(min(length, _MAX_COPY_BYTES))
    return _checked(_libc.copy_file_range(source, read_at, destination, write_at, size, 0))


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result


@contextmanager
def bound(source: Path) -> Iterator[int]:
    """Yield a detached bind mount of `source`."""
    fd = call(_OPEN_TREE, _AT_FDCWD, os.fsencode(source), _CLONE | os.O_CLOEXEC)
    with closing(fd) as mount:
        # Clear the attributes inherited from the source's mount, such as nodev on /tmp.
        set_attributes(mount, 0)
        yield mount


@contextmanager
def mounted(kind: str, device: str, options: Iterable[str]) -> Iterator[int]:
    """Yield a detached mount of a device's file system. Raises UnknownOption.

    All mounts of a device share the same files.
    """
    with closing(call(_FSOPEN, kind.encode(), _CLOEXEC)) as context:
        call(_FSCONFIG, context, _SET_STRING, b"source", device.encode(), 0)
        for option in options:
            name, equals, value = option.partition("=")
            try:
                if equals:
                    call(_FSCONFIG, context, _SET_STRING, name.encode(), value.encode(), 0)
                else:
                    call(_FSCONFIG, context, _SET_FLAG, name.encode(), None, 0)
            except OSError:
                # The kernel's own message can contain the value, which may be a secret.
                description = f"{name!r} or its value" if equals else repr(name)
                raise UnknownOption(f"{kind} does not support the option {description}") from None
        call(_FSCONFIG, context, _CREATE, None, None, 0)
        fd = call(_FSMOUNT, context, _CLOEXEC, 0)
    with closing(fd) as mount:
        yield mount


def set_attributes(mount: int, attributes: int) -> None:
    """Set exactly these attributes on a mount, clearing all others. Raises UnknownOption."""
    try:
        _change_attributes(mount, attributes, _BASIC_ATTRIBUTES | NOSYMFOLLOW)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        _change_attributes(mount, attributes & ~NOSYMFOLLOW, _BASIC_ATTRIBUTES)
        if attributes & NOSYMFOLLOW:
            raise UnknownOption("the option 'nosymfollow' requires Linux 5.14 or newer") from None


def _change_attributes(mount: int, added: int, cleared: int) -> None:
    mount_attr = struct.pack("QQQQ", added, cleared, 0, 0)
    call(_MOUNT_SETATTR, mount, b"", _AT_EMPTY_PATH, mount_attr, len(mount_attr))


def attach(mount: int, mount_point: int) -> None:
    """Attach a detached mount to an open mount point."""
    call(_MOVE_MOUNT, mount, b"", mount_point, b"", _MOVE_FROM_AND_TO_DESCRIPTORS)


def unmount(directory: int, name: bytes, *, in_use: bool = False) -> None:
    """Unmount `name` in an open directory. `in_use` unmounts lazily, so it works when busy."""
    path = b"/proc/self/fd/%d/%s" % (directory, name)
    flags = _UMOUNT_NOFOLLOW | (_UMOUNT_DETACH if in_use else 0)
    _checked(_libc.umount2(path, flags))


def mounts(process: str = "self") -> list[Mount]:
    """Return the kernel's mount table, as a process sees it."""
    table = Path(f"/proc/{process}/mountinfo").read_bytes().splitlines()
    fields = [list(map(_unescaped, line.split(b" "))) for line in table]
    return [
        Mount(id, device, Path(root), point, options)
        for id, _, device, root, point, *_, options in fields
    ]


def visible_mounts() -> list[Mount]:
    """Return the mounts of every process in /proc, including those in other mount namespaces."""
    tables: dict[object, list[Mount]] = {}
    others = (path for path in Path("/proc").iterdir() if path.name.isdigit())
    for process in (Path("/proc/self"), *others):
        try:
            key: object = (process / "ns/mnt").readlink(), (process / "root").readlink()
        except OSError:  # These links need permission to trace the process. The table does not.
            key = process
        if key not in tables:
            with suppress(OSError):  # The process has exited.
                tables[key] = mounts(process.name)
    return [mount for table in tables.values() for mount in table]


def mount_at(directory: int, name: bytes) -> str | None:
    """Return the ID of the mount at `name` in an open directory, or None if there is none."""
    with closing(os.open(name, PATH_ONLY, dir_fd=directory)) as mount_point:
        id = _mount_of(mount_point)
    return None if id == _mount_of(directory) else id


def locate_in_file_system(directory: Path) -> tuple[str, Path]:
    """Return a directory's device and its path in that file system, as mountinfo shows them.

    Raises OSError if /proc does not show them. In a chroot, it omits the mount that holds the root.
    """
    with closing(os.open(directory, PATH_ONLY)) as mount_point:
        id = _mount_of(mount_point)
    mount = next((mount for mount in mounts() if mount.id == id), None)
    if mount is None:
        raise OSError(f"/proc/self/mountinfo omits the mount that holds {directory}")
    relative = directory.resolve().relative_to(mount.point)
    return mount.device, mount.root / relative


def _mount_of(fd: int) -> str:
    fdinfo = Path(f"/proc/self/fdinfo/{fd}").read_text(encoding="ascii")
    if "mnt_id:" not in fdinfo:
        raise OSError("/proc/self/fdinfo shows no mount IDs")
    return fdinfo.partition("mnt_id:")[2].split()[0]


def _unescaped(field: bytes) -> str:
    raw = re.sub(rb"\\([0-7]{3})", lambda octal: bytes([int(octal[1], 8)]), field)
    return os.fsdecode(raw)

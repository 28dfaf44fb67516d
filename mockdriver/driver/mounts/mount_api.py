"""Linux' calls for mounts, by file descriptors, and the kernel's table of what is mounted.

A mount is made detached: it is nowhere yet, gets all its attributes, and goes with its descriptor.
Only then it is attached, to an opened place. So nobody can put a link in between, and nobody sees a
mount that is half made, whenever this process ends. Linux 5.12 or newer has all of this.
"""

from __future__ import annotations

import ctypes
import os
import re
import struct
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from mockdriver.driver.mounts.safe_path import closing

_OPEN_TREE, _MOVE_MOUNT, _FSOPEN, _FSCONFIG, _FSMOUNT, _MOUNT_SETATTR = 428, 429, 430, 431, 432, 442
"""Numbers of system calls. Python has no names for them, and C libraries only since 2022."""

PLACE = getattr(os, "O_PATH", 0) | os.O_NOFOLLOW | os.O_CLOEXEC
"""Flags that open what is at a name, even a link itself, and do nothing to it."""

_AT_FDCWD, _AT_EMPTY_PATH, _CLONE, _CLOEXEC = -100, 0x1000, 1, 1
_MOVE_FROM_AND_TO_DESCRIPTORS = 0x4 | 0x40
_SET_FLAG, _SET_STRING, _CREATE = 0, 1, 6
_UMOUNT_DETACH, _UMOUNT_NOFOLLOW = 2, 8

_ALL_ATTRIBUTES = 0x2000FF

_libc = ctypes.CDLL(None, use_errno=True)


class Mount(NamedTuple):
    """A line of the kernel's table. `device` is as in 7:0, `root` the path in that file system."""

    id: str
    device: str
    root: Path
    point: str
    options: str


class UnknownOption(Exception):
    """A file system does not take this option of a mount."""


def call(number: int, *arguments: int | bytes | None) -> int:
    words = [ctypes.c_long(item) if isinstance(item, int) else item for item in arguments]
    return _checked(_libc.syscall(ctypes.c_long(number), *words))


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result


@contextmanager
def bound(source: Path) -> Iterator[int]:
    """Make another mount of what is at `source`, detached."""
    fd = call(_OPEN_TREE, _AT_FDCWD, os.fsencode(source), _CLONE | os.O_CLOEXEC)
    with closing(fd) as mount:
        # Not those of the mount that the source is in: it may be a /tmp with nodev.
        set_attributes(mount, 0)
        yield mount


@contextmanager
def mounted(kind: str, device: str, options: Iterable[str]) -> Iterator[int]:
    """Mount a device's file system, detached; raises UnknownOption.

    A device that is mounted elsewhere shows the same files here.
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
                what = f"{name!r} or its value" if equals else repr(name)
                raise UnknownOption(f"{kind} does not support the option {what}") from None
        call(_FSCONFIG, context, _CREATE, None, None, 0)
        fd = call(_FSMOUNT, context, _CLOEXEC, 0)
    with closing(fd) as mount:
        yield mount


def set_attributes(mount: int, attributes: int) -> None:
    """Let a mount have these attributes, and no others."""
    wanted = struct.pack("QQQQ", attributes, _ALL_ATTRIBUTES, 0, 0)
    call(_MOUNT_SETATTR, mount, b"", _AT_EMPTY_PATH, wanted, len(wanted))


def attach(mount: int, place: int) -> None:
    """Let a detached mount appear on a place that was opened."""
    call(_MOVE_MOUNT, mount, b"", place, b"", _MOVE_FROM_AND_TO_DESCRIPTORS)


def unmount(folder: int, name: bytes, *, in_use: bool = False) -> None:
    """Unmount what is at a name in an opened folder; with `in_use` even if it is in use."""
    path = b"/proc/self/fd/%d/%s" % (folder, name)
    flags = _UMOUNT_NOFOLLOW | (_UMOUNT_DETACH if in_use else 0)
    _checked(_libc.umount2(path, flags))


def mounts() -> list[Mount]:
    """Return the kernel's table."""
    table = Path("/proc/self/mountinfo").read_bytes().splitlines()
    fields = [list(map(_unescaped, line.split(b" "))) for line in table]
    return [
        Mount(id, device, Path(root), point, options)
        for id, _, device, root, point, *_, options in fields
    ]


def mount_at(folder: int, name: bytes) -> str | None:
    """Return the id of what is mounted at a name in an opened folder, None if nothing is."""
    with closing(os.open(name, PLACE, dir_fd=folder)) as place:
        id = _mount_of(place)
    return None if id == _mount_of(folder) else id


def place_in_file_system(folder: Path) -> tuple[str, Path]:
    """Return the device that a folder is on, and its path there, as the table names them."""
    with closing(os.open(folder, PLACE)) as place:
        id = _mount_of(place)
    mount = next(mount for mount in mounts() if mount.id == id)
    below = folder.resolve().relative_to(mount.point)
    return mount.device, mount.root / below


def _mount_of(fd: int) -> str:
    facts = Path(f"/proc/self/fdinfo/{fd}").read_text(encoding="ascii")
    return facts.partition("mnt_id:")[2].split()[0]


def _unescaped(field: bytes) -> str:
    raw = re.sub(rb"\\([0-7]{3})", lambda octal: bytes([int(octal[1], 8)]), field)
    return os.fsdecode(raw)

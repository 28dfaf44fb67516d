"""Exposes image files as loop devices.

Each device has LO_FLAGS_AUTOCLEAR, so the kernel frees it when it is no longer open or mounted,
even if the driver was killed.
"""

from __future__ import annotations

import errno
import fcntl
import os
import stat
import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from mockdriver.mounts.file_descriptors import closing

_GET_FREE, _CONFIGURE, _GET_STATUS, _SET_CAPACITY = 0x4C82, 0x4C0A, 0x4C05, 0x4C07
_READ_ONLY, _AUTOCLEAR = 1, 4

_FREED_ERRORS = {errno.ENOENT, errno.ENODEV, errno.ENXIO}
"""The errors that occur when a device is freed concurrently."""

# From linux/loop.h: struct loop_info64 (the backing file's device and inode, and the flags), and
# struct loop_config, which embeds it.
_INFO = struct.Struct("=QQ36xI176x")
_CONFIG = struct.Struct(f"=II{_INFO.size}s64x")


def opened(image: Path, readonly: bool = False, number: int | None = None) -> int:
    """Open an image's loop device, creating it if necessary. Raises OSError.

    A `readonly` device rejects writes. `number` selects a specific device, and the call fails if
    that device is backed by another file.
    """
    for device in _devices(image):
        _, _, flags = _file_and_flags(device)
        if number in {None, _number(device)} and flags & _READ_ONLY == readonly:
            return os.dup(device)
    flags = os.O_RDONLY if readonly else os.O_RDWR
    with closing(os.open(image, flags | os.O_CLOEXEC)) as file:
        config = _CONFIG.pack(file, 0, _INFO.pack(0, 0, _AUTOCLEAR))
        while True:
            device = _open(_free_number() if number is None else number, os.O_RDWR)
            try:
                fcntl.ioctl(device, _CONFIGURE, config)
            except OSError as error:
                os.close(device)
                # EBUSY means that another process took the device first. Retry with another free
                # device, unless the caller asked for this one.
                if error.errno != errno.EBUSY or number is not None:
                    raise
            else:
                return device


def name_of(device: int) -> str:
    """Return the path of an open loop device."""
    return f"/dev/loop{_number(device)}"


def numbers(image: Path) -> list[int]:
    """Return the N of each /dev/loopN that is backed by the image."""
    return list(map(_number, _devices(image)))


def numbers_below(directory: Path) -> list[int]:
    """Return the N of each /dev/loopN that is backed by a file below a resolved directory."""
    found = []
    for path in Path("/sys/block").glob("loop*/loop/backing_file"):
        with suppress(OSError):  # The device was freed concurrently.
            if path.read_bytes().startswith(os.fsencode(directory) + b"/"):
                found.append(int(path.parts[3].removeprefix("loop")))
    return found


def grow(image: Path) -> None:
    """Update the capacity of an image's loop devices to the image's size."""
    for device in _devices(image):
        fcntl.ioctl(device, _SET_CAPACITY)


def flush(image: Path) -> None:
    """Flush an image's loop devices and drop their caches, so that all read the same data."""
    for device in _devices(image):
        os.fsync(device)
    for device in _devices(image):
        os.posix_fadvise(device, 0, 0, os.POSIX_FADV_DONTNEED)


def require() -> None:
    """Raise OSError if loop devices are unavailable."""
    os.close(_open_control())


def _devices(image: Path) -> Iterator[int]:
    """Yield an open descriptor for each loop device that is backed by the image."""
    status = image.stat()
    for path in Path("/sys/block").glob("loop*/loop/backing_file"):
        try:
            # The recorded path can come from another mount namespace. Comparing its suffix avoids
            # opening unrelated devices, and the inode check below is authoritative.
            if not path.read_text().strip().endswith(f"/{image.parent.name}/{image.name}"):
                continue
            fd = _open(int(path.parts[3].removeprefix("loop")))
        except OSError as error:
            if error.errno not in _FREED_ERRORS:
                raise
            continue
        with closing(fd) as device:
            if _file_and_flags(device)[:2] == (status.st_dev, status.st_ino):
                yield device


def _file_and_flags(device: int) -> tuple[int, int, int]:
    """Return the st_dev and st_ino of a loop device's backing file, and the device's flags.

    All three are 0 if the loop device has no backing file.
    """
    try:
        status = fcntl.ioctl(device, _GET_STATUS, bytes(_INFO.size))
    except OSError as error:
        if error.errno not in _FREED_ERRORS:
            raise
        return 0, 0, 0
    file_device, inode, flags = _INFO.unpack(status)
    return file_device, inode, flags


def _number(device: int) -> int:
    return os.minor(os.fstat(device).st_rdev)


def _free_number() -> int:
    with closing(_open_control()) as control:
        return fcntl.ioctl(control, _GET_FREE)


def _open_control() -> int:
    return _open_node("/dev/loop-control", stat.S_IFCHR, os.makedev(10, 237), os.O_RDWR)


def _open(number: int, flags: int = os.O_RDONLY) -> int:
    return _open_node(f"/dev/loop{number}", stat.S_IFBLK, os.makedev(7, number), flags)


def _open_node(path: str, kind: int, device: int, flags: int) -> int:
    """Open a device node, creating it if it is missing.

    A container's /dev lacks the devices that were added after the container started.
    """
    if not Path(path).exists():
        with suppress(FileExistsError):
            os.mknod(path, kind | 0o600, device)
    return os.open(path, flags | os.O_CLOEXEC)

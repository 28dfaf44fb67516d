"""Loop devices: files as block devices, for as long as somebody has them open or mounted.

Each is made with LO_FLAGS_AUTOCLEAR, so the kernel frees it after its last user. No process has to
live for that.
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

from mockdriver.driver.mounts.safe_path import closing

_GET_FREE, _CONFIGURE, _GET_STATUS, _SET_CAPACITY = 0x4C82, 0x4C0A, 0x4C05, 0x4C07
_READ_ONLY, _AUTOCLEAR = 1, 4

_FREED = {errno.ENOENT, errno.ENODEV, errno.ENXIO}
"""What is said of a device that its last user leaves while we look."""

# struct loop_info64 of linux/loop.h: device and inode of the file, and flags. Around it, struct
# loop_config.
_INFO = struct.Struct("=QQ36xI176x")
_CONFIG = struct.Struct(f"=II{_INFO.size}s64x")


def opened(image: Path, readonly: bool = False, number: int | None = None) -> int:
    """Open the device of a file, which is made if there is none; raises OSError.

    One that is `readonly` takes no writes. With `number` it is that one; raises OSError if another
    file is behind it.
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
                if error.errno != errno.EBUSY or number is not None:
                    raise  # else somebody else was quicker
            else:
                return device


def name_of(device: int) -> str:
    """Return the path of an opened device."""
    return f"/dev/loop{_number(device)}"


def numbers(image: Path) -> list[int]:
    """Return N of each /dev/loopN that a file is behind."""
    return list(map(_number, _devices(image)))


def grow(image: Path) -> None:
    """Let the devices of a file have its new size."""
    for device in _devices(image):
        fcntl.ioctl(device, _SET_CAPACITY)


def flush(image: Path) -> None:
    """Write cached data to the file, and drop the caches so that all its devices see that data."""
    for device in _devices(image):
        os.fsync(device)
    for device in _devices(image):
        os.posix_fadvise(device, 0, 0, os.POSIX_FADV_DONTNEED)


def require() -> None:
    """Raise OSError where there are no loop devices."""
    os.close(_open_control())


def _devices(image: Path) -> Iterator[int]:
    """Yield each device that a file is behind, opened."""
    wanted = image.stat()
    for path in Path("/sys/block").glob("loop*/loop/backing_file"):
        try:
            # The path in it is that of whoever made the device, perhaps in another container. So
            # its end is compared, to open no device of others, and what decides is the inode.
            if not path.read_text().strip().endswith(f"/{image.parent.name}/{image.name}"):
                continue
            found = _open(int(path.parts[3].removeprefix("loop")))
        except OSError as error:
            if error.errno not in _FREED:
                raise
            continue
        with closing(found) as device:
            if _file_and_flags(device)[:2] == (wanted.st_dev, wanted.st_ino):
                yield device


def _file_and_flags(device: int) -> tuple[int, int, int]:
    """Return device and inode of the file behind a device, and its flags; zeros if it is free."""
    try:
        status = fcntl.ioctl(device, _GET_STATUS, bytes(_INFO.size))
    except OSError as error:
        if error.errno not in _FREED:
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


def _open(number: int, how: int = os.O_RDONLY) -> int:
    return _open_node(f"/dev/loop{number}", stat.S_IFBLK, os.makedev(7, number), how)


def _open_node(path: str, kind: int, device: int, how: int) -> int:
    """Open a device. A container's /dev lacks those that are younger than it."""
    if not Path(path).exists():
        with suppress(FileExistsError):
            os.mknod(path, kind | 0o600, device)
    return os.open(path, how | os.O_CLOEXEC)

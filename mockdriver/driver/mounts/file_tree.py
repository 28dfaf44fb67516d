"""What lies in a volume, reached without following a link that a workload may put there meanwhile.

What lies deeper than a path can tell, from the volume's root, is left out.
"""

from __future__ import annotations

import errno
import os
import shutil
import stat
import struct
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from mockdriver.driver.mounts.blocks import checksum, data_of
from mockdriver.driver.mounts.mount_api import PLACE, call
from mockdriver.driver.mounts.safe_path import closing

_OPENAT2, _BENEATH, _WITHOUT_LINKS = 437, 0x08, 0x04
_READ = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
_FOLDER = _READ | os.O_DIRECTORY
_PATH_BYTES = 4_095


@contextmanager
def _unless_gone() -> Iterator[None]:
    """Leave out what a workload removes, or puts a link in the place of, while we look."""
    try:
        yield
    except OSError as error:
        if error.errno not in {errno.ENOENT, errno.ENOTDIR, errno.ELOOP}:
            raise


def walk(root: int) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield all that is in an opened folder: the opened folder around it, its path, its name.

    A folder comes before what is in it.
    """
    waiting = [b"."]
    while waiting:
        path = waiting.pop()
        with _unless_gone(), _beneath(root, path) as folder:
            for entry in os.listdir(folder):  # noqa: PTH208 - pathlib has no open folders
                name = os.fsencode(entry)
                inner = b"%s/%s" % (path, name)
                if len(inner) > _PATH_BYTES:
                    continue
                with _unless_gone():
                    if stat.S_ISDIR(os.stat(name, dir_fd=folder, follow_symlinks=False).st_mode):
                        waiting.append(inner)
                    yield folder, inner, name


def give_to_group(root: int, group: int) -> None:
    """Let a group use an opened folder and all that is in it, as a kubelet does for fsGroup."""
    _give(root, b".", group)
    for folder, _, name in walk(root):
        with _unless_gone():
            _give(folder, name, group)


def _give(folder: int, name: bytes, group: int) -> None:
    # Neither a link is followed so, nor is a pipe or a device opened.
    with _opened(name, PLACE, folder) as fd:
        mode = os.fstat(fd).st_mode  # Read first, because chown clears setuid and setgid.
        os.chown(name, -1, group, dir_fd=folder, follow_symlinks=False)
        more = 0o660
        if stat.S_ISDIR(mode):
            more |= stat.S_ISGID | 0o110
        if not stat.S_ISLNK(mode):
            Path(_path(fd)).chmod(stat.S_IMODE(mode) | more)


def fingerprint(root: int) -> dict[bytes, tuple[int, int]]:
    """Return the change time and checksum of everything below an open directory.

    Change times alone are too coarse, and miss writes through memory maps.
    """
    entries = {}
    for folder, path, name in walk(root):
        with _unless_gone():
            found, total = os.stat(name, dir_fd=folder, follow_symlinks=False), 0
            if stat.S_ISREG(found.st_mode):
                with _opened(name, _READ, folder) as file:
                    total = checksum(file)
            entries[path] = found.st_ctime_ns, total
    return entries


def copy_tree(source: int, to: int) -> None:
    """Copy an opened folder to an empty one: owners, modes, times, attributes, links and holes."""
    folders, linked = [b"."], dict[tuple[int, int], bytes]()
    for folder, path, name in walk(source):
        with _unless_gone():
            found = os.stat(name, dir_fd=folder, follow_symlinks=False)
            if stat.S_ISDIR(found.st_mode):
                os.mkdir(path, dir_fd=to)
                folders.append(path)
            elif first := linked.get((found.st_dev, found.st_ino)):
                os.link(first, path, src_dir_fd=to, dst_dir_fd=to, follow_symlinks=False)
            else:
                _copy(folder, name, found, to, path)
                if found.st_nlink > 1:
                    linked[found.st_dev, found.st_ino] = path
    for path in reversed(folders):  # what is made in a folder changes its time
        with _unless_gone(), _beneath(source, path) as folder, _beneath(to, path) as copy:
            _copy_attributes(folder, copy)


def _copy(folder: int, name: bytes, found: os.stat_result, to: int, path: bytes) -> None:
    if stat.S_ISREG(found.st_mode):
        with _opened(name, _READ, folder) as file, _opened(path, _NEW, to) as copy:
            copy_file(file, copy)
            _copy_attributes(file, copy)
        return
    if stat.S_ISLNK(found.st_mode):
        os.symlink(os.readlink(name, dir_fd=folder), path, dir_fd=to)
    else:
        os.mknod(path, found.st_mode, found.st_rdev, dir_fd=to)
    os.chown(path, found.st_uid, found.st_gid, dir_fd=to, follow_symlinks=False)
    times = found.st_atime_ns, found.st_mtime_ns
    os.utime(path, ns=times, dir_fd=to, follow_symlinks=False)


_NEW = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


def copy_file(source: int, to: int) -> None:
    """Copy an opened file to an empty one, without the holes.

    The kernel lets both share what is on the disk, where the file system can.
    """
    size = os.fstat(source).st_size
    os.ftruncate(to, size)
    for begin, length in data_of(source):
        at, end = begin, min(begin + length, size)
        while at < end and (copied := os.copy_file_range(source, to, end - at, at, at)):
            at += copied
        if end == size:
            return  # what comes later was appended meanwhile


def _copy_attributes(source: int, to: int) -> None:
    found = os.fstat(source)
    os.fchown(to, found.st_uid, found.st_gid)
    shutil.copystat(_path(source), _path(to))


def _path(fd: int) -> str:
    return f"/proc/self/fd/{fd}"


def _opened(name: bytes, flags: int, folder: int) -> AbstractContextManager[int]:
    return closing(os.open(name, flags, 0o600, dir_fd=folder))


def _beneath(root: int, path: bytes) -> AbstractContextManager[int]:
    """Open a folder of a tree, with no link on the way."""
    how = struct.pack("QQQ", _FOLDER, 0, _BENEATH | _WITHOUT_LINKS)
    return closing(call(_OPENAT2, root, path, how, len(how)))

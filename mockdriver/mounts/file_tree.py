"""Walks and copies a volume's files while a workload changes them, never following symlinks.

Entries whose path from the volume's root exceeds PATH_MAX are skipped.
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

from mockdriver.mounts.blocks import checksum, data_extents
from mockdriver.mounts.file_descriptors import closing
from mockdriver.mounts.mount_api import PATH_ONLY, call, copy_range

_OPENAT2, _BENEATH, _NO_SYMLINKS = 437, 0x08, 0x04
_READ = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
_DIRECTORY = _READ | os.O_DIRECTORY
_PATH_BYTES = 4_095


@contextmanager
def _skip_if_changed() -> Iterator[None]:
    """Skip an entry that a workload concurrently removes or replaces with a symlink."""
    try:
        yield
    except OSError as error:
        if error.errno not in {errno.ENOENT, errno.ENOTDIR, errno.ELOOP}:
            raise


def walk(root: int) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield (parent descriptor, relative path, name) for every entry below an open directory.

    A directory is yielded before its contents.
    """
    pending = [b"."]
    while pending:
        path = pending.pop()
        with _skip_if_changed(), _open_beneath(root, path) as directory:
            for entry in os.listdir(directory):  # noqa: PTH208 - pathlib has no open directories
                name = os.fsencode(entry)
                child_path = b"%s/%s" % (path, name)
                if len(child_path) > _PATH_BYTES:
                    continue
                with _skip_if_changed():
                    if stat.S_ISDIR(os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode):
                        pending.append(child_path)
                    yield directory, child_path, name


def grant_group_access(root: int, group: int) -> None:
    """Give a group access to an open directory recursively, as the kubelet does for fsGroup."""
    _grant_access(root, b".", group)
    for directory, _, name in walk(root):
        with _skip_if_changed():
            _grant_access(directory, name, group)


def _grant_access(directory: int, name: bytes, group: int) -> None:
    # O_PATH with O_NOFOLLOW neither follows a symlink nor opens a pipe or a device.
    with _opened(name, PATH_ONLY, directory) as fd:
        mode = os.fstat(fd).st_mode  # Read first, because chown clears setuid and setgid.
        os.chown(name, -1, group, dir_fd=directory, follow_symlinks=False)
        extra_mode = 0o660
        if stat.S_ISDIR(mode):
            extra_mode |= stat.S_ISGID | 0o110
        if not stat.S_ISLNK(mode):
            Path(_path(fd)).chmod(stat.S_IMODE(mode) | extra_mode)


def fingerprint(root: int) -> dict[bytes, tuple[int, int]]:
    """Return the change time and checksum of everything below an open directory.

    Change times alone are too coarse, and miss writes through memory maps.
    """
    entries = {}
    for directory, path, name in walk(root):
        with _skip_if_changed():
            status, total = os.stat(name, dir_fd=directory, follow_symlinks=False), 0
            if stat.S_ISREG(status.st_mode):
                with _opened(name, _READ, directory) as file:
                    total = checksum(file)
            entries[path] = status.st_ctime_ns, total
    return entries


def copy_tree(source: int, destination: int) -> None:
    """Copy a tree to an empty directory, preserving metadata, hard links, symlinks and holes."""
    directories, linked = [b"."], dict[tuple[int, int], bytes]()
    for directory, path, name in walk(source):
        with _skip_if_changed():
            status = os.stat(name, dir_fd=directory, follow_symlinks=False)
            if stat.S_ISDIR(status.st_mode):
                os.mkdir(path, dir_fd=destination)
                directories.append(path)
            elif first := linked.get((status.st_dev, status.st_ino)):
                os.link(
                    first,
                    path,
                    src_dir_fd=destination,
                    dst_dir_fd=destination,
                    follow_symlinks=False,
                )
            else:
                _copy(directory, name, status, destination, path)
                if status.st_nlink > 1:
                    linked[status.st_dev, status.st_ino] = path
    # Copy the attributes of directories last, because creating an entry changes the mtime of its
    # parent.
    for path in reversed(directories):
        with (
            _skip_if_changed(),
            _open_beneath(source, path) as directory,
            _open_beneath(destination, path) as copy,
        ):
            _copy_attributes(directory, copy)


def _copy(
    directory: int, name: bytes, status: os.stat_result, destination: int, path: bytes
) -> None:
    if stat.S_ISREG(status.st_mode):
        with _opened(name, _READ, directory) as file, _opened(path, _CREATE, destination) as copy:
            copy_file(file, copy)
            _copy_attributes(file, copy)
        return
    if stat.S_ISLNK(status.st_mode):
        os.symlink(os.readlink(name, dir_fd=directory), path, dir_fd=destination)
    else:
        os.mknod(path, status.st_mode, status.st_rdev, dir_fd=destination)
    os.chown(path, status.st_uid, status.st_gid, dir_fd=destination, follow_symlinks=False)
    times = status.st_atime_ns, status.st_mtime_ns
    os.utime(path, ns=times, dir_fd=destination, follow_symlinks=False)


_CREATE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


def copy_file(source: int, destination: int) -> None:
    """Copy an open file to an empty one, preserving holes.

    The kernel uses reflinks if the file system supports them.
    """
    size = os.fstat(source).st_size
    os.ftruncate(destination, size)
    for begin, length in data_extents(source):
        offset, end = begin, min(begin + length, size)
        while offset < end and (copied := copy_range(source, destination, offset, end - offset)):
            offset += copied
        if end == size:
            return  # Any further data was appended during the copy.


def _copy_attributes(source: int, destination: int) -> None:
    status = os.fstat(source)
    os.fchown(destination, status.st_uid, status.st_gid)
    shutil.copystat(_path(source), _path(destination))


def _path(fd: int) -> str:
    return f"/proc/self/fd/{fd}"


def _opened(name: bytes, flags: int, directory: int) -> AbstractContextManager[int]:
    return closing(os.open(name, flags, 0o600, dir_fd=directory))


def _open_beneath(root: int, path: bytes) -> AbstractContextManager[int]:
    """Open a directory below `root`. Fails if any path component is a symlink."""
    how = struct.pack("QQQ", _DIRECTORY, 0, _BENEATH | _NO_SYMLINKS)
    return closing(call(_OPENAT2, root, path, how, len(how)))

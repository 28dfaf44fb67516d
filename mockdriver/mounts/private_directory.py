"""Removes the temporary directory of a private driver, a test run or a story.

Such a directory can contain a mount that a CO leaked, or the data of a volume that is still mounted
elsewhere. `shutil.rmtree`, `TemporaryDirectory` and `rm -rf` would delete the volume's files in
both cases. Mounts are looked up in the kernel's mount table, so those of a killed driver are found.
`st_dev` would not reveal a bind mount of the same file system. The Go module runs this code through
a hidden option of `serve`.
"""

from __future__ import annotations

import fcntl
import logging
import os
import stat
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from mockdriver.mounts import claim_file, loop_devices, mount_api
from mockdriver.mounts.file_descriptors import closing
from mockdriver.mounts.removal import remove_directory

VOLUMES_LINK = "volumes-dir"
"""The name of a symlink to a private driver's `--volumes-dir`, if it has no state file.

The volumes in that directory end with the driver, so they are unmounted too. Their data stays.
"""

_log = logging.getLogger("mockdriver")


@contextmanager
def private_directory(prefix: str, parent: str | Path | None = None) -> Iterator[Path]:
    """Yield a new temporary directory, and then call `remove_private_directory`."""
    directory = Path(tempfile.mkdtemp(prefix=prefix, dir=parent))
    try:
        yield directory
    finally:
        remove_private_directory(directory)


def remove_private_directory(directory: Path) -> bool:
    """Unmount the volumes that are stored in a directory, and remove it. Stop its drivers first.

    If any other mount is inside the directory, or one of its volumes is still mounted, nothing is
    deleted. The function then logs a warning and returns False, as it does for any other error.
    """
    try:
        # Another server may have taken over the linked directory.
        unmount_volumes(directory, linked=not claim_file.is_claimed(directory / VOLUMES_LINK))
        if (reason := _describe_use(directory)) is None:
            _remove(directory)
    except OSError as error:
        reason = str(error) if directory.exists() else None
    if reason is not None:
        _log.warning("keeping %s: %s", directory, reason)
    return reason is None


def unmount_volumes(directory: Path, *, linked: bool = True) -> None:
    """Unmount the volumes of the private driver in `directory`, which may still be running.

    Busy mounts are detached, and errors are ignored. `linked` includes those of VOLUMES_LINK.
    """
    stores = [directory]
    if linked and (directory / VOLUMES_LINK / claim_file.NAME).exists():
        stores.append(directory / VOLUMES_LINK)
    for store in stores:
        with suppress(OSError):
            for mount in reversed(_stored_in(store.resolve(), mount_api.mounts())):
                with suppress(OSError):
                    _unmount(mount)


def _unmount(mount: mount_api.Mount) -> None:
    point = Path(mount.point)
    name = os.fsencode(point.name)
    with closing(os.open(point.parent, mount_api.PATH_ONLY)) as parent:
        if mount_api.mount_at(parent, name) != mount.id:  # Another mount covers it.
            return
        if mount.root == Path("/"):
            # An image's file system that a killed driver left frozen would keep its loop device.
            flags = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
            with suppress(OSError), closing(os.open(name, flags, dir_fd=parent)) as root:
                fcntl.ioctl(root, mount_api.THAW, 0)
        mount_api.unmount(parent, name, in_use=True)


def _describe_use(directory: Path) -> str | None:
    """Return which mount prevents the removal of a directory, or None.

    If /proc does not show the mounts, a directory with volumes raises OSError. Any other one is
    left to `remove_directory`, which never deletes through a mount.
    """
    directory = directory.resolve()
    has_volumes = any(directory.glob(f"*/{claim_file.NAME}"))
    try:
        mounts = mount_api.mounts()
        for mount in mounts:
            if Path(mount.point).is_relative_to(directory):
                return f"{mount.point} is still mounted; unmount it before you remove the directory"
        if has_volumes:  # Only volumes are worth a scan of /proc.
            mounts = mount_api.visible_mounts()
        for mount in _stored_in(directory, mounts):
            return f"one of its volumes is still mounted at {mount.point}"
    except OSError:
        if has_volumes:
            raise
    return None


def _stored_in(directory: Path, mounts: Iterable[mount_api.Mount]) -> list[mount_api.Mount]:
    """Return the mounts of the files, subdirectories and images in a directory."""
    device, root = mount_api.locate_in_file_system(directory)
    loops = {f"7:{number}" for number in loop_devices.numbers_below(directory)}
    return [
        mount
        for mount in mounts
        if mount.device in loops or (mount.device == device and root in mount.root.parents)
    ]


def _remove(directory: Path) -> None:
    name = os.fsencode(directory)
    try:
        remove_directory(name, parent_fd=None)
    except PermissionError:  # A test can leave read-only directories, such as Go's module cache.
        directory.chmod(stat.S_IRWXU)
        for parent, children, _ in os.walk(directory):
            children[:] = [name for name in children if not Path(parent, name).is_mount()]
            for child in (Path(parent, child) for child in children):
                if not child.is_symlink():
                    child.chmod(stat.S_IRWXU)
        remove_directory(name, parent_fd=None)

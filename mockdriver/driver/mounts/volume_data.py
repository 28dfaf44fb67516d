"""What volumes hold: each disk and each snapshot has a folder, with one of these in it.

* `files`, a plain folder
* `block`, the image of a block volume
* `ext4` or `xfs`, the image of a file system

Beside `block` are nodes of the loop devices that it had: `loop3`, or `readonly3`.
"""

from __future__ import annotations

import fcntl
import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from urllib.parse import quote

from mockdriver.driver.mounts import file_systems, loop_devices, mount_api
from mockdriver.driver.mounts.file_tree import copy_file, copy_tree
from mockdriver.driver.mounts.removal import remove_folder
from mockdriver.driver.mounts.safe_path import closing

FILES, BLOCK = "files", "block"
_LONGEST_NAME = 200


def name_of(id: str) -> str:
    """Return the name of the folder of a disk or a snapshot. None begins with a dot."""
    name = quote(id, safe="").replace(".", "%2E")
    return name if len(name) <= _LONGEST_NAME else sha256(id.encode()).hexdigest()


class VolumeData:
    """What one disk or snapshot holds. Methods raise OSError."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    @property
    def kind(self) -> str | None:
        """What it is; None as long as nobody has used it."""
        kinds = FILES, BLOCK, *file_systems.KINDS
        return next((kind for kind in kinds if (self.folder / kind).exists()), None)

    @property
    def image(self) -> Path | None:
        """The file that it is, named for its kind; None for a plain folder."""
        return None if self.kind in {None, FILES} else self.folder / str(self.kind)

    @contextmanager
    def mounted(
        self, kind: str, size_bytes: int, options: Sequence[str] = (), readonly: bool = False
    ) -> Iterator[int]:
        """Make a mount of it, detached; raises UnknownOption.

        It is made if it is not there, and of the disk's size if nobody else uses it. `readonly` is
        for block volumes; other mounts have an attribute for it.
        """
        self.folder.mkdir(mode=0o700, exist_ok=True)
        with _locked(self.folder), ExitStack() as stack:
            path = self.folder / kind
            if not path.exists():
                if kind != FILES:
                    loop_devices.require()  # or it would be for ever what it cannot be here
                self._make(kind, size_bytes)
            if kind == FILES:
                mount = mount_api.bound(path)
            else:
                if not loop_devices.numbers(path):
                    _grow(path, size_bytes)
                if kind == BLOCK:
                    device = stack.enter_context(closing(loop_devices.opened(path, readonly)))
                    mount = mount_api.bound(self._node_of(device, readonly))
                else:
                    mount = file_systems.mounted(path, options)
            yield stack.enter_context(mount)

    def grow(self, size_bytes: int) -> None:
        """Let an image have a disk's new size, and let its users see that."""
        if self.image is not None:
            with _locked(self.folder):
                _grow(self.image, size_bytes)

    def _make(self, kind: str, size_bytes: int) -> None:
        new = self.folder / f".{kind}"  # until it is complete
        if kind == FILES:
            new.mkdir(exist_ok=True)
            new.chmod(0o755)  # as the root of any new file system
        else:
            new.unlink(missing_ok=True)  # mkfs may outlive a driver that is killed
            with new.open("xb") as image:
                image.truncate(size_bytes)
            if kind != BLOCK:
                file_systems.make(kind, new)
        new.rename(self.folder / kind)

    def _node_of(self, device: int, readonly: bool) -> Path:
        """Return a node of a loop device that is this volume's own, as the mount table shows."""
        number = os.fstat(device).st_rdev
        node = self.folder / f"{'readonly' if readonly else 'loop'}{os.minor(number)}"
        with suppress(FileExistsError):
            os.mknod(node, stat.S_IFBLK | 0o600, number)
        node.chmod(0o440 if readonly else 0o660)
        return node

    def device_again(self, node: str) -> int:
        """Open the loop device that a node is of, with this image behind it; raises OSError."""
        found = (self.folder / node).stat()
        readonly, number = not found.st_mode & 0o200, os.minor(found.st_rdev)
        return loop_devices.opened(self.folder / BLOCK, readonly, number)

    @contextmanager
    def at_rest(self) -> Iterator[None]:
        """Let what is here be that of one moment, for copies, whatever workloads do meanwhile."""
        with ExitStack() as stack:
            if self.folder.exists():
                stack.enter_context(_locked(self.folder))
                image = self.image
                if self.kind == BLOCK:
                    loop_devices.flush(self.folder / BLOCK)
                elif image is not None and loop_devices.numbers(image):
                    stack.enter_context(file_systems.frozen(image))
            yield

    def copy_to(self, folder: Path) -> None:
        """Let a new folder have what is here; one that is there stays as it is."""
        if folder.exists():
            return
        new = folder.with_name(f".{folder.name}")  # until it is complete
        remove(new)
        new.mkdir(mode=0o700)
        image = self.image
        if self.kind == FILES:
            (new / FILES).mkdir()
            with _opened(self.folder / FILES) as source, _opened(new / FILES) as to:
                copy_tree(source, to)
        elif image is not None:
            with image.open("rb") as file, (new / image.name).open("wb") as copy:
                copy_file(file.fileno(), copy.fileno())
        new.rename(folder)


def _grow(image: Path, size_bytes: int) -> None:
    if image.stat().st_size < size_bytes:
        os.truncate(image, size_bytes)
    loop_devices.grow(image)
    if image.name != BLOCK:
        file_systems.grow(image)


def remove(folder: Path) -> None:
    """Remove a folder and all in it, if it is there."""
    with suppress(FileNotFoundError), _opened(folder.parent) as parent:
        remove_folder(os.fsencode(folder.name), parent_fd=parent)


def _opened(folder: Path) -> AbstractContextManager[int]:
    return closing(os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC))


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Hold a folder against whoever else prepares, copies or grows what is in it."""
    with _opened(folder) as fd:
        fcntl.flock(fd, fcntl.LOCK_EX)
        yield

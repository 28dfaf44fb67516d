"""The stored data of one volume or snapshot: a directory that contains one of these entries.

* `files`, a plain directory
* `block`, the image of a block volume, next to its loop device nodes (`loop3`, `readonly3`)
* `ext4` or `xfs`, the image of a file system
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

from csi_spec import csi_pb2
from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import InvalidField, NotUsable
from mockdriver.driver.mounts import blocks, file_systems, loop_devices, mount_api
from mockdriver.driver.mounts.file_tree import copy_file, copy_tree, fingerprint
from mockdriver.driver.mounts.removal import remove_folder
from mockdriver.driver.mounts.safe_path import closing

FILES, BLOCK = "files", "block"
INLINE_SUFFIX = ".inline"
"""Keeps inline volumes apart from disks and snapshots, whose directory names have no dot."""

_LONGEST_NAME = 200


def name_of(id: str) -> str:
    """Return the name of the folder of a disk or a snapshot. None begins with a dot."""
    name = quote(id, safe="").replace(".", "%2E")
    return name if len(name) <= _LONGEST_NAME else sha256(id.encode()).hexdigest()


def check_fs_type(field: str, capability: csi_pb2.VolumeCapability) -> None:
    """Raise InvalidField for a file system type that bind mode does not support."""
    fs_type = capability.mount.fs_type
    if fs_type and fs_type not in file_systems.KINDS:
        known = ", ".join(file_systems.KINDS)
        raise InvalidField(
            f"{field}.mount.fs_type", f"must be empty or one of {known}, got {quoted(fs_type)}"
        )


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

    def kind_for(self, capability: csi_pb2.VolumeCapability) -> str:
        """Return the kind that serves a capability. Raises NotUsable if that would lose data."""
        stored = self.kind
        if capability.HasField("block"):
            wanted = BLOCK
            stored = FILES if stored == FILES else None  # Any image can be used as a device.
        else:
            if stored == BLOCK:
                image = self.folder / BLOCK
                stored = None if _is_blank(image) else file_systems.detect(image) or BLOCK
            wanted = capability.mount.fs_type or (stored if stored in file_systems.KINDS else FILES)
        if stored not in {None, wanted}:
            raise NotUsable(
                f"the data is stored as {_described(stored)} and cannot be used as "
                f"{_described(wanted)}"
            )
        return wanted

    @contextmanager
    def mounted(
        self, kind: str, size_bytes: int, options: Sequence[str] = (), readonly: bool = False
    ) -> Iterator[int]:
        """Make a mount of it, detached; raises UnknownOption.

        It is made if it is not there, and of the disk's size if nobody else uses it. `readonly` is
        for block volumes; other mounts have an attribute for it.
        """
        self.folder.mkdir(mode=0o700, exist_ok=True)
        with _locked(self.folder), self._prepared(kind, size_bytes) as path, ExitStack() as stack:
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

    @contextmanager
    def _prepared(self, kind: str, size_bytes: int) -> Iterator[Path]:
        """Yield the data as `kind`. Data that is created here is removed if the block fails."""
        path, image = self.folder / kind, self.image
        if self.kind not in {None, kind}:
            if image is None or loop_devices.numbers(image):
                raise NotUsable(f"the volume is in use as {_described(self.kind)}")
            if _is_blank(image):
                image.unlink()
            elif kind in {BLOCK, file_systems.detect(image)}:
                image.rename(path)
            else:
                raise NotUsable(f"the volume does not contain {_described(kind)}")
        with ExitStack() as undo:
            if not path.exists():
                partial = self.folder / f".{kind}"
                undo.callback(_discard, partial)
                self._make(partial, kind, size_bytes)
                partial.rename(path)
                undo.callback(_discard, path)
            yield path
            undo.pop_all()

    def _make(self, new: Path, kind: str, size_bytes: int) -> None:
        if kind == FILES:
            new.mkdir(exist_ok=True)
            new.chmod(0o755)  # as the root of any new file system
        else:
            loop_devices.require()
            new.unlink(missing_ok=True)  # mkfs may outlive a driver that is killed
            with new.open("xb") as image:
                image.truncate(_image_bytes(kind, size_bytes))
            if kind != BLOCK:
                file_systems.make(kind, new)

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

    def fingerprint(self) -> object:
        """Return a value that changes with the data. Call it inside `at_rest`."""
        if self.kind == FILES:
            with _opened(self.folder / FILES) as root:
                return fingerprint(root)
        if self.kind == BLOCK:
            loop_devices.flush(self.folder / BLOCK)
            with (self.folder / BLOCK).open("rb") as file:
                return os.fstat(file.fileno()).st_ctime_ns, blocks.checksum(file.fileno())
        return self.image and self.image.stat().st_ctime_ns

    def copy_to(self, new: Path) -> None:
        """Copy the data to the directory `new`, replacing it."""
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


def _described(kind: str | None) -> str:
    return {FILES: "a directory", BLOCK: "a block device"}.get(str(kind), f"an {kind} file system")


def _is_blank(image: Path) -> bool:
    loop_devices.flush(image)
    return not any(blocks.allocated(image, 0))


def _discard(path: Path) -> None:
    if path.is_dir():
        remove(path)
    else:
        path.unlink(missing_ok=True)


def _image_bytes(kind: str, size_bytes: int) -> int:
    """Round a volume's size up to whole blocks and to the minimum of its file system."""
    return max(size_bytes + -size_bytes % blocks.BLOCK_BYTES, file_systems.MIN_BYTES.get(kind, 0))


def _grow(image: Path, size_bytes: int) -> None:
    size_bytes = _image_bytes(image.name, size_bytes)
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

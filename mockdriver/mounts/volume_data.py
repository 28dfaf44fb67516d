"""The stored data of one volume or snapshot: a directory that contains one of these entries.

* `files`, an ordinary directory
* `block`, the image of a block volume, next to its loop device nodes (`loop3`, `readonly3`)
* `ext4` or `xfs`, the image of a file system

The directory also has an ownership token (ownership.py) and mount records (mount_records.py).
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
from mockdriver.message_text import single_quoted
from mockdriver.mounts import blocks, file_systems, loop_devices, mount_api
from mockdriver.mounts.file_descriptors import closing
from mockdriver.mounts.file_tree import copy_file, copy_tree, fingerprint
from mockdriver.mounts.removal import remove_directory
from mockdriver.request_errors import InvalidField, NotUsable

FILES, BLOCK = "files", "block"
INLINE_SUFFIX = ".inline"
"""The suffix of an inline volume's directory name.

Directory names of disks and snapshots never contain a dot, so the names cannot collide.
"""

_MAX_NAME_LENGTH = 200


def directory_name(id: str) -> str:
    """Return the directory name for a disk or snapshot ID. It never contains a dot."""
    name = quote(id, safe="").replace(".", "%2E")
    return name if len(name) <= _MAX_NAME_LENGTH else sha256(id.encode()).hexdigest()


def check_fs_type(field: str, capability: csi_pb2.VolumeCapability) -> None:
    """Raise InvalidField for a file system type that bind mode does not support."""
    fs_type = capability.mount.fs_type
    if fs_type and fs_type not in file_systems.KINDS:
        known = ", ".join(file_systems.KINDS)
        raise InvalidField(
            f"{field}.mount.fs_type",
            f"must be empty or one of {known}, got {single_quoted(fs_type)}",
        )


class VolumeData:
    """The data of one disk or snapshot. Methods raise OSError."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    @property
    def kind(self) -> str | None:
        """FILES, BLOCK or a file system type. None until the volume is first used."""
        kinds = FILES, BLOCK, *file_systems.KINDS
        return next((kind for kind in kinds if (self.directory / kind).exists()), None)

    @property
    def image(self) -> Path | None:
        """The path of the image file, or None if the data is a directory or does not exist yet."""
        return None if self.kind in {None, FILES} else self.directory / str(self.kind)

    def kind_for(self, capability: csi_pb2.VolumeCapability) -> str:
        """Return the storage kind (FILES, BLOCK or a file system type) for a capability.

        Raises NotUsable if using that kind would destroy the existing data.
        """
        stored = self.kind
        if capability.HasField("block"):
            requested = BLOCK
            stored = FILES if stored == FILES else None  # Any image can be used as a device.
        else:
            if stored == BLOCK:
                image = self.directory / BLOCK
                stored = None if _is_blank(image) else file_systems.detect(image) or BLOCK
            requested = capability.mount.fs_type or (
                stored if stored in file_systems.KINDS else FILES
            )
        if stored not in {None, requested}:
            raise NotUsable(
                f"the data is stored as {_describe(stored)} and cannot be used as "
                f"{_describe(requested)}"
            )
        return requested

    @contextmanager
    def mounted(
        self, kind: str, size_bytes: int, options: Sequence[str] = (), readonly: bool = False
    ) -> Iterator[int]:
        """Yield a detached mount of the data, creating the data if needed. Raises UnknownOption.

        An image that is not in use is first grown to `size_bytes`. `readonly` applies only to block
        volumes. For other kinds, the caller must set the read-only attribute on the mount.
        """
        self.directory.mkdir(mode=0o700, exist_ok=True)
        with (
            locked(self.directory),
            self._prepared(kind, size_bytes) as path,
            ExitStack() as stack,
        ):
            if kind == FILES:
                mount = mount_api.bound(path)
            else:
                if not loop_devices.numbers(path):
                    _grow(path, size_bytes)
                if kind == BLOCK:
                    device = stack.enter_context(closing(loop_devices.opened(path, readonly)))
                    mount = mount_api.bound(self._device_node(device, readonly))
                else:
                    mount = file_systems.mounted(path, options)
            yield stack.enter_context(mount)

    def grow(self, size_bytes: int) -> None:
        """Grow the image, its loop devices and its file system to the disk's new size."""
        if self.image is not None:
            with locked(self.directory):
                _grow(self.image, size_bytes)

    @contextmanager
    def _prepared(self, kind: str, size_bytes: int) -> Iterator[Path]:
        """Yield the path of the data, after creating it or converting it to `kind` if necessary.

        Newly created data is removed again if the `with` block raises.
        """
        path, image = self.directory / kind, self.image
        if self.kind not in {None, kind}:
            if image is None or loop_devices.numbers(image):
                raise NotUsable(f"the volume is in use as {_describe(self.kind)}")
            if _is_blank(image):
                image.unlink()
            elif kind in {BLOCK, file_systems.detect(image)}:
                image.rename(path)
            else:
                raise NotUsable(f"the volume does not contain {_describe(kind)}")
        with ExitStack() as undo:
            if not path.exists():
                partial = self.directory / f".{kind}"
                undo.callback(discard, partial)
                self._create(partial, kind, size_bytes)
                partial.rename(path)
                undo.callback(discard, path)
            yield path
            undo.pop_all()

    def _create(self, new: Path, kind: str, size_bytes: int) -> None:
        if kind == FILES:
            new.mkdir(exist_ok=True)
            new.chmod(0o755)  # The mode of a new file system's root.
        else:
            loop_devices.require()
            # Use a new file, because an mkfs that outlived a killed driver may still be writing to
            # the old one.
            new.unlink(missing_ok=True)
            with new.open("xb") as image:
                image.truncate(_image_bytes(kind, size_bytes))
            if kind != BLOCK:
                file_systems.make(kind, new)

    def _device_node(self, device: int, readonly: bool) -> Path:
        """Create a node for a loop device in the volume's directory, and return its path.

        Bind-mounting this node, instead of /dev/loopN, lets mountinfo show which volume is mounted.
        """
        number = os.fstat(device).st_rdev
        node = self.directory / f"{'readonly' if readonly else 'loop'}{os.minor(number)}"
        with suppress(FileExistsError):
            os.mknod(node, stat.S_IFBLK | 0o600, number)
        node.chmod(0o440 if readonly else 0o660)
        return node

    def reopen_device(self, node: str) -> int:
        """Open the loop device that the device node named `node` refers to.

        If the kernel has freed the device, it is set up again with this volume's image. Raises
        OSError if it is now backed by another file.
        """
        status = (self.directory / node).stat()
        readonly, number = not status.st_mode & 0o200, os.minor(status.st_rdev)
        return loop_devices.opened(self.directory / BLOCK, readonly, number)

    @contextmanager
    def quiesced(self) -> Iterator[None]:
        """Lock the data for copying. Flush a block device, or freeze a mounted file system."""
        with ExitStack() as stack:
            if self.directory.exists():
                stack.enter_context(locked(self.directory))
                image = self.image
                if self.kind == BLOCK:
                    loop_devices.flush(self.directory / BLOCK)
                elif image is not None and loop_devices.numbers(image):
                    stack.enter_context(file_systems.frozen(image))
            yield

    def fingerprint(self) -> object:
        """Return a value that changes with the data. Call it inside `quiesced`."""
        if self.kind == FILES:
            with _opened(self.directory / FILES) as root:
                return fingerprint(root)
        if self.kind == BLOCK:
            loop_devices.flush(self.directory / BLOCK)
            with (self.directory / BLOCK).open("rb") as file:
                return os.fstat(file.fileno()).st_ctime_ns, blocks.checksum(file.fileno())
        return self.image and self.image.stat().st_ctime_ns

    def copy_to(self, new: Path) -> None:
        """Copy the data to the directory `new`, replacing it."""
        remove(new)
        new.mkdir(mode=0o700)
        image = self.image
        if self.kind == FILES:
            (new / FILES).mkdir()
            with _opened(self.directory / FILES) as source, _opened(new / FILES) as destination:
                copy_tree(source, destination)
        elif image is not None:
            with image.open("rb") as file, (new / image.name).open("wb") as copy:
                copy_file(file.fileno(), copy.fileno())


def _describe(kind: str | None) -> str:
    return {FILES: "a directory", BLOCK: "a block device"}.get(str(kind), f"an {kind} file system")


def _is_blank(image: Path) -> bool:
    loop_devices.flush(image)
    return not any(blocks.allocated(image, 0))


def discard(path: Path) -> None:
    """Remove a file or directory, if it exists."""
    if path.is_dir() and not path.is_symlink():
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


def remove(directory: Path) -> None:
    """Remove a directory recursively, if it exists."""
    with suppress(FileNotFoundError), _opened(directory.parent) as parent:
        remove_directory(os.fsencode(directory.name), parent_fd=parent)


def _opened(directory: Path) -> AbstractContextManager[int]:
    return closing(os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC))


@contextmanager
def locked(directory: Path) -> Iterator[None]:
    """Lock a volume's directory, to serialize mounting, copying, growing and deleting its data.

    Raises FileNotFoundError if the directory does not exist, or is deleted during the wait.
    """
    while True:
        with _opened(directory) as fd:
            fcntl.flock(fd, fcntl.LOCK_EX)
            # The previous holder may have deleted the directory, and its ID may have been reused.
            if os.path.samestat(os.fstat(fd), directory.stat()):
                yield
                return

"""Formats, mounts, freezes and grows the file systems in image files.

An image file is named after the type of its file system: `ext4` or `xfs`.
"""

from __future__ import annotations

import errno
import fcntl
import os
import shutil
import struct
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

from mockdriver.mounts import loop_devices, mount_api, mount_options
from mockdriver.mounts.file_descriptors import closing

KINDS = {
    # Skip zeroing the inode tables and the journal, because a sparse file already reads as zeros.
    "ext4": ["-F", "-E", "lazy_itable_init=1,lazy_journal_init=1"],
    "xfs": [],
}
"""The supported file system types, each with its mkfs options."""

_NEW_XFS_FEATURES = (
    ("-i", "nrext64=0"),
    ("-i", "exchange=0"),
    ("-n", "parent=0"),
    ("-m", "metadir=0"),
)
"""mkfs.xfs options that disable features that Linux 5.15 cannot mount.

A newer mkfs.xfs may enable these features by default.
"""

MIN_BYTES = {"ext4": 256 * 1024, "xfs": 300 * 1024**2}
"""The minimum image size for each file system. A smaller volume is padded so that mkfs works."""

_MAGIC = {"ext4": (1_080, b"\x53\xef"), "xfs": (0, b"XFSB")}

_EXTRA_MOUNT_OPTIONS = {"xfs": ["nouuid"]}
"""An xfs clone has its source's UUID. Without `nouuid`, the two cannot be mounted together."""

_SEARCH_PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"
_FROZEN_MARKER = "frozen"
_XFS_GROW = 0x4010586E


def can_format(kind: str) -> bool:
    return shutil.which(f"mkfs.{kind}", path=_SEARCH_PATH) is not None


def detect(image: Path) -> str | None:
    """Return the type of the file system in an image, if it is a supported one."""
    with image.open("rb") as file:
        head = file.read(2_048)
    return next(
        (kind for kind, (offset, magic) in _MAGIC.items() if head.startswith(magic, offset)), None
    )


def make(kind: str, image: Path) -> None:
    """Format an image. Raises OSError."""
    options = [*KINDS[kind], *(_portable_xfs_options() if kind == "xfs" else ())]
    with closing(os.open(image, os.O_RDWR)) as file:
        _run(f"mkfs.{kind}", "-q", *options, f"/proc/self/fd/{file}", target=file)


def _portable_xfs_options() -> Iterator[str]:
    """Yield those options of _NEW_XFS_FEATURES that the installed mkfs.xfs recognizes."""
    for option in _NEW_XFS_FEATURES:
        if "unknown option" not in _execute("mkfs.xfs", "-N", *option).stderr:
            yield from option


@contextmanager
def mounted(image: Path, options: Sequence[str] | None = None) -> Iterator[int]:
    """Yield a detached mount (see `mount_api`) of an image. Raises UnknownOption.

    `options` is None when the driver mounts the image for its own use, to freeze or grow it. The
    SELinux options are then copied from an existing mount of the image, because all mounts of a
    file system must have the same SELinux context.
    """
    if options is None:
        options = _selinux_options(image)
    options = [*_EXTRA_MOUNT_OPTIONS.get(image.name, ()), *options]
    with (
        closing(loop_devices.opened(image)) as device,
        mount_api.mounted(image.name, loop_devices.name_of(device), options) as mount,
    ):
        yield mount


def _selinux_options(image: Path) -> list[str]:
    devices = {f"7:{number}" for number in loop_devices.numbers(image)}
    current = [mount.options for mount in mount_api.mounts() if mount.device in devices]
    _, options = mount_options.parse(current[:1], directory=False)
    return [option for option in options if option.startswith(mount_options.SELINUX)]


def opened(mount: int) -> AbstractContextManager[int]:
    """Open the root of a detached mount."""
    return closing(os.open(".", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=mount))


@contextmanager
def frozen(image: Path) -> Iterator[None]:
    """Freeze an image's file system, which blocks writes, for the duration of the block.

    If the CO has already frozen it, it stays frozen afterwards. A marker file records that the
    driver froze it, so that `thaw` can undo the freeze if the driver is killed.
    """
    marker = image.with_name(_FROZEN_MARKER)
    with mounted(image) as mount, opened(mount) as root, ExitStack() as undo:
        marker.touch()
        undo.callback(marker.unlink, missing_ok=True)
        try:
            fcntl.ioctl(root, mount_api.FREEZE, 0)
        except OSError as error:
            if error.errno != errno.EBUSY:
                raise
            marker.unlink()
        else:
            undo.callback(fcntl.ioctl, root, mount_api.THAW, 0)
        yield


def thaw(image: Path) -> None:
    """Thaw an image that a killed driver left frozen."""
    marker = image.with_name(_FROZEN_MARKER)
    if marker.exists():
        with suppress(OSError), mounted(image) as mount, opened(mount) as root:
            fcntl.ioctl(root, mount_api.THAW, 0)
        marker.unlink()


def grow(image: Path) -> None:
    """Grow the file system to fill its image, if the image is larger. Raises OSError."""
    with image.open("rb") as file:
        head = file.read(2_048)
    if image.name == "xfs":
        block_bytes, blocks = struct.unpack_from(">IQ", head, 4)
    else:
        low, exponent, high = (
            struct.unpack_from("<I", head, 1_024 + offset)[0] for offset in (4, 24, 336)
        )
        block_bytes, blocks = 1_024 << exponent, high << 32 | low
    image_blocks = image.stat().st_size // block_bytes
    if blocks >= image_blocks:
        return
    # Both types are mounted first. xfs can grow only while it is mounted. ext4 is resized after the
    # unmount, but resize2fs rejects a file system whose journal needs recovery, as after a machine
    # crash, and mounting performs that recovery.
    with mounted(image) as mount, opened(mount) as root:
        if image.name == "xfs":
            inodes_percent = head[127]
            fcntl.ioctl(root, _XFS_GROW, struct.pack("QI4x", image_blocks, inodes_percent))
    if image.name == "ext4":
        with closing(loop_devices.opened(image)) as device:
            _run("resize2fs", "-f", loop_devices.name_of(device), target=device)


def _run(program: str, *arguments: str, target: int) -> None:
    """Run a program that modifies the open image or loop device `target`.

    The program inherits the descriptor because it can outlive a killed driver. A path or loop
    device number alone could refer to other data by the time the program opens it.
    """
    result = _execute(program, *arguments, inherited=[target])
    if result.returncode:
        lines = result.stderr.strip().splitlines() or [f"exit code {result.returncode}"]
        code = errno.ENOSPC if os.strerror(errno.ENOSPC) in result.stderr else errno.EIO
        raise OSError(code, f"{program} failed: {lines[-1]}")


def _execute(
    program: str, *arguments: str, inherited: Sequence[int] = ()
) -> subprocess.CompletedProcess[str]:
    path = shutil.which(program, path=_SEARCH_PATH)
    if path is None:
        raise OSError(errno.ENOENT, f"{program} is not installed")
    return subprocess.run(  # noqa: S603 - no argument comes from a request
        [path, *arguments],
        pass_fds=inherited,
        env=os.environ | {"LC_ALL": "C"},  # Callers search stderr for English messages.
        capture_output=True,
        text=True,
        check=False,
    )

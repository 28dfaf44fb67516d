"""A small node with real mounts, in a mount namespace that goes with the test."""

from __future__ import annotations

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.driver.mounts.bind_targets import BindTargets
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import AccessMode, Mode, SmallDriver
from tests.driver.small_node import SmallNode

_CLONE_FS = 0x200
_NEW_MOUNTS, _PRIVATE, _RECURSIVE = 0x00020000, 1 << 18, 1 << 14


@contextmanager
def own_mounts() -> Iterator[None]:
    """Give this thread, and processes that it starts, mounts that nobody else sees.

    All that is mounted in the block goes at its end, whatever has gone wrong.
    """
    libc = ctypes.CDLL(None, use_errno=True)
    folder, before = Path.cwd(), os.open("/proc/thread-self/ns/mnt", os.O_RDONLY)
    try:
        if libc.unshare(_NEW_MOUNTS) != 0 or libc.mount(b"", b"/", b"", _PRIVATE | _RECURSIVE, b""):
            raise PermissionError("this test makes real mounts: run it as root with CAP_SYS_ADMIN")
        yield
    finally:
        # setns fails while threads started in the block share this thread's working directory.
        libc.unshare(_CLONE_FS)
        restored = libc.setns(before, _NEW_MOUNTS) == 0
        os.close(before)
        os.chdir(folder)
    assert restored, os.strerror(ctypes.get_errno())


class BoundNode(SmallNode):
    """The nodes `i-1` and `i-2`, whose volumes are kept in `volumes`."""

    def __init__(self, folder: Path, region: SmallRegion | None = None) -> None:
        first = region is None
        if region is None:
            region = SmallRegion()
            region.add_instance("i-1", slots=9)
            region.add_instance("i-2", slots=9)
        self.contents = VolumesDirectory(folder / "volumes")
        self.targets = BindTargets(self.contents.mounts)
        driver = SmallDriver(region, targets=self.targets, contents=self.contents)
        super().__init__(folder, driver=driver, with_volume=first)

    def end(self) -> None:
        """Close what the kernel closes when a process is killed."""
        for fd in (self.contents._lock, *self.contents.mounts.held.values()):
            os.close(fd)

    def restarted(self) -> BoundNode:
        self.end()
        return BoundNode(self.folder, self.driver.region)

    def mounts(self) -> list[str]:
        """Return where something is mounted, in the folder of the node."""
        points = [line.split()[4] for line in Path("/proc/self/mountinfo").read_text().splitlines()]
        return [str(Path(it).relative_to(self.folder)) for it in points if str(self.folder) in it]


def wanted(
    kind: str,
    *mount_flags: str,
    group: str = "",
    mode: AccessMode = Mode.SINGLE_NODE_WRITER,
) -> csi_pb2.VolumeCapability:
    """Return a capability: for "block", for a plain "folder", or for a file system by name."""
    capability = csi_pb2.VolumeCapability(
        access_mode=csi_pb2.VolumeCapability.AccessMode(mode=mode),
    )
    if kind == "block":
        capability.block.SetInParent()
    else:
        capability.mount.fs_type = "" if kind == "folder" else kind
        capability.mount.mount_flags.extend(mount_flags)
        capability.mount.volume_mount_group = group
    return capability


def write(path: Path, text: str) -> None:
    """Write to the beginning of a file or of a device."""
    with path.open("r+b" if path.exists() else "wb") as file:
        file.write(text.encode())


def read(path: Path) -> str:
    """Return the first five characters of a file or of a device."""
    with path.open("rb") as file:
        return file.read(5).decode()

"""A test node with real bind mounts, and a private mount namespace to run it in."""

from __future__ import annotations

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.mounts import ownership
from mockdriver.mounts.bind_targets import BindTargets
from mockdriver.mounts.volumes_directory import VolumesDirectory
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import AccessMode, Mode, SmallDriver, assert_ok
from tests.driver.small_node import SmallNode

_CLONE_FS = 0x200
_NEW_MOUNTS, _PRIVATE, _RECURSIVE = 0x00020000, 1 << 18, 1 << 14


@contextmanager
def private_mount_namespace() -> Iterator[None]:
    """Move this thread, and the processes that it starts, to a private mount namespace.

    Mounts created in the block disappear when it ends, even if it fails.
    """
    libc = ctypes.CDLL(None, use_errno=True)
    directory, before = Path.cwd(), os.open("/proc/thread-self/ns/mnt", os.O_RDONLY)
    try:
        if libc.unshare(_NEW_MOUNTS) != 0 or libc.mount(b"", b"/", b"", _PRIVATE | _RECURSIVE, b""):
            raise PermissionError("this test makes real mounts: run it as root with CAP_SYS_ADMIN")
        yield
    finally:
        # setns fails while threads started in the block share this thread's working directory.
        libc.unshare(_CLONE_FS)
        restored = libc.setns(before, _NEW_MOUNTS) == 0
        os.close(before)
        os.chdir(directory)
    assert restored, os.strerror(ctypes.get_errno())


class TokenlessVolumes(VolumesDirectory):
    """Stores data without ownership tokens, so that a restart needs no state."""

    def remove(self, id: str) -> None:
        ownership.delete(self.path_of(id), ownership.LEGACY, self.mounts)


class BoundNode(SmallNode):
    """The nodes `i-1` and `i-2`, which store their volumes in the `volumes` subdirectory."""

    def __init__(self, directory: Path, region: SmallRegion | None = None) -> None:
        first = region is None
        if region is None:
            region = SmallRegion()
            region.add_instance("i-1", slots=9)
            region.add_instance("i-2", slots=9)
        self.contents = TokenlessVolumes(directory / "volumes")
        self.targets = BindTargets(self.contents.mounts)
        driver = SmallDriver(region, targets=self.targets, contents=self.contents)
        super().__init__(directory, driver=driver, with_volume=first)

    def close(self) -> None:
        """Simulate the death of the driver by closing its lock file and its loop devices."""
        for fd in (self.contents._lock, *self.contents.mounts.open_devices.values()):
            os.close(fd)

    def restarted(self) -> BoundNode:
        self.close()
        return BoundNode(self.directory, self.driver.region)

    def mounts(self) -> list[str]:
        """Return the mount points below the node's directory, relative to it."""
        points = [line.split()[4] for line in Path("/proc/self/mountinfo").read_text().splitlines()]
        return [
            str(Path(point).relative_to(self.directory))
            for point in points
            if str(self.directory) in point
        ]


def capability_for(
    kind: str,
    *mount_flags: str,
    group: str = "",
    mode: AccessMode = Mode.SINGLE_NODE_WRITER,
) -> csi_pb2.VolumeCapability:
    """Return a capability for `kind`: "block", "directory" or a file system type."""
    capability = csi_pb2.VolumeCapability(
        access_mode=csi_pb2.VolumeCapability.AccessMode(mode=mode),
    )
    if kind == "block":
        capability.block.SetInParent()
    else:
        capability.mount.fs_type = "" if kind == "directory" else kind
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


def mount_volume(
    node: BoundNode, kind: str, *mount_flags: str, group: str = "", readonly: bool = False
) -> Path:
    """Stage and publish `vol-1`, and return a path to write to."""
    capability = capability_for(kind, *mount_flags, group=group)
    assert_ok(node.stage(volume_capability=capability))
    assert_ok(node.publish(volume_capability=capability, readonly=readonly))
    return node.target if kind == "block" else node.target / "file"


def unmount_volume(node: BoundNode) -> None:
    assert_ok(node.unpublish())
    assert_ok(node.unstage())

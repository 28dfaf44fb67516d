"""The interface between the Node service and a node's file system.

Every operation takes one `Target` and returns serializable data, so that it can be sent to an
agent, the process that handles mounts on another machine.
"""

from __future__ import annotations

from typing import NamedTuple

BYTES_PER_INODE = 16 * 1024
"""The number of bytes per inode that mkfs.ext4 uses by default."""

_MIN_INODES = 256

Identity = tuple[int, int]
"""The device and inode number of a target.

The driver recognizes its own targets by this pair on file systems where it cannot mark them with an
extended attribute.
"""


class VolumeAccess(NamedTuple):
    """How a volume is used at a path: a serialized VolumeCapability and its relevant fields."""

    capability: bytes
    access_mode: int
    readonly: bool = False
    mount_group: str = ""
    block: bool = False
    write_protected: bool = False
    """Whether the access mode or the attachment forbids writes, regardless of `readonly`."""
    ephemeral: bool = False
    """Whether this is a CSI ephemeral inline volume, whose data is deleted on unpublish."""

    @property
    def writable(self) -> bool:
        return not (self.readonly or self.write_protected)


class Target(NamedTuple):
    """A volume at a staging path or a target path."""

    path: str
    volume_id: str
    use: VolumeAccess = VolumeAccess(b"", 0)
    size_bytes: int = 0
    identity: Identity | None = None
    """The result of an earlier `publish` at this path."""
    follow_symlinks: bool = False
    create_missing_directories: bool = False


class Amount(NamedTuple):
    """Usage in bytes or in inodes."""

    total: int
    used: int = 0
    available: int = 0


class Targets:
    """Makes volumes appear at paths. This base class touches no files (`--node-mounts none`).

    Operations are idempotent and report failures as a DriverError. The implementations are:

    * `DirectoryTargets` (directory_targets.py), for `--node-mounts directory`
    * `BindTargets` (bind_targets.py), for `--node-mounts bind`. A server uses its subclass
      `OwnedTargets` (mockdriver/state/ownership/owned_volumes.py).
    * `RemoteTargets` (mockdriver/relay/relayed_call.py), which sends each operation to the agent
      that relayed the call
    """

    def stage(self, target: Target) -> None:
        """Check that the staging directory exists and that the volume supports the capability."""

    def publish(self, target: Target) -> Identity | None:
        """Create the target path and make the volume available there.

        Returns an Identity only if later calls need it to recognize the target.
        """
        return None

    def unpublish(self, target: Target) -> bool:
        """Remove the target if it belongs to this volume, and return whether it did."""
        return False

    def is_published(self, target: Target) -> bool | None:
        """Return whether the volume is at the path now, or None if this mode creates no files."""
        return None

    def usage(self, target: Target) -> list[Amount]:
        """Return the usage in bytes and, except for block volumes, in inodes."""
        return amounts(target)

    def grow(self, target: Target) -> None:
        """Expand the device or file system to `target.size_bytes`."""


def amounts(target: Target, used_bytes: int = 0, used_inodes: int = 0) -> list[Amount]:
    """Return the usage of a volume that has no file system of its own."""
    if target.use.block:
        return [Amount(target.size_bytes)]
    inodes = max(_MIN_INODES, target.size_bytes // BYTES_PER_INODE)
    return [
        Amount(total, min(used, total), max(0, total - used))
        for total, used in ((target.size_bytes, used_bytes), (inodes, used_inodes))
    ]

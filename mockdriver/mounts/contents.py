"""The interface between the controller and the data of volumes and snapshots."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from csi_spec import csi_pb2


class Contents:
    """Stores data by disk or snapshot ID. This base class stores nothing.

    An ID without stored data stands for an empty volume.
    """

    def check(
        self, capabilities: Iterable[csi_pb2.VolumeCapability], id: str | None = None
    ) -> None:
        """Raise InvalidField unless volume `id`, or a new volume, supports every capability."""

    def tracks_blocks(self, id: str) -> bool:
        """Return whether the allocated and changed blocks of this disk or snapshot can be listed.

        They cannot if the data is stored as a directory of files instead of an image file.
        """
        return True

    def copy(self, copies: Mapping[str, str]) -> None:
        """Copy each source ID (key) to a new ID (value), all at the same point in time."""

    def remove(self, id: str) -> None:
        """Remove the data of a disk or snapshot, if it has any."""

    def keep_only(self, ids: Collection[str]) -> None:
        """Remove the data of every disk and snapshot that is not in `ids`."""

    def reset(self, ids: Collection[str]) -> list[str]:
        """Like `keep_only`, but first unmount this server's own mounts of the data to remove.

        Returns a warning for each volume whose data had to be kept.
        """
        self.keep_only(ids)
        return []

    def image(self, id: str) -> Path | None:
        """Return the image file of a block volume or file system, if there is one."""
        return None

"""The interface between the controller and the data of volumes and snapshots."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path


class Contents:
    """Stores data by disk or snapshot ID. This base class stores nothing.

    An ID without stored data stands for an empty volume.
    """

    def copy(self, copies: Mapping[str, str]) -> None:
        """Copy each source ID (key) to a new ID (value), all at the same point in time."""

    def remove(self, id: str) -> None:
        """Remove the data of a disk or snapshot, if it has any."""

    def keep_only(self, ids: Collection[str]) -> None:
        """Remove the data of all other disks and snapshots."""

    def image(self, id: str) -> Path | None:
        """Return the image file of a block volume or file system, if there is one."""
        return None

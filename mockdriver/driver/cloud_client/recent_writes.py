"""Read-your-writes for node lookups in an eventually consistent cloud.

KEP-6011 assumes that an unpublished volume is never listed again: the CO would count it as a
non-CSI attachment. So the driver remembers each publish and unpublish for as long as reads can lag,
and applies them to what the cloud reports.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from mockdriver.cloud import Attachment, InstanceDescription
from mockdriver.cloud.consistency import ExpiringLog

Writes = Mapping[str, Attachment | None]
"""By volume id: the attachment that was published, or None if the volume was unpublished."""

_ALL_NODES = ""


class RecentWrites:
    """Remembers completed writes for `ttl_seconds`, the longest time that reads can lag.

    The caller must serialize access.
    """

    def __init__(self, ttl_seconds: float) -> None:
        self._ttl_seconds = ttl_seconds
        self._log = ExpiringLog[tuple[str, Attachment | None]]()

    def record(
        self, node_id: str, volume_id: str, attachment: Attachment | None, now_seconds: float
    ) -> None:
        """Remember a completed write. An empty `node_id` means all nodes, as it does in CSI."""
        expiry_seconds = now_seconds + self._ttl_seconds
        self._log.add(node_id, (volume_id, attachment), now_seconds, expiry_seconds)

    def of_node(self, node_id: str, now_seconds: float) -> Writes:
        """Return the node's publishes and unpublishes that the cloud may not show yet.

        Call this before reading from the cloud. Otherwise a write could be forgotten while a stale
        response that lacks it is still in flight.
        """
        return dict(self._log.get(now_seconds, node_id, _ALL_NODES))

    def forget(self, node_id: str) -> None:
        self._log.expire(node_id)


def apply(writes: Writes, description: InstanceDescription) -> InstanceDescription:
    if not writes:
        return description
    others = [item for item in description.attachments if item.boot or item.disk not in writes]
    attachments = sorted([*others, *filter(None, writes.values())], key=lambda item: item.number)
    return replace(description, attachments=tuple(attachments))

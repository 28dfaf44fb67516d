"""Read-your-writes for node lookups in an eventually consistent cloud.

KEP-6011 assumes that an unpublished volume is never listed again: the CO would count it as a
non-CSI attachment. So the driver remembers each publish and unpublish for as long as reads can lag,
and applies them to what the cloud reports. The log is kept outside the driver, so that it survives
a driver restart.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from mockdriver.cloud import Attachment, Cloud, InstanceDescription

Writes = Mapping[str, Attachment | None]
"""By volume id: the attachment that was published, or None if the volume was unpublished."""

_ALL_NODES = ""


def record(cloud: Cloud, node_id: str, volume_id: str, attachment: Attachment | None) -> None:
    """Remember a completed write. An empty `node_id` means all nodes, as it does in CSI."""
    if cloud.settings.read_lag_seconds:
        with cloud.core as store:
            now, lag = store.now_seconds, store.region.read_lag_seconds
            store.recent_writes.add(node_id, (volume_id, attachment), now, now + lag)


def of_node(cloud: Cloud, node_id: str) -> Writes:
    """Return the node's publishes and unpublishes that the cloud may not show yet.

    Call this before reading from the cloud. Otherwise a write could be forgotten while a stale
    response that lacks it is still in flight.
    """
    if not cloud.settings.read_lag_seconds:
        return {}
    with cloud.core as store:
        return dict(store.recent_writes.get(store.now_seconds, node_id, _ALL_NODES))


def apply(writes: Writes, description: InstanceDescription) -> InstanceDescription:
    if not writes:
        return description
    others = [item for item in description.attachments if item.boot or item.disk not in writes]
    attachments = sorted([*others, *filter(None, writes.values())], key=lambda item: item.number)
    return replace(description, attachments=tuple(attachments))

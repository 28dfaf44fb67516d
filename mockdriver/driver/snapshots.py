"""Creates and deletes cloud snapshots, and converts them to CSI messages."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import DiskSnapshot
from mockdriver.cloud.api import ClientToken
from mockdriver.driver.capabilities import SNAPSHOT_ACCESSIBILITY_CONSTRAINTS
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext

# Parse a timestamp at import time. The first call of FromJsonString imports a module, which would
# fail during an RPC if the process had run out of file descriptors.
csi_pb2.Snapshot().creation_time.FromJsonString("1970-01-01T00:00:00Z")

NAME_TAG = "csi-snapshot-name"
GROUP_TAG = "csi-group-snapshot"
GROUP_NAME_TAG = "csi-group-snapshot-name"
"""Tags that hold a snapshot's CSI name, and the ID and CSI name of its group."""


def named(context: DriverContext, tag: str, name: str, caller: RpcContext) -> list[DiskSnapshot]:
    """Return the snapshots that an earlier create request with this name has taken."""
    return context.find_existing(lambda: context.client.find_snapshots(tag, name, caller), caller)


def take(
    context: DriverContext,
    volume_ids: list[str],
    caller: RpcContext,
    *,
    tags: Mapping[str, str],
    zones: Sequence[str] = (),
) -> list[DiskSnapshot]:
    """Snapshot several volumes atomically. Raises DiskNotFound."""
    for volume_id in volume_ids:
        context.describe_volume(volume_id, caller)
    token = ClientToken()
    with context.copies("snap", volume_ids, token) as ids:
        return context.client.create_snapshots(
            volume_ids, caller, token=token, ids=ids, zones=zones, tags=tags
        )


def delete(context: DriverContext, ids: list[str], caller: RpcContext) -> None:
    """Delete snapshots and their contents; raises DiskSnapshotNotFound or DiskSnapshotInUse."""
    with context.deleting(ids, caller) as token:
        context.client.delete_snapshots(ids, caller, token=token)


def to_csi(context: DriverContext, snapshot: DiskSnapshot) -> csi_pb2.Snapshot:
    message = csi_pb2.Snapshot(
        snapshot_id=snapshot.id,
        source_volume_id=snapshot.disk,
        size_bytes=snapshot.size_bytes,
        ready_to_use=snapshot.pending is None,
        group_snapshot_id=snapshot.tags.get(GROUP_TAG, ""),
    )
    message.creation_time.FromJsonString(snapshot.created)
    if SNAPSHOT_ACCESSIBILITY_CONSTRAINTS in context.config.capabilities:
        message.accessible_topology.extend(map(context.topology.of_zone, snapshot.zones))
    return message

"""The table of RPCs: one row each, with what the way of every call needs to know.

A new RPC is one row here and one method of its service.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from mockdriver.driver import capabilities as can
from mockdriver.driver.capabilities import Capability
from mockdriver.driver.in_flight import InFlightKey
from mockdriver.driver.mounts import safe_path


class Rpc(NamedTuple):
    """One RPC of CSI.

    `needs` is the capability without which it answers UNIMPLEMENTED. `required` are the fields
    that must not be empty. `key` is what a call holds while it runs.
    """

    service: str
    name: str
    needs: Capability | None = None
    required: tuple[str, ...] = ()
    key: Callable[[Any], InFlightKey] | None = None


def _name(request: Any) -> InFlightKey:
    return InFlightKey("volume name", request.name)


def _volume(request: Any) -> InFlightKey:
    return InFlightKey("volume", request.volume_id)


def _snapshot_name(request: Any) -> InFlightKey:
    return InFlightKey("snapshot name", request.name)


def _snapshot(request: Any) -> InFlightKey:
    return InFlightKey("snapshot", request.snapshot_id)


def _group_name(request: Any) -> InFlightKey:
    return InFlightKey("group snapshot name", request.name)


def _group(request: Any) -> InFlightKey:
    return InFlightKey("group snapshot", request.group_snapshot_id)


def _on_node(request: Any) -> InFlightKey:
    # An Unpublish without node_id means every node: the whole volume.
    return InFlightKey("volume", request.volume_id, request.node_id or None)


def _at_staging(request: Any) -> InFlightKey:
    return InFlightKey(
        "volume", request.volume_id, safe_path.normalize(request.staging_target_path)
    )


def _at_target(request: Any) -> InFlightKey:
    return InFlightKey("volume", request.volume_id, safe_path.normalize(request.target_path))


def _at_path(request: Any) -> InFlightKey:
    return InFlightKey("volume", request.volume_id, safe_path.normalize(request.volume_path))


RPCS = (
    Rpc("Identity", "GetPluginInfo"),
    Rpc("Identity", "GetPluginCapabilities"),
    Rpc("Identity", "Probe"),
    Rpc("Controller", "ControllerGetCapabilities"),
    Rpc(
        "Controller",
        "CreateVolume",
        needs=can.CREATE_DELETE_VOLUME,
        required=("name", "volume_capabilities"),
        key=_name,
    ),
    Rpc("Controller", "DeleteVolume", can.CREATE_DELETE_VOLUME, ("volume_id",), _volume),
    Rpc(
        "Controller",
        "ControllerPublishVolume",
        needs=can.PUBLISH_UNPUBLISH_VOLUME,
        required=("volume_id", "node_id", "volume_capability"),
        key=_on_node,
    ),
    Rpc(
        "Controller",
        "ControllerUnpublishVolume",
        needs=can.PUBLISH_UNPUBLISH_VOLUME,
        required=("volume_id",),
        key=_on_node,
    ),
    Rpc("Controller", "ControllerGetNodeInfo", can.GET_NODE_INFO, ("node_id",)),
    Rpc("Controller", "ValidateVolumeCapabilities", required=("volume_id", "volume_capabilities")),
    Rpc("Controller", "ListVolumes", can.LIST_VOLUMES),
    Rpc("Controller", "ControllerGetVolume", can.GET_VOLUME, ("volume_id",)),
    Rpc("Controller", "GetCapacity", can.GET_CAPACITY),
    Rpc(
        "Controller",
        "ControllerExpandVolume",
        needs=can.EXPAND_VOLUME,
        required=("volume_id", "capacity_range"),
        key=_volume,
    ),
    Rpc(
        "Controller",
        "ControllerModifyVolume",
        needs=can.MODIFY_VOLUME,
        required=("volume_id",),
        key=_volume,
    ),
    Rpc(
        "Controller",
        "CreateSnapshot",
        needs=can.CREATE_DELETE_SNAPSHOT,
        required=("source_volume_id", "name"),
        key=_snapshot_name,
    ),
    Rpc("Controller", "DeleteSnapshot", can.CREATE_DELETE_SNAPSHOT, ("snapshot_id",), _snapshot),
    Rpc("Controller", "ListSnapshots", can.LIST_SNAPSHOTS),
    Rpc("Controller", "GetSnapshot", can.GET_SNAPSHOT, ("snapshot_id",)),
    Rpc("Controller", "ControllerGetVolumeHealth", can.GET_VOLUME_HEALTH, ("volume_id",)),
    Rpc("Controller", "ControllerListVolumeHealth", can.LIST_VOLUME_HEALTH),
    Rpc("GroupController", "GroupControllerGetCapabilities"),
    Rpc(
        "GroupController",
        "CreateVolumeGroupSnapshot",
        needs=can.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
        required=("name", "source_volume_ids"),
        key=_group_name,
    ),
    # Not snapshot_ids, although CSI requires them: csi-sanity asks for what is not there without.
    Rpc(
        "GroupController",
        "DeleteVolumeGroupSnapshot",
        needs=can.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
        required=("group_snapshot_id",),
        key=_group,
    ),
    Rpc(
        "GroupController",
        "GetVolumeGroupSnapshot",
        needs=can.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
        required=("group_snapshot_id",),
    ),
    Rpc("SnapshotMetadata", "GetMetadataAllocated", required=("snapshot_id",)),
    Rpc(
        "SnapshotMetadata",
        "GetMetadataDelta",
        required=("base_snapshot_id", "target_snapshot_id"),
    ),
    Rpc(
        "Node",
        "NodeStageVolume",
        needs=can.STAGE_UNSTAGE_VOLUME,
        required=("volume_id", "staging_target_path", "volume_capability"),
        key=_at_staging,
    ),
    Rpc(
        "Node",
        "NodeUnstageVolume",
        needs=can.STAGE_UNSTAGE_VOLUME,
        required=("volume_id", "staging_target_path"),
        key=_at_staging,
    ),
    Rpc(
        "Node",
        "NodePublishVolume",
        required=("volume_id", "target_path", "volume_capability"),
        key=_at_target,
    ),
    Rpc("Node", "NodeUnpublishVolume", required=("volume_id", "target_path"), key=_at_target),
    Rpc("Node", "NodeGetVolumeStats", can.GET_VOLUME_STATS, ("volume_id", "volume_path")),
    Rpc(
        "Node",
        "NodeExpandVolume",
        needs=can.NODE_EXPAND_VOLUME,
        required=("volume_id", "volume_path"),
        key=_at_path,
    ),
    Rpc("Node", "NodeGetVolumeHealth", can.NODE_GET_VOLUME_HEALTH, ("volume_id",)),
    Rpc("Node", "NodeGetStorageHealth", can.GET_STORAGE_HEALTH),
    Rpc("Node", "NodeGetCapabilities"),
    Rpc("Node", "NodeGetInfo"),
)

SERVICE_NEEDS = {
    "Controller": can.CONTROLLER_SERVICE,
    "GroupController": can.GROUP_CONTROLLER_SERVICE,
    "SnapshotMetadata": can.SNAPSHOT_METADATA_SERVICE,
}
"""The plugin capability without which a whole service answers UNIMPLEMENTED."""

BY_NAME = {(rpc.service, rpc.name): rpc for rpc in RPCS}

"""The table of RPCs, which configures the pipeline for each of them.

To add an RPC, add a row here and a method to its service.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from mockdriver.driver import capabilities as caps
from mockdriver.driver.capabilities import Capability
from mockdriver.driver.in_flight import InFlightKey
from mockdriver.mounts import safe_path


class Rpc(NamedTuple):
    """One CSI RPC.

    The RPC returns UNIMPLEMENTED unless the capability in `needs` is enabled. `required` lists the
    request fields that must not be empty. `key` maps a request to the object that the call locks
    while it runs. A concurrent call for the same object fails with ABORTED.
    """

    service: str
    name: str
    needs: Capability | None = None
    required: tuple[str, ...] = ()
    key: Callable[[Any], InFlightKey] | None = None


def _volume_name(request: Any) -> InFlightKey:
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


def _volume_on_node(request: Any) -> InFlightKey:
    # An unpublish without node_id applies to every node, so it locks the whole volume.
    return InFlightKey("volume", request.volume_id, request.node_id or None)


def _staging_path(request: Any) -> InFlightKey:
    return InFlightKey(
        "volume", request.volume_id, safe_path.normalize(request.staging_target_path)
    )


def _target_path(request: Any) -> InFlightKey:
    return InFlightKey("volume", request.volume_id, safe_path.normalize(request.target_path))


def _volume_path(request: Any) -> InFlightKey:
    return InFlightKey("volume", request.volume_id, safe_path.normalize(request.volume_path))


RPCS = (
    Rpc("Identity", "GetPluginInfo"),
    Rpc("Identity", "GetPluginCapabilities"),
    Rpc("Identity", "Probe"),
    Rpc("Controller", "ControllerGetCapabilities"),
    Rpc(
        "Controller",
        "CreateVolume",
        needs=caps.CREATE_DELETE_VOLUME,
        required=("name", "volume_capabilities"),
        key=_volume_name,
    ),
    Rpc("Controller", "DeleteVolume", caps.CREATE_DELETE_VOLUME, ("volume_id",), _volume),
    Rpc(
        "Controller",
        "ControllerPublishVolume",
        needs=caps.PUBLISH_UNPUBLISH_VOLUME,
        required=("volume_id", "node_id", "volume_capability"),
        key=_volume_on_node,
    ),
    Rpc(
        "Controller",
        "ControllerUnpublishVolume",
        needs=caps.PUBLISH_UNPUBLISH_VOLUME,
        required=("volume_id",),
        key=_volume_on_node,
    ),
    Rpc("Controller", "ControllerGetNodeInfo", caps.GET_NODE_INFO, ("node_id",)),
    Rpc("Controller", "ValidateVolumeCapabilities", required=("volume_id", "volume_capabilities")),
    Rpc("Controller", "ListVolumes", caps.LIST_VOLUMES),
    Rpc("Controller", "ControllerGetVolume", caps.GET_VOLUME, ("volume_id",)),
    Rpc("Controller", "GetCapacity", caps.GET_CAPACITY),
    Rpc(
        "Controller",
        "ControllerExpandVolume",
        needs=caps.EXPAND_VOLUME,
        required=("volume_id", "capacity_range"),
        key=_volume,
    ),
    Rpc(
        "Controller",
        "ControllerModifyVolume",
        needs=caps.MODIFY_VOLUME,
        required=("volume_id",),
        key=_volume,
    ),
    Rpc(
        "Controller",
        "CreateSnapshot",
        needs=caps.CREATE_DELETE_SNAPSHOT,
        required=("source_volume_id", "name"),
        key=_snapshot_name,
    ),
    Rpc("Controller", "DeleteSnapshot", caps.CREATE_DELETE_SNAPSHOT, ("snapshot_id",), _snapshot),
    Rpc("Controller", "ListSnapshots", caps.LIST_SNAPSHOTS),
    Rpc("Controller", "GetSnapshot", caps.GET_SNAPSHOT, ("snapshot_id",)),
    Rpc("Controller", "ControllerGetVolumeHealth", caps.GET_VOLUME_HEALTH, ("volume_id",)),
    Rpc("Controller", "ControllerListVolumeHealth", caps.LIST_VOLUME_HEALTH),
    Rpc("GroupController", "GroupControllerGetCapabilities"),
    Rpc(
        "GroupController",
        "CreateVolumeGroupSnapshot",
        needs=caps.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
        required=("name", "source_volume_ids"),
        key=_group_name,
    ),
    # CSI also requires snapshot_ids, but csi-sanity omits them for a group that does not exist.
    Rpc(
        "GroupController",
        "DeleteVolumeGroupSnapshot",
        needs=caps.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
        required=("group_snapshot_id",),
        key=_group,
    ),
    Rpc(
        "GroupController",
        "GetVolumeGroupSnapshot",
        needs=caps.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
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
        needs=caps.STAGE_UNSTAGE_VOLUME,
        required=("volume_id", "staging_target_path", "volume_capability"),
        key=_staging_path,
    ),
    Rpc(
        "Node",
        "NodeUnstageVolume",
        needs=caps.STAGE_UNSTAGE_VOLUME,
        required=("volume_id", "staging_target_path"),
        key=_staging_path,
    ),
    Rpc(
        "Node",
        "NodePublishVolume",
        required=("volume_id", "target_path", "volume_capability"),
        key=_target_path,
    ),
    Rpc("Node", "NodeUnpublishVolume", required=("volume_id", "target_path"), key=_target_path),
    Rpc("Node", "NodeGetVolumeStats", caps.GET_VOLUME_STATS, ("volume_id", "volume_path")),
    Rpc(
        "Node",
        "NodeExpandVolume",
        needs=caps.NODE_EXPAND_VOLUME,
        required=("volume_id", "volume_path"),
        key=_volume_path,
    ),
    Rpc("Node", "NodeGetVolumeHealth", caps.NODE_GET_VOLUME_HEALTH, ("volume_id",)),
    Rpc("Node", "NodeGetStorageHealth", caps.GET_STORAGE_HEALTH),
    Rpc("Node", "NodeGetCapabilities"),
    Rpc("Node", "NodeGetInfo"),
)

SERVICE_CAPABILITIES = {
    "Controller": caps.CONTROLLER_SERVICE,
    "GroupController": caps.GROUP_CONTROLLER_SERVICE,
    "SnapshotMetadata": caps.SNAPSHOT_METADATA_SERVICE,
}
"""The plugin capability that each service requires. Without it, its RPCs return UNIMPLEMENTED."""

BY_NAME = {(rpc.service, rpc.name): rpc for rpc in RPCS}

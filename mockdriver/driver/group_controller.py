"""The CSI GroupController service: snapshots of several volumes at one moment."""

from __future__ import annotations

from collections.abc import Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import DiskSnapshot
from mockdriver.cloud.errors import DiskSnapshotNotFound, quoted
from mockdriver.driver import snapshots
from mockdriver.driver.context import DriverContext
from mockdriver.driver.errors import IncompatibleRepeat, InvalidField
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.new_volumes import PARAMETERS_TAG, text_of
from mockdriver.driver.snapshots import GROUP_NAME_TAG, GROUP_TAG


class GroupControllerService:
    def __init__(self, context: DriverContext) -> None:
        self._context = context
        self._cloud = context.client

    def GroupControllerGetCapabilities(
        self, request: csi_pb2.GroupControllerGetCapabilitiesRequest, caller: RpcContext
    ) -> csi_pb2.GroupControllerGetCapabilitiesResponse:
        return self._context.config.capabilities.advertised(
            "group_controller", csi_pb2.GroupControllerGetCapabilitiesResponse()
        )

    def CreateVolumeGroupSnapshot(
        self, request: csi_pb2.CreateVolumeGroupSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.CreateVolumeGroupSnapshotResponse:
        """Take the snapshots in one step, or answer with those that this name has taken before."""
        volume_ids, parameters = list(request.source_volume_ids), text_of(request.parameters)
        if len(set(volume_ids)) < len(volume_ids):
            raise InvalidField("source_volume_ids", "must not contain duplicates")
        found = self._cloud.find_snapshots(GROUP_NAME_TAG, request.name, caller)
        if not found:
            tags = {
                GROUP_TAG: self._cloud.new_id("group"),
                GROUP_NAME_TAG: request.name,
                PARAMETERS_TAG: parameters,
            }
            found = snapshots.take(self._context, volume_ids, caller, tags=tags)
        exists = f"group snapshot {quoted(request.name)} already exists"
        if {snapshot.disk for snapshot in found} != set(volume_ids):
            raise IncompatibleRepeat(f"source_volume_ids: {exists} for different volumes")
        if found[0].tags.get(PARAMETERS_TAG) != parameters:
            raise IncompatibleRepeat(f"parameters: {exists} with different parameters")
        return csi_pb2.CreateVolumeGroupSnapshotResponse(group_snapshot=self._message(found))

    def DeleteVolumeGroupSnapshot(
        self, request: csi_pb2.DeleteVolumeGroupSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.DeleteVolumeGroupSnapshotResponse:
        found = self._find(request, caller)
        if found:
            snapshots.delete(self._context, [snapshot.id for snapshot in found], caller)
        return csi_pb2.DeleteVolumeGroupSnapshotResponse()

    def GetVolumeGroupSnapshot(
        self, request: csi_pb2.GetVolumeGroupSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.GetVolumeGroupSnapshotResponse:
        found = self._find(request, caller)
        if not found:
            raise DiskSnapshotNotFound(request.group_snapshot_id)
        return csi_pb2.GetVolumeGroupSnapshotResponse(group_snapshot=self._message(found))

    def _find(
        self,
        request: csi_pb2.DeleteVolumeGroupSnapshotRequest | csi_pb2.GetVolumeGroupSnapshotRequest,
        caller: RpcContext,
    ) -> list[DiskSnapshot]:
        """Return the snapshots of a group; raises InvalidField if the request names others."""
        group = request.group_snapshot_id
        found = self._cloud.find_snapshots(GROUP_TAG, group, caller)
        ids = {snapshot.id for snapshot in found}
        if found and ids != set(request.snapshot_ids):
            raise InvalidField(
                "snapshot_ids",
                f"must list the members of {quoted(group)}: {', '.join(sorted(ids))}",
            )
        return found

    def _message(self, found: Sequence[DiskSnapshot]) -> csi_pb2.VolumeGroupSnapshot:
        messages = [snapshots.message_of(self._context, snapshot) for snapshot in found]
        return csi_pb2.VolumeGroupSnapshot(
            group_snapshot_id=found[0].tags[GROUP_TAG],
            snapshots=messages,
            creation_time=messages[0].creation_time,
            ready_to_use=all(message.ready_to_use for message in messages),
        )

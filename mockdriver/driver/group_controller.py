"""The CSI GroupController service, which snapshots several volumes atomically."""

from __future__ import annotations

from collections.abc import Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import DiskSnapshot
from mockdriver.cloud.errors import DiskSnapshotNotFound
from mockdriver.driver import snapshots
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.new_volumes import PARAMETERS_TAG, parameters_json
from mockdriver.driver.snapshots import GROUP_NAME_TAG, GROUP_TAG
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import IncompatibleRepeat, InvalidField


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
        """Snapshot all volumes atomically, or return the existing group with this name."""
        volume_ids, parameters = (
            list(request.source_volume_ids),
            parameters_json(request.parameters),
        )
        if len(set(volume_ids)) < len(volume_ids):
            raise InvalidField("source_volume_ids", "must not contain duplicates")
        members = snapshots.named(self._context, GROUP_NAME_TAG, request.name, caller)
        if not members:
            tags = {
                GROUP_TAG: self._cloud.new_id("group"),
                GROUP_NAME_TAG: request.name,
                PARAMETERS_TAG: parameters,
            }
            members = snapshots.take(self._context, volume_ids, caller, tags=tags)
        exists = f"group snapshot {single_quoted(request.name)} already exists"
        if {snapshot.disk for snapshot in members} != set(volume_ids):
            raise IncompatibleRepeat(f"source_volume_ids: {exists} for different volumes")
        if members[0].tags.get(PARAMETERS_TAG) != parameters:
            raise IncompatibleRepeat(f"parameters: {exists} with different parameters")
        return csi_pb2.CreateVolumeGroupSnapshotResponse(group_snapshot=self._to_csi_group(members))

    def DeleteVolumeGroupSnapshot(
        self, request: csi_pb2.DeleteVolumeGroupSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.DeleteVolumeGroupSnapshotResponse:
        members = self._find_members(request, caller)
        if members:
            snapshots.delete(self._context, [snapshot.id for snapshot in members], caller)
        return csi_pb2.DeleteVolumeGroupSnapshotResponse()

    def GetVolumeGroupSnapshot(
        self, request: csi_pb2.GetVolumeGroupSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.GetVolumeGroupSnapshotResponse:
        members = self._find_members(request, caller)
        if not members:
            raise DiskSnapshotNotFound(request.group_snapshot_id)
        return csi_pb2.GetVolumeGroupSnapshotResponse(group_snapshot=self._to_csi_group(members))

    def _find_members(
        self,
        request: csi_pb2.DeleteVolumeGroupSnapshotRequest | csi_pb2.GetVolumeGroupSnapshotRequest,
        caller: RpcContext,
    ) -> list[DiskSnapshot]:
        """Return a group's snapshots. Raises InvalidField unless the request lists exactly them."""
        group = request.group_snapshot_id
        members = self._cloud.find_snapshots(GROUP_TAG, group, caller)
        ids = {snapshot.id for snapshot in members}
        if members and ids != set(request.snapshot_ids):
            raise InvalidField(
                "snapshot_ids",
                f"must list the members of {single_quoted(group)}: {', '.join(sorted(ids))}",
            )
        return members

    def _to_csi_group(self, members: Sequence[DiskSnapshot]) -> csi_pb2.VolumeGroupSnapshot:
        messages = [snapshots.to_csi(self._context, snapshot) for snapshot in members]
        return csi_pb2.VolumeGroupSnapshot(
            group_snapshot_id=members[0].tags[GROUP_TAG],
            snapshots=messages,
            creation_time=messages[0].creation_time,
            ready_to_use=all(message.ready_to_use for message in messages),
        )

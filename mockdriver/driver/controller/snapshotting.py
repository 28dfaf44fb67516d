"""Controller RPCs for snapshots."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from csi_spec import csi_pb2
from mockdriver.cloud.errors import DiskSnapshotNotFound
from mockdriver.driver import parameters, snapshots, topology
from mockdriver.driver.capabilities import SNAPSHOT_ACCESSIBILITY_CONSTRAINTS
from mockdriver.driver.controller import paging, placement
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.in_flight import RpcContext
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import IncompatibleRepeat, InvalidField


class SnapshotRpcs(ControllerBase):
    def CreateSnapshot(
        self, request: csi_pb2.CreateSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.CreateSnapshotResponse:
        """Take a snapshot, or return the existing snapshot with this name.

        The data is captured before the call returns. `ready_to_use` stays false until the cloud has
        finished creating the snapshot, which a scenario can delay.

        It returns NOT_FOUND for a missing source, and ALREADY_EXISTS if the name is in use for
        another volume.
        """
        rules = self._region.provider.snapshot_parameters
        if rules is not None and self._context.config.reject_unknown_parameters:
            real_codes = self._context.uses_real_codes
            parameters.check_snapshot(rules, request.parameters, real_codes=real_codes)
        zones = self._snapshot_zones(request)
        volume_id = request.source_volume_id
        found = snapshots.named(self._context, snapshots.NAME_TAG, request.name, caller)
        if not found:
            tags = {snapshots.NAME_TAG: request.name}
            found = snapshots.take(self._context, [volume_id], caller, zones=zones, tags=tags)
        snapshot = found[0]
        if snapshot.disk != volume_id:
            raise IncompatibleRepeat(
                f"source_volume_id: snapshot {single_quoted(request.name)} exists for volume "
                f"{single_quoted(snapshot.disk)}"
            )
        if zones and snapshot.zones and not set(zones) & set(snapshot.zones):
            raise IncompatibleRepeat(
                f"accessibility_requirements: snapshot {single_quoted(request.name)} exists in "
                f"{', '.join(snapshot.zones)}, which does not satisfy the requirements"
            )
        return csi_pb2.CreateSnapshotResponse(snapshot=snapshots.to_csi(self._context, snapshot))

    def _snapshot_zones(self, request: csi_pb2.CreateSnapshotRequest) -> Sequence[str]:
        """Return the zones in which a new snapshot can be restored. Empty means all zones."""
        if (
            topology.is_empty(request.accessibility_requirements)
            or SNAPSHOT_ACCESSIBILITY_CONSTRAINTS not in self._capabilities
        ):
            return ()
        placement.check(self._context, request.accessibility_requirements)
        zones = placement.zones_to_try(self._context, request.accessibility_requirements)
        return () if set(zones) >= set(self._region.zones()) else zones

    def DeleteSnapshot(
        self, request: csi_pb2.DeleteSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.DeleteSnapshotResponse:
        """Delete a snapshot unless it belongs to a group. A missing snapshot counts as deleted.

        It returns FAILED_PRECONDITION if the cloud keeps the snapshot for a restored volume.
        """
        with suppress(DiskSnapshotNotFound):
            snapshot = self._cloud.describe_snapshot(request.snapshot_id, caller)
            if group := snapshot.tags.get(snapshots.GROUP_TAG):
                raise InvalidField(
                    "snapshot_id",
                    f"the snapshot belongs to group {single_quoted(group)}; use "
                    "DeleteVolumeGroupSnapshot",
                )
            snapshots.delete(self._context, [request.snapshot_id], caller)
        return csi_pb2.DeleteSnapshotResponse()

    def GetSnapshot(
        self, request: csi_pb2.GetSnapshotRequest, caller: RpcContext
    ) -> csi_pb2.GetSnapshotResponse:
        snapshot = self._cloud.describe_snapshot(request.snapshot_id, caller)
        return csi_pb2.GetSnapshotResponse(snapshot=snapshots.to_csi(self._context, snapshot))

    def ListSnapshots(
        self, request: csi_pb2.ListSnapshotsRequest, caller: RpcContext
    ) -> csi_pb2.ListSnapshotsResponse:
        """Return a page of snapshots, optionally filtered by source volume or snapshot ID."""
        after, limit = paging.parse_request(request, self._region.last_snapshot_position)
        page = self._cloud.list_snapshots(
            after,
            limit,
            caller,
            id=request.snapshot_id,
            disk=request.source_volume_id,
        )
        entry = csi_pb2.ListSnapshotsResponse.Entry
        return paging.fill(
            csi_pb2.ListSnapshotsResponse(),
            page,
            after,
            lambda snapshot: entry(snapshot=snapshots.to_csi(self._context, snapshot)),
        )

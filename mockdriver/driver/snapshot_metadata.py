"""The CSI SnapshotMetadata service: which blocks of a snapshot hold data, or have changed."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar

from csi_spec import csi_pb2
from mockdriver.driver import snapshots
from mockdriver.driver.context import DriverContext
from mockdriver.driver.errors import InvalidField, OffsetOutOfRange
from mockdriver.driver.in_flight import RpcCaller
from mockdriver.driver.mounts import blocks
from mockdriver.driver.mounts.blocks import Extent

_Response = TypeVar("_Response", bound=Any)


class SnapshotMetadataService:
    """Both answers are all of a stream. Without a file behind the volume nothing is allocated."""

    def __init__(self, context: DriverContext) -> None:
        self._context = context

    def GetMetadataAllocated(
        self, request: csi_pb2.GetMetadataAllocatedRequest, caller: RpcCaller
    ) -> csi_pb2.GetMetadataAllocatedResponse:
        snapshot = self._snapshot(request.snapshot_id, caller)
        _check(request, snapshot)
        image = self._context.contents.image(snapshot.snapshot_id)
        found = blocks.allocated(image, request.starting_offset)
        return _filled(csi_pb2.GetMetadataAllocatedResponse(), snapshot, found)

    def GetMetadataDelta(
        self, request: csi_pb2.GetMetadataDeltaRequest, caller: RpcCaller
    ) -> csi_pb2.GetMetadataDeltaResponse:
        base = self._snapshot(request.base_snapshot_id, caller)
        target = self._snapshot(request.target_snapshot_id, caller)
        if base.source_volume_id != target.source_volume_id:
            raise InvalidField("target_snapshot_id", "is of another volume than base_snapshot_id")
        if base.creation_time.ToNanoseconds() > target.creation_time.ToNanoseconds():
            raise InvalidField("target_snapshot_id", "is older than base_snapshot_id")
        _check(request, target)
        image = self._context.contents.image
        found = blocks.changed(
            image(base.snapshot_id), image(target.snapshot_id), request.starting_offset
        )
        return _filled(csi_pb2.GetMetadataDeltaResponse(), target, found)

    def _snapshot(self, snapshot_id: str, caller: RpcCaller) -> csi_pb2.Snapshot:
        describe = self._context.cloud.api.describe_snapshot
        snapshot = self._context.client.call(describe, snapshot_id, caller=caller)
        return snapshots.message_of(self._context, snapshot)


def _check(request: Any, snapshot: csi_pb2.Snapshot) -> None:
    if request.max_results < 0:
        raise InvalidField("max_results", f"must not be negative, got {request.max_results}")
    if not 0 <= request.starting_offset <= snapshot.size_bytes:
        raise OffsetOutOfRange(
            f"starting_offset: {request.starting_offset} is not allowed, allowed: 0 to "
            f"{snapshot.size_bytes}"
        )


def _filled(response: _Response, snapshot: csi_pb2.Snapshot, found: Iterable[Extent]) -> _Response:
    response.block_metadata_type = csi_pb2.VARIABLE_LENGTH
    response.volume_capacity_bytes = snapshot.size_bytes
    for offset, size in found:
        response.block_metadata.add(byte_offset=offset, size_bytes=size)
    return response

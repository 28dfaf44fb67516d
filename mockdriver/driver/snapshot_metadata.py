"""The CSI SnapshotMetadata service, which reports a snapshot's allocated or changed blocks."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar

from csi_spec import csi_pb2
from mockdriver.driver import snapshots
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.message_text import single_quoted
from mockdriver.mounts import blocks
from mockdriver.mounts.blocks import Extent
from mockdriver.request_errors import InvalidField, NotUsable, OffsetOutOfRange

_Response = TypeVar("_Response", bound=Any)


class SnapshotMetadataService:
    """Each method returns all blocks in one message. streams.py splits it into a stream."""

    def __init__(self, context: DriverContext) -> None:
        self._context = context

    def GetMetadataAllocated(
        self, request: csi_pb2.GetMetadataAllocatedRequest, caller: RpcContext
    ) -> csi_pb2.GetMetadataAllocatedResponse:
        snapshot = self._snapshot(request.snapshot_id, caller)
        _check_request(request, snapshot)
        image = self._context.contents.image(snapshot.snapshot_id)
        extents: Iterable[Extent] = [(0, snapshot.size_bytes)]
        if self._context.contents.tracks_blocks(snapshot.snapshot_id):
            extents = blocks.allocated(image, request.starting_offset)
        return _fill_response(
            csi_pb2.GetMetadataAllocatedResponse(), snapshot, extents, request.starting_offset
        )

    def GetMetadataDelta(
        self, request: csi_pb2.GetMetadataDeltaRequest, caller: RpcContext
    ) -> csi_pb2.GetMetadataDeltaResponse:
        base = self._snapshot(request.base_snapshot_id, caller)
        target = self._snapshot(request.target_snapshot_id, caller)
        if base.source_volume_id != target.source_volume_id:
            raise InvalidField(
                "target_snapshot_id", "must have the same source volume as base_snapshot_id"
            )
        if base.creation_time.ToNanoseconds() > target.creation_time.ToNanoseconds():
            raise InvalidField("target_snapshot_id", "must not be older than base_snapshot_id")
        _check_request(request, target)
        for id in (base.snapshot_id, target.snapshot_id):
            if not self._context.contents.tracks_blocks(id):
                raise NotUsable(
                    f"changed block tracking is not available for snapshot {single_quoted(id)}; it "
                    "requires a block volume, or fs_type ext4 or xfs"
                )
        image = self._context.contents.image
        extents = blocks.changed(
            image(base.snapshot_id), image(target.snapshot_id), request.starting_offset
        )
        return _fill_response(
            csi_pb2.GetMetadataDeltaResponse(), target, extents, request.starting_offset
        )

    def _snapshot(self, snapshot_id: str, caller: RpcContext) -> csi_pb2.Snapshot:
        snapshot = self._context.client.describe_snapshot(snapshot_id, caller)
        return snapshots.to_csi(self._context, snapshot)


def _check_request(request: Any, snapshot: csi_pb2.Snapshot) -> None:
    if request.max_results < 0:
        raise InvalidField("max_results", f"must not be negative, got {request.max_results}")
    if not 0 <= request.starting_offset <= snapshot.size_bytes:
        raise OffsetOutOfRange(
            f"starting_offset: must be between 0 and {snapshot.size_bytes}, "
            f"got {request.starting_offset}"
        )


def _fill_response(
    response: _Response, snapshot: csi_pb2.Snapshot, extents: Iterable[Extent], start: int
) -> _Response:
    response.block_metadata_type = csi_pb2.VARIABLE_LENGTH
    response.volume_capacity_bytes = snapshot.size_bytes
    for offset, size in extents:
        end = min(offset + size, snapshot.size_bytes)  # Images are rounded up to whole blocks.
        if end > max(offset, start):
            response.block_metadata.add(byte_offset=offset, size_bytes=end - offset)
    return response

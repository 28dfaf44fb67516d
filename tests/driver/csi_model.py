"""A reference model of CSI 1.14.0 volumes and snapshots, independent of the driver's code.

It assumes one zone of CAPACITY_GIB, whole-GiB disks, single-node volumes, and nodes with SLOTS
slots. Its methods are named after the RPCs, and implement what the CSI spec says about each.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, NoReturn

from google.protobuf.message import Message

from csi_spec import csi_pb2

GIB = 1024**3
DEFAULT_GIB, CAPACITY_GIB, SLOTS = 10, 35, 1
NODES = ("i-1", "i-2")
MUTABLE = ("iops", "throughput")


class RpcError(Exception):
    """Ends a call with a status code other than OK."""


def fail(code: str) -> NoReturn:
    raise RpcError(code)


@dataclass
class Volume:
    name: str
    gib: int
    source: csi_pb2.VolumeContentSource
    mutable: dict[str, str]
    node: str = ""
    readonly: bool = False


@dataclass
class CsiModel:
    """The expected state of a driver. `staged` and `published` track mounts on NODES[0] only."""

    volumes: dict[str, Volume] = field(default_factory=dict)
    snapshots: dict[str, csi_pb2.Snapshot] = field(default_factory=dict)
    names: dict[str, str] = field(default_factory=dict)  # snapshot and group names, by id
    staged: set[tuple[str, str]] = field(default_factory=set)
    published: dict[str, tuple[str, bool]] = field(default_factory=dict)
    used_ids: set[str] = field(default_factory=set)

    def expected_result(self, rpc: str, request: Message, response: Any) -> tuple[str, Any]:
        """Return the expected status code and response.

        Values that the driver is free to choose, such as new volume ids, are copied from its actual
        `response`, which is None if the call failed.
        """
        actual = response or getattr(csi_pb2, f"{rpc}Response")()
        try:
            return "OK", getattr(self, rpc)(request, actual)
        except RpcError as error:
            return str(error), None

    def _claim_id(self, id: str) -> str:
        assert id, "an id must not be empty"
        assert id not in self.used_ids, f"{id} was used before"
        self.used_ids.add(id)
        return id

    def _id_of(self, name: str) -> str | None:
        return next((id for id, known in self.names.items() if known == name), None)

    def _volume(self, id: str) -> Volume:
        return self.volumes.get(id) or fail("NOT_FOUND")

    def _snapshot(self, id: str) -> csi_pb2.Snapshot:
        return self.snapshots.get(id) or fail("NOT_FOUND")

    def _check_capacity(self, gib: int) -> None:
        if sum(volume.gib for volume in self.volumes.values()) + gib > CAPACITY_GIB:
            fail("RESOURCE_EXHAUSTED")

    # --------------------------------------------------------------------------------- volumes

    def CreateVolume(self, request: Any, actual: Any) -> Any:
        required_gib, source = (
            request.capacity_range.required_bytes // GIB,
            request.volume_content_source,
        )
        found = next((id for id, item in self.volumes.items() if item.name == request.name), None)
        if found is None:
            source_gib = 0
            if source.HasField("snapshot"):
                source_gib = self._snapshot(source.snapshot.snapshot_id).size_bytes // GIB
            elif source.HasField("volume"):
                source_gib = self._volume(source.volume.volume_id).gib
            gib = required_gib or source_gib or DEFAULT_GIB
            if gib < source_gib:
                fail("OUT_OF_RANGE")
            self._check_capacity(gib)
            found = self._claim_id(actual.volume.volume_id)
            self.volumes[found] = Volume(
                request.name, gib, source, dict(request.mutable_parameters)
            )
        volume = self.volumes[found]
        if (
            required_gib > volume.gib
            or source != volume.source
            or not request.mutable_parameters.items() <= volume.mutable.items()
        ):
            fail("ALREADY_EXISTS")
        return csi_pb2.CreateVolumeResponse(volume=self.message(found))

    def message(self, id: str) -> csi_pb2.Volume:
        volume = self.volumes[id]
        message = csi_pb2.Volume(volume_id=id, capacity_bytes=volume.gib * GIB)
        if volume.source.WhichOneof("type"):
            message.content_source.CopyFrom(volume.source)
        return message

    def listed(self) -> list[tuple[csi_pb2.Volume, list[str]]]:
        """Return (volume, published node ids) pairs, sorted by volume id."""
        return [
            (self.message(id), [volume.node] if volume.node else [])
            for id, volume in sorted(self.volumes.items())
        ]

    def DeleteVolume(self, request: Any, _: Any) -> Any:
        if request.volume_id in self.volumes and self.volumes[request.volume_id].node:
            fail("FAILED_PRECONDITION")
        self.volumes.pop(request.volume_id, None)
        return csi_pb2.DeleteVolumeResponse()

    def ControllerExpandVolume(self, request: Any, _: Any) -> Any:
        volume, required_gib = (
            self._volume(request.volume_id),
            request.capacity_range.required_bytes // GIB,
        )
        if required_gib > volume.gib:
            self._check_capacity(required_gib - volume.gib)
            volume.gib = required_gib
        return csi_pb2.ControllerExpandVolumeResponse(
            capacity_bytes=volume.gib * GIB, node_expansion_required=True
        )

    def ControllerModifyVolume(self, request: Any, _: Any) -> Any:
        if not set(request.mutable_parameters) <= set(MUTABLE):
            fail("INVALID_ARGUMENT")
        self._volume(request.volume_id).mutable.update(request.mutable_parameters)
        return csi_pb2.ControllerModifyVolumeResponse()

    def ValidateVolumeCapabilities(self, request: Any, actual: Any) -> Any:
        response = csi_pb2.ValidateVolumeCapabilitiesResponse()
        if request.mutable_parameters.items() <= self._volume(request.volume_id).mutable.items():
            response.confirmed.volume_capabilities.extend(request.volume_capabilities)
            response.confirmed.mutable_parameters.update(request.mutable_parameters)
        else:
            response.message = actual.message or "a reason"
        return response

    def GetCapacity(self, _: Any, actual: Any) -> Any:
        free_gib = CAPACITY_GIB - sum(volume.gib for volume in self.volumes.values())
        response = csi_pb2.GetCapacityResponse()
        response.CopyFrom(actual)
        response.available_capacity = free_gib * GIB
        return response

    def ControllerGetVolume(self, request: Any, _: Any) -> Any:
        node = self._volume(request.volume_id).node
        response = csi_pb2.ControllerGetVolumeResponse(volume=self.message(request.volume_id))
        response.status.published_node_ids.extend([node] if node else [])
        return response

    def ControllerGetVolumeHealth(self, request: Any, _: Any) -> Any:
        self._volume(request.volume_id)
        health = csi_pb2.VolumeHealth(volume_id=request.volume_id)
        return csi_pb2.ControllerGetVolumeHealthResponse(volume_health=health)

    # ------------------------------------------------------------------------------- snapshots

    def _add_snapshots(self, actual: Iterable[csi_pb2.Snapshot], volume_ids: Iterable[str]) -> None:
        sizes_gib = {id: self._volume(id).gib for id in volume_ids}
        for snapshot in actual:
            size_bytes = sizes_gib.pop(snapshot.source_volume_id, 0) * GIB
            assert (snapshot.size_bytes, snapshot.ready_to_use) == (size_bytes, True)
            assert snapshot.HasField("creation_time")
            self.snapshots[self._claim_id(snapshot.snapshot_id)] = snapshot
        assert not sizes_gib, "a volume has no snapshot"

    def CreateSnapshot(self, request: Any, actual: Any) -> Any:
        found = self._id_of(request.name)
        if found is None:
            self._add_snapshots([actual.snapshot], [request.source_volume_id])
            found = actual.snapshot.snapshot_id
            self.names[found] = request.name
        if self.snapshots[found].source_volume_id != request.source_volume_id:
            fail("ALREADY_EXISTS")
        return csi_pb2.CreateSnapshotResponse(snapshot=self.snapshots[found])

    def DeleteSnapshot(self, request: Any, _: Any) -> Any:
        snapshot = self.snapshots.get(request.snapshot_id)
        if snapshot is not None and snapshot.group_snapshot_id:
            fail("INVALID_ARGUMENT")
        self._remove_snapshots([request.snapshot_id])
        return csi_pb2.DeleteSnapshotResponse()

    def _remove_snapshots(self, ids: Iterable[str]) -> None:
        for id in ids:
            self.snapshots.pop(id, None)
            self.names.pop(id, None)

    def GetSnapshot(self, request: Any, _: Any) -> Any:
        return csi_pb2.GetSnapshotResponse(snapshot=self._snapshot(request.snapshot_id))

    def ListSnapshots(self, request: Any, actual: Any) -> Any:
        found = {
            id
            for id, snapshot in self.snapshots.items()
            if request.snapshot_id in ("", id)
            and request.source_volume_id in ("", snapshot.source_volume_id)
        }
        listed = [entry.snapshot.snapshot_id for entry in actual.entries]
        assert sorted(listed) == sorted(found)
        response = csi_pb2.ListSnapshotsResponse()
        for id in listed:
            response.entries.add(snapshot=self.snapshots[id])
        return response

    def CreateVolumeGroupSnapshot(self, request: Any, actual: Any) -> Any:
        group, volume_ids = self._id_of(request.name), set(request.source_volume_ids)
        if len(volume_ids) < len(request.source_volume_ids):
            fail("INVALID_ARGUMENT")
        if group is None:
            self._add_snapshots(actual.group_snapshot.snapshots, volume_ids)
            group = self._claim_id(actual.group_snapshot.group_snapshot_id)
            self.names[group] = request.name
        message = self._group(group)
        if {snapshot.source_volume_id for snapshot in message.snapshots} != volume_ids:
            fail("ALREADY_EXISTS")
        return csi_pb2.CreateVolumeGroupSnapshotResponse(group_snapshot=message)

    def _group(self, id: str) -> csi_pb2.VolumeGroupSnapshot:
        found = [item for item in self.snapshots.values() if item.group_snapshot_id == id]
        return csi_pb2.VolumeGroupSnapshot(
            group_snapshot_id=id,
            snapshots=found or fail("NOT_FOUND"),
            creation_time=found[0].creation_time,
            ready_to_use=True,
        )

    def DeleteVolumeGroupSnapshot(self, request: Any, _: Any) -> Any:
        if request.group_snapshot_id in self.names:
            self.GetVolumeGroupSnapshot(request, _)
            self._remove_snapshots([request.group_snapshot_id, *request.snapshot_ids])
        return csi_pb2.DeleteVolumeGroupSnapshotResponse()

    def GetVolumeGroupSnapshot(self, request: Any, _: Any) -> Any:
        message = self._group(request.group_snapshot_id)
        if {item.snapshot_id for item in message.snapshots} != set(request.snapshot_ids):
            fail("INVALID_ARGUMENT")
        return csi_pb2.GetVolumeGroupSnapshotResponse(group_snapshot=message)

    def GetMetadataAllocated(self, request: Any, _: Any) -> Any:
        """Report no allocated blocks, because these volumes are never written to."""
        return csi_pb2.GetMetadataAllocatedResponse(
            block_metadata_type=csi_pb2.VARIABLE_LENGTH,
            volume_capacity_bytes=self._snapshot(request.snapshot_id).size_bytes,
        )

    def GetMetadataDelta(self, request: Any, _: Any) -> Any:
        base, target = map(self._snapshot, (request.base_snapshot_id, request.target_snapshot_id))
        times = [item.creation_time.ToNanoseconds() for item in (base, target)]
        if base.source_volume_id != target.source_volume_id or times != sorted(times):
            fail("INVALID_ARGUMENT")
        return csi_pb2.GetMetadataDeltaResponse(
            block_metadata_type=csi_pb2.VARIABLE_LENGTH, volume_capacity_bytes=target.size_bytes
        )

    # ----------------------------------------------------------------------------------- nodes

    def ControllerPublishVolume(self, request: Any, _: Any) -> Any:
        volume = self._volume(request.volume_id)
        if request.node_id not in NODES:
            fail("NOT_FOUND")
        if not volume.node:
            if sum(item.node == request.node_id for item in self.volumes.values()) == SLOTS:
                fail("RESOURCE_EXHAUSTED")
            volume.node, volume.readonly = request.node_id, request.readonly
        if volume.node != request.node_id:
            fail("FAILED_PRECONDITION")
        if volume.readonly != request.readonly:
            fail("ALREADY_EXISTS")
        return csi_pb2.ControllerPublishVolumeResponse()

    def ControllerUnpublishVolume(self, request: Any, _: Any) -> Any:
        volume = self.volumes.get(request.volume_id)
        if volume is not None and request.node_id in ("", volume.node):
            volume.node = ""
        return csi_pb2.ControllerUnpublishVolumeResponse()

    def _require_attached(self, volume_id: str) -> None:
        if self.volumes[volume_id].node != NODES[0]:
            fail("FAILED_PRECONDITION")

    def NodeStageVolume(self, request: Any, _: Any) -> Any:
        self._volume(request.volume_id)
        key = request.volume_id, request.staging_target_path
        if key not in self.staged:
            self._require_attached(request.volume_id)
            self.staged.add(key)
        return csi_pb2.NodeStageVolumeResponse()

    def NodeUnstageVolume(self, request: Any, _: Any) -> Any:
        key = request.volume_id, request.staging_target_path
        if key not in self.staged:
            self._volume(request.volume_id)
        self.staged.discard(key)
        return csi_pb2.NodeUnstageVolumeResponse()

    def NodePublishVolume(self, request: Any, _: Any) -> Any:
        self._volume(request.volume_id)
        publication = request.volume_id, request.readonly
        if request.target_path not in self.published:
            self._require_attached(request.volume_id)
            staged = (request.volume_id, request.staging_target_path) in self.staged
            if not staged or any(id == request.volume_id for id, _ in self.published.values()):
                fail("FAILED_PRECONDITION")
            self.published[request.target_path] = publication
        if self.published[request.target_path] != publication:
            fail("ALREADY_EXISTS")
        return csi_pb2.NodePublishVolumeResponse()

    def NodeUnpublishVolume(self, request: Any, _: Any) -> Any:
        if self.published.get(request.target_path, ("",))[0] == request.volume_id:
            del self.published[request.target_path]
        else:
            self._volume(request.volume_id)
        return csi_pb2.NodeUnpublishVolumeResponse()

    def _at_path(self, request: Any) -> Volume:
        volume, path = self._volume(request.volume_id), request.volume_path
        staged = (request.volume_id, path) in self.staged
        if not staged and self.published.get(path, ("",))[0] != request.volume_id:
            fail("NOT_FOUND")
        return volume

    def NodeExpandVolume(self, request: Any, _: Any) -> Any:
        volume = self._at_path(request)
        if request.capacity_range.required_bytes > volume.gib * GIB:
            fail("OUT_OF_RANGE")
        return csi_pb2.NodeExpandVolumeResponse(capacity_bytes=volume.gib * GIB)

    def NodeGetVolumeStats(self, request: Any, actual: Any) -> Any:
        volume = self._at_path(request)
        totals = [usage.total for usage in actual.usage if usage.unit == csi_pb2.VolumeUsage.BYTES]
        assert totals == [volume.gib * GIB]
        return actual

    def NodeGetVolumeHealth(self, request: Any, _: Any) -> Any:
        if self._volume(request.volume_id).node != NODES[0]:
            fail("NOT_FOUND")
        health = csi_pb2.VolumeHealth(volume_id=request.volume_id)
        return csi_pb2.NodeGetVolumeHealthResponse(volume_health=health)

"""What CSI 1.14.0 says of volumes and snapshots: a small model that knows nothing of the driver.

It is for one zone with room for ROOM_GIB, for disks of whole GiB, for volumes that are on one node
at a time, and for nodes with SLOTS. Its methods have the names of the RPCs and CSI's documentation.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, NoReturn

from google.protobuf.message import Message

from csi_spec import csi_pb2

GIB = 1024**3
DEFAULT_GIB, ROOM_GIB, SLOTS = 10, 60, 1
NODES = ("i-1", "i-2")
MUTABLE = ("iops", "throughput")


class Refused(Exception):
    """What ends a call with another code than OK."""


def refuse(code: str) -> NoReturn:
    raise Refused(code)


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
    """A driver's whole state. `staged` and `published` are of the first of the nodes."""

    volumes: dict[str, Volume] = field(default_factory=dict)
    snapshots: dict[str, csi_pb2.Snapshot] = field(default_factory=dict)
    names: dict[str, str] = field(default_factory=dict)  # of snapshots and of their groups, by id
    staged: set[tuple[str, str]] = field(default_factory=set)
    published: dict[str, tuple[str, bool]] = field(default_factory=dict)
    used_ids: set[str] = field(default_factory=set)

    def answer(self, rpc: str, request: Message, response: Any) -> tuple[str, Any]:
        """Return the code and the response that a driver has to give.

        What it chooses itself, as the ids of new volumes, is taken from the response that it gave,
        which is None where it refused.
        """
        given = response or getattr(csi_pb2, f"{rpc}Response")()
        try:
            return "OK", getattr(self, rpc)(request, given)
        except Refused as refused:
            return str(refused), None

    def _new(self, id: str) -> str:
        assert id, "an id must not be empty"
        assert id not in self.used_ids, f"{id} was used before"
        self.used_ids.add(id)
        return id

    def _named(self, name: str) -> str | None:
        return next((id for id, known in self.names.items() if known == name), None)

    def _volume(self, id: str) -> Volume:
        return self.volumes.get(id) or refuse("NOT_FOUND")

    def _snapshot(self, id: str) -> csi_pb2.Snapshot:
        return self.snapshots.get(id) or refuse("NOT_FOUND")

    def _make_room(self, gib: int) -> None:
        if sum(volume.gib for volume in self.volumes.values()) + gib > ROOM_GIB:
            refuse("RESOURCE_EXHAUSTED")

    # --------------------------------------------------------------------------------- volumes

    def CreateVolume(self, asked: Any, given: Any) -> Any:
        wanted_gib, source = asked.capacity_range.required_bytes // GIB, asked.volume_content_source
        found = next((id for id, it in self.volumes.items() if it.name == asked.name), None)
        if found is None:
            least_gib = 0
            if source.HasField("snapshot"):
                least_gib = self._snapshot(source.snapshot.snapshot_id).size_bytes // GIB
            elif source.HasField("volume"):
                least_gib = self._volume(source.volume.volume_id).gib
            gib = wanted_gib or least_gib or DEFAULT_GIB
            if gib < least_gib:
                refuse("OUT_OF_RANGE")
            self._make_room(gib)
            found = self._new(given.volume.volume_id)
            self.volumes[found] = Volume(asked.name, gib, source, dict(asked.mutable_parameters))
        volume = self.volumes[found]
        if (
            wanted_gib > volume.gib
            or source != volume.source
            or not asked.mutable_parameters.items() <= volume.mutable.items()
        ):
            refuse("ALREADY_EXISTS")
        return csi_pb2.CreateVolumeResponse(volume=self.message(found))

    def message(self, id: str) -> csi_pb2.Volume:
        volume = self.volumes[id]
        message = csi_pb2.Volume(volume_id=id, capacity_bytes=volume.gib * GIB)
        if volume.source.WhichOneof("type"):
            message.content_source.CopyFrom(volume.source)
        return message

    def listed(self) -> list[tuple[csi_pb2.Volume, list[str]]]:
        """Return all volumes, each with the nodes that it is on, in the order of their ids."""
        return [
            (self.message(id), [volume.node] if volume.node else [])
            for id, volume in sorted(self.volumes.items())
        ]

    def DeleteVolume(self, asked: Any, _: Any) -> Any:
        if asked.volume_id in self.volumes and self.volumes[asked.volume_id].node:
            refuse("FAILED_PRECONDITION")
        self.volumes.pop(asked.volume_id, None)
        return csi_pb2.DeleteVolumeResponse()

    def ControllerExpandVolume(self, asked: Any, _: Any) -> Any:
        volume, wanted_gib = (
            self._volume(asked.volume_id),
            asked.capacity_range.required_bytes // GIB,
        )
        if wanted_gib > volume.gib:
            self._make_room(wanted_gib - volume.gib)
            volume.gib = wanted_gib
        return csi_pb2.ControllerExpandVolumeResponse(
            capacity_bytes=volume.gib * GIB, node_expansion_required=True
        )

    def ControllerModifyVolume(self, asked: Any, _: Any) -> Any:
        if not set(asked.mutable_parameters) <= set(MUTABLE):
            refuse("INVALID_ARGUMENT")
        self._volume(asked.volume_id).mutable.update(asked.mutable_parameters)
        return csi_pb2.ControllerModifyVolumeResponse()

    def ValidateVolumeCapabilities(self, asked: Any, given: Any) -> Any:
        response = csi_pb2.ValidateVolumeCapabilitiesResponse()
        if asked.mutable_parameters.items() <= self._volume(asked.volume_id).mutable.items():
            response.confirmed.volume_capabilities.extend(asked.volume_capabilities)
            response.confirmed.mutable_parameters.update(asked.mutable_parameters)
        else:
            response.message = given.message or "a reason"
        return response

    def GetCapacity(self, _: Any, given: Any) -> Any:
        free_gib = ROOM_GIB - sum(volume.gib for volume in self.volumes.values())
        response = csi_pb2.GetCapacityResponse()
        response.CopyFrom(given)
        response.available_capacity = free_gib * GIB
        return response

    def ControllerGetVolume(self, asked: Any, _: Any) -> Any:
        node = self._volume(asked.volume_id).node
        response = csi_pb2.ControllerGetVolumeResponse(volume=self.message(asked.volume_id))
        response.status.published_node_ids.extend([node] if node else [])
        return response

    def ControllerGetVolumeHealth(self, asked: Any, _: Any) -> Any:
        self._volume(asked.volume_id)
        health = csi_pb2.VolumeHealth(volume_id=asked.volume_id)
        return csi_pb2.ControllerGetVolumeHealthResponse(volume_health=health)

    # ------------------------------------------------------------------------------- snapshots

    def _take(self, given: Iterable[csi_pb2.Snapshot], volume_ids: Iterable[str]) -> None:
        sizes_gib = {id: self._volume(id).gib for id in volume_ids}
        for snapshot in given:
            size_bytes = sizes_gib.pop(snapshot.source_volume_id, 0) * GIB
            assert (snapshot.size_bytes, snapshot.ready_to_use) == (size_bytes, True)
            assert snapshot.HasField("creation_time")
            self.snapshots[self._new(snapshot.snapshot_id)] = snapshot
        assert not sizes_gib, "a volume has no snapshot"

    def CreateSnapshot(self, asked: Any, given: Any) -> Any:
        found = self._named(asked.name)
        if found is None:
            self._take([given.snapshot], [asked.source_volume_id])
            found = given.snapshot.snapshot_id
            self.names[found] = asked.name
        if self.snapshots[found].source_volume_id != asked.source_volume_id:
            refuse("ALREADY_EXISTS")
        return csi_pb2.CreateSnapshotResponse(snapshot=self.snapshots[found])

    def DeleteSnapshot(self, asked: Any, _: Any) -> Any:
        snapshot = self.snapshots.get(asked.snapshot_id)
        if snapshot is not None and snapshot.group_snapshot_id:
            refuse("INVALID_ARGUMENT")
        self._forget([asked.snapshot_id])
        return csi_pb2.DeleteSnapshotResponse()

    def _forget(self, ids: Iterable[str]) -> None:
        for id in ids:
            self.snapshots.pop(id, None)
            self.names.pop(id, None)

    def GetSnapshot(self, asked: Any, _: Any) -> Any:
        return csi_pb2.GetSnapshotResponse(snapshot=self._snapshot(asked.snapshot_id))

    def ListSnapshots(self, asked: Any, given: Any) -> Any:
        found = {
            id
            for id, snapshot in self.snapshots.items()
            if asked.snapshot_id in ("", id)
            and asked.source_volume_id in ("", snapshot.source_volume_id)
        }
        listed = [entry.snapshot.snapshot_id for entry in given.entries]
        assert sorted(listed) == sorted(found)
        response = csi_pb2.ListSnapshotsResponse()
        for id in listed:
            response.entries.add(snapshot=self.snapshots[id])
        return response

    def CreateVolumeGroupSnapshot(self, asked: Any, given: Any) -> Any:
        group, volume_ids = self._named(asked.name), set(asked.source_volume_ids)
        if len(volume_ids) < len(asked.source_volume_ids):
            refuse("INVALID_ARGUMENT")
        if group is None:
            self._take(given.group_snapshot.snapshots, volume_ids)
            group = self._new(given.group_snapshot.group_snapshot_id)
            self.names[group] = asked.name
        message = self._group(group)
        if {snapshot.source_volume_id for snapshot in message.snapshots} != volume_ids:
            refuse("ALREADY_EXISTS")
        return csi_pb2.CreateVolumeGroupSnapshotResponse(group_snapshot=message)

    def _group(self, id: str) -> csi_pb2.VolumeGroupSnapshot:
        found = [it for it in self.snapshots.values() if it.group_snapshot_id == id]
        return csi_pb2.VolumeGroupSnapshot(
            group_snapshot_id=id,
            snapshots=found or refuse("NOT_FOUND"),
            creation_time=found[0].creation_time,
            ready_to_use=True,
        )

    def DeleteVolumeGroupSnapshot(self, asked: Any, _: Any) -> Any:
        if asked.group_snapshot_id in self.names:
            self.GetVolumeGroupSnapshot(asked, _)
            self._forget([asked.group_snapshot_id, *asked.snapshot_ids])
        return csi_pb2.DeleteVolumeGroupSnapshotResponse()

    def GetVolumeGroupSnapshot(self, asked: Any, _: Any) -> Any:
        message = self._group(asked.group_snapshot_id)
        if {it.snapshot_id for it in message.snapshots} != set(asked.snapshot_ids):
            refuse("INVALID_ARGUMENT")
        return csi_pb2.GetVolumeGroupSnapshotResponse(group_snapshot=message)

    def GetMetadataAllocated(self, asked: Any, _: Any) -> Any:
        """Tell that nothing is: nobody has written to these volumes."""
        return csi_pb2.GetMetadataAllocatedResponse(
            block_metadata_type=csi_pb2.VARIABLE_LENGTH,
            volume_capacity_bytes=self._snapshot(asked.snapshot_id).size_bytes,
        )

    def GetMetadataDelta(self, asked: Any, _: Any) -> Any:
        base, target = map(self._snapshot, (asked.base_snapshot_id, asked.target_snapshot_id))
        times = [it.creation_time.ToNanoseconds() for it in (base, target)]
        if base.source_volume_id != target.source_volume_id or times != sorted(times):
            refuse("INVALID_ARGUMENT")
        return csi_pb2.GetMetadataDeltaResponse(
            block_metadata_type=csi_pb2.VARIABLE_LENGTH, volume_capacity_bytes=target.size_bytes
        )

    # ----------------------------------------------------------------------------------- nodes

    def ControllerPublishVolume(self, asked: Any, _: Any) -> Any:
        volume = self._volume(asked.volume_id)
        if asked.node_id not in NODES:
            refuse("NOT_FOUND")
        if not volume.node:
            if sum(it.node == asked.node_id for it in self.volumes.values()) == SLOTS:
                refuse("RESOURCE_EXHAUSTED")
            volume.node, volume.readonly = asked.node_id, asked.readonly
        if volume.node != asked.node_id:
            refuse("FAILED_PRECONDITION")
        if volume.readonly != asked.readonly:
            refuse("ALREADY_EXISTS")
        return csi_pb2.ControllerPublishVolumeResponse()

    def ControllerUnpublishVolume(self, asked: Any, _: Any) -> Any:
        volume = self.volumes.get(asked.volume_id)
        if volume is not None and asked.node_id in ("", volume.node):
            volume.node = ""
        return csi_pb2.ControllerUnpublishVolumeResponse()

    def _require_attached(self, volume_id: str) -> None:
        if self.volumes[volume_id].node != NODES[0]:
            refuse("FAILED_PRECONDITION")

    def NodeStageVolume(self, asked: Any, _: Any) -> Any:
        self._volume(asked.volume_id)
        place = asked.volume_id, asked.staging_target_path
        if place not in self.staged:
            self._require_attached(asked.volume_id)
            self.staged.add(place)
        return csi_pb2.NodeStageVolumeResponse()

    def NodeUnstageVolume(self, asked: Any, _: Any) -> Any:
        place = asked.volume_id, asked.staging_target_path
        if place not in self.staged:
            self._volume(asked.volume_id)
        self.staged.discard(place)
        return csi_pb2.NodeUnstageVolumeResponse()

    def NodePublishVolume(self, asked: Any, _: Any) -> Any:
        self._volume(asked.volume_id)
        use = asked.volume_id, asked.readonly
        if asked.target_path not in self.published:
            self._require_attached(asked.volume_id)
            staged = (asked.volume_id, asked.staging_target_path) in self.staged
            if not staged or any(id == asked.volume_id for id, _ in self.published.values()):
                refuse("FAILED_PRECONDITION")
            self.published[asked.target_path] = use
        if self.published[asked.target_path] != use:
            refuse("ALREADY_EXISTS")
        return csi_pb2.NodePublishVolumeResponse()

    def NodeUnpublishVolume(self, asked: Any, _: Any) -> Any:
        if self.published.get(asked.target_path, ("",))[0] == asked.volume_id:
            del self.published[asked.target_path]
        else:
            self._volume(asked.volume_id)
        return csi_pb2.NodeUnpublishVolumeResponse()

    def _at_path(self, asked: Any) -> Volume:
        volume, path = self._volume(asked.volume_id), asked.volume_path
        staged = (asked.volume_id, path) in self.staged
        if not staged and self.published.get(path, ("",))[0] != asked.volume_id:
            refuse("NOT_FOUND")
        return volume

    def NodeExpandVolume(self, asked: Any, _: Any) -> Any:
        volume = self._at_path(asked)
        if asked.capacity_range.required_bytes > volume.gib * GIB:
            refuse("OUT_OF_RANGE")
        return csi_pb2.NodeExpandVolumeResponse(capacity_bytes=volume.gib * GIB)

    def NodeGetVolumeStats(self, asked: Any, given: Any) -> Any:
        volume = self._at_path(asked)
        totals = [usage.total for usage in given.usage if usage.unit == csi_pb2.VolumeUsage.BYTES]
        assert totals == [volume.gib * GIB]
        return given

    def NodeGetVolumeHealth(self, asked: Any, _: Any) -> Any:
        if self._volume(asked.volume_id).node != NODES[0]:
            refuse("NOT_FOUND")
        health = csi_pb2.VolumeHealth(volume_id=asked.volume_id)
        return csi_pb2.NodeGetVolumeHealthResponse(volume_health=health)

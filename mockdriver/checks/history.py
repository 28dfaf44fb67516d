"""Remembers what responses have told the CO about volumes, snapshots and nodes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from csi_spec import csi_pb2
from mockdriver.checks.origins import CREATED_KINDS, Origins, cloud_resource
from mockdriver.checks.steps import (
    MAX_RECORDS,
    SETUP,
    STEP_RPCS,
    Call,
    Step,
    Steps,
    step_of,
)
from mockdriver.checks.tables import BoundedDict, Tables
from mockdriver.checks.told_capabilities import SERVICES, ToldCapabilities
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.capabilities import (
    LIST_VOLUMES_PUBLISHED_NODES,
    NODE_EXPAND_VOLUME,
    STAGE_UNSTAGE_VOLUME,
)
from mockdriver.driver.context import DriverContext
from mockdriver.driver.snapshots import GROUP_TAG
from mockdriver.journal import Journal
from mockdriver.journal.violations import Violations

MAX_NODES = 50_000
MAX_NODE_IDS = MAX_NODE_TOPOLOGIES = 8
MAX_TOPOLOGY_KEYS = 1_000

Segments = Mapping[str, str]


def segments_of(topologies: Iterable[csi_pb2.Topology]) -> list[Segments]:
    """Copy topologies into a comparable form. CSI's topology keys are case-insensitive."""
    maps = [topology.segments for topology in topologies]
    return [{key.lower(): segments[key] for key in segments} for segments in maps]


@dataclass(slots=True)
class VolumeHistory:
    volume_context: Mapping[str, str] | None = None
    """The volume context that CreateVolume returned.

    None if the CO has not created the volume, or has deleted it.
    """
    topologies: list[Segments] | None = None
    publish_contexts: dict[str, Mapping[str, str]] = field(default_factory=dict)
    capacity_bytes: int = 0
    size_before_expansion: int = 0
    """The volume's size before an unconfirmed expansion, or 0 if there is none.

    Set when ControllerExpandVolume starts, and kept across retries until one succeeds.
    """
    unexpanded: set[Step] | None = None
    """The targets that were published between ControllerExpandVolume and NodeExpandVolume.

    Unpublishing one of them before NodeExpandVolume causes a warning. None if the volume is not
    waiting for NodeExpandVolume.
    """


class SnapshotHistory(NamedTuple):
    size_bytes: int
    topologies: list[Segments]

    @classmethod
    def of(cls, snapshot: csi_pb2.Snapshot) -> SnapshotHistory:
        topologies = segments_of(snapshot.accessible_topology)
        return cls(snapshot.size_bytes, topologies)


class History:
    """Everything that the rules know about earlier calls. Not thread-safe."""

    def __init__(self, context: DriverContext, journal: Journal, origins: Origins) -> None:
        self._cloud = context.cloud
        self._mounts = context.mounts
        self._origins = origins
        self.capabilities = ToldCapabilities(context.config.capabilities)
        self.reports_published_volumes = context.config.report_published_volumes
        self.steps = Steps(context, self.capabilities, journal)
        self.volumes = BoundedDict[str, VolumeHistory](MAX_RECORDS)
        self.snapshots = BoundedDict[str, SnapshotHistory](MAX_RECORDS)
        self.snapshot_groups = BoundedDict[str, str](MAX_RECORDS)
        """The group ID of each snapshot, or "". It is kept after a group is deleted."""
        self.node_ids = BoundedDict[str, None](MAX_RECORDS)
        """The node IDs that NodeGetInfo has returned."""
        self.listed_node_ids = BoundedDict[str, None](MAX_RECORDS)
        """The node IDs that a fault has put into a response of ListVolumes or GetVolume."""
        self._other_ids = BoundedDict[str, tuple[str, ...]](MAX_NODES)
        """The IDs that a fault made each node report instead of its own."""
        self.lookups = BoundedDict[str, bytes](MAX_NODES)
        """Each node's latest ControllerGetNodeInfo response, serialized."""
        self.node_topologies = BoundedDict[str, list[Segments]](MAX_RECORDS)
        """The topologies reported for each node. Older ones are kept, as a CO may still use them.
        """
        self.told_topologies = BoundedDict[str, list[Segments]](MAX_RECORDS)
        """The topologies that a fault may have changed in a listing of each volume."""
        self.topology_keys = BoundedDict[str, None](MAX_TOPOLOGY_KEYS)
        self.due_unstages = BoundedDict[str, Violations](MAX_RECORDS)
        """The finding for each deleted volume that may be staged, until the CO unstages it."""
        self.tables: Tables = {
            **self.steps.tables,
            **{name: item for name, item in vars(self).items() if isinstance(item, BoundedDict)},
            "capabilities": self.capabilities.misreported,
        }

    def resume(self, after: int) -> None:
        """Continue with the `tables` of earlier processes, which cover the calls since `after`.

        A volume that they lack had only routine calls, whose responses follow from its resources.
        """
        self.capabilities.set_actual(self.capabilities.actual)
        self.steps.resume()
        for item in [item for item in self._origins.leaks(after) if item.id not in self.volumes]:
            if item.rpc == "CreateVolume" and item.acknowledged:
                self.volumes[item.id] = VolumeHistory({}, capacity_bytes=self._actual_size(item.id))
            # The CO knows nothing of the attachment that a NodeStageVolume has made.
            elif item.rpc in SETUP and item.kind == CREATED_KINDS[item.rpc]:
                self.steps.adopt(item.id, Step(SETUP[item.rpc], item.node_id, item.path))
                volume = self._volume(item.id)
                if item.kind == "attachment":
                    volume.publish_contexts[item.node_id] = {}

    def size_of(self, volume_id: str) -> int:
        """Return the largest size that the CO can assume a volume to have, or 0 if unknown."""
        volume = self.volumes.get(volume_id) or VolumeHistory()
        return max(volume.capacity_bytes, self._actual_size(volume_id))

    def ids_of(self, node_id: str) -> tuple[str, ...]:
        """Return the IDs by which the CO can know the node that serves a Node RPC."""
        return node_id, *self._other_ids.get(node_id, ())

    def has_volume_list(self, response: csi_pb2.ControllerGetNodeInfoResponse) -> bool:
        """Return whether a lookup shows what is attached. An omitted list looks empty."""
        return self.reports_published_volumes or bool(response.published_volumes)

    def listed_on(self, node_id: str) -> set[str]:
        """Return the volumes that a node's latest lookup listed."""
        data = self.lookups.get(node_id, b"")
        response = csi_pb2.ControllerGetNodeInfoResponse.FromString(data)
        return {item.volume_id for item in response.published_volumes}

    def known_attachments(self, node_id: str) -> list[str]:
        """Return the CSI volumes on a node, except those that the CO cannot know of.

        It cannot know a scenario's `published` volume until it names it or a lookup lists it.
        """
        attachments = self._cloud.inspect(lambda store: list(store.attachments_on(node_id)))
        listed = self.listed_on(node_id)
        return [
            item.disk
            for item in attachments
            if not is_out_of_band(item.tags)
            and (
                item.disk in listed
                or item.disk in self.volumes
                or item.disk in self.steps
                # The CO published it before the server restarted.
                or ((resource := cloud_resource(item)) and self._origins.sequence_of(resource))
            )
        ]

    def begin(self, call: Call) -> None:
        if call.rpc in STEP_RPCS:
            self.steps.begin(call)
            if call.rpc in SETUP:
                # Record the volume as a CSI volume, so that `references.foreign_volume` does not
                # report later calls as using a non-CSI disk.
                self._volume(call.request.volume_id)
        elif call.rpc == "ControllerExpandVolume" and (
            size := self.size_of(call.request.volume_id)
        ):
            volume = self._volume(call.request.volume_id)
            volume.size_before_expansion = volume.size_before_expansion or size
        elif call.rpc == "DeleteVolumeGroupSnapshot":
            # The group may be older than this history, and its members are about to disappear.
            group_id = call.request.group_snapshot_id
            members = self._cloud.inspect(
                lambda store: store.snapshots_tagged((GROUP_TAG, group_id))
            )
            for member in members:
                self.snapshot_groups.setdefault(member.id, group_id)

    def succeed(self, call: Call, response: Any, data: bytes, *, has_fault: bool) -> None:
        """Record a response. `data` is its serialized form."""
        if call.rpc == "ControllerGetNodeInfo":
            self._looked_up(call, response, data)
            return
        if record := _RECORDERS.get(call.rpc):
            record(self, call, response)
        # Without a fault, these responses agree with the actual state, so they need no record.
        if has_fault and (record := _FAULT_RECORDERS.get(call.rpc)):
            record(self, call, response)
        if call.rpc in STEP_RPCS:
            self.steps.succeed(call)
        self._end(call)

    def fail(self, call: Call, code: str) -> None:
        if call.rpc in STEP_RPCS:
            self.steps.fail(call, code)
        self._end(call)

    def _end(self, call: Call) -> None:
        if call.rpc == "NodeExpandVolume":
            if volume := self.volumes.get(call.request.volume_id):
                volume.unexpanded = None
        elif call.rpc in STEP_RPCS or call.rpc == "DeleteVolume":
            volume_id = call.request.volume_id
            # The attempt counts, because the unstage of a deleted volume can fail.
            if volume_id in self.due_unstages and call.rpc == self._last_teardown():
                del self.due_unstages[volume_id]
            volume = self.volumes.get(volume_id)
            if (
                volume is not None
                and volume.volume_context is None
                and not volume.capacity_bytes
                and volume_id not in self.steps
                and not self._actual_size(volume_id)
            ):
                del self.volumes[volume_id]

    def _last_teardown(self) -> str:
        stages = STAGE_UNSTAGE_VOLUME in self.capabilities.on
        return "NodeUnstageVolume" if stages else "NodeUnpublishVolume"

    def _node_info(self, call: Call, response: Any) -> None:
        self.node_ids[response.node_id] = None
        if response.node_id not in (ids := self.ids_of(call.node_id)):
            self._other_ids[call.node_id] = (*ids[1:], response.node_id)[-MAX_NODE_IDS:]
        # With controller_get_node_info, the CO must ignore this response's topology.
        if not call.request.controller_get_node_info:
            self.add_node_topology(response.node_id, response)

    def _looked_up(self, call: Call, response: Any, data: bytes) -> None:
        node_id = call.node_id
        if data != self.lookups.get(node_id):  # Periodic lookups rarely show a change.
            self.lookups[node_id] = data
            self.add_node_topology(node_id, response)
        if (volumes := self.steps.volumes_on(node_id)) and self.has_volume_list(response):
            listed = {item.volume_id for item in response.published_volumes}
            for volume_id in list(volumes):
                self.steps.settle(call, volume_id, node_id, is_listed=volume_id in listed)

    def _volumes_listed(self, call: Call, response: Any) -> None:
        has_nodes = LIST_VOLUMES_PUBLISHED_NODES not in self.capabilities.off
        if call.rpc == "ListVolumes" and not has_nodes:
            return
        for entry in _volume_entries(call, response):
            volume_id = entry.volume.volume_id
            for node_id in list(self.steps.nodes_of(volume_id)):
                is_listed = node_id in entry.status.published_node_ids
                self.steps.settle(call, volume_id, node_id, is_listed=is_listed)

    def _volumes_misreported(self, call: Call, response: Any) -> None:
        for entry in _volume_entries(call, response):
            self.listed_node_ids.update(dict.fromkeys(entry.status.published_node_ids))
            told = segments_of(entry.volume.accessible_topology)
            known = self.told_topologies.get(entry.volume.volume_id, [])
            new = [item for item in told or [{}] if item not in known]
            self.told_topologies[entry.volume.volume_id] = [*known, *new][-MAX_NODE_TOPOLOGIES:]

    def _snapshots_misreported(self, call: Call, response: Any) -> None:
        for entry in response.entries if call.rpc == "ListSnapshots" else [response]:
            self.snapshots[entry.snapshot.snapshot_id] = SnapshotHistory.of(entry.snapshot)
            self.snapshot_groups.setdefault(
                entry.snapshot.snapshot_id, entry.snapshot.group_snapshot_id
            )

    def _capabilities_misreported(self, call: Call, response: Any) -> None:
        self.capabilities.tell(call.rpc, response)

    def add_node_topology(self, node_id: str, response: Any) -> None:
        [segments] = segments_of([response.accessible_topology])
        known = self.node_topologies.get(node_id, [])
        if segments not in known:
            # Always keep the first topology, because the node registered with it.
            recent = known[1:][2 - MAX_NODE_TOPOLOGIES :]
            self.node_topologies[node_id] = [*known[:1], *recent, segments]
            self.topology_keys.update(
                {key: None for key in segments if key not in self.topology_keys}
            )

    def _created(self, call: Call, response: Any) -> None:
        volume = self._volume(response.volume.volume_id)
        volume.volume_context = _copy(response.volume.volume_context)
        volume.capacity_bytes = response.volume.capacity_bytes
        volume.topologies = segments_of(response.volume.accessible_topology)
        self.volumes.touch(response.volume.volume_id)

    def _deleted(self, call: Call, response: Any) -> None:
        if volume := self.volumes.get(call.request.volume_id):
            volume.volume_context, volume.capacity_bytes = None, 0
        self.steps.forget_undone(call.request.volume_id)

    def _expanded(self, call: Call, response: Any) -> None:
        volume = self._volume(call.request.volume_id)
        is_required = (
            response.node_expansion_required and NODE_EXPAND_VOLUME in self.capabilities.on
        )
        if is_required and response.capacity_bytes > volume.capacity_bytes:
            volume.unexpanded = volume.unexpanded or set()
        volume.capacity_bytes, volume.size_before_expansion = response.capacity_bytes, 0

    def _attached(self, call: Call, response: Any) -> None:
        contexts = self._volume(call.request.volume_id).publish_contexts
        contexts[call.node_id] = _copy(response.publish_context)

    def _detached(self, call: Call, response: Any) -> None:
        if volume := self.volumes.get(call.request.volume_id):
            for node_id in [call.node_id] if call.node_id else list(volume.publish_contexts):
                volume.publish_contexts.pop(node_id, None)

    def _published(self, call: Call, response: Any) -> None:
        volume_id = call.request.volume_id
        unexpanded = self._volume(volume_id).unexpanded
        if unexpanded is not None and not call.request.readonly:
            step = step_of(call)
            # The access mode or the attachment can also make a target read-only.
            target = self._mounts.of_node(call.node_id).published.get(step.path)
            is_writable = target is None or target.use.writable
            if is_writable and not self.steps.belief(volume_id, step).done:
                unexpanded.add(step)

    def _unpublished(self, call: Call, response: Any) -> None:
        volume = self.volumes.get(call.request.volume_id)
        if volume is not None and volume.unexpanded:
            volume.unexpanded.discard(step_of(call))

    def _snapshot_taken(self, call: Call, response: Any) -> None:
        is_group = call.rpc == "CreateVolumeGroupSnapshot"
        for item in response.group_snapshot.snapshots if is_group else [response.snapshot]:
            self.snapshots[item.snapshot_id] = SnapshotHistory.of(item)
            self.snapshot_groups[item.snapshot_id] = item.group_snapshot_id

    def _snapshot_deleted(self, call: Call, response: Any) -> None:
        request = call.request
        for id in [request.snapshot_id] if call.rpc == "DeleteSnapshot" else request.snapshot_ids:
            if id in self.snapshots:
                del self.snapshots[id]
            if self.snapshot_groups.get(id) == "":
                del self.snapshot_groups[id]

    def _volume(self, volume_id: str) -> VolumeHistory:
        volume = self.volumes.get(volume_id)
        if volume is None:
            volume = self.volumes[volume_id] = VolumeHistory()
        return volume

    def _actual_size(self, volume_id: str) -> int:
        with self._cloud.core as store:
            disk = store.disks.get(volume_id)
        return 0 if disk is None else disk.size_bytes


def _copy(entries: Mapping[str, str]) -> dict[str, str]:
    return {key: entries[key] for key in entries}  # dict() is slow for a protobuf map.


def _volume_entries(call: Call, response: Any) -> Iterable[Any]:
    """Return the messages of a listing that each have a `volume` and a `status`."""
    entries: Iterable[Any] = response.entries if call.rpc == "ListVolumes" else [response]
    return entries


_RECORDERS = {
    "NodeGetInfo": History._node_info,
    "ListVolumes": History._volumes_listed,
    "ControllerGetVolume": History._volumes_listed,
    "CreateVolume": History._created,
    "DeleteVolume": History._deleted,
    "ControllerExpandVolume": History._expanded,
    "ControllerPublishVolume": History._attached,
    "ControllerUnpublishVolume": History._detached,
    "NodePublishVolume": History._published,
    "NodeUnpublishVolume": History._unpublished,
    "CreateSnapshot": History._snapshot_taken,
    "CreateVolumeGroupSnapshot": History._snapshot_taken,
    "DeleteSnapshot": History._snapshot_deleted,
    "DeleteVolumeGroupSnapshot": History._snapshot_deleted,
}
_FAULT_RECORDERS = {
    **dict.fromkeys(SERVICES, History._capabilities_misreported),
    "ListVolumes": History._volumes_misreported,
    "ControllerGetVolume": History._volumes_misreported,
    "ListSnapshots": History._snapshots_misreported,
    "GetSnapshot": History._snapshots_misreported,
}

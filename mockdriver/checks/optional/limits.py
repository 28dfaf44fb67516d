"""Detects an attach beyond the volume limit that the CO was told."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf

from csi_spec import csi_pb2
from mockdriver.checks.history import MAX_NODES, History
from mockdriver.checks.steps import ATTACHED, Belief, Call, Step
from mockdriver.checks.tables import BoundedDict, Tables
from mockdriver.cloud import Cloud
from mockdriver.driver.access import is_out_of_band
from mockdriver.journal.entry import RUNNING
from mockdriver.journal.violations import Deviation, OptionalCheck, Violations
from mockdriver.message_text import plural, single_quoted

_Lookup = csi_pb2.ControllerGetNodeInfoResponse


@dataclass(slots=True)
class _Told:
    """What the lookups of one node returned, in the CO's favor.

    A lower limit never replaces a higher one, because the CO may already have placed workloads.
    """

    max_volumes: float = 0
    latest: bytes = b""
    shortest: bytes = b""
    """Serialized responses: the latest one, and the one that listed the fewest volumes."""
    shortest_length: float = inf
    node_side: float = 0
    """The limit from NodeGetInfo, from which the driver has already deducted non-CSI disks."""


class Limits:
    """Remembers the volume limit of each node. Not thread-safe."""

    def __init__(self, cloud: Cloud, history: History) -> None:
        self._cloud = cloud
        self._history = history
        self._nodes = BoundedDict[str, _Told](MAX_NODES)
        self.tables: Tables = {"limits": self._nodes}

    def tell(self, node_id: str, response: _Lookup, data: bytes) -> None:
        """Record a ControllerGetNodeInfo response. `data` is its serialized form."""
        told = self._nodes.get(node_id) or _Told()
        if told.max_volumes and data == told.latest:  # Periodic lookups rarely show a change.
            return
        limit = response.max_volumes_per_node
        told.max_volumes, told.latest = max(told.max_volumes, limit if limit > 0 else inf), data
        if (length := len(response.published_volumes)) < told.shortest_length:
            told.shortest, told.shortest_length = data, length
        self._nodes[node_id] = told

    def tell_node_side(self, response: csi_pb2.NodeGetInfoResponse) -> None:
        told, limit = self._nodes.get(response.node_id) or _Told(), response.max_volumes_per_node
        told.node_side = max(told.node_side, limit if limit > 0 else inf)
        self._nodes[response.node_id] = told

    def check(self, call: Call) -> Violations | None:
        """Return a finding if the CO has already filled the node of a publish or a stage."""
        node_id, told = call.node_id, self._nodes.get(call.node_id)
        if told is None:
            return None
        # Most nodes have room, which these single reads show without a lock.
        store = self._cloud.core.store
        if (call.request.volume_id, node_id) in store.attachments:
            return None  # A repeated call needs no further slot.
        recorded = {*self._history.steps.volumes_on(node_id), call.request.volume_id}
        absent = sum((volume_id, node_id) not in store.attachments for volume_id in recorded)
        if store.attachments_on.size(node_id) + absent <= max(told.max_volumes, told.node_side):
            return None  # `absent` includes the requested volume.
        in_use = self._slots_in_use(call)
        deducted = self._non_csi_count(node_id, told)
        limit = int(max(told.node_side, told.max_volumes - deducted))
        if len(in_use) < limit:
            return None
        is_computed = deducted and limit == max(0, told.max_volumes - deducted)
        formula = f" ({told.max_volumes:.0f} reported - {deducted} non-CSI)" if is_computed else ""
        detail = (
            f"node {single_quoted(node_id)} already has {plural(len(in_use), 'CSI volume')}, "
            f"and the CO was told a limit of {limit}{formula}"
        )
        deviation = None
        if call.rpc == "NodeStageVolume":
            deviation = Deviation.UNCOORDINATED_STAGE
        elif (unsettled := len(in_use) - sum(map(_is_wanted, in_use))) > len(in_use) - limit:
            detail += f"; the CO has not finished unpublishing {unsettled} of them"
            deviation = Deviation.UNSETTLED_SLOT
        return Violations(OptionalCheck.OVER_LIMIT, 1, call.sequence, call.rpc, detail, deviation)

    def _slots_in_use(self, call: Call) -> list[Belief]:
        """Return the other volumes that a careful CO counts on the node of a request."""
        steps, step = self._history.steps, Step(ATTACHED, call.node_id)
        volumes = {*self._history.known_attachments(call.node_id), *steps.volumes_on(call.node_id)}
        disks = self._cloud.core.store.disks
        beliefs = (
            steps.belief(id, step) for id in volumes - {call.request.volume_id} if id in disks
        )
        return list(filter(_uses_slot, beliefs))

    def _non_csi_count(self, node_id: str, told: _Told) -> int:
        """Return how many disks the CO was told to deduct from the node's limit."""
        attachments = self._cloud.inspect(lambda store: list(store.attachments_on(node_id)))
        non_csi = {item.disk for item in attachments if is_out_of_band(item.tags)}
        for data in told.shortest, told.latest:
            non_csi &= {item.volume_id for item in _Lookup.FromString(data).published_volumes}
        # The CO has a record of each volume that it has tried to publish, whoever attached it.
        return sum(volume_id not in self._history.steps for volume_id in non_csi)


def _uses_slot(belief: Belief) -> bool:
    """Return whether a volume counts. It does from its publish until its unpublish succeeds."""
    if belief.exists:
        return belief.done or belief.doubt is not None
    # The volume is detached, but the CO's unpublish has not confirmed that.
    return belief.done and belief.doubt is not None and not belief.doubt.refused


def _is_wanted(belief: Belief) -> bool:
    """Return whether the CO has published a volume or is doing so, and is not undoing that."""
    if belief.doubt is None:
        return belief.done
    return not belief.done and belief.doubt.code == RUNNING

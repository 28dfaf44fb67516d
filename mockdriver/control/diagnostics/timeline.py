"""Selects the calls and changes that belong to the timeline of a volume or a node."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import cached_property

from mockdriver.control.diagnostics.call_index import CallIndex, IndexedCall
from mockdriver.control.diagnostics.changes import Change
from mockdriver.faults.pattern import Pattern

Event = IndexedCall | Change


class Selection:
    """The events of a volume, of a node, of a volume on a node, or of everything.

    `volume` is an ID, a CSI name or a snapshot ID. `type_of` returns a node's instance type.
    """

    def __init__(
        self, index: CallIndex, volume: str, node: str, type_of: Callable[[str], str | None]
    ) -> None:
        self._node = node
        ids = index.ids_of(volume)
        self._volumes = {*ids, volume} if volume else set()
        self._index = index
        self.calls = [call for call in index.calls if self._includes_call(call)]
        if node and not volume:
            self._add_detaches_from_all_nodes(index)
        self._nodes = {node} if node else {call.node for call in self.calls} - {""}
        self._types = set(map(type_of, self._nodes)) if volume or node else set()
        self._full_nodes = {
            call.node for call in self.calls if call.entry.code == "RESOURCE_EXHAUSTED"
        } - {""}
        self._rpcs = {call.entry.rpc for call in self.calls}
        self._fired = {name for call in self.calls for name in call.entry.faults}

        labels = (
            id if index.names.get(id, id) == id else f"{id} ({index.names[id]})" for id in ids
        )
        parts = [f"volume {', '.join(labels)}" if volume else "", f"node {node}" if node else ""]
        self.title = " on ".join(filter(None, parts)) or "all volumes and nodes"

    def events(self, changes: Sequence[Change]) -> list[Event]:
        """Return the selected calls and changes in the order in which they began."""
        return sorted([*self.calls, *filter(self._includes_change, changes)], key=_position)

    def _includes_call(self, call: IndexedCall) -> bool:
        if not self._volumes:
            return self._node in ("", call.node)
        on_other_node = self._node and call.node not in ("", self._node)
        names = (*call.volumes, *call.references.snapshots)
        return not on_other_node and not self._volumes.isdisjoint(names)

    def _add_detaches_from_all_nodes(self, index: CallIndex) -> None:
        """Add the ControllerUnpublishVolume calls that detach this node's volumes from all nodes.

        Those calls have no node ID, so the filter by node misses them.
        """
        used = {call.volume for call in self.calls}
        self.calls += [
            call
            for call in index.calls
            if call.entry.rpc == "ControllerUnpublishVolume"
            and not call.node
            and call.volume in used
        ]

    def _includes_change(self, change: Change) -> bool:
        if not self._volumes and not self._node:
            return True
        if change.fault:
            return change.fault in self._fired or self._could_fire(change)
        if change.instance_type:
            return change.instance_type in self._types
        return self._includes_resources(change)

    def _includes_resources(self, change: Change) -> bool:
        nodes = {change.node, *change.affected_nodes} - {""}
        volumes = {change.volume, *change.affected_volumes} - {""}
        if not nodes and not volumes:
            return True
        if not self._volumes:
            return self._node in nodes
        if volumes & self._volumes:
            return not (self._node and nodes) or self._node in nodes
        # The change does not involve the selected volume. Include a change to a node that the
        # volume used. Include a change to another disk only if it is on a node where a selected
        # call failed with RESOURCE_EXHAUSTED, because that disk competes for the node's slots.
        return bool(nodes & (self._full_nodes if change.volume else self._nodes))

    def _could_fire(self, fault: Change) -> bool:
        if not fault.node and not fault.volume:
            return _matches_any(fault.fault_rpc, self._rpcs)
        # A fault on this very volume may explain a failure even if it names another node.
        if self._volumes and fault.volume in self._volume_names:
            return True
        return _matches_any(fault.node, self._nodes) and _matches_any(
            fault.volume, self._volume_names
        )

    @cached_property
    def _volume_names(self) -> set[str]:
        """The IDs, the CSI names and the claims' names by which a fault can select the volumes."""
        ids = self._volumes or {id for call in self.calls for id in call.volumes}
        names = {self._index.names.get(id, id) for id in self._volumes}
        return ids | names | {call.references.claim_name for call in self.calls} - {""}


def _matches_any(pattern: str, names: Collection[str]) -> bool:
    return not pattern or any(map(Pattern(pattern).matches, names))


def _position(event: Event) -> tuple[int, int, float]:
    if isinstance(event, Change):
        return event.after, 1, event.seconds
    return event.entry.sequence, 0, 0.0

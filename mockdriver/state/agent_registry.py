"""Records which nodes have agents, and which nodes hold the data of each volume."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import NodeUnavailable
from mockdriver.driver.mounts.contents import Contents
from mockdriver.runtime import Runtime


@dataclass(frozen=True, slots=True)
class AgentRecord:
    deleted: tuple[str, ...] = ()
    """Deleted volumes whose data the agent still has to remove."""


@dataclass(frozen=True, slots=True)
class DataLocation:
    nodes: tuple[str, ...] = ()
    """The nodes that may have a directory for the volume."""
    latest: str = ""
    """The node that published it last."""
    source: str = ""
    """The volume that it is a snapshot or clone of, until it is first published."""


AGENT, LOCATION = "agent", "data_location"
RECORD_TYPES: Mapping[str, type[Any]] = {AGENT: AgentRecord, LOCATION: DataLocation}

Changes = dict[tuple[str, str], AgentRecord | DataLocation | None]
"""New records by kind and ID. None deletes a record."""


class AgentRegistry(Contents):
    """Stands in for volume contents when they are stored on the nodes.

    An agent removes only the data that is listed for it, so a controller that has lost its state
    destroys nothing.
    """

    def __init__(self, runtime: Runtime) -> None:
        self.nodes: dict[str, AgentRecord] = {}
        self.persist: Callable[[Changes], None] | None = None
        self._locations: dict[str, DataLocation] = {}
        self._lock = runtime.lock()

    def add_node(self, node: str) -> None:
        with self._lock:
            if node not in self.nodes:
                self.apply({(AGENT, node): AgentRecord()})

    def confirm_reclaimed(self, node: str, ids: Collection[str]) -> None:
        with self._lock:
            remaining = tuple(id for id in self.nodes[node].deleted if id not in ids)
            self.apply({(AGENT, node): AgentRecord(remaining)})

    def reserve(self, id: str, node: str) -> None:
        """Record that a node is about to store data for a volume. Raises NodeUnavailable."""
        with self._lock:
            if id in self.nodes[node].deleted:
                raise NodeUnavailable(
                    f"the node is still removing an earlier volume with the ID {quoted(id)}"
                )
            location = self._locations.get(id, DataLocation())
            if node not in location.nodes:
                self.apply({(LOCATION, id): replace(location, nodes=(*location.nodes, node))})

    def record_mount(self, id: str, node: str, *, had_data: bool, published: bool) -> str | None:
        """Record a stage or a publish. Return why the volume lacks its data, if it does."""
        with self._lock:
            location = self._locations.get(id, DataLocation())
            if location.latest == node and not location.source:
                return None if had_data else "this node did not keep the data"
            if not published:
                return None
            self.apply({(LOCATION, id): DataLocation(location.nodes, latest=node)})
        if location.source:
            return (
                f"it is a copy of volume {quoted(location.source)}, and copying data requires a "
                "shared volumes directory"
            )
        if location.latest:
            return (
                f"it was last used on node {quoted(location.latest)}, and moving data requires a "
                "shared volumes directory"
            )
        return None

    def tracks_blocks(self, id: str) -> bool:
        return id not in self._locations

    def copy(self, copies: Mapping[str, str]) -> None:
        with self._lock:
            for source, id in copies.items():
                location = self._locations.get(source, DataLocation())
                if location.latest or location.source:
                    self.apply({(LOCATION, id): DataLocation(source=location.source or source)})

    def remove(self, id: str) -> None:
        with self._lock:
            if id in self._locations:
                self._delete([id])

    def keep_only(self, ids: Collection[str]) -> None:
        with self._lock:
            self._delete(self._locations.keys() - ids)

    def _delete(self, ids: Iterable[str]) -> None:
        changes: Changes = {}
        by_node: dict[str, list[str]] = {}
        for id in ids:
            changes[LOCATION, id] = None
            for node in self._locations[id].nodes:
                by_node.setdefault(node, []).append(id)
        for node, deleted in by_node.items():
            changes[AGENT, node] = AgentRecord((*self.nodes[node].deleted, *deleted))
        self.apply(changes)

    def apply(self, changes: Changes) -> None:
        """Persist changes in one transaction, then make them visible."""
        if changes and self.persist is not None:
            self.persist(changes)
        for (_, id), record in changes.items():
            if isinstance(record, AgentRecord):
                self.nodes[id] = record
            elif record is None:
                del self._locations[id]
            else:
                self._locations[id] = record

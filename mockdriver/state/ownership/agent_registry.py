"""Records which nodes have agents, and which nodes hold the data of each volume."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from mockdriver.message_text import single_quoted
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.mount_table import MountsState
from mockdriver.mounts.ownership import LEGACY
from mockdriver.runtime import Runtime
from mockdriver.state.ownership.ledger import CLAIM, SERVER, Claim, OwnershipLedger

_NOT_KEPT = "this node did not keep the data; check the agent's --volumes-dir and --node-mounts"


@dataclass(frozen=True, slots=True)
class AgentRecord:
    deleted: tuple[str, ...] = ()
    """The IDs of deleted volumes whose data was still on the node.

    Only state files that predate ownership tokens set this field.
    """


@dataclass(frozen=True, slots=True)
class DataLocation:
    nodes: tuple[str, ...] = ()
    """The nodes that had the volume's data.

    Only state files that predate ownership tokens set this field.
    """
    latest: str = ""
    """The node that last published the volume."""
    source: str = ""
    """The source volume of a snapshot or clone. The first publish clears this field."""
    deleted: bool = False
    """Whether a state snapshot restored the volume after its data had been deleted.

    The next publish clears this field.
    """

    @property
    def was_written(self) -> bool:
        """Whether the volume, or the volume that it was copied from, has been published."""
        return bool(self.latest or self.source)


AGENT, LOCATION = "agent", "data_location"
RECORD_TYPES: Mapping[str, type[Any]] = {AGENT: AgentRecord, LOCATION: DataLocation}

Changes = dict[tuple[str, str], AgentRecord | DataLocation | None]
"""New records by kind and ID. None deletes a record."""


class AgentRegistry(Contents):
    """Tracks volume data that is stored on the agents' nodes rather than by the controller.

    `ledger` records the volume directories that this server owns on each node. A DataLocation
    records the node that last published a volume, so that the controller can warn if a node mounts
    the volume but lacks the data.
    """

    def __init__(self, runtime: Runtime) -> None:
        self.nodes: dict[str, AgentRecord] = {}
        self.ledger = OwnershipLedger(runtime)
        self.persist: Callable[[Changes], None] | None = None
        self._locations: dict[str, DataLocation] = {}
        self._lock = runtime.lock()

    def add_node(self, node: str) -> None:
        with self._lock:
            if node not in self.nodes:
                self.apply({(AGENT, node): AgentRecord()})

    def adopt_earlier_data(self, ids: Collection[str], mounts: MountsState) -> None:
        """Add ledger records for the volumes in a state file that predates ownership tokens."""
        owned = [(SERVER, id) for id in ids]
        owned += [(node, id) for id, location in self._locations.items() for node in location.nodes]
        self.ledger.apply({(CLAIM, node, id): Claim(LEGACY) for node, id in owned})
        for node, record in self.nodes.items():
            self.ledger.apply({(CLAIM, node, id): Claim(LEGACY, True) for id in record.deleted})
            _, published = mounts.get(node, ({}, {}))
            known = {*ids, *record.deleted} if published else set()
            for path, entry in published.items():
                if entry.volume_id in known:
                    self.ledger.set_mount(node, path, entry.volume_id)

    def record_mount(self, id: str, node: str, *, had_data: bool, published: bool) -> str | None:
        """Record that a node has staged a volume or, with `published`, has published it.

        `had_data` is whether the agent found existing data for the volume. If data that was written
        earlier is missing on this node, return the reason. Otherwise, return None. Staging reports
        only data that this same node lost. The other reasons are reported on publish.
        """
        with self._lock:
            location = self._locations.get(id, DataLocation())
            if location.latest == node and not (location.source or location.deleted):
                return None if had_data else _NOT_KEPT
            if not published:
                if id not in self._locations:
                    self.apply({(LOCATION, id): location})
                return None
            self.apply({(LOCATION, id): DataLocation(latest=node)})
        if location.deleted:
            return "it was deleted after the state snapshot was saved, and a restore omits data"
        if location.source:
            return (
                f"it is a copy of volume {single_quoted(location.source)}, and copying "
                "data requires a shared volumes directory"
            )
        if location.latest:
            return (
                f"it was last used on node {single_quoted(location.latest)}, and moving "
                "data requires a shared volumes directory"
            )
        return None

    def locations(self) -> dict[str, DataLocation]:
        with self._lock:
            return dict(self._locations)

    def mark_deleted_since(self, saved: Mapping[str, DataLocation]) -> None:
        """Mark the volumes whose data was deleted after a state snapshot was saved.

        `saved` is the result of `locations` at the time of that snapshot.
        """
        with self._lock:
            self.apply(
                {
                    (LOCATION, id): replace(location, deleted=True)
                    for id, location in saved.items()
                    if location.was_written and id not in self._locations
                }
            )

    def tracks_blocks(self, id: str) -> bool:
        return id not in self._locations

    def copy(self, copies: Mapping[str, str]) -> None:
        with self._lock:
            for source, id in copies.items():
                location = self._locations.get(source, DataLocation())
                if location.was_written:
                    self.apply({(LOCATION, id): DataLocation(source=location.source or source)})

    def remove(self, id: str) -> None:
        self.ledger.delete([id])
        with self._lock:
            if id in self._locations:
                self._forget([id])

    def keep_only(self, ids: Collection[str]) -> None:
        self.ledger.keep_only(ids)
        with self._lock:
            self._forget(self._locations.keys() - ids)

    def reset(self, ids: Collection[str]) -> list[str]:
        self.keep_only(ids)
        return [
            f"node {single_quoted(node)} keeps the data of volume {single_quoted(id)} in its "
            f"--volumes-dir while it is mounted at {path}"
            for node, path, id in self.ledger.mounts()
            if self.ledger.deletion(node, id) is not None
        ]

    def _forget(self, ids: Iterable[str]) -> None:
        self.apply({(LOCATION, id): None for id in ids})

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

"""Finds the node and the volumes that each call in the journal refers to."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from itertools import filterfalse
from operator import attrgetter
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from mockdriver.cloud import Disk
from mockdriver.cloud.store import Store
from mockdriver.control.diagnostics.changes import Change
from mockdriver.driver.new_volumes import NAME_TAG
from mockdriver.driver.snapshots import GROUP_TAG
from mockdriver.journal.entry import RUNNING, Entry, parse_message
from mockdriver.journal.older_calls import DroppedKind
from mockdriver.journal.polling import LOOKUP_RPCS, POLLING_RPCS, is_uneventful
from mockdriver.state.server_state import ServerState
from mockdriver.validation.id_fields import GROUP, ID_FIELDS, ID_LISTS, SNAPSHOT, VOLUME

_PATHS = {
    **ID_FIELDS,
    **ID_LISTS,
    "volume_content_source.volume.volume_id": VOLUME,
    "volume_content_source.snapshot.snapshot_id": SNAPSHOT,
}
_VOLUME_FIELDS = [path for path, kind in _PATHS.items() if kind == VOLUME]
_SNAPSHOT_FIELDS = [path for path, kind in _PATHS.items() if kind in (SNAPSHOT, GROUP)]

HIDDEN_RPCS = POLLING_RPCS - LOOKUP_RPCS
"""The RPCs that timelines hide by default. Lookups stay, because they report a node's limit."""


class References(NamedTuple):
    """The resources that one call names."""

    node: str
    volumes: tuple[str, ...]
    snapshots: tuple[str, ...]
    name: str
    """The name in a CreateVolume request."""
    created: str
    """The volume ID in a CreateVolume response."""
    sources: tuple[tuple[str, str], ...]
    """A (snapshot ID, source volume ID) pair for each snapshot or group that the call created."""
    snapshot_name: str
    """The name in a request to create a snapshot or a group."""


class IndexedCall(NamedTuple):
    entry: Entry
    references: References
    volumes: list[str]
    """The ID of the volume that the call acts on, followed by the IDs of any source volumes.

    If CreateVolume never produced an ID, the requested name takes the place of the ID.
    """

    @property
    def node(self) -> str:
        return self.references.node

    @property
    def volume(self) -> str:
        return self.volumes[0] if self.volumes else ""

    @property
    def failed(self) -> bool:
        return self.entry.timed_out or self.entry.code not in ("OK", RUNNING)

    @property
    def is_routine_polling(self) -> bool:
        """Whether this is a polling call without an error, fault, violation or warning."""
        entry = self.entry
        if self.failed or entry.faults or entry.notes or entry.warnings:
            return False
        return entry.rpc in HIDDEN_RPCS


class CallIndex(NamedTuple):
    calls: list[IndexedCall]
    names: dict[str, str]
    """The name that each volume had in its CreateVolume request, by volume ID."""
    sources: dict[str, list[str]]
    """Source volumes by snapshot ID."""
    disks: dict[str, Disk]
    """The existing and the removed disks, by ID."""

    def since(self, after: int) -> CallIndex:
        """Return the index of the calls after the one with this sequence number."""
        return self._replace(calls=[call for call in self.calls if call.entry.sequence > after])


class Indexer:
    """Builds indexes of the journal, and decodes each completed call only once."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._cache: WeakKeyDictionary[Entry, References] = WeakKeyDictionary()

    def index(self, changes: Iterable[Change] = ()) -> CallIndex:
        entries = self._state.journal.entries()
        calls = [IndexedCall(entry, self._references(entry), []) for entry in entries]
        disks, sources = self._state.cloud.inspect(_disks_and_sources)
        names = {id: disk.tags[NAME_TAG] for id, disk in disks.items() if NAME_TAG in disk.tags}
        sources |= {change.snapshot: [change.volume] for change in changes if change.snapshot}
        _assign_creations(calls, {name: id for id, name in names.items()})
        for _, references, volumes in calls:
            if references.created:
                names[references.created] = references.name
            for snapshot, volume in references.sources:
                if volume not in sources.setdefault(snapshot, []):
                    sources[snapshot].append(volume)
            volumes.extend(references.volumes)
            for snapshot in references.snapshots:
                volumes.extend(sources.get(snapshot, ()))
        return CallIndex(calls, names, sources, disks)

    def eventful_calls(self) -> list[IndexedCall]:
        """Return the calls that could have a problem, without their volumes.

        This is much faster than `index`, which reads every disk and decodes every call.
        """
        entries = filterfalse(is_uneventful, self._state.journal.entries())
        return [IndexedCall(entry, self._references(entry), []) for entry in entries]

    def _references(self, entry: Entry) -> References:
        references = self._cache.get(entry)
        if references is None:
            ended = entry.ended
            references = _decode(entry)
            if ended:
                self._cache[entry] = references
        return references


def can_name_volume(kind: DroppedKind) -> bool:
    """Return whether the request of a dropped call has a field for a volume or a snapshot."""
    fields = kind.request_type.DESCRIPTOR.fields_by_name
    return any(path.partition(".")[0] in fields for path in (*_VOLUME_FIELDS, *_SNAPSHOT_FIELDS))


def _disks_and_sources(store: Store) -> tuple[dict[str, Disk], dict[str, list[str]]]:
    """Return the disks and snapshot sources that the cloud has, or had before a deletion.

    The journal alone is not enough: it can be cleared, and a call can create a resource without
    returning its ID.
    """
    disks = {disk.id: disk for disk in (*store.removed_disks, *store.disks)}
    sources: dict[str, list[str]] = {}
    for snapshot in (*store.removed_snapshots, *store.snapshots):
        sources[snapshot.id] = [snapshot.disk]
        if group := snapshot.tags.get(GROUP_TAG):
            sources.setdefault(group, []).append(snapshot.disk)
    return disks, sources


def _assign_creations(calls: Iterable[IndexedCall], existing: dict[str, str]) -> None:
    """Match each CreateVolume call to a volume. A name can be reused after a deletion.

    A failed call belongs to the volume that had the requested name at that time, or else to the
    next volume created with that name.
    """
    ids: dict[str, str] = {}
    deleted: set[str] = set()
    unassigned: dict[str, list[IndexedCall]] = defaultdict(list)
    for call in calls:
        name, created = call.references.name, call.references.created
        if name:
            unassigned[name].append(call)
            if created:
                ids[name] = created
                deleted.discard(created)
            if name in ids and ids[name] not in deleted:
                for attempt in unassigned.pop(name):
                    attempt.volumes.append(ids[name])
        elif call.entry.rpc == "DeleteVolume" and call.entry.code == "OK":
            deleted.update(call.references.volumes)
    for name, attempts in unassigned.items():
        for attempt in attempts:
            attempt.volumes.append(existing.get(name, name))


def _decode(entry: Entry) -> References:
    request = parse_message(entry.request_type, entry.request_bytes)
    response: Any = None
    if entry.rpc.startswith("Create") and entry.code == "OK":
        response = parse_message(entry.response_type, entry.response_bytes)
    volumes = _values(request, *_VOLUME_FIELDS)
    sources = [
        (snapshot, volume)
        for snapshot in _values(
            response, "snapshot.snapshot_id", "group_snapshot.group_snapshot_id"
        )
        for volume in volumes
    ]
    if hasattr(response, "group_snapshot"):
        members = response.group_snapshot.snapshots
        sources += [(member.snapshot_id, member.source_volume_id) for member in members]
    return References(
        node=getattr(request, "node_id", "") or entry.node_id or "",
        volumes=volumes,
        snapshots=_values(request, *_SNAPSHOT_FIELDS),
        name=getattr(request, "name", "") if entry.rpc == "CreateVolume" else "",
        created="".join(_values(response, "volume.volume_id")),
        sources=tuple(sources),
        snapshot_name=getattr(request, "name", "") if "Snapshot" in entry.rpc else "",
    )


def _values(message: Any, *paths: str) -> tuple[str, ...]:
    """Return the non-empty strings at the given field paths, skipping paths the message lacks."""
    values: list[str] = []
    for path in paths:
        if message is not None and path.partition(".")[0] in message.DESCRIPTOR.fields_by_name:
            value = attrgetter(path)(message)
            values += [value] if isinstance(value, str) else value
    return tuple(filter(None, values))

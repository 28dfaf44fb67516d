"""Finds the node and the volumes that each call in the journal refers to."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable
from functools import cache
from operator import attrgetter
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from google.protobuf.descriptor import Descriptor

from mockdriver.cloud import Disk, DiskSnapshot
from mockdriver.cloud.store import Store
from mockdriver.control.diagnostics.changes import Change
from mockdriver.control.diagnostics.shown_names import claim_in
from mockdriver.driver.new_volumes import NAME_TAG
from mockdriver.driver.snapshots import GROUP_TAG
from mockdriver.journal.entry import RUNNING, Entry, parse_message
from mockdriver.journal.polling import LOOKUP_RPCS, POLLING_RPCS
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

_CREATING_RPCS = frozenset({"CreateVolume", "CreateSnapshot", "CreateVolumeGroupSnapshot"})
_HISTORY_RPCS = _CREATING_RPCS | {"DeleteVolume"}
"""The RPCs that show which volume a name or a snapshot belongs to."""

HIDDEN_RPCS = POLLING_RPCS - LOOKUP_RPCS
"""The RPCs that timelines hide by default. Lookups stay, because they report a node's limit."""


class References(NamedTuple):
    """The resources that one call names."""

    node: str
    volumes: tuple[str, ...]
    snapshots: tuple[str, ...]
    name: str
    """The name in a CreateVolume request."""
    claim: str
    """The claim in its parameters, as `namespace/name`."""
    created: str
    """The volume ID in a CreateVolume response."""
    sources: tuple[tuple[str, str], ...]
    """A (snapshot ID, source volume ID) pair for each snapshot or group that the call created."""
    snapshot_name: str
    """The name in a request to create a snapshot or a group."""

    @property
    def claim_name(self) -> str:
        return self.claim.rpartition("/")[2]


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
        return has_failed(self.entry)

    @property
    def is_routine_polling(self) -> bool:
        return is_routine_polling(self.entry)


def has_failed(entry: Entry) -> bool:
    return entry.timed_out or entry.code not in ("OK", RUNNING)


def is_routine_polling(entry: Entry) -> bool:
    """Return whether this is a polling call without an error, fault, violation or warning."""
    return entry.rpc in HIDDEN_RPCS and not (
        has_failed(entry) or entry.faults or entry.notes or entry.warnings
    )


class CallIndex(NamedTuple):
    """Some calls, and what is known about the volumes and snapshots that they refer to."""

    calls: list[IndexedCall]
    names: dict[str, str]
    """The name that each volume had in its CreateVolume request, by volume ID."""
    sources: dict[str, list[str]]
    """Source volumes by snapshot ID."""
    disks: dict[str, Disk]
    """The existing and the removed disks, by ID."""

    def ids_of(self, volume: str) -> list[str]:
        """Return the volumes that an ID, a CSI name or a snapshot ID stands for."""
        if volume in self.names:
            return [volume]
        named = [id for id, name in self.names.items() if name == volume]
        return named or self.sources.get(volume) or [volume]

    def since(self, after: int) -> CallIndex:
        """Return the index of the calls after the one with this sequence number."""
        return self._replace(calls=[call for call in self.calls if call.entry.sequence > after])


class Indexer:
    """Builds indexes of the journal, and decodes each completed call only once."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._cache: WeakKeyDictionary[Entry, References] = WeakKeyDictionary()

    def index(
        self, entries: Iterable[Entry], changes: Collection[Change] = (), volume: str = ""
    ) -> CallIndex:
        """Index these calls. The result also covers the volumes of `changes`, and `volume`."""
        calls = selected = self.calls(entries)
        keys = {volume, *(item.name for _, item, _ in calls)}
        keys.update(id for _, item, _ in calls for id in item.volumes + item.snapshots)
        changed = {change.volume for change in changes}
        disks, sources = self._state.cloud.inspect(lambda store: _look_up(keys | changed, store))
        names = {id: disk.tags[NAME_TAG] for id, disk in disks.items() if NAME_TAG in disk.tags}
        sources |= {change.snapshot: [change.volume] for change in changes if change.snapshot}
        # Only other calls can identify a failed CreateVolume, or a resource that the cloud lacks.
        has_failed_creation = any(item.name and not item.created for _, item, _ in calls)
        if has_failed_creation or keys.difference([""], disks, names.values(), sources):
            calls = self._with_history(selected)
        _assign_creations(calls, {name: id for id, name in names.items()})
        for _, references, volumes in calls:
            if references.created:
                names[references.created] = references.name
            for snapshot, source in references.sources:
                if source not in sources.setdefault(snapshot, []):
                    sources[snapshot].append(source)
            volumes.extend(references.volumes)
            for snapshot in references.snapshots:
                volumes.extend(sources.get(snapshot, ()))
        return CallIndex(selected, names, sources, disks)

    def calls(self, entries: Iterable[Entry]) -> list[IndexedCall]:
        """Return the calls without their volumes, which is much faster than `index`."""
        return [IndexedCall(entry, self.references(entry), []) for entry in entries]

    def leads_to_volume(self, name: str) -> bool:
        """Return whether the cloud has, or had, a volume with this CSI name or snapshot ID."""
        disks, sources = self._state.cloud.inspect(lambda store: _look_up({name}, store))
        return name in sources or any(disk.tags.get(NAME_TAG) == name for disk in disks.values())

    def about_volume(self, entries: list[Entry], changes: list[Change], volume: str) -> list[Entry]:
        """Return the calls that could belong to a volume's timeline, without decoding the rest."""
        text = volume.encode()
        creations = [
            entry
            for entry in entries
            if entry.rpc in _CREATING_RPCS
            and ("Snapshot" in entry.rpc or text in entry.request_bytes + entry.response_bytes)
        ]
        index = self.index(creations, changes, volume)
        ids = {volume, *index.ids_of(volume)}
        words = ids | {index.names.get(id, id) for id in ids}
        words.update(id for id, sources in index.sources.items() if not ids.isdisjoint(sources))
        has_word = re.compile("|".join(map(re.escape, words)).encode()).search
        return [entry for entry in entries if has_word(entry.request_bytes)]

    def about_node(self, entries: list[Entry], node: str) -> list[Entry]:
        """Return the calls that could belong to a node's timeline, without decoding the rest."""
        text = node.encode()
        return [
            entry
            for entry in entries
            if text in entry.request_bytes
            or entry.node_id == node
            or (entry.rpc == "ControllerUnpublishVolume" and not self.references(entry).node)
        ]

    def _with_history(self, calls: list[IndexedCall]) -> list[IndexedCall]:
        present = {call.entry.sequence for call in calls}
        history = self.calls(
            entry
            for entry in self._state.journal.entries()
            if entry.rpc in _HISTORY_RPCS and entry.sequence not in present
        )
        return sorted([*history, *calls], key=attrgetter("entry.sequence"))

    def references(self, entry: Entry) -> References:
        references = self._cache.get(entry)
        if references is None:
            ended = entry.ended
            references = _decode(entry)
            if ended:
                self._cache[entry] = references
        return references


@cache
def can_name_volume(request: Descriptor) -> bool:
    """Return whether a request has a field for a volume or a snapshot."""
    fields = request.fields_by_name
    return any(path.partition(".")[0] in fields for path in (*_VOLUME_FIELDS, *_SNAPSHOT_FIELDS))


def _look_up(keys: set[str], store: Store) -> tuple[dict[str, Disk], dict[str, list[str]]]:
    """Return the disks and snapshot sources that these IDs and CSI names lead to, even if removed.

    The journal alone is not enough: it can be cleared, and a call can create a resource without
    returning its ID.
    """
    keys = keys | {snapshot.disk for snapshot in _snapshots(keys, store)}
    found = [
        disk for disk in store.removed_disks if disk.id in keys or disk.tags.get(NAME_TAG) in keys
    ]
    found += filter(None, map(store.disks.get, keys))
    found += (disk for key in keys for disk in store.disks_tagged((NAME_TAG, key)))
    disks = {disk.id: disk for disk in found}
    # A deleted volume keeps its name, even if an out-of-band disk has taken its ID.
    disks |= {disk.id: disk for disk in found if NAME_TAG in disk.tags}
    sources: dict[str, list[str]] = {}
    for snapshot in _snapshots(keys.union(disks), store):
        sources[snapshot.id] = [snapshot.disk]
        if group := snapshot.tags.get(GROUP_TAG):
            sources.setdefault(group, []).append(snapshot.disk)
    return disks, sources


def _snapshots(ids: set[str], store: Store) -> list[DiskSnapshot]:
    """Return the removed and the existing snapshots whose own ID, disk or group is in `ids`."""
    removed = [
        snapshot
        for snapshot in store.removed_snapshots
        if not ids.isdisjoint((snapshot.id, snapshot.disk, snapshot.tags.get(GROUP_TAG)))
    ]
    if not store.snapshots:
        return removed
    existing: dict[int, DiskSnapshot] = {}
    for id in ids:
        existing.update(store.snapshots_mentioning.by_position(id))
        if id in store.snapshots:
            existing[store.snapshots.position(id)] = store.snapshots[id]
    return removed + [existing[position] for position in sorted(existing)]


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
    request: Any = parse_message(entry.request_type, entry.request_bytes)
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
        claim=claim_in(request.parameters) if hasattr(request, "parameters") else "",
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

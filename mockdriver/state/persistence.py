"""Saves and restores the state of a server for `serve --state`.

That is the cloud, the mount tables, the agent registry, the origins that the leak check uses, and
the evidence for the other verdicts.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from mockdriver.checks.origins import (
    DISCARDED,
    UNACKNOWLEDGED,
    Discarded,
    Resource,
    cloud_resource,
    mount_resource,
)
from mockdriver.checks.tables import Row, StoredTables, Tables
from mockdriver.cloud import API_NAMES, CloudSnapshot, Instance
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.cloud.quotas import Meter
from mockdriver.cloud.store import Store
from mockdriver.journal.journal import RESTART_STRIDE
from mockdriver.mounts.mount_table import MountsState, Published, TableState
from mockdriver.mounts.targets import VolumeAccess
from mockdriver.state import earlier_sessions, evidence
from mockdriver.state.ownership.agent_registry import RECORD_TYPES
from mockdriver.state.ownership.ledger import LEDGER_TYPES, LedgerChanges
from mockdriver.state.ownership.owned_volumes import OwnedTargets
from mockdriver.state.record_json import deserialize, serialize
from mockdriver.state.server_state import ServerState
from mockdriver.state.state_file import Key, StateFile, StateFileError

_MOUNT_TYPES: dict[str, Any] = {"staged": VolumeAccess, "published": Published}
"""The record type of each part of a node's mount table, by attribute name."""

_STARTS: Key = ("process", "starts")
"""The record that counts how many processes have used the file."""

_HAS_LEDGER: Key = ("process", "has_ledger")
"""Marks a file that has an ownership ledger. Files from older releases lack this record."""

_CLEARED: Key = ("process", "cleared")
"""The record of where the leak check starts. Files from older releases lack it."""

_TABLES_START: Key = ("process", "tables_start")
"""The record of the last call that the rules' tables lack, because another release served it."""

_EVIDENCE = "evidence"
"""The kind of the records of `evidence.py`. Files from older releases lack them."""

_ORIGIN_SEPARATOR = "\n"
"""Separates a resource's JSON from the sequence number of the CSI call that created it, if any.

Sharing a record makes the two atomic, and costs no additional write.
"""

_MAX_MAPPING_MIB = 256
"""The limit on the instances' topology and health that one change writes."""


@dataclass
class _Head:
    """The state file's header: the clock at the last change, and the ID counters."""

    now_seconds: float
    epoch_seconds: float
    last_id: int
    last_places: dict[str, int]
    newest_call: int = 0
    """The sequence number of the newest call before the last change."""


class _Cleared(NamedTuple):
    """The journal's `cleared_through` and `carried_over`."""

    through: int
    carried_over: frozenset[int]


class StatePersister:
    """Restores saved state. After `start`, it writes each change before the change commits."""

    def __init__(self, path: Path, state: ServerState, *, reset: bool = False) -> None:
        """Replace the scenario's cloud with the one in the file, if there is one.

        Nothing on disk changes before `open`. Raises StateFileError.
        """
        self._state = state
        self._file = StateFile(path, state.runtime.lock(), reset=reset)
        self._written = Store()
        self.is_new = not self._file.head
        self._mounted: MountsState = {}
        self._starts = 0
        self._cleared: _Cleared | None = None
        self._origins: dict[Resource, int] = {}
        self._evidence: dict[str, Any] = {}
        self._converted: list[Key] = []
        """Records in an earlier format. The write that stores their replacements deletes them."""
        self._rows = evidence.read_rows(state.checks.rules.tables(), self._file.records)
        if not self.is_new:
            try:
                self._mounted = self._read_mounts()
                self._restore()
            except (ValueError, TypeError, KeyError) as error:
                text = f"{path} has a record that this version of mockdriver cannot read: {error}"
                raise StateFileError(text) from None

    def _restore(self) -> None:
        head, tables = deserialize(_Head, self._file.head), self._written.tables_by_kind
        unacknowledged, discarded = [], Discarded()
        self._starts = int(self._file.records.get(_STARTS, 1))
        for (kind, position), text in self._file.records.items():
            if kind in RECORD_TYPES:
                self._state.agents.apply(
                    {(kind, str(position)): deserialize(RECORD_TYPES[kind], text)}
                )
            elif kind in LEDGER_TYPES:
                node, key = json.loads(str(position))
                record = deserialize(LEDGER_TYPES[kind], text)
                self._state.agents.ledger.apply({(kind, node, key): record})
            elif (kind, position) == _CLEARED:
                self._cleared = deserialize(_Cleared, text)
            elif (kind, position) == DISCARDED:
                discarded = deserialize(Discarded, text)
            elif kind == _EVIDENCE:
                name = str(position)
                self._evidence[name] = deserialize(evidence.RECORD_TYPES[name], text)
            elif kind == UNACKNOWLEDGED:
                unacknowledged.append(int(position))
            elif kind == earlier_sessions.KIND:
                self._converted.append((kind, position))
            elif (kind, position) in (_STARTS, _HAS_LEDGER, _TABLES_START):
                continue
            elif kind not in _MOUNT_TYPES and not kind.startswith(evidence.TABLE_PREFIX):
                record, sequence = _split_origin(tables[kind].type, text)
                tables[kind].replace(int(position), record)
                if sequence and (resource := cloud_resource(record)):
                    self._origins[resource] = max(sequence, self._origins.get(resource, 0))
        origins = self._state.checks.origins
        origins.resume(self._origins, unacknowledged, discarded)
        origins.newest_earlier_call = max([head.newest_call, *self._origins.values()])
        self._origins.clear()
        self._restore_cloud(head)
        if _HAS_LEDGER not in self._file.records:
            self._state.agents.adopt_earlier_data(self._state.content_ids(), self._mounted)

    def _restore_cloud(self, head: _Head) -> None:
        store, runtime = self._written, self._state.runtime
        head.last_places.pop(earlier_sessions.KIND, None)
        for kind, last_position in head.last_places.items():
            store.tables_by_kind[kind].last_position = last_position
        earlier_sessions.convert(
            store, (self._file.records[key] for key in sorted(self._converted))
        )
        store.last_id = head.last_id
        # The downtime counts as elapsed time, so pending transitions can become due.
        downtime_seconds = (
            runtime.epoch_seconds + runtime.now() - head.epoch_seconds - head.now_seconds
        )
        now_seconds = head.now_seconds + max(0.0, downtime_seconds)
        meters = [Meter(name) for name in API_NAMES]
        self._state.cloud.restore(CloudSnapshot(now_seconds, store, meters))

    def _read_mounts(self) -> MountsState:
        tables: dict[str, TableState] = {}
        for (kind, key), text in self._file.records.items():
            if kind in _MOUNT_TYPES:
                node_id, *rest = json.loads(str(key))
                staged, published = tables.setdefault(node_id, ({}, {}))
                entry, sequence = _split_origin(_MOUNT_TYPES[kind], text)
                if kind == "staged":
                    staged[rest[0], rest[1]] = entry
                else:
                    published[rest[0]] = entry
                if sequence:
                    place = rest if kind == "staged" else rest[0]
                    self._origins[mount_resource(node_id, kind, place, entry)] = sequence
        return tables

    def open(self) -> None:
        """Create, reset or reopen the file. Raises StateFileError."""
        self._file.open()

    def start(self, evidence_dir: Path | None = None) -> None:
        """Restore the mounts, write the current state, and then write every change."""
        core, mounts = self._state.cloud.core, self._state.mounts
        ledger = self._state.agents.ledger
        self._file.write(_ledger_records(ledger.records()) | {_HAS_LEDGER: serialize(True)})
        ledger.persist = lambda changes: self._file.write(_ledger_records(changes))
        core.persist = self._persist_cloud
        # Committing an empty transaction calls `_persist_cloud`, which writes whatever differs
        # between the current cloud and the file.
        with core:
            pass
        driver = self._state.driver
        mounts.restore(self._mounted, driver.targets, self._mounted_size)
        current = self._resume_journal()
        for node_id, (staged, published) in mounts.state().items():
            for key, access in staged.items():
                current |= self._mount_record(node_id, "staged", key, access)
            for path, entry in published.items():
                current |= self._mount_record(node_id, "published", path, entry)
        stale = [key for key in self._file.records if key[0] in _MOUNT_TYPES and key not in current]
        if self._rows is None:  # Start with empty tables, and make VerifyRules warn.
            stale += [key for key in self._file.records if key[0].startswith(evidence.TABLE_PREFIX)]
            self._file.records.pop(_TABLES_START, None)
            if summary := self._evidence.get(evidence.CALLS):
                self._evidence[evidence.CALLS] = replace(summary, lost_findings=summary.rpcs)
        # This comes first, so that a file with a record of its start also has a summary.
        evidence.keep_evidence(
            self._state,
            self._evidence,
            partial(self._persist_evidence, evidence_dir),
            has_origins=self._cleared is not None,
        )
        tables_start = self._file.records.get(_TABLES_START, str(self._state.journal.sequence))
        self._file.write(current | dict.fromkeys(stale) | {_TABLES_START: tables_start})
        stored = StoredTables(self._rows or (), self._persist_rows, self._state.runtime.lock())
        self._state.checks.rules.resume(stored, int(tables_start))
        self._file.records.clear()
        mounts.persist = self._persist_mount
        self._state.agents.persist = self._state.checks.origins.persist = self._persist_records
        self._state.journal.persist_clear = self._persist_clear
        # The previous process may have been killed between deleting a disk and its data.
        self._state.agents.keep_only(self._state.content_ids())
        self._state.remove_orphaned_data()

    def _mounted_size(self, volume_id: str) -> int:
        """Return the size of a mounted volume, or 0 if it was deleted and its mount has leaked.

        In bind mode this raises DiskNotFound instead, which drops the mount from its table.
        Publishing it again would create data for a volume that does not exist.
        """
        driver = self._state.driver
        if driver.region.has_disk(volume_id) or isinstance(driver.targets, OwnedTargets):
            return driver.size_of(volume_id)
        return 0

    def _resume_journal(self) -> dict[Key, str | None]:
        """Continue the sequence numbers and the leak check, and return the records of both."""
        journal, origins = self._state.journal, self._state.checks.origins
        # A process that served more than RESTART_STRIDE calls has used the next one's numbers.
        used = max(
            origins.newest_earlier_call,
            origins.discarded.newest_origin,
            self._cleared.through if self._cleared else 0,
        )
        journal.skip_earlier_processes(max(self._starts, -(-used // RESTART_STRIDE)))
        if self._cleared is not None:
            journal.cleared_through, journal.carried_over = self._cleared
        return {
            _STARTS: serialize(journal.sequence // RESTART_STRIDE + 1),
            _CLEARED: serialize(_Cleared(journal.cleared_through, journal.carried_over)),
        }

    def close(self) -> None:
        self._file.close()

    def _persist_cloud(self, store: Store) -> None:
        """Write one cloud transaction. The caller holds the cloud's lock."""
        if store is self._written and not store.has_changes:
            return
        changes = store.changes()
        if store is not self._written:
            changes |= self._written.changes()
            for table, previous in zip(store.tables, self._written.tables, strict=True):
                changes |= {
                    (table.kind, position) for position in table.changed_positions(previous)
                }
        if changes:
            tables = store.tables_by_kind
            changed = {(kind, position): tables[kind].at(position) for kind, position in changes}
            if store is not self._written:
                _check_size(item for item in changed.values() if isinstance(item, Instance))
            records: dict[Key, str | None] = {
                key: self._with_origin(item, cloud_resource(item)) for key, item in changed.items()
            }
            head = _Head(
                now_seconds=store.now_seconds,
                epoch_seconds=self._state.runtime.epoch_seconds,
                last_id=store.last_id,
                last_places={kind: table.last_position for kind, table in tables.items()},
                newest_call=self._newest_call(),
            )
            self._file.write(records | dict.fromkeys(self._converted), serialize(head))
            self._written, self._converted = store, []

    def _newest_call(self) -> int:
        journal = self._state.journal
        if journal.sequence > journal.window_start:
            return journal.sequence
        return self._state.checks.origins.newest_earlier_call

    def _persist_clear(self, through: int, carried_over: frozenset[int]) -> None:
        self._persist_records({_CLEARED: _Cleared(through, carried_over)})

    def _persist_evidence(self, directory: Path | None, name: str, record: object) -> None:
        self._file.write_eventually({(_EVIDENCE, name): serialize(record)})
        if directory is not None:
            evidence.write_file(directory, name, record)

    def _persist_rows(self, tables: Tables, rows: set[Row]) -> set[Row]:
        records = {row: evidence.row_record(tables, *row) for row in rows}
        self._file.write_eventually(dict(records.values()))
        return {row for row, (_, text) in records.items() if text is not None}

    def _persist_records(self, changes: Mapping[Any, object]) -> None:
        self._file.write({key: serialize(record) for key, record in changes.items()})

    def _persist_mount(self, node_id: str, part: str, key: Any, entry: Any) -> None:
        self._file.write(self._mount_record(node_id, part, key, entry))

    def _mount_record(self, node_id: str, part: str, key: Any, entry: Any) -> dict[Key, str | None]:
        fields = (key,) if isinstance(key, str) else key
        resource = None if entry is None else mount_resource(node_id, part, key, entry)
        return {(part, json.dumps([node_id, *fields])): self._with_origin(entry, resource)}

    def _with_origin(self, record: Any, resource: Resource | None) -> str | None:
        text = serialize(record)
        sequence = resource and self._state.checks.origins.sequence_of(resource)
        return f"{text}{_ORIGIN_SEPARATOR}{sequence}" if sequence else text


def _check_size(instances: Iterable[Instance]) -> None:
    """Raise ChangeNotKept if the mappings that a `count` shares are too large to write for each."""
    mappings = [mapping for item in instances for mapping in (item.topology, item.health)]
    distinct = {id(mapping): mapping for mapping in mappings}
    sizes = {key: len(json.dumps(mapping)) for key, mapping in distinct.items()}
    mib = sum(sizes[id(mapping)] for mapping in mappings) / 2**20
    if mib > _MAX_MAPPING_MIB:
        raise ChangeNotKept(
            f"the topology and health of cloud.instances need {mib:.0f} MiB; "
            f"the limit is {_MAX_MAPPING_MIB} MiB"
        )


def _ledger_records(changes: LedgerChanges) -> dict[Key, str | None]:
    return {(kind, json.dumps(key)): serialize(record) for (kind, *key), record in changes.items()}


def _split_origin(kind: type, text: str) -> tuple[Any, int]:
    """Return a resource, and the sequence number of the call that created it or else 0."""
    record, _, sequence = text.partition(_ORIGIN_SEPARATOR)
    return deserialize(kind, record), int(sequence or 0)

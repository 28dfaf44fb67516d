"""Saves and restores the cloud, the mount tables and the agent registry for `serve --state`."""

from __future__ import annotations

import json
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, TypeAdapter

from mockdriver.cloud import API_NAMES, CloudSnapshot
from mockdriver.cloud.quotas import Meter
from mockdriver.cloud.store import Store
from mockdriver.driver.mounts.mount_table import MountsState, Published, TableState
from mockdriver.driver.mounts.targets import VolumeAccess
from mockdriver.state.agent_registry import RECORD_TYPES, Changes
from mockdriver.state.ownership_ledger import LEDGER_TYPES, LedgerChanges
from mockdriver.state.server_state import ServerState
from mockdriver.state.state_file import Key, StateFile, StateFileError

_MOUNT_TYPES: dict[str, Any] = {"staged": VolumeAccess, "published": Published}
"""The record type of each part of a node's mount table, by attribute name."""

_STARTS: Key = ("process", "starts")
"""The record that counts how many processes have used the file."""

_HAS_LEDGER: Key = ("process", "has_ledger")
"""Marks a file that has an ownership ledger. Files from older releases lack this record."""

# Reject unknown fields. They come from a newer version, and ignoring them would lose their data.
_JSON = ConfigDict(
    extra="forbid", ser_json_bytes="hex", val_json_bytes="hex", ser_json_inf_nan="constants"
)


@dataclass(frozen=True)
class _Head:
    """The state file's header: the clock at the last change, and the ID counters."""

    now_seconds: float
    epoch_seconds: float
    last_id: int
    last_places: dict[str, int]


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
        self._starts = 0 if self.is_new else 1
        if not self.is_new:
            try:
                self._mounted = self._read_mounts()
                self._restore()
            except (ValueError, TypeError, KeyError) as error:
                text = f"{path} has a record that this version of mockdriver cannot read: {error}"
                raise StateFileError(text) from None

    def _restore(self) -> None:
        head, runtime = _deserialize(_Head, self._file.head), self._state.runtime
        store, tables = self._written, {table.kind: table for table in self._written.tables}
        for (kind, position), text in self._file.records.items():
            if kind in RECORD_TYPES:
                self._state.agents.apply(
                    {(kind, str(position)): _deserialize(RECORD_TYPES[kind], text)}
                )
            elif kind in LEDGER_TYPES:
                node, key = json.loads(str(position))
                record = _deserialize(LEDGER_TYPES[kind], text)
                self._state.agents.ledger.apply({(kind, node, key): record})
            elif (kind, position) == _STARTS:
                self._starts = _deserialize(int, text)
            elif kind not in _MOUNT_TYPES and (kind, position) != _HAS_LEDGER:
                tables[kind].replace(int(position), _deserialize(tables[kind].type, text))
        for kind, last_position in head.last_places.items():
            tables[kind].last_position = last_position
        store.last_id = head.last_id
        # The downtime counts as elapsed time, so pending transitions can become due.
        downtime_seconds = (
            runtime.epoch_seconds + runtime.now() - head.epoch_seconds - head.now_seconds
        )
        now_seconds = head.now_seconds + max(0.0, downtime_seconds)
        meters = [Meter(name) for name in API_NAMES]
        self._state.cloud.restore(CloudSnapshot(now_seconds, store, meters))
        if _HAS_LEDGER not in self._file.records:
            self._state.agents.adopt_earlier_data(self._state.content_ids(), self._mounted)

    def _read_mounts(self) -> MountsState:
        tables: dict[str, TableState] = {}
        for (kind, key), text in self._file.records.items():
            if kind in _MOUNT_TYPES:
                node_id, *rest = json.loads(str(key))
                staged, published = tables.setdefault(node_id, ({}, {}))
                entry = _deserialize(_MOUNT_TYPES[kind], text)
                if kind == "staged":
                    staged[rest[0], rest[1]] = entry
                else:
                    published[rest[0]] = entry
        return tables

    def open(self) -> None:
        """Create, reset or reopen the file. Raises StateFileError."""
        self._file.open()

    def start(self) -> None:
        """Restore the mounts, write the current state, and then write every change."""
        core, mounts = self._state.cloud.core, self._state.mounts
        ledger = self._state.agents.ledger
        self._file.write(_ledger_records(ledger.records()) | {_HAS_LEDGER: _serialize(True)})
        ledger.persist = lambda changes: self._file.write(_ledger_records(changes))
        core.persist = self._persist_cloud
        # Committing an empty transaction calls `_persist_cloud`, which writes whatever differs
        # between the current cloud and the file.
        with core:
            pass
        driver = self._state.driver
        mounts.restore(self._mounted, driver.targets, driver.size_of)
        self._state.journal.skip_earlier_processes(self._starts)
        current: dict[Key, str | None] = {_STARTS: _serialize(self._starts + 1)}
        for node_id, (staged, published) in mounts.state().items():
            for key, access in staged.items():
                current[_mount_key(node_id, "staged", *key)] = _serialize(access)
            for path, entry in published.items():
                current[_mount_key(node_id, "published", path)] = _serialize(entry)
        stale = [key for key in self._file.records if key[0] in _MOUNT_TYPES and key not in current]
        self._file.write(current | dict.fromkeys(stale))
        self._file.records.clear()
        mounts.persist = self._persist_mount
        self._state.agents.persist = self._persist_agents
        # The previous process may have been killed between deleting a disk and its data.
        self._state.agents.keep_only(self._state.content_ids())
        self._state.remove_orphaned_data()

    def close(self) -> None:
        self._file.close()

    def _persist_cloud(self, store: Store) -> None:
        """Write one cloud transaction. The caller holds the cloud's lock."""
        changes = store.changes()
        if store is not self._written:
            changes |= self._written.changes()
            for table, previous in zip(store.tables, self._written.tables, strict=True):
                changes |= {
                    (table.kind, position) for position in table.changed_positions(previous)
                }
        if changes:
            tables = {table.kind: table for table in store.tables}
            records: dict[Key, str | None] = {
                (kind, position): _serialize(tables[kind].at(position))
                for kind, position in changes
            }
            head = _Head(
                now_seconds=store.now_seconds,
                epoch_seconds=self._state.runtime.epoch_seconds,
                last_id=store.last_id,
                last_places={kind: table.last_position for kind, table in tables.items()},
            )
            self._file.write(records, _serialize(head))
            self._written = store

    def _persist_agents(self, changes: Changes) -> None:
        self._file.write({key: _serialize(record) for key, record in changes.items()})

    def _persist_mount(self, node_id: str, part: str, key: Any, entry: Any) -> None:
        fields = (key,) if isinstance(key, str) else key
        self._file.write({_mount_key(node_id, part, *fields): _serialize(entry)})


def _ledger_records(changes: LedgerChanges) -> dict[Key, str | None]:
    return {(kind, json.dumps(key)): _serialize(record) for (kind, *key), record in changes.items()}


def _mount_key(node_id: str, part: str, *fields: str) -> Key:
    return part, json.dumps([node_id, *fields])


def _serialize(record: Any) -> str | None:
    return None if record is None else _adapter(record.__class__).dump_json(record).decode()


def _deserialize(kind: type, text: str) -> Any:
    return _adapter(kind).validate_json(text)


@cache
def _adapter(kind: Any) -> TypeAdapter[Any]:
    return TypeAdapter(kind | None, config=_JSON)  # pydantic takes no config for a bare dataclass.

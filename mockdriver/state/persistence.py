"""What `serve --state` keeps: the cloud's records, and what is mounted on the nodes."""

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
from mockdriver.state.server_state import ServerState
from mockdriver.state.state_file import Key, StateFile, StateFileError

_MOUNTED: dict[str, Any] = {"staged": VolumeAccess, "published": Published}
"""The parts of a node's mount table, by their names there."""

# Unknown fields come from a newer version, and would be lost if they were ignored.
_JSON = ConfigDict(
    extra="forbid", ser_json_bytes="hex", val_json_bytes="hex", ser_json_inf_nan="constants"
)


@dataclass(frozen=True)
class _Head:
    """What is true of the whole: the clock at the last change, and the numbers that were given."""

    now_seconds: float
    epoch_seconds: float
    last_id: int
    last_places: dict[str, int]


class StatePersister:
    """Begins where a former process stopped; once it follows, no change counts that is not kept."""

    def __init__(self, path: Path, world: ServerState, *, start_over: bool = False) -> None:
        """Replace the scenario's cloud with the one in the file, if there is one.

        Nothing on disk changes before `open`. Raises StateFileError.
        """
        self._world = world
        self._file = StateFile(path, world.runtime.lock(), start_over=start_over)
        self._written = Store()
        self.is_new = not self._file.head
        self._mounted: MountsState = {}
        if not self.is_new:
            try:
                self._mounted = self._mounts()
                self._go_on()
            except (ValueError, TypeError, KeyError) as error:
                text = f"{path} has a record that this version of mockdriver cannot read: {error}"
                raise StateFileError(text) from None

    def _go_on(self) -> None:
        head, runtime = _record(_Head, self._file.head), self._world.runtime
        store, tables = self._written, {table.kind: table for table in self._written.tables}
        for (kind, place), text in self._file.records.items():
            if kind in RECORD_TYPES:
                self._world.agents.apply({(kind, str(place)): _record(RECORD_TYPES[kind], text)})
            elif kind not in _MOUNTED:
                tables[kind].replace(int(place), _record(tables[kind].type, text))
        for kind, last_place in head.last_places.items():
            tables[kind].last_place = last_place
        store.last_id = head.last_id
        # Time went on while nobody was there.
        away_seconds = runtime.epoch_seconds + runtime.now() - head.epoch_seconds - head.now_seconds
        now_seconds = head.now_seconds + max(0.0, away_seconds)
        meters = [Meter(name) for name in API_NAMES]
        self._world.cloud.restore(CloudSnapshot(now_seconds, store, meters))

    def _mounts(self) -> MountsState:
        found: dict[str, TableState] = {}
        for (kind, key), text in self._file.records.items():
            if kind in _MOUNTED:
                node_id, *rest = json.loads(str(key))
                staged, published = found.setdefault(node_id, ({}, {}))
                entry = _record(_MOUNTED[kind], text)
                if kind == "staged":
                    staged[rest[0], rest[1]] = entry
                else:
                    published[rest[0]] = entry
        return found

    def open(self) -> None:
        """Create, reset or reopen the file. Raises StateFileError."""
        self._file.open()

    def follow(self) -> None:
        """Restore the mounts, write the current state, and then write every change."""
        core, mounts = self._world.cloud.core, self._world.mounts
        core.keep = self._keep
        with core:  # which writes what differs from what was read
            pass
        driver = self._world.driver
        mounts.restore(self._mounted, driver.targets, driver.size_of)
        there: dict[Key, str | None] = {}
        for node_id, (staged, published) in mounts.state().items():
            for place, use in staged.items():
                there[_mount_key(node_id, "staged", *place)] = _text(use)
            for path, entry in published.items():
                there[_mount_key(node_id, "published", path)] = _text(entry)
        gone = [key for key in self._file.records if key[0] in _MOUNTED and key not in there]
        self._file.write(there | dict.fromkeys(gone))
        self._file.records.clear()
        mounts.keep = self._keep_mount
        self._world.agents.persist = self._keep_agents
        # The previous process may have been killed between deleting a disk and its data.
        self._world.agents.keep_only(self._world.content_ids())

    def close(self) -> None:
        self._file.close()

    def _keep(self, store: Store) -> None:
        """Write what one change of the cloud did, whose lock is held."""
        changes = store.changes()
        if store is not self._written:
            changes |= self._written.changes()
            for table, former in zip(store.tables, self._written.tables, strict=True):
                changes |= {(table.kind, place) for place in table.places_that_differ(former)}
        if changes:
            tables = {table.kind: table for table in store.tables}
            texts: dict[Key, str | None] = {
                (kind, place): _text(tables[kind].at(place)) for kind, place in changes
            }
            head = _Head(
                now_seconds=store.now_seconds,
                epoch_seconds=self._world.runtime.epoch_seconds,
                last_id=store.last_id,
                last_places={kind: table.last_place for kind, table in tables.items()},
            )
            self._file.write(texts, _text(head))
            self._written = store

    def _keep_agents(self, changes: Changes) -> None:
        self._file.write({key: _text(record) for key, record in changes.items()})

    def _keep_mount(self, node_id: str, part: str, key: Any, entry: Any) -> None:
        place = (key,) if isinstance(key, str) else key
        self._file.write({_mount_key(node_id, part, *place): _text(entry)})


def _mount_key(node_id: str, part: str, *place: str) -> Key:
    return part, json.dumps([node_id, *place])


def _text(record: Any) -> str | None:
    return None if record is None else _adapter(record.__class__).dump_json(record).decode()


def _record(kind: type, text: str) -> Any:
    return _adapter(kind).validate_json(text)


@cache
def _adapter(kind: Any) -> TypeAdapter[Any]:
    return TypeAdapter(kind | None, config=_JSON)  # pydantic takes no config for a bare dataclass.

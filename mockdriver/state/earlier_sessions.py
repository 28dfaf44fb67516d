"""Converts the session records in a state file of 0.6.0 or 0.7.0."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from mockdriver.cloud.resources import NetworkInterface
from mockdriver.cloud.session_records import (
    Identity,
    OwnedResource,
    SeenRemoval,
    SessionRemoval,
    SessionStart,
)
from mockdriver.cloud.sessions import identity_of
from mockdriver.cloud.store import Store
from mockdriver.cloud.transitions import Transition
from mockdriver.state.record_json import deserialize

KIND = "session change"


@dataclass
class _Change:
    """The only record type of those releases. Its meaning depends on which fields are set."""

    session: str
    kind: str
    position: int
    removed: NetworkInterface | None = None
    detached: tuple[str, ...] = ()
    previous_owner: str = ""
    previous_transition: Transition | None = None
    last_positions: Mapping[str, int] = field(default_factory=dict)


def convert(store: Store, texts: Iterable[str]) -> None:
    """Add the records, which must come oldest first, to a store that has all its resources."""
    for text in texts:
        change = deserialize(_Change, text)
        if change.kind == "opened":
            store.sessions.starts.put(SessionStart(change.session, change.last_positions))
        elif change.previous_transition is not None:
            store.sessions.add_override(change.session, change.kind, change.previous_transition)
        elif change.detached or change.removed:
            _convert_removal(store, change)
        else:
            _convert_addition(store, change)


def _convert_removal(store: Store, change: _Change) -> None:
    records, owner = store.sessions, change.previous_owner
    identity = (
        identity_of(change.removed) if change.removed else Identity(change.kind, *change.detached)
    )
    if owner:  # The resource still exists if it is detaching.
        records.owned.put(OwnedResource(owner, change.kind, change.position))
    if change.session:
        records.removals.put(SessionRemoval(change.session, identity, owner, change.removed))
    for start in records.starts:
        existed = start.had(change.kind, change.position)
        records.seen.put(SeenRemoval(start.session, identity, owner, existed))


def _convert_addition(store: Store, change: _Change) -> None:
    records, item = store.sessions, store.tables_by_kind[change.kind].at(change.position)
    removal = item and records.removals.get(identity_of(item))
    # Release 0.6.0 recorded a resource that a session put back as both removed and added.
    if removal and removal.session == change.session:
        records.removals.remove(removal.identity)
    else:
        records.owned.put(OwnedResource(change.session, change.kind, change.position))

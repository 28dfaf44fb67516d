"""Records what each session adds to the cloud, and undoes it.

A session is one test's use of a shared server. It owns the disks, attachments and network
interfaces that it adds, and `undo` removes nothing else.

Putting a resource back is not adding it. For example, if a test detaches a disk and attaches it
again, the attachment returns to its previous owner, if it had one. A session can put back:

* What existed when the session opened.
* What was removed out of band while the session was open.
* What another open session has removed.

An owner that removes its own resource gives it up, so whoever adds it again owns it.

The changes are recorded in the store, in the transaction that makes them, so the record survives a
restart exactly if the change does.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any, TypeGuard, TypeVar, cast

from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.errors import NetworkInterfaceNotFound
from mockdriver.cloud.operator import Operator
from mockdriver.cloud.resources import Attachment, AttachmentState, Disk, NetworkInterface
from mockdriver.cloud.session_records import (
    Identity,
    OwnedResource,
    SeenRemoval,
    SessionRemoval,
    SessionStart,
    TransitionOverride,
)
from mockdriver.cloud.store import Store
from mockdriver.cloud.tables import Table
from mockdriver.cloud.transitions import Transition

Resource = Disk | Attachment | NetworkInterface

_Record = TypeVar(
    "_Record", SessionStart, OwnedResource, SessionRemoval, SeenRemoval, TransitionOverride
)


class SessionOperator(Operator):
    """An operator whose changes belong to a session. With the session "", it owns nothing."""

    def __init__(self, core: CloudCore, session: str) -> None:
        super().__init__(cast(CloudCore, _RecordingCore(core, session)))
        self._session = session

    def open(self) -> None:
        with self._core as store:
            _open(store, self._session)

    def override_transitions(self, **transitions: Transition) -> None:
        """Set transitions until the session ends."""
        with self._core as store:
            for name, transition in transitions.items():
                previous = getattr(store.region.transitions, name)
                store.sessions.add_override(self._session, name, previous)
                _set_transition(store, name, transition)

    def remove_network_interfaces(
        self, instance: str, count: int = 1, id: str | None = None
    ) -> None:
        """Without `id`, remove the session's own interfaces first, and never another session's."""
        if id is not None or not self._session:
            super().remove_network_interfaces(instance, count, id)
            return
        with self._core as store:
            interfaces = store.interfaces_on(store.instances[instance].id)
            removable = [
                interface
                for owner in ("", self._session)
                for interface in interfaces
                if _owner_of(store, interface) == owner
            ]
            if count > len(removable):
                raise NetworkInterfaceNotFound(instance, count, len(removable))
            for interface in removable[len(removable) - count :]:
                store.network_interfaces.remove(interface.id)

    def _reserved_interface_ids(self, store: Store) -> set[str]:
        """Keep a generated id from putting back an interface that someone else has removed."""
        records = store.sessions
        removed = {item.identity for item in records.removals}
        removed |= {item.identity for item in _of(self._session, records.seen)}
        removed -= {item.identity for item in _of(self._session, records.removals)}
        return {item.id for item in removed if item.kind == store.network_interfaces.kind}


def owners_on(store: Store, instance: str) -> set[str]:
    """Return the sessions that own an attachment or a network interface of an instance."""
    devices: list[tuple[Table[Any, Any], Any]] = [
        (store.attachments, store.attachments_on),
        (store.network_interfaces, store.interfaces_on),
    ]
    return {
        store.sessions.owner_at(table.kind, position)
        for table, index in devices
        for position in index.by_position(instance)
    } - {""}


def identity_of(item: Resource) -> Identity:
    if isinstance(item, Disk):
        return Identity("disk", item.id)
    if isinstance(item, Attachment):
        return Identity("attachment", item.disk, item.instance)
    return Identity("network interface", item.id, item.instance)


def _owner_of(store: Store, interface: NetworkInterface) -> str:
    table = store.network_interfaces
    return store.sessions.owner_at(table.kind, table.position(interface.id))


def _of(session: str | None, table: Table[Any, _Record]) -> list[_Record]:
    """Return the records of a session, or of all sessions, oldest first."""
    return [record for record in table if session in (None, record.session)]


# ---------------------------------------------------------------------------------------- recording


class _RecordingCore:
    """Wraps a CloudCore, and adds the session records to each of its transactions."""

    def __init__(self, core: CloudCore, session: str) -> None:
        self._core, self._session = core, session

    def __getattr__(self, name: str) -> Any:
        return getattr(self._core, name)

    def __enter__(self) -> Store:
        return self._core.__enter__()

    def __exit__(self, *error: object) -> None:
        try:
            _record(self._core.store, self._session)
        finally:
            self._core.__exit__(*error)


def _open(store: Store, session: str) -> None:
    if session not in store.sessions.starts:
        positions = {table.kind: table.last_position for table in (store.disks, store.attachments)}
        store.sessions.starts.add(SessionStart(session, positions))


def _record(store: Store, session: str) -> None:
    """Record the changes of an out-of-band transaction."""
    if session:
        _open(store, session)  # A reset or a cleanup of all sessions can have removed its start.
    for position, item in _removed(store):
        _record_removal(store, session, position, item)
    for table, position, previous in store.undo_log():
        if previous is None and isinstance(added := table.at(position), Resource):
            _record_addition(store, session, position, identity_of(added))


def record_driver_removals(store: Store) -> None:
    """Record what a transaction of the cloud API has removed."""
    if store.sessions.starts:
        for position, item in _removed(store):
            _record_as_seen(store, position, identity_of(item), is_out_of_band=False)


def _removed(store: Store) -> Iterator[tuple[int, Resource]]:
    """Yield each resource that this transaction has removed, with its position."""
    for table, position, previous in store.undo_log():
        if isinstance(previous, Resource) and _is_removal(store, previous, table.at(position)):
            yield position, previous


def _is_removal(store: Store, previous: Resource, current: Resource | None) -> bool:
    """Count a slow detach when it starts, and its end only if a forced attach replaces it."""
    if _is_detaching(previous):
        return current is None and (previous.disk, previous.instance) in store.attachments
    return current is None or _is_detaching(current)


def _is_detaching(item: Resource) -> TypeGuard[Attachment]:
    return isinstance(item, Attachment) and item.state is AttachmentState.DETACHING


def _record_removal(store: Store, session: str, position: int, item: Resource) -> None:
    identity = identity_of(item)
    owner = store.sessions.owner_at(identity.kind, position)
    if session and owner == session:
        _give_up(store, owner, identity)
        return
    _record_as_seen(store, position, identity, is_out_of_band=True)
    if session:
        to_restore = None
        if isinstance(item, NetworkInterface) and item.instance in store.instances and not owner:
            to_restore = item
        store.sessions.removals.put(SessionRemoval(session, identity, owner, to_restore))


def _record_as_seen(
    store: Store, position: int, identity: Identity, *, is_out_of_band: bool
) -> None:
    """Give each open session that can put a resource back its own record of the removal."""
    records, kind = store.sessions, identity.kind
    owner = records.owner_at(kind, position)
    for start in records.starts:
        earlier = records.seen.get((start.session, identity))
        existed = start.had(kind, position) or (earlier is not None and earlier.existed_at_start)
        if existed or is_out_of_band:
            records.seen.put(SeenRemoval(start.session, identity, owner, existed))


def _record_addition(store: Store, session: str, position: int, identity: Identity) -> None:
    """Give a new resource to the session, and one that it puts back to its previous owner."""
    if not session:
        _forget_removal(store, identity)
        return
    records, owner = store.sessions, session
    if removal := records.seen.get((session, identity)) or records.removals.get(identity):
        owner = removal.owner
        _forget_removal(store, identity)
    if owner:
        records.owned.put(OwnedResource(owner, identity.kind, position))


def _forget_removal(store: Store, identity: Identity) -> None:
    """Record that a resource was put back."""
    records = store.sessions
    if identity in records.removals:
        records.removals.remove(identity)
    for seen in records.seen_removals_of(identity):
        # The resource now has a new position, so only this record shows that it existed at the
        # session's start. That matters if it is removed again.
        if not seen.existed_at_start:
            records.seen.remove((seen.session, identity))


def _give_up(store: Store, owner: str, identity: Identity) -> None:
    """Record that an owner has removed its resource, which no session can then put back."""
    for seen in store.sessions.seen_removals_of(identity):
        if seen.owner == owner:
            store.sessions.seen.remove((seen.session, identity))


# ------------------------------------------------------------------------------------------ undoing


@dataclass
class Undone:
    resources: list[Resource] = field(default_factory=list)
    """What was removed, and the network interfaces that were restored."""
    transitions: int = 0
    kept: list[Disk | Attachment] = field(default_factory=list)
    """What is still in use. A later `undo` can remove it."""

    @property
    def count(self) -> int:
        return len(self.resources) + self.transitions


def undo(
    core: CloudCore, session: str | None, is_in_use: Callable[[Disk | Attachment], bool]
) -> Undone:
    """Undo the changes of a session, or of all sessions, except for what is in use."""
    result = Undone()
    with core as store:
        for attachment in _owned(store, store.attachments, session):
            if is_in_use(attachment):
                result.kept.append(attachment)
            else:
                core.wake_watchers(attachment)
                store.remove_attachment(attachment)
                result.resources.append(attachment)
        for disk in _owned(store, store.disks, session):
            if is_in_use(disk) or store.attachments_of(disk.id):
                result.kept.append(disk)
            else:
                store.disks.remove(disk.id)
                result.resources.append(disk)
        for interface in _owned(store, store.network_interfaces, session):
            store.network_interfaces.remove(interface.id)
            result.resources.append(interface)
        for position, item in _removed(store):
            identity = identity_of(item)
            if owner := store.sessions.owner_at(identity.kind, position):
                _give_up(store, owner, identity)
        result.resources += _restore_interfaces(store, session)
        result.transitions = _restore_transitions(store, session)
        _close(store, session)
    return result


def _owned(store: Store, table: Table[Any, Any], session: str | None) -> list[Any]:
    return [
        item
        for owned in _of(session, store.sessions.owned)
        if owned.kind == table.kind and (item := table.at(owned.position))
    ]


def _restore_interfaces(store: Store, session: str | None) -> list[NetworkInterface]:
    records, table, restored = store.sessions, store.network_interfaces, []
    for removal in _of(session, records.removals):
        if (interface := removal.interface_to_restore) is None:
            continue
        _forget_removal(store, removal.identity)
        id = interface.id
        is_back = table.get(id) == interface and not _owner_of(store, interface)
        if interface.instance in store.instances and not is_back:
            while id in table:  # Another interface has since been given the id.
                id += "-restored"
            table.add(replace(interface, id=id))
            restored.append(interface)
    return restored


def _restore_transitions(store: Store, session: str | None) -> int:
    """Undo each override. If a later one is still in force, its end restores the value instead."""
    overrides = store.sessions.overrides
    ended = _of(session, overrides)
    for override in reversed(ended):
        overrides.remove(override.number)
        same = (item for item in overrides if item.name == override.name)
        if later := next((item for item in same if item.number > override.number), None):
            overrides.put(later._replace(previous=override.previous))
        else:
            _set_transition(store, override.name, override.previous)
    return len(ended)


def _set_transition(store: Store, name: str, transition: Transition) -> None:
    transitions = replace(store.region.transitions, **{name: transition})
    store.region = replace(store.region, transitions=transitions)


def _close(store: Store, session: str | None) -> None:
    """Drop a session's records, except those of the resources that it had to leave."""
    records = store.sessions
    for start in _of(session, records.starts):
        records.starts.remove(start.session)
    for seen in _of(session, records.seen):
        records.seen.remove((seen.session, seen.identity))
    # After a cleanup of all sessions, a running test may still put back what it has removed.
    if session is not None:
        for removal in _of(session, records.removals):
            records.removals.remove(removal.identity)
    for owned in records.owned:
        if store.tables_by_kind[owned.kind].at(owned.position) is None:
            records.owned.remove((owned.kind, owned.position))

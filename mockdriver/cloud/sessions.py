"""Records what each session adds to the cloud, and undoes it.

A session is one test's use of a shared server. It owns the disks, attachments and network
interfaces that it adds, and `undo` removes nothing else. Putting a resource back is not adding it:
what was removed out of band while the session was open returns to its previous owner, if it had
one. So does what another open session has removed, and what the driver has removed if it existed
when an open session started.

The changes are recorded in the store, in the transaction that makes them, so the record survives a
restart exactly if the change does.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, cast

from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.errors import NetworkInterfaceNotFound
from mockdriver.cloud.operator import Operator
from mockdriver.cloud.resources import (
    Attachment,
    AttachmentState,
    Disk,
    NetworkInterface,
    SessionChange,
)
from mockdriver.cloud.store import Store
from mockdriver.cloud.tables import Table
from mockdriver.cloud.transitions import Transition

Resource = Disk | Attachment | NetworkInterface

_OPENED = "opened"
"""The kind of the record that marks where an open session starts."""


class SessionOperator(Operator):
    """An operator whose changes belong to a session. With the session "", it owns nothing."""

    def __init__(self, core: CloudCore, session: str) -> None:
        super().__init__(cast(CloudCore, _RecordingCore(core, session)))
        self._session = session

    def open(self) -> None:
        with self._core as store:
            _start_of(store, self._session)

    def override_transitions(self, **transitions: Transition) -> None:
        """Set transitions until the session ends."""
        with self._core as store:
            for name, transition in transitions.items():
                previous = getattr(store.region.transitions, name)
                _append(store, self._session, name, previous_transition=previous)
                _set_transition(store, name, transition)

    def remove_network_interfaces(
        self, instance: str, count: int = 1, id: str | None = None
    ) -> None:
        """Without `id`, remove the session's own interfaces first, and never another session's."""
        if id is not None or not self._session:
            super().remove_network_interfaces(instance, count, id)
            return
        with self._core as store:
            table = store.network_interfaces
            interfaces = store.interfaces_on(store.instances[instance].id)
            removable = [
                interface
                for owner in ("", self._session)
                for interface in interfaces
                if _owner_at(store, table, table.position(interface.id)) == owner
            ]
            if count > len(removable):
                raise NetworkInterfaceNotFound(instance, count, len(removable))
            for interface in removable[len(removable) - count :]:
                table.remove(interface.id)

    def _reserved_interface_ids(self, store: Store) -> set[str]:
        """Keep a generated id from putting back an interface that someone else has removed."""
        return {
            change.detached[0]
            for change in store.session_changes
            if change.kind == store.network_interfaces.kind
            and change.detached
            and change.session != self._session
        }


def owners_on(store: Store, instance: str) -> set[str]:
    """Return the sessions that own an attachment or a network interface of an instance."""
    devices: list[tuple[Table[Any, Any], Any]] = [
        (store.attachments, store.attachments_on),
        (store.network_interfaces, store.interfaces_on),
    ]
    return {
        _owner_at(store, table, position)
        for table, index in devices
        for position in index.by_position(instance)
    } - {""}


# ---------------------------------------------------------------------------------------- recording


class _RecordingCore:
    """Wraps a CloudCore, and adds the SessionChange records to each of its transactions."""

    def __init__(self, core: CloudCore, session: str) -> None:
        self._core, self._session = core, session

    def __getattr__(self, name: str) -> Any:
        return getattr(self._core, name)

    def __enter__(self) -> Store:
        return self._core.__enter__()

    def __exit__(self, *error: object) -> None:
        try:
            if self._session or self._core.store.session_changes:
                _record(self._core.store, self._session)
        finally:
            self._core.__exit__(*error)


def _record(store: Store, session: str) -> None:
    start = _start_of(store, session) if session else 0
    added = []
    for table, position, previous in store.undo_log():
        current = table.at(position)
        if isinstance(previous, Resource) and _is_removal(store, previous, current):
            _record_removal(store, session, table, position, previous)
        elif previous is None and isinstance(current, Resource):
            added.append((table.kind, position, _identity(current)))
    removals = {
        (change.kind, change.detached): change
        for order, change in store.session_changes.items()
        if change.detached and (change.session or order > start)
    }
    for kind, position, identity in added:
        owner = session
        if removal := removals.get((kind, identity)):
            owner = removal.previous_owner
            _forget(store, removal)
        if session and owner:
            store.session_changes.put(SessionChange(owner, kind, position))


def record_driver_removals(store: Store) -> None:
    """Record what this transaction of the cloud API has removed, if it is older than a session.

    The other removals are left out, because a killed test's session never ends.
    """
    if not store.session_changes:
        return
    for table, position, previous in store.undo_log():
        if not (
            isinstance(previous, Resource) and _is_removal(store, previous, table.at(position))
        ):
            continue
        starts = (change.last_positions.get(table.kind, 0) for change in store.session_changes)
        if any(position <= start for start in starts):
            _record_removal(store, "", table, position, previous)


def _is_removal(store: Store, previous: Resource, current: Resource | None) -> bool:
    """Count a slow detach when it starts, and its end only if a forced attach replaces it."""
    if _is_detaching(previous):
        return current is None and cast(Any, _identity(previous)) in store.attachments
    return current is None or _is_detaching(current)


def _is_detaching(item: Resource) -> bool:
    return isinstance(item, Attachment) and item.state is AttachmentState.DETACHING


def _record_removal(
    store: Store, session: str, table: Table[Any, Any], position: int, item: Resource
) -> None:
    owner = _owner_at(store, table, position)
    if session and owner == session:
        return
    change = SessionChange(
        session, table.kind, position, detached=_identity(item), previous_owner=owner
    )
    if isinstance(item, NetworkInterface) and item.instance in store.instances and not owner:
        change = replace(change, removed=item)
    if (table.kind, position) in store.session_changes:
        _forget(store, change)  # The new record must come last.
    store.session_changes.put(change)


def _identity(item: Resource) -> tuple[str, ...]:
    if isinstance(item, Disk):
        return (item.id,)
    return item.disk if isinstance(item, Attachment) else item.id, item.instance


def _start_of(store: Store, session: str) -> int:
    """Return the place of a session's start among the records. A reset can have removed it."""
    for order, change in store.session_changes.items():
        if (change.kind, change.session) == (_OPENED, session):
            return order
    positions = {table.kind: table.last_position for table in (store.disks, store.attachments)}
    return _append(store, session, _OPENED, last_positions=positions)


def _append(store: Store, session: str, kind: str, **fields: Any) -> int:
    order = store.session_changes.last_position + 1
    store.session_changes.put(SessionChange(session, kind, order, **fields))
    return order


def _owner_at(store: Store, table: Table[Any, Any], position: int) -> str:
    change = store.session_changes.get((table.kind, position))
    return change.owner if change else ""


def _forget(store: Store, change: SessionChange) -> None:
    store.session_changes.remove((change.kind, change.position))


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
        result.resources += _restore_interfaces(store, session)
        result.transitions = _restore_transitions(store, session)
        _close(store, session)
    return result


def _owned(store: Store, table: Table[Any, Any], session: str | None) -> list[Any]:
    changes = [change for change in store.session_changes if change.kind == table.kind]
    # Release 0.6.0 recorded an attachment that was put back as both detached and added.
    put_back = {(item.session, item.detached) for item in changes if not item.previous_owner}
    return [
        item
        for change in changes
        if change.owner and session in (None, change.owner) and (item := table.at(change.position))
        if (change.owner, _identity(item)) not in put_back
    ]


def _changes_of(store: Store, session: str | None) -> list[SessionChange]:
    changes = store.session_changes
    return [change for change in changes if change.session and session in (None, change.session)]


def _restore_interfaces(store: Store, session: str | None) -> list[NetworkInterface]:
    table, restored = store.network_interfaces, []
    for change in _changes_of(store, session):
        if (interface := change.removed) is None:
            continue
        _forget(store, change)
        id = interface.id
        is_back = table.get(id) == interface and not _owner_at(store, table, table.position(id))
        if interface.instance in store.instances and not is_back:
            while id in table:  # Another interface has since been given the id.
                id += "-restored"
            table.add(replace(interface, id=id))
            restored.append(interface)
    return restored


def _restore_transitions(store: Store, session: str | None) -> int:
    """Undo each override. If a later one is still in force, its end restores the value instead."""
    count = 0
    for change in reversed(_changes_of(store, session)):
        if (previous := change.previous_transition) is None:
            continue
        _forget(store, change)
        count += 1
        overrides = (item for item in store.session_changes if item.kind == change.kind)
        if later := next((item for item in overrides if item.position > change.position), None):
            store.session_changes.put(replace(later, previous_transition=previous))
        else:
            _set_transition(store, change.kind, previous)
    return count


def _set_transition(store: Store, name: str, transition: Transition) -> None:
    transitions = replace(store.region.transitions, **{name: transition})
    store.region = replace(store.region, transitions=transitions)


def _close(store: Store, session: str | None) -> None:
    """Drop the records that no open session needs."""
    for change in _changes_of(store, session):
        if change.kind == _OPENED:
            _forget(store, change)
        # After a cleanup of all sessions, a running test may still put back what it has removed.
        elif change.detached and session:
            store.session_changes.put(replace(change, session=""))
    follows_open_session = False
    for change in store.session_changes:
        follows_open_session |= change.kind == _OPENED
        table = store.tables_by_kind.get(change.kind)
        if table is None or table.at(change.position):
            continue
        is_removal = change.detached or change.removed
        if not (is_removal and (change.session or follows_open_session)):
            _forget(store, change)

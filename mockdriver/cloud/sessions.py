"""Records what each session adds to the cloud, and undoes it.

A session is one test's use of a shared server. Its changes are recorded in the store, in the
transaction that makes them, so the record survives a restart exactly if the change does.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, cast

from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.errors import NetworkInterfaceNotFound
from mockdriver.cloud.operator import Operator
from mockdriver.cloud.resources import Attachment, Disk, NetworkInterface, SessionChange
from mockdriver.cloud.store import Store


class SessionOperator(Operator):
    """An operator whose changes belong to a session."""

    def __init__(self, core: CloudCore, session: str) -> None:
        super().__init__(cast(CloudCore, _RecordingCore(core, session)))
        self._session = session

    def remove_network_interfaces(
        self, instance: str, count: int = 1, id: str | None = None
    ) -> None:
        """Without `id`, remove the session's own interfaces first, and never another session's."""
        if id is not None:
            super().remove_network_interfaces(instance, count, id)
            return
        with self._core as store:
            table = store.network_interfaces
            unowned, own = [], []
            for interface in store.interfaces_on(store.instances[instance].id):
                change = store.session_changes.get((table.kind, table.position(interface.id)))
                if change is None:
                    unowned.append(interface)
                elif change.session == self._session:
                    own.append(interface)
            removable = unowned + own
            if count > len(removable):
                raise NetworkInterfaceNotFound(instance, count, len(removable))
            for interface in removable[len(removable) - count :]:
                table.remove(interface.id)

    def detach(
        self, disk: str, instance: str, *, immediately: bool = False, force: bool = False
    ) -> Attachment | None:
        """Record a detach of someone else's attachment, so that the session can restore it."""
        with self._core as store:
            table, key = store.attachments, (disk, instance)
            if key in table and (table.kind, table.position(key)) not in store.session_changes:
                change = SessionChange(self._session, table.kind, table.position(key), detached=key)
                store.session_changes.put(change)
            return self._core.detach(disk, instance, immediately=immediately, force=force)


class _RecordingCore:
    """Wraps a CloudCore, and adds the SessionChange records to each of its transactions."""

    def __init__(self, core: CloudCore, session: str) -> None:
        self._core, self._session = core, session

    def __getattr__(self, name: str) -> Any:
        return getattr(self._core, name)

    def __enter__(self) -> Store:
        return self._core.__enter__()

    def __exit__(self, *error: object) -> None:
        store = self._core.store
        changes = store.session_changes
        for table, position, previous in store.undo_log():
            change = SessionChange(self._session, table.kind, position)
            if previous is None and table.type in (Disk, Attachment, NetworkInterface):
                changes.put(change)
            elif table.type is NetworkInterface and (table.kind, position) not in changes:
                changes.put(replace(change, removed=previous))
        self._core.__exit__(*error)


@dataclass
class Undone:
    count: int = 0
    """How many records were removed or restored."""
    removed_disks: list[str] = field(default_factory=list)
    kept_disks: list[str] = field(default_factory=list)
    """The added disks that are still in use. A later `undo` can remove them."""


def undo(
    core: CloudCore, session: str | None, is_in_use: Callable[[Disk | Attachment], bool]
) -> Undone:
    """Undo the changes of a session, or of all sessions, except for what is in use."""
    result = Undone()
    with core as store:
        changes = [item for item in store.session_changes if session in (None, item.session)]
        detached = {change.detached for change in changes}
        # In reverse order, an attachment comes before its disk.
        for change in reversed(changes):
            added = store.tables_by_kind[change.kind].at(change.position)
            if isinstance(added, NetworkInterface):
                store.network_interfaces.remove(added.id)
                result.count += 1
            elif isinstance(added, Attachment):
                if not is_in_use(added) and (added.disk, added.instance) not in detached:
                    core.wake_watchers(added)
                    store.remove_attachment(added)
                    result.count += 1
            elif isinstance(added, Disk):
                if is_in_use(added) or store.attachments_of(added.id):
                    result.kept_disks.append(added.id)
                    continue
                store.disks.remove(added.id)
                result.removed_disks.append(added.id)
            store.session_changes.remove((change.kind, change.position))
        interfaces = [change.removed for change in changes if change.removed]
        _restore(store, interfaces)
        result.count += len(interfaces) + len(result.removed_disks)
    return result


def _restore(store: Store, interfaces: Sequence[NetworkInterface]) -> None:
    for interface in interfaces:
        id = interface.id
        while id in store.network_interfaces:  # Another session has since used the ID.
            id += "-restored"
        if interface.instance in store.instances:
            store.network_interfaces.add(replace(interface, id=id))

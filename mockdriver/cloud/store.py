"""Stores the cloud's resources. The attach rules are in `attaching`, and locking in `CloudCore`.

Every change writes one record in one table, and is O(1) in the size of the state.

These invariants hold even after forced changes: an attachment's disk and instance exist; a disk has
at most one attachment per instance; a network interface's instance exists; ids are unique;
positions and attachment numbers are never reused. However, a resource can refer to a zone or a type
that has been removed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from heapq import heappop, heappush
from operator import attrgetter
from typing import Any, TypeVar
from weakref import proxy

from mockdriver.cloud import slots
from mockdriver.cloud.consistency import ExpiringLog, History
from mockdriver.cloud.descriptions import InstanceDescription
from mockdriver.cloud.errors import (
    DiskNotFound,
    DiskSnapshotNotFound,
    DiskTypeNotFound,
    InstanceNotFound,
    InstanceTypeNotFound,
    NotAttached,
    ZoneNotFound,
)
from mockdriver.cloud.ids import format_id
from mockdriver.cloud.quotas import Quota
from mockdriver.cloud.removed import Removed
from mockdriver.cloud.resources import (
    GIB,
    NO_TAGS,
    SOURCE_SNAPSHOT_TAG,
    SOURCE_VOLUME_TAG,
    Attachment,
    AttachmentState,
    Disk,
    DiskSnapshot,
    DiskType,
    Gib,
    Instance,
    InstanceType,
    NetworkInterface,
    Region,
    Tombstone,
    Zone,
    to_gib,
)
from mockdriver.cloud.session_records import SessionRecords
from mockdriver.cloud.tables import Groups, Sums, Table, Undo
from mockdriver.cloud.transitions import Pending

_Value = TypeVar("_Value")

_FILLER_PREFIX = "vol-filler-"
_FILLER_ID = re.compile(_FILLER_PREFIX + "([1-9][0-9]{0,17})")

Transitioning = Attachment | DiskSnapshot
"""A resource that can have a transition in progress."""


class Store:
    """All of the cloud's resources. `now_seconds` is the current time on the runtime's clock."""

    def __init__(self, region: Region | None = None) -> None:
        self.now_seconds = 0.0
        self.last_id = 0
        """The serial number of the most recently allocated id."""
        # If the tables' callbacks referred to `self`, a replaced store would stay in memory until
        # the next full garbage collection. A table must therefore not outlive its store.
        weak_self: Store = proxy(self)
        undo: list[Undo] = []
        self._undo = undo
        self._descriptions = _Cache[InstanceDescription](_instance_of)
        """Cached descriptions by instance id. Excludes instances with a transition in progress."""

        # There is only one region. Storing it in a table makes its changes transactional.
        self.quotas = _Quotas()
        self._regions = Table[str, Region](Region, lambda _: "", KeyError, undo, self.quotas)
        self._regions.put(region or Region())

        self.zones = Table[str, Zone](
            Zone,
            attrgetter("name"),
            lambda name: ZoneNotFound(name, [zone.name for zone in weak_self.zones]),
            undo,
        )
        self.instance_types = Table[str, InstanceType](
            InstanceType, attrgetter("name"), InstanceTypeNotFound, undo, self._descriptions
        )

        self.disk_types = Table[str, DiskType](DiskType, attrgetter("name"), DiskTypeNotFound, undo)

        now_and_lag_seconds = partial(Store._now_and_lag_seconds, weak_self)
        self._past_interfaces = History[NetworkInterface](now_and_lag_seconds)
        self._past_attachments = History[Attachment](now_and_lag_seconds)
        self.new_instances = ExpiringLog[None]()
        """The new instances that `new_instance_lag` still hides from the API."""
        self.recent_writes: Any = None
        """The driver's `RecentWrites`. It is stored here so that it survives a driver restart."""

        self._instance_totals = Sums[Instance](_instance_sums)
        self._topology_keys = _TopologyKeys()
        self.removed_instances = Removed[Instance]()
        self.instances = Table[str, Instance](
            Instance,
            attrgetter("id"),
            lambda key: InstanceNotFound([key]),
            undo,
            self._instance_totals,
            self._topology_keys,
            self.removed_instances,
            self._descriptions,
        )
        self.tombstones = Table[str, Tombstone](Tombstone, attrgetter("id"), KeyError, undo)

        self.interfaces_on = Groups[NetworkInterface](lambda item: (item.instance,))
        self.network_interfaces = Table[str, NetworkInterface](
            NetworkInterface,
            attrgetter("id"),
            KeyError,
            undo,
            self.interfaces_on,
            self._past_interfaces,
            self._descriptions,
        )

        self.attachments_of = Groups[Attachment](lambda item: (item.disk,))
        self._attached_types = Sums[Attachment](partial(Store._attachment_sums, weak_self))
        self._disk_totals = Sums[Disk](_disk_sums)
        self.disks_tagged = Groups[Disk](lambda item: item.tags.items())
        self.removed_disks = Removed[Disk]()
        self._fillers = _Fillers()
        self.disks = Table[str, Disk](
            Disk,
            attrgetter("id"),
            lambda key: DiskNotFound([key]),
            undo,
            self._disk_totals,
            self.disks_tagged,
            _TypeChanges(self._attached_types, self.attachments_of),
            self.removed_disks,
            self._fillers,
        )

        self.attachments_on = Groups[Attachment](lambda item: (item.instance,))
        self._boot_disks = Groups[Attachment](lambda item: (item.instance,) if item.boot else ())
        self.in_transition = Groups[Attachment](
            lambda item: (item.instance,) if item.pending else ()
        )
        self.stuck_on = Groups[Attachment](lambda item: (item.instance,) if item.is_stuck else ())
        self._due = _DueHeap()
        self.attachments = Table[tuple[str, str], Attachment](
            Attachment,
            attrgetter("disk", "instance"),
            partial(Store._not_attached, weak_self),
            undo,
            self.attachments_on,
            self.attachments_of,
            self._attached_types,
            self._past_attachments,
            self._boot_disks,
            self.in_transition,
            self.stuck_on,
            self._due,
            self._descriptions,
        )

        self.snapshots_tagged = Groups[DiskSnapshot](lambda item: item.tags.items())
        self.snapshots_mentioning = Groups[DiskSnapshot](
            lambda item: {item.disk, *item.tags.values()}
        )
        self._pending_snapshots = Groups[DiskSnapshot](
            lambda item: (item.disk,) if item.pending else ()
        )
        self.removed_snapshots = Removed[DiskSnapshot]()
        self.snapshots = Table[str, DiskSnapshot](
            DiskSnapshot,
            attrgetter("id"),
            DiskSnapshotNotFound,
            undo,
            self.snapshots_tagged,
            self.snapshots_mentioning,
            self.removed_snapshots,
            self._pending_snapshots,
            self._due,
        )
        self.sessions = SessionRecords(undo)
        self.tables_by_kind = {table.kind: table for table in self.tables}
        self.commit()

    # ---------------------------------------------------------------------------------- whole store

    @property
    def region(self) -> Region:
        return self._regions[""]

    @region.setter
    def region(self, region: Region) -> None:
        self._regions.put(region)

    @property
    def tables(self) -> tuple[Table[Any, Any], ...]:
        return (
            self._regions,
            self.zones,
            self.instance_types,
            self.disk_types,
            self.instances,
            self.tombstones,
            self.network_interfaces,
            self.disks,
            self.attachments,
            self.snapshots,
            *self.sessions.tables,
        )

    @property
    def has_changes(self) -> bool:
        return bool(self._undo)

    def changes(self) -> set[tuple[str, int]]:
        """Return the kind and position of each record written or removed since the last commit."""
        return {(table.kind, position) for table, position, _ in self._undo}

    def undo_log(self) -> list[Undo]:
        """Return the changes since the last commit, oldest first."""
        return list(self._undo)

    def commit(self) -> None:
        """Make all changes since the last commit permanent."""
        self._undo.clear()

    def rollback(self) -> None:
        """Undo all changes since the last commit."""
        for table, position, previous in reversed(self._undo):
            table.replace(position, previous)
        self._undo.clear()

    def copy(self) -> Store:
        """Return a shallow copy. The records are immutable, so both stores share them."""
        store = Store()
        store.last_id = self.last_id
        for table, other in zip(store.tables, self.tables, strict=True):
            table.copy_from(other)
        return store

    def continue_numbering_from(self, previous: Store) -> None:
        """Avoid reusing the positions and attachment numbers of the `previous` store."""
        for table, other in zip(self.tables, previous.tables, strict=True):
            table.last_position = max(table.last_position, other.last_position)

    def renumbered_after(self, previous: Store) -> Store:
        """Return a copy whose positions and attachment numbers follow those of `previous`."""
        store = Store()
        store.last_id = self.last_id
        store.continue_numbering_from(previous)
        for table, other in zip(store.tables, self.tables, strict=True):
            for record in other:
                if isinstance(record, Attachment):
                    record = replace(record, number=table.last_position + 1)  # noqa: PLW2901
                table.put(record)
        store.commit()
        return store

    # ------------------------------------------------------------------------------ zones and types

    def instances_in(self, zone: str) -> int:
        return self._instance_totals["zone", zone]

    def zone_users(self, zone: str) -> int:
        return self.instances_in(zone) + self._disk_totals["zone", zone]

    def available_gib(self, zone: str) -> Gib:
        return to_gib(self.available_bytes(zone))

    def available_bytes(self, zone: str) -> int:
        """Return a zone's free capacity, or 0 if a scenario has overcommitted it."""
        return max(0, self.region.capacity_gib * GIB - self._disk_totals["bytes", zone])

    def type_available_bytes(self, zone: str, name: str | None) -> int | None:
        """Return how many more bytes of a disk type fit in a zone, or None if it has no limit.

        Only the type's own limit is considered, and not the zone's.
        """
        type_ = self.disk_types.get(name or "")
        if type_ is None or type_.capacity_gib is None:
            return None
        return max(0, type_.capacity_gib * GIB - self._disk_totals["bytes", zone, name])

    def quota_left_bytes(self, name: str | None) -> int | None:
        """Return what is left of a disk type's quota for the region, or None if it has none."""
        type_ = self.disk_types.get(name or "")
        if type_ is None or type_.region_quota_gib is None:
            return None
        return max(0, type_.region_quota_gib * GIB - self._disk_totals["quota", name])

    def type_users(self, name: str) -> int:
        return self._instance_totals["type", name]

    def has_topology_key(self, key: str) -> bool:
        """Return whether any instance, instance type or disk type declares this topology key.

        `key` must be lowercase. The declared keys may be in any case.
        """
        return bool(self._topology_keys.totals[key]) or any(
            key in map(str.lower, type_.topology)
            for types in (self.instance_types, self.disk_types)
            for type_ in types
        )

    def type_of(self, instance: Instance) -> InstanceType:
        """Return the instance's type, or an unlimited type if it has none or it was removed."""
        if instance.type is None:
            return slots.UNTYPED
        return self.instance_types.get(instance.type) or slots.UNTYPED

    # ------------------------------------------------------------------------------------ instances

    def remove_instance(self, id: str) -> None:
        for attachment in self.attachments_on(id):
            self.remove_attachment(attachment)
        for interface in self.interfaces_on(id):
            self.network_interfaces.remove(interface.id)
        self.instances.remove(id)

    def is_visible(self, id: str) -> bool:
        """Return whether an instance exists and is old enough for the API to find it."""
        if self.region.new_instance_lag_seconds and self.new_instances.get(self.now_seconds, id):
            return False
        return id in self.instances

    def slot_users(self, instance: Instance) -> int:
        return slots.slot_users(
            self.type_of(instance),
            disks=self.attachments_on.size(instance.id),
            boot_disks=self._boot_disks.size(instance.id),
            network_interfaces=self.interfaces_on.size(instance.id),
        )

    def disk_type_users(self, instance: Instance, disk_type: str) -> int:
        """Return how many disks of a type use a slot of the instance."""
        boot_disks = self._attached_types[instance.id, disk_type, True]
        disks = boot_disks + self._attached_types[instance.id, disk_type, False]
        return slots.disks_using_slots(self.type_of(instance), disks=disks, boot_disks=boot_disks)

    def _attachment_sums(self, item: Attachment) -> Iterator[tuple[Hashable, int]]:
        if (disk := self.disks.get(item.disk)) and disk.type:
            yield (item.instance, disk.type, item.boot), 1

    def describe(self, instance: str) -> InstanceDescription:
        """Describe an instance. The result is cached until the instance or its devices change."""
        found = self._descriptions.get(instance)
        if found is None:
            found = InstanceDescription(
                self.instances[instance],
                tuple(self.interfaces_on(instance)),
                tuple(self.attachments_on(instance)),
            )
            if not self.in_transition.size(instance):
                self._descriptions[instance] = found
        return found

    def describe_stale(self, instance: str) -> InstanceDescription:
        """Describe an instance with its interfaces and attachments as of `read_lag_seconds` ago."""
        return InstanceDescription(
            self.instances[instance],
            self._past_interfaces.visible(instance, self.interfaces_on.by_position(instance)),
            self._past_attachments.visible(instance, self.attachments_on.by_position(instance)),
        )

    def catch_up(self, instance: str | None = None) -> None:
        """Stop the read lag from hiding past changes, for one instance or for the whole cloud."""
        if instance is None:
            self._past_interfaces.clear()
            self._past_attachments.clear()
            self.recent_writes = None
            return
        self._past_interfaces.expire(instance)
        self._past_attachments.expire(instance)
        if self.recent_writes is not None:
            self.recent_writes.forget(instance)

    def _now_and_lag_seconds(self) -> tuple[float, float]:
        return self.now_seconds, self.region.read_lag_seconds

    # ---------------------------------------------------------------------------------------- disks

    def next_id(self, kind: str, run_id: str, zones: Sequence[str] = ()) -> tuple[int, str]:
        """Return the next unused serial number and its id, without allocating them.

        `kind` is "vol" for a disk, "snap" for a snapshot, or "group".
        """
        region, number = self.region, self.last_id
        formats, zone = region.id_formats, zones[0] if zones else region.default_zone
        disk = formats.regional_disk if len(zones) > 1 and formats.regional_disk else formats.disk
        template = {"vol": disk, "snap": formats.snapshot}.get(kind, kind + "-{serial}")
        while True:
            number += 1
            id = format_id(template, f"{run_id}{number:08d}", region=region.region, zone=zone)
            if id not in self.disks and id not in self.snapshots and not self._is_mentioned(id):
                return number, id

    def _is_mentioned(self, id: str) -> bool:
        """Return whether a resource names `id` as its source or group, as in a loaded export."""
        return bool(
            self.snapshots_mentioning.size(id)
            or self.disks_tagged.size((SOURCE_SNAPSHOT_TAG, id))
            or self.disks_tagged.size((SOURCE_VOLUME_TAG, id))
        )

    def next_filler_id(self) -> str:
        """Return the unused id `vol-filler-<n>` with the lowest number."""
        while (id := f"{_FILLER_PREFIX}{self._fillers.first_unused}") in self.disks:
            self._fillers.first_unused += 1
        return id

    def change_disk(self, disk: Disk) -> None:
        self.disks.put(disk)
        for attachment in self.attachments_of(disk.id):
            if attachment.boot != disk.boot:
                self.attachments.put(replace(attachment, boot=disk.boot))

    # ---------------------------------------------------------------------------------- attachments

    def add_attachment(
        self, disk: Disk, instance: str, tags: Mapping[str, str], pending: Pending | None
    ) -> Attachment:
        """Create an attachment. The disk must not already be attached to the instance."""
        attachment = Attachment(
            number=self.attachments.last_position + 1,
            disk=disk.id,
            instance=instance,
            state=AttachmentState.ATTACHED if pending is None else AttachmentState.ATTACHING,
            tags=dict(tags) if tags else NO_TAGS,
            pending=pending,
            boot=disk.boot,
        )
        self.attachments.put(attachment)
        return attachment

    def _not_attached(self, key: tuple[str, str]) -> Exception:
        """Return a NotAttached error, or raise DiskNotFound or InstanceNotFound if one applies."""
        disk, instance = key
        return NotAttached(self.disks[disk].id, self.instances[instance].id)

    def remove_attachment(self, attachment: Attachment) -> None:
        self.attachments.remove((attachment.disk, attachment.instance))

    # ---------------------------------------------------------------------------------- transitions

    def all_in_transition(self) -> list[Transitioning]:
        groups: tuple[Groups[Any], ...] = (self.in_transition, self._pending_snapshots)
        return [item for group in groups for name in group for item in group(name)]

    def change_pending(self, item: Transitioning, pending: Pending | None) -> None:
        table: Table[Any, Any] = (
            self.snapshots if isinstance(item, DiskSnapshot) else self.attachments
        )
        table.put(replace(item, pending=pending))

    def due(self) -> list[Transitioning]:
        """Return the resources whose timed transitions are due, without duplicates."""
        if not self._due or self._due[0][0] > self.now_seconds:
            return []
        found = [
            (self.snapshots if is_snapshot else self.attachments).at(position)
            for position, is_snapshot in self._due.pop_due(self.now_seconds)
        ]
        return [item for item in found if item and item.pending and self._is_due(item.pending)]

    def _is_due(self, pending: Pending) -> bool:
        return pending.due_seconds is not None and pending.due_seconds <= self.now_seconds


class _Cache(dict[Any, _Value]):
    """A cache that is also a table index, so that each change evicts the affected entry.

    `key_of` maps a changed record to the key to evict, or to None to clear the whole cache.
    """

    def __init__(self, key_of: Callable[[Any], object]) -> None:
        super().__init__()
        self._key_of = key_of

    def replace(self, position: int, previous: Any, record: Any) -> None:
        name = self._key_of(previous if record is None else record)
        if name is None:
            self.clear()
        else:
            self.pop(name, None)

    def copy_from(self, other: object) -> None:
        self.clear()


class _TopologyKeys:
    """An index of the lowercase topology keys that instances declare.

    The instances of a scenario's `count` or template share one mapping. Its keys are counted once,
    for as long as any instance has it.
    """

    def __init__(self) -> None:
        self.totals = Sums[Instance](lambda item: ((key.lower(), 1) for key in item.topology))
        self._users = Sums[Instance](lambda item: ((id(item.topology), 1),))

    def replace(self, position: int, previous: Instance | None, record: Instance | None) -> None:
        if record is not None and not self._users[id(record.topology)]:
            self.totals.replace(position, None, record)
        self._users.replace(position, previous, record)
        if previous is not None and not self._users[id(previous.topology)]:
            self.totals.replace(position, previous, None)

    def copy_from(self, other: _TopologyKeys) -> None:
        self.totals.copy_from(other.totals)
        self._users.copy_from(other._users)


class _TypeChanges:
    """An index of disks that updates the totals of attached disk types when a type changes."""

    def __init__(self, totals: Sums[Attachment], attachments_of: Groups[Attachment]) -> None:
        self._totals = totals
        self._attachments_of = attachments_of

    def replace(self, position: int, previous: Disk | None, record: Disk | None) -> None:
        for disk, sign in ((previous, -1), (record, 1)):
            if disk is not None and disk.type:
                for item in self._attachments_of(disk.id):
                    self._totals.add((item.instance, disk.type, item.boot), sign)

    def copy_from(self, other: object) -> None:
        """Do nothing, because the totals are copied with the attachments."""


class _Fillers:
    """An index of disks. Every number below `first_unused` belongs to an existing filler disk."""

    def __init__(self) -> None:
        self.first_unused = 1

    def replace(self, position: int, previous: Disk | None, record: Disk | None) -> None:
        if record is None and previous is not None and (match := _FILLER_ID.fullmatch(previous.id)):
            self.first_unused = min(self.first_unused, int(match[1]))

    def copy_from(self, other: _Fillers) -> None:
        self.first_unused = other.first_unused


class _Quotas(dict[str, Quota]):
    """An index of the region's rate limits, which every API call reads."""

    def replace(self, position: int, previous: Region | None, record: Region | None) -> None:
        self.clear()
        self.update({} if record is None else record.quotas)

    def copy_from(self, other: _Quotas) -> None:
        self.clear()
        self.update(other)


class _DueHeap(list[tuple[float, int, bool]]):
    """An index of timed transitions: a min-heap of (due time, position, is a snapshot).

    Entries are not removed when a transition ends early, so they can be stale.
    """

    def replace(
        self, position: int, previous: Transitioning | None, record: Transitioning | None
    ) -> None:
        pending = None if record is None else record.pending
        if pending is not None and pending.due_seconds is not None:
            heappush(self, (pending.due_seconds, position, isinstance(record, DiskSnapshot)))

    def pop_due(self, now_seconds: float) -> set[tuple[int, bool]]:
        """Pop the entries that are due, and return their (position, is a snapshot) pairs."""
        found = set()
        while self and self[0][0] <= now_seconds:
            found.add(heappop(self)[1:])
        return found

    def copy_from(self, other: _DueHeap) -> None:
        self[:] = other


def _instance_sums(instance: Instance) -> Iterator[tuple[Hashable, int]]:
    yield ("zone", instance.zone), 1
    yield ("type", instance.type), 1


def _disk_sums(disk: Disk) -> Iterator[tuple[Hashable, int]]:
    for zone in disk.zones:
        yield ("zone", zone), 1
        yield ("bytes", zone), disk.size_bytes
        if disk.type is not None:
            yield ("bytes", zone, disk.type), disk.size_bytes
            yield ("quota", disk.type), disk.size_bytes


def _instance_of(record: Any) -> object:
    """Return the id of the instance that a record belongs to, or None for an instance type."""
    if isinstance(record, InstanceType):
        return None
    return record.id if isinstance(record, Instance) else record.instance

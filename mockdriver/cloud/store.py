"""The state of the cloud. No rules, no clock, no lock: the layers above bring them.

Every change is O(1) in the size of the state, and is one of a record in a table.

What always holds, whatever is forced: an attachment's disk and instance are there, and a disk is
attached to an instance once; an interface's instance is there; ids are given once; places and
attachment numbers are never given twice. A zone or a type may be missing although something is in
it or has it.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from heapq import heappop, heappush
from operator import attrgetter
from typing import Any, TypeVar

from mockdriver.cloud import slots
from mockdriver.cloud.consistency import ExpiringLog, History
from mockdriver.cloud.descriptions import DiskDescription, InstanceDescription, Page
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
from mockdriver.cloud.resources import (
    GIB,
    NO_TAGS,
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
    Zone,
    to_gib,
)
from mockdriver.cloud.tables import Groups, Sums, Table, Undo
from mockdriver.cloud.transitions import Pending

_Look = TypeVar("_Look")

Changing = Attachment | DiskSnapshot
"""What can have a transition under way."""


class Store:
    """All resources at one moment: `now_seconds` is on the runtime's clock."""

    def __init__(self, region: Region | None = None) -> None:
        self.now_seconds = 0.0
        self.last_id = 0
        """The number in the newest id that the cloud has given."""
        undo: list[Undo] = []
        self._undo = undo
        self.described = _Kept[InstanceDescription](_instance_of)
        """By id; only of instances without a transition under way."""
        self.disk_pages = _Kept[Page[DiskDescription]](lambda record: None)
        """By what was asked for; only of disks without a transition under way."""

        # There is one region. In a table it changes as everything else does.
        self.quotas = _Quotas()
        self._regions = Table[str, Region](Region, lambda _: "", KeyError, undo, self.quotas)
        self._regions.put(region or Region())

        self.zones = Table[str, Zone](
            Zone,
            attrgetter("name"),
            lambda name: ZoneNotFound(name, [zone.name for zone in self.zones]),
            undo,
        )
        self.instance_types = Table[str, InstanceType](
            InstanceType, attrgetter("name"), InstanceTypeNotFound, undo, self.described
        )

        self.disk_types = Table[str, DiskType](DiskType, attrgetter("name"), DiskTypeNotFound, undo)

        self._past_interfaces = History[NetworkInterface](self._now_and_lag_seconds)
        self._past_attachments = History[Attachment](self._now_and_lag_seconds)
        self.recent_writes = ExpiringLog[tuple[str, Attachment | None]]()
        """Storage for the driver's record of its own writes. The cloud never reads it."""

        self._of_instances = Sums[Instance](_instance_sums)
        self.instances = Table[str, Instance](
            Instance,
            attrgetter("id"),
            lambda key: InstanceNotFound([key]),
            undo,
            self._of_instances,
            self.described,
        )

        self.interfaces_on = Groups[NetworkInterface](lambda item: (item.instance,))
        self.network_interfaces = Table[str, NetworkInterface](
            NetworkInterface,
            attrgetter("id"),
            KeyError,
            undo,
            self.interfaces_on,
            self._past_interfaces,
            self.described,
        )

        self._of_disks = Sums[Disk](_disk_sums)
        self.disks_tagged = Groups[Disk](lambda item: item.tags.items())
        self.disks = Table[str, Disk](
            Disk,
            attrgetter("id"),
            lambda key: DiskNotFound([key]),
            undo,
            self._of_disks,
            self.disks_tagged,
            self.disk_pages,
        )

        self.attachments_on = Groups[Attachment](lambda item: (item.instance,))
        self.attachments_of = Groups[Attachment](lambda item: (item.disk,))
        self._boot_disks = Groups[Attachment](lambda item: (item.instance,) if item.boot else ())
        self.under_way = Groups[Attachment](lambda item: (item.instance,) if item.pending else ())
        self._due = _Due()
        self.attachments = Table[tuple[str, str], Attachment](
            Attachment,
            attrgetter("disk", "instance"),
            self._not_attached,
            undo,
            self.attachments_on,
            self.attachments_of,
            self._past_attachments,
            self._boot_disks,
            self.under_way,
            self._due,
            self.described,
            self.disk_pages,
        )

        self.snapshots_tagged = Groups[DiskSnapshot](lambda item: item.tags.items())
        self._unready = Groups[DiskSnapshot](lambda item: (item.disk,) if item.pending else ())
        self.snapshots = Table[str, DiskSnapshot](
            DiskSnapshot,
            attrgetter("id"),
            DiskSnapshotNotFound,
            undo,
            self.snapshots_tagged,
            self._unready,
            self._due,
        )
        self.keep()

    # --------------------------------------------------------------------------------- all at once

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
            self.network_interfaces,
            self.disks,
            self.attachments,
            self.snapshots,
        )

    def changes(self) -> set[tuple[str, int]]:
        """Return kind and place of each record that has come, gone or changed since `keep`."""
        return {(table.kind, place) for table, place, _ in self._undo}

    def keep(self) -> None:
        """Let what was done since the last time be for good."""
        self._undo.clear()

    def undo(self) -> None:
        """Take back what was done since the last `keep`."""
        for table, place, former in reversed(self._undo):
            table.replace(place, former)
        self._undo.clear()

    def copy(self) -> Store:
        """Return a store that holds the same. It costs copies of dicts, not of what is in them."""
        store = Store()
        store.last_id = self.last_id
        for table, other in zip(store.tables, self.tables, strict=True):
            table.take(other)
        return store

    def continue_numbering_from(self, former: Store) -> None:
        """Give no number and no place again that a store had that was here before."""
        for table, other in zip(self.tables, former.tables, strict=True):
            table.last_place = max(table.last_place, other.last_place)

    def renumbered_after(self, former: Store) -> Store:
        """Return a store with the same records, none of them with a number or place of `former`."""
        store = Store()
        store.last_id = self.last_id
        store.continue_numbering_from(former)
        for table, other in zip(store.tables, self.tables, strict=True):
            for record in other:
                if isinstance(record, Attachment):
                    record = replace(record, number=table.last_place + 1)  # noqa: PLW2901
                table.put(record)
        store.keep()
        return store

    # ------------------------------------------------------------------------------ zones and types

    def zone_users(self, zone: str) -> int:
        return self._of_instances["zone", zone] + self._of_disks["zone", zone]

    def available_gib(self, zone: str) -> Gib:
        return to_gib(self.available_bytes(zone))

    def available_bytes(self, zone: str) -> int:
        """Return the room that is left in a zone. What a scenario puts there may exceed it."""
        return max(0, self.region.capacity_gib * GIB - self._of_disks["bytes", zone])

    def type_users(self, name: str) -> int:
        return self._of_instances["type", name]

    def has_topology_key(self, key: str) -> bool:
        """Return whether an instance or a type declares an extra topology key (in lowercase)."""
        return bool(self._of_instances["topology", key]) or any(
            key in map(str.lower, type_.topology)
            for types in (self.instance_types, self.disk_types)
            for type_ in types
        )

    def type_of(self, instance: Instance) -> InstanceType:
        """Return the instance's type; one without limit where it has none, or one that has gone."""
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

    def slot_users(self, instance: Instance) -> int:
        return slots.slot_users(
            self.type_of(instance),
            disks=self.attachments_on.size(instance.id),
            boot_disks=self._boot_disks.size(instance.id),
            network_interfaces=self.interfaces_on.size(instance.id),
        )

    def describe(self, instance: str) -> InstanceDescription:
        """Return an instance with what is on it: the same object until something of it changes."""
        found = self.described.get(instance)
        if found is None:
            found = InstanceDescription(
                self.instances[instance],
                tuple(self.interfaces_on(instance)),
                tuple(self.attachments_on(instance)),
            )
            if not self.under_way.size(instance):
                self.described[instance] = found
        return found

    def describe_stale(self, instance: str) -> InstanceDescription:
        """Describe an instance with the interfaces and attachments it had one read lag ago."""
        return InstanceDescription(
            self.instances[instance],
            self._past_interfaces.visible(instance, self.interfaces_on.by_place(instance)),
            self._past_attachments.visible(instance, self.attachments_on.by_place(instance)),
        )

    def catch_up(self, instance: str | None = None) -> None:
        """Make all past changes visible, for one instance or for the whole cloud."""
        for log in (self._past_interfaces, self._past_attachments, self.recent_writes):
            if instance is None:
                log.clear()
            else:
                log.expire(instance)

    def _now_and_lag_seconds(self) -> tuple[float, float]:
        return self.now_seconds, self.region.read_lag_seconds

    # ---------------------------------------------------------------------------------------- disks

    def next_id(self, kind: str, run_id: str, zones: Sequence[str] = ()) -> tuple[int, str]:
        """Return the number and id of the next disk ("vol"), snapshot ("snap") or "group"."""
        region, number = self.region, self.last_id
        formats, zone = region.id_formats, zones[0] if zones else region.default_zone
        disk = formats.regional_disk if len(zones) > 1 and formats.regional_disk else formats.disk
        template = {"vol": disk, "snap": formats.snapshot}.get(kind, kind + "-{serial}")
        while True:
            number += 1
            id = format_id(template, f"{run_id}{number:08d}", region=region.region, zone=zone)
            if id not in self.disks and id not in self.snapshots:
                return number, id

    def change_disk(self, disk: Disk) -> None:
        self.disks.put(disk)
        for attachment in self.attachments_of(disk.id):
            if attachment.boot != disk.boot:
                self.attachments.put(replace(attachment, boot=disk.boot))

    # ---------------------------------------------------------------------------------- attachments

    def add_attachment(
        self, disk: Disk, instance: str, tags: Mapping[str, str], pending: Pending | None
    ) -> Attachment:
        """Attach a disk that is not attached to the instance."""
        attachment = Attachment(
            number=self.attachments.last_place + 1,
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
        """Return why there is no attachment; raises DiskNotFound, InstanceNotFound."""
        disk, instance = key
        return NotAttached(self.disks[disk].id, self.instances[instance].id)

    def remove_attachment(self, attachment: Attachment) -> None:
        self.attachments.remove((attachment.disk, attachment.instance))

    # ---------------------------------------------------------------------------------- transitions

    def all_under_way(self) -> list[Changing]:
        groups: tuple[Groups[Any], ...] = (self.under_way, self._unready)
        return [item for group in groups for name in group for item in group(name)]

    def change_pending(self, item: Changing, pending: Pending | None) -> None:
        table: Table[Any, Any] = (
            self.snapshots if isinstance(item, DiskSnapshot) else self.attachments
        )
        table.put(replace(item, pending=pending))

    def due(self) -> list[Changing]:
        """Return what has a transition that is over by now, each once."""
        if not self._due or self._due[0][0] > self.now_seconds:
            return []
        found = [
            (self.snapshots if is_snapshot else self.attachments).at(place)
            for place, is_snapshot in self._due.until(self.now_seconds)
        ]
        return [item for item in found if item and item.pending and self._is_over(item.pending)]

    def _is_over(self, pending: Pending) -> bool:
        return pending.due_seconds is not None and pending.due_seconds <= self.now_seconds


class _Kept(dict[Any, _Look]):
    """Looks at the state that are kept until something changes: `about` names the one that it ends.

    None stands for all of them.
    """

    def __init__(self, about: Callable[[Any], object]) -> None:
        super().__init__()
        self._about = about

    def replace(self, place: int, former: Any, record: Any) -> None:
        name = self._about(former if record is None else record)
        if name is None:
            self.clear()
        else:
            self.pop(name, None)

    def take(self, other: object) -> None:
        self.clear()


class _Quotas(dict[str, Quota]):
    """The quotas of the region: each call of an API looks at them."""

    def replace(self, place: int, former: Region | None, record: Region | None) -> None:
        self.clear()
        self.update({} if record is None else record.quotas)

    def take(self, other: _Quotas) -> None:
        self.clear()
        self.update(other)


class _Due(list[tuple[float, int, bool]]):
    """An index that knows which transition the clock ends next: a heap of moments.

    With each comes the place of what changes, and whether that is a snapshot. Of what changes
    otherwise, moments stay that mean nothing any more.
    """

    def replace(self, place: int, former: Changing | None, record: Changing | None) -> None:
        pending = None if record is None else record.pending
        if pending is not None and pending.due_seconds is not None:
            heappush(self, (pending.due_seconds, place, isinstance(record, DiskSnapshot)))

    def until(self, now_seconds: float) -> set[tuple[int, bool]]:
        """Return the places whose moments have come, and forget these."""
        found = set()
        while self and self[0][0] <= now_seconds:
            found.add(heappop(self)[1:])
        return found

    def take(self, other: _Due) -> None:
        self[:] = other


def _instance_sums(instance: Instance) -> Iterator[tuple[Hashable, int]]:
    yield ("zone", instance.zone), 1
    yield ("type", instance.type), 1
    for key in instance.topology:
        yield ("topology", key.lower()), 1


def _disk_sums(disk: Disk) -> Iterator[tuple[Hashable, int]]:
    for zone in disk.zones:
        yield ("zone", zone), 1
        yield ("bytes", zone), disk.size_bytes


def _instance_of(record: Any) -> object:
    """Return the id of the instance that a record is about; None for a type of instances."""
    if isinstance(record, InstanceType):
        return None
    return record.id if isinstance(record, Instance) else record.instance

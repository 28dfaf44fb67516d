"""The cloud API that a storage driver calls.

Each operation applies the API's rate limit, which may raise Throttled, then waits for its latency,
and then runs atomically. A describe call counts as a read of every attachment that it returns,
which matters for transitions that end after a number of reads.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from math import inf
from typing import Any, TypeVar

from mockdriver.cloud import attaching
from mockdriver.cloud.attaching import Precondition, TagRule
from mockdriver.cloud.call_context import CallContext
from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.descriptions import DiskDescription, InstanceDescription, Page
from mockdriver.cloud.errors import (
    AlreadyAttached,
    CloneElsewhere,
    DiskInUse,
    DiskNotFound,
    DiskSizeNotAllowed,
    DiskSnapshotElsewhere,
    DiskSnapshotNotReady,
    DiskTypeLimitExceeded,
    InstanceBusy,
    InstanceNotFound,
    SlotsExhausted,
    Throttled,
    TooManyIds,
    TransitionUnderWay,
)
from mockdriver.cloud.quotas import UNLIMITED, BucketKey, Meter, Quota
from mockdriver.cloud.resources import (
    NO_TAGS,
    Attachment,
    AttachmentState,
    Disk,
    DiskSnapshot,
    Gib,
    InstanceType,
    Zone,
    to_gib,
)
from mockdriver.cloud.sessions import record_driver_removals
from mockdriver.cloud.store import Store
from mockdriver.cloud.tables import Table

_Item = TypeVar("_Item")

API_NAMES = (
    "describe_instances",
    "describe_types",
    "describe_disks",
    "attach",
    "detach",
    "create_disk",
    "delete_disk",
    "modify_disk",
    "create_snapshot",
    "delete_snapshot",
    "describe_snapshots",
)
"""The APIs that a quota can be set for."""

MUTATING_APIS = frozenset(name for name in API_NAMES if not name.startswith("describe_"))

QUOTA_SCOPES = {
    "max_ids": tuple(name for name in API_NAMES if name not in MUTATING_APIS),
    "per_instance": ("attach", "detach"),
    "per_disk": ("attach", "detach", "delete_disk", "modify_disk", "create_snapshot"),
}
"""The fields of a quota that only some APIs use, with those APIs."""

MIN_DISK_GIB = 1
MAX_DISK_GIB = 65_536


@dataclass(slots=True)
class ClientToken:
    """Identifies one mutation across retries, like the ClientToken parameter of EC2.

    The cloud records the outcome on the token itself, so there is no table of tokens to expire.
    """

    committed: bool = False
    response: Any = None


class CloudApi:
    def __init__(self, core: CloudCore) -> None:
        self._core = core
        self._meters = {name: Meter(name) for name in API_NAMES}

    def set_quota(self, name: str, quota: Quota) -> None:
        """Replace an API's quota and refill its token bucket."""
        with self._core as store:
            quotas = {**store.region.quotas, name: quota}
            if quota == UNLIMITED:
                del quotas[name]
            store.region = replace(store.region, quotas=quotas)
            self._meters[name].tokens = inf
            self._meters[name].buckets.clear()

    def quota(self, name: str) -> Quota:
        return self._core.store.quotas.get(name, UNLIMITED)

    def meters(self) -> list[Meter]:
        """Return a copy of each API's counters."""
        with self._core.lock:
            return [replace(meter, buckets={}) for meter in self._meters.values()]

    def state(self) -> list[Meter]:
        """Return a copy of each API's counters and buckets. The caller must hold the lock."""
        return [meter.copy() for meter in self._meters.values()]

    def restore(self, state: list[Meter], later_seconds: float) -> None:
        """Restore counters that `state` returned. The caller must already hold the lock.

        `later_seconds` is the time since they were saved. Token buckets do not refill for that
        time.
        """
        for saved in state:
            self._meters[saved.name] = saved.copy(later_seconds)

    def once(
        self, token: ClientToken, name: str, mutate: Callable[[], _Item], caller: CallContext
    ) -> _Item:
        """Run `mutate`, a call of the API `name`, unless `token` shows that it is done.

        If a call with this token has already succeeded, return its recorded response instead. Such
        a replay is still subject to the API's rate limit and delay.
        """
        if token.committed:
            self._begin_call(name, caller)
        else:
            try:
                token.response, token.committed = mutate(), True
            except (InstanceBusy, TransitionUnderWay) as error:
                self._count_as_read(error)
                raise
        response: _Item = token.response
        return response

    def _count_as_read(self, error: InstanceBusy | TransitionUnderWay) -> None:
        """Count an error as a read of the attachment that caused it.

        After a timeout nobody polls that attachment, so it could otherwise block retries forever.
        """
        cause = error if isinstance(error, InstanceBusy) else error.attachment
        with self._core as store:
            if attachment := store.attachments.get((cause.disk, cause.instance)):
                self._core.read(attachment)

    def count_call(self, name: str) -> None:
        """Count a call that a fault intercepted before it reached the cloud."""
        with self._core.lock:
            self._meters[name].calls += 1

    def describe_instance(self, id: str, caller: CallContext) -> InstanceDescription:
        with self._begin_call("describe_instances", caller, 1) as store:
            if not store.is_visible(id):
                raise InstanceNotFound([id])
            return self._describe_instance(store, id)

    def describe_instances(
        self, ids: Sequence[str], caller: CallContext
    ) -> list[InstanceDescription]:
        """Describe instances, in the order of `ids`.

        One unknown id fails the whole batch with InstanceNotFound, as in EC2. The description of an
        unchanged instance is cached, so the same object is returned.
        """
        with self._begin_call("describe_instances", caller, len(ids)) as store:
            unknown = [id for id in ids if not store.is_visible(id)]
            if unknown:
                raise InstanceNotFound(unknown)
            # A call counts as one read of an instance, even if it repeats the id.
            described = {id: self._describe_instance(store, id) for id in dict.fromkeys(ids)}
            return [described[id] for id in ids]

    def describe_types(self, names: Sequence[str], caller: CallContext) -> list[InstanceType]:
        """Describe instance types, in the order of `names`. Raises InstanceTypeNotFound."""
        with self._begin_call("describe_types", caller, len(names)) as store:
            return [store.instance_types[name] for name in names]

    def describe_disks(self, ids: Sequence[str], caller: CallContext) -> list[DiskDescription]:
        """Describe disks, in the order of `ids`. Raises DiskNotFound if any id is unknown."""
        with self._begin_call("describe_disks", caller, len(ids)) as store:
            unknown = [id for id in ids if id not in store.disks]
            if unknown:
                raise DiskNotFound(unknown)
            described = {id: self._describe_disk(store, id) for id in dict.fromkeys(ids)}
            return [described[id] for id in ids]

    def describe_type(self, name: str, caller: CallContext) -> InstanceType:
        return self.describe_types([name], caller)[0]

    def describe_disk(self, id: str, caller: CallContext) -> DiskDescription:
        return self.describe_disks([id], caller)[0]

    def find_disks(self, tag: str, value: str, caller: CallContext) -> list[DiskDescription]:
        """Describe the disks that have a tag. This counts as a describe_disks call."""
        with self._begin_call("describe_disks", caller) as store:
            return [
                self._describe_disk(store, disk.id) for disk in store.disks_tagged((tag, value))
            ]

    def list_disks(
        self, after: int, limit: int, caller: CallContext, *, unhealthy: bool = False
    ) -> Page[DiskDescription]:
        """Describe up to `limit` disks after position `after`, in creation order.

        Boot disks are omitted. With `unhealthy`, healthy disks are omitted too. Each page
        counts as a describe_disks call.
        """
        with self._begin_call("describe_disks", caller) as store:
            remaining = (
                item
                for item in store.disks.after(after)
                if not item[1].boot and (item[1].health or not unhealthy)
            )
            found = _page(remaining, limit)
            disks = [(item, self._describe_disk(store, disk.id)) for item, disk in found.items]
            return Page(tuple(disks), found.more)

    def attach(
        self,
        disk: str,
        instance: str,
        caller: CallContext,
        *,
        precondition: Precondition | None = None,
        tags: Mapping[str, str] = NO_TAGS,
        any_zone: bool = False,
        replaces_tags: TagRule | None = None,
    ) -> Attachment:
        """Attach a disk, or return its existing attachment to this instance.

        If the existing attachment has none of the keys in `tags`, it was made out of band. The
        caller then takes ownership of it by adding the tags, unless `precondition` raises. Any
        other existing attachment keeps its tags, unless `replaces_tags` returns true.

        Raises InstanceBusy, or one of the errors that `attaching.attach` lists, except
        AlreadyAttached.
        """
        with self._begin_call("attach", caller, instance=instance, disks=[disk]) as store:
            if disk in store.disks and (disk, instance) not in store.attachments:
                if not store.is_visible(instance):
                    raise InstanceNotFound([instance])
                attaching.check_idle(store, instance)
            transition = store.region.transitions.attach
            try:
                attachment = attaching.attach(
                    store,
                    disk,
                    instance,
                    precondition=precondition,
                    tags=tags,
                    transition=transition,
                    any_zone=any_zone,
                )
            except (SlotsExhausted, DiskTypeLimitExceeded):
                if not store.region.stuck_attach_timeout_seconds:
                    raise
                attachment = attaching.attach_stuck(store, disk, instance, tags)
            except AlreadyAttached as existing:
                attachment = existing.attachment
                if tags and not attachment.tags.keys() & tags.keys():
                    attachment = attaching.adopt(store, attachment, tags, precondition)
                elif replaces_tags and replaces_tags(
                    store.disks[disk],
                    attachment,
                    attaching.other_attachments(store, disk, instance),
                ):
                    attachment = attaching.adopt(store, attachment, tags)
            if attachment.pending is not None:
                # The caller will wait for the attach. If the server has too many blocked calls,
                # this raises and the attach is rolled back.
                caller.reserve()
            return attachment

    def detach(self, disk: str, instance: str, caller: CallContext) -> Attachment | None:
        """Start detaching a disk. Returns the attachment, or None if the detach has finished."""
        with self._begin_call("detach", caller, instance=instance, disks=[disk]) as store:
            existing = store.attachments.get((disk, instance))
            if existing and existing.state is not AttachmentState.DETACHING and not existing.boot:
                attaching.check_idle(store, instance)
            detaching = self._core.detach(disk, instance)
            if detaching is not None:
                # The caller will wait for the detach. If the server has too many blocked calls,
                # this raises and the detach is rolled back.
                caller.reserve()
            record_driver_removals(store)
            return detaching

    def create_disk(
        self,
        zone: str,
        size_gib: Gib,
        caller: CallContext,
        *,
        max_attachments: int = 1,
        tags: Mapping[str, str] = NO_TAGS,
        source: Disk | DiskSnapshot | None = None,
        id: str | None = None,
        type: str | None = None,
        replica_zones: Sequence[str] = (),
        any_zone: bool = False,
        new_zones: Sequence[str] = (),
    ) -> Disk:
        """Create a disk, either empty or as a copy of `source`. `id` defaults to a new id.

        `new_zones` are added to the region together with the disk.

        Raises ZoneNotFound, ZoneFull or DiskSizeNotAllowed. An unusable source raises DiskNotFound,
        DiskSnapshotNotFound or DiskSnapshotNotReady. A source that is not available in the new
        disk's zone raises DiskSnapshotElsewhere or CloneElsewhere, unless `any_zone` is set.
        """
        with self._begin_call("create_disk", caller) as store:
            zones, smallest_gib = (zone, *replica_zones), to_gib(1)
            if source is not None:
                smallest_gib = _require_usable_source(
                    store, source, () if any_zone else zones
                ).size_gib
            if not smallest_gib <= size_gib <= MAX_DISK_GIB:
                raise DiskSizeNotAllowed(size_gib, smallest_gib, MAX_DISK_GIB)
            for name in new_zones:
                store.zones.put(Zone(name))
            for name in zones:
                store.zones[name]
            disk = Disk(
                id or "",
                zone,
                size_gib,
                max_attachments=max_attachments,
                tags=dict(tags),
                type=type and store.disk_types[type].name,
                replica_zones=tuple(replica_zones),
            )
            self._core.check_capacity(disk)  # A rejected disk must not use up an id.
            disk = replace(disk, id=id or self._core.fresh_id("vol", zones))
            store.disks.add(disk)
            return disk

    def delete_disk(self, id: str, caller: CallContext) -> None:
        """Delete a disk; raises DiskNotFound, and DiskInUse while it is attached."""
        with self._begin_call("delete_disk", caller, disks=[id]) as store:
            disk = store.disks[id]
            instances = [item.instance for item in store.attachments_of(id)]
            if instances:
                raise DiskInUse(id, instances)
            store.disks.remove(disk.id)
            record_driver_removals(store)

    def modify_disk(
        self,
        id: str,
        caller: CallContext,
        *,
        size_gib: Gib = 0,
        tags: Mapping[str, str] = NO_TAGS,
        type: str | None = None,
        replica_zones: Sequence[str] = (),
    ) -> Disk:
        """Grow a disk to at least `size_gib`, add tags and replicas, and set its type, atomically.

        The disk may be attached. Raises DiskNotFound, DiskSizeNotAllowed or ZoneFull. Changing the
        type can also raise DiskTypeNotFound, DiskTypeNotSupported or DiskTypeLimitExceeded.
        """
        with self._begin_call("modify_disk", caller, disks=[id]) as store:
            previous = store.disks[id]
            size_gib = max(size_gib, previous.size_gib)
            if size_gib > max(previous.size_gib, MAX_DISK_GIB):
                raise DiskSizeNotAllowed(size_gib, previous.size_gib, MAX_DISK_GIB)
            disk = replace(
                previous,
                size_gib=size_gib,
                tags={**previous.tags, **tags},
                type=store.disk_types[type].name if type else previous.type,
                replica_zones=(*previous.replica_zones, *replica_zones),
            )
            for attachment in store.attachments_of(id) if disk.type != previous.type else ():
                attaching.check_disk_type(store, store.instances[attachment.instance], disk)
            self._core.check_capacity(disk, previous)
            store.disks.put(disk)
            return disk

    # ------------------------------------------------------------------------------------ snapshots

    def create_snapshots(
        self,
        disks: list[str],
        caller: CallContext,
        *,
        ids: Sequence[str],
        zones: Sequence[str] = (),
        tags: Mapping[str, str] = NO_TAGS,
    ) -> list[DiskSnapshot]:
        """Snapshot `disks` atomically. `ids` has one snapshot id per disk. Raises DiskNotFound."""
        with self._begin_call("create_snapshot", caller, disks=disks):
            return [
                self._core.take_snapshot(id, disk, zones=tuple(zones), tags=dict(tags))
                for id, disk in zip(ids, disks, strict=True)
            ]

    def delete_snapshots(self, ids: list[str], caller: CallContext) -> None:
        """Delete snapshots atomically. Raises DiskSnapshotNotFound or DiskSnapshotInUse."""
        with self._begin_call("delete_snapshot", caller):
            for id in ids:
                self._core.remove_snapshot(id)

    def describe_snapshot(self, id: str, caller: CallContext) -> DiskSnapshot:
        with self._begin_call("describe_snapshots", caller) as store:
            return _count_reads(store, [store.snapshots[id]])[0]

    def find_snapshots(self, tag: str, value: str, caller: CallContext) -> list[DiskSnapshot]:
        """Describe the snapshots that carry a tag, oldest first."""
        with self._begin_call("describe_snapshots", caller) as store:
            return _count_reads(store, store.snapshots_tagged((tag, value)))

    def list_snapshots(
        self, after: int, limit: int, caller: CallContext, *, id: str = "", disk: str = ""
    ) -> Page[DiskSnapshot]:
        """Describe up to `limit` snapshots after position `after`, filtered by `id` and `disk`."""
        with self._begin_call("describe_snapshots", caller) as store:
            table = store.snapshots
            remaining = table.after(after)
            if id:
                remaining = iter([(table.position(id), table[id])] if id in table else [])
            page = _page((item for item in remaining if disk in ("", item[1].disk)), limit)
            _count_reads(store, [snapshot for _, snapshot in page.items])
            return page

    def _begin_call(
        self,
        name: str,
        caller: CallContext,
        ids: int = 0,
        instance: str = "",
        disks: Sequence[str] = (),
    ) -> CloudCore:
        """Apply an API's rate limit and latency, and return the core for the caller to lock.

        `ids` is the number of ids in the request. `instance` and `disks` select the token buckets
        if the rate limit is per instance or per disk. Raises Throttled, TooManyIds or CallerGone.
        """
        core, meter = self._core, self._meters[name]
        with core.lock:
            meter.calls += 1
            if (quota := self.quota(name)) is UNLIMITED:
                return core
            now = core.runtime.now()
            if meter.buckets:
                _drop_stale_buckets(core.store, meter)
            if not meter.take(quota, now, _bucket_keys(core.store, quota, instance, disks)):
                meter.throttled += 1
                raise Throttled(name)
        if quota.max_ids is not None and ids > quota.max_ids:
            raise TooManyIds(name, ids, quota.max_ids)
        if quota.delay_seconds > 0 and (seconds := caller.remaining_latency(quota.delay_seconds)):
            # As in a real cloud, an accepted mutation completes even if its caller times out.
            wait = caller.work_until if name in MUTATING_APIS else caller.sleep_until
            wait(now + seconds)
        return core

    def _describe_instance(self, store: Store, id: str) -> InstanceDescription:
        has_read_lag = store.region.read_lag_seconds > 0
        description = store.describe_stale(id) if has_read_lag else store.describe(id)
        for attachment in store.in_transition(id):
            self._core.read(attachment)
        return description

    def _describe_disk(self, store: Store, id: str) -> DiskDescription:
        description = DiskDescription(store.disks[id], tuple(store.attachments_of(id)))
        for attachment in description.attachments:
            self._core.read(attachment)
        return description


def _bucket_keys(
    store: Store, quota: Quota, instance: str, disks: Sequence[str]
) -> list[BucketKey]:
    """Return the separate buckets that a call uses. A resource that does not exist has none."""
    keys = []
    if quota.per_instance and instance in store.instances:
        keys.append(("instance", store.instances.position(instance)))
    if quota.per_disk:
        existing = (id for id in dict.fromkeys(disks) if id in store.disks)
        keys += [("disk", store.disks.position(id)) for id in existing]
    return keys


def _drop_stale_buckets(store: Store, meter: Meter) -> None:
    """Drop the buckets of deleted resources, once they are at least half of all buckets."""
    if len(meter.buckets) > 2 * (len(store.instances) + len(store.disks)):
        tables: dict[str, Table[str, Any]] = {"instance": store.instances, "disk": store.disks}
        meter.keep_buckets(lambda key: tables[key[0]].at(key[1]) is not None)


def _page(remaining: Iterator[tuple[int, _Item]], limit: int) -> Page[_Item]:
    found = tuple(islice(remaining, limit + 1))  # The extra item shows whether a next page exists.
    return Page(found[:limit], more=len(found) > limit)


def _count_reads(store: Store, snapshots: list[DiskSnapshot]) -> list[DiskSnapshot]:
    for snapshot in snapshots:
        attaching.read(store, snapshot)
    return snapshots


def _require_usable_source(
    store: Store, source: Disk | DiskSnapshot, zones: Sequence[str]
) -> Disk | DiskSnapshot:
    """Return the current state of `source`, or raise if a disk in `zones` cannot use it."""
    if isinstance(source, Disk):
        disk = store.disks[source.id]
        is_bound = store.region.clones_stay_in_zone and len(disk.zones) == 1
        if is_bound and zones and disk.zone not in zones:
            raise CloneElsewhere(disk.id, disk.zone, zones[0])
        return disk
    snapshot = store.snapshots[source.id]
    if snapshot.pending is not None:
        raise DiskSnapshotNotReady(snapshot.id)
    if zones and snapshot.zones and zones[0] not in snapshot.zones:
        raise DiskSnapshotElsewhere(snapshot.id, snapshot.zones, zones[0])
    return snapshot

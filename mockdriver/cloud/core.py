"""State shared by the cloud API and the operator: the store, its lock, the clock and watchers."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from mockdriver.cloud import attaching
from mockdriver.cloud.call_context import CallContext
from mockdriver.cloud.errors import DiskSnapshotInUse, QuotaExceeded, ZoneFull
from mockdriver.cloud.resources import (
    SOURCE_SNAPSHOT_TAG,
    Attachment,
    Disk,
    DiskSnapshot,
    Region,
    to_gib,
)
from mockdriver.cloud.store import Store
from mockdriver.runtime import Runtime
from mockdriver.runtime.utc import timestamp


class CloudCore:
    """Guards the store. Each `with core as store:` block is one atomic transaction.

    An exception rolls the transaction back. The lock is never held while waiting.
    """

    def __init__(self, runtime: Runtime, region: Region) -> None:
        self.runtime = runtime
        self.lock = runtime.lock()
        self.store = Store(region)
        self.run_id = ""
        """A prefix that makes ids unique to this server run. Empty if they must be reproducible."""
        self.persist: Callable[[Store], None] | None = None
        """Persists each transaction before it commits. An exception rolls the transaction back."""
        self._store_on_entry = self.store
        self._watchers: dict[int, dict[CallContext, None]] = {}
        self._to_wake: list[CallContext] = []

    def __enter__(self) -> Store:
        self.lock.__enter__()
        self._store_on_entry = self.store
        self.store.now_seconds = self.runtime.now()
        attaching.settle(self.store)
        return self.store

    def __exit__(self, error_type: object, error: object, traceback: object) -> None:
        try:
            if error_type is None and self.store.stuck_on:
                self._resume_stuck()
            if error_type is None and self.persist is not None:
                self.persist(self.store)
        except BaseException:
            error_type, self.store = True, self._store_on_entry
            raise
        finally:
            woken, self._to_wake = self._to_wake, []
            if error_type is None:
                self.store.commit()
            else:
                self.store.rollback()
            self.lock.__exit__(None, None, None)
        # Wake watchers after releasing the lock, so that they do not immediately block on it.
        for caller in woken:
            caller.wake()

    def _resume_stuck(self) -> None:
        """Give the slots that this transaction has freed to the attaches that wait for them."""
        store = self.store
        if store.has_changes or store is not self._store_on_entry:
            for instance in store.stuck_on:
                for item in attaching.resume_stuck(store, str(instance), store.now_seconds):
                    self.wake_watchers(item)

    def fresh_id(self, kind: str, zones: Sequence[str] = ()) -> str:
        """Allocate an id for a new disk ("vol") or snapshot ("snap")."""
        self.store.last_id, id = self.store.next_id(kind, self.run_id, zones)
        return id

    def require_zone_if_fixed(self, zone: str) -> None:
        """Raise ZoneNotFound if the region has a fixed list of zones and `zone` is not in it."""
        if self.store.region.zones_are_fixed:
            self.store.zones[zone]

    def check_capacity(self, disk: Disk, previous: Disk | None = None) -> None:
        """Raise QuotaExceeded or ZoneFull if a new or changed disk does not fit."""
        if disk.type and (left_bytes := self.store.quota_left_bytes(disk.type)) is not None:
            needed_gib = disk.size_gib * len(disk.zones)
            if previous and previous.type == disk.type:
                needed_gib -= previous.size_gib * len(previous.zones)
            if needed_gib > to_gib(left_bytes):
                raise QuotaExceeded(disk.type, needed_gib, to_gib(left_bytes))
        for zone in disk.zones:
            used_gib = previous.size_gib if previous and zone in previous.zones else 0
            type_used_gib = used_gib if previous and previous.type == disk.type else 0
            free_gib = to_gib(self.store.available_bytes(zone))
            if disk.size_gib - used_gib > free_gib:
                raise ZoneFull(zone, disk.size_gib - used_gib, free_gib)
            type_free_bytes = self.store.type_available_bytes(zone, disk.type)
            needed_gib = disk.size_gib - type_used_gib
            if disk.type and type_free_bytes is not None and needed_gib > to_gib(type_free_bytes):
                raise ZoneFull.for_disk_type(disk.type, zone, needed_gib, to_gib(type_free_bytes))

    @contextmanager
    def watching(self, attachment: Attachment, caller: CallContext) -> Iterator[None]:
        """Inside the block, wake `caller` whenever another call changes the attachment.

        This replaces the frequent polling that a client of a real cloud would do. Nothing wakes the
        caller when a timed transition is due, so it must limit its wait to the due time.
        """
        with self.lock:
            watchers = self._watchers.setdefault(attachment.number, {})
            watchers[caller] = None
        try:
            yield
        finally:
            with self.lock:
                del watchers[caller]
                if not watchers:
                    del self._watchers[attachment.number]

    def wake_all(self) -> None:
        """Wake the watchers of all attachments when the current transaction ends."""
        for watchers in self._watchers.values():
            self._to_wake.extend(watchers)

    def wake_watchers(self, attachment: Attachment) -> None:
        """Wake the attachment's watchers when the current transaction ends."""
        self._to_wake.extend(self._watchers.get(attachment.number, ()))

    def detach(
        self, disk: str, instance: str, *, immediately: bool = False, force: bool = False
    ) -> Attachment | None:
        existing = self.store.attachments.get((disk, instance))
        detaching = attaching.detach(
            self.store,
            disk,
            instance,
            transition=self.store.region.transitions.detach,
            immediately=immediately,
            force=force,
        )
        if existing is not None:
            self.wake_watchers(existing)
        return detaching

    def take_snapshot(self, id: str, disk: str, **fields: Any) -> DiskSnapshot:
        """Take a snapshot of a disk. `fields` override the snapshot's default values.

        The snapshot becomes ready when the region's snapshot transition ends. Raises AlreadyExists,
        or DiskNotFound unless `size_gib` is passed.
        """
        store = self.store
        if "size_gib" not in fields:
            fields["size_gib"] = store.disks[disk].size_gib
        if "pending" not in fields:
            fields["pending"] = store.region.transitions.snapshot.begin(store.now_seconds)
        if "created" not in fields:
            fields["created"] = timestamp(self.runtime.epoch_seconds + store.now_seconds)
        snapshot = DiskSnapshot(id, disk, **fields)
        store.snapshots.add(snapshot)
        return snapshot

    def remove_snapshot(self, id: str, *, force: bool = False) -> None:
        """Remove a snapshot. Raises DiskSnapshotNotFound, and DiskSnapshotInUse unless forced."""
        store = self.store
        store.snapshots.remove(id)
        is_protected = store.region.snapshots_have_dependents and not force
        if is_protected and (disks := store.disks_tagged((SOURCE_SNAPSHOT_TAG, id))):
            raise DiskSnapshotInUse(id, [disk.id for disk in disks])

    def read(self, attachment: Attachment) -> None:
        """Record that the API showed an attachment, which may complete its transition."""
        if attachment.pending is None:
            return
        if attachment.pending.reads_left == 1:
            self.wake_watchers(attachment)
        attaching.read(self.store, attachment)

"""What the API and the operator share: the store, its one lock, the clock, and who waits."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from mockdriver.cloud import attaching
from mockdriver.cloud.call_context import CallContext
from mockdriver.cloud.errors import ZoneFull
from mockdriver.cloud.resources import Attachment, DiskSnapshot, Gib, Region
from mockdriver.cloud.store import Store
from mockdriver.runtime import Runtime
from mockdriver.runtime.utc import timestamp


class CloudCore:
    """The store behind its lock. `with core as store:` is one change, or one look, at one moment.

    What fails half way leaves nothing behind. The lock is never held while waiting.
    """

    def __init__(self, runtime: Runtime, region: Region) -> None:
        self.runtime = runtime
        self.lock = runtime.lock()
        self.store = Store(region)
        self.run_id = ""
        """A part of new ids that no other run has; empty where runs are to be the same."""
        self.keep: Callable[[Store], None] | None = None
        """Makes each change last, before it counts; what it raises undoes the change."""
        self._former = self.store
        self._watchers: dict[int, dict[CallContext, None]] = {}
        self._to_wake: list[CallContext] = []

    def __enter__(self) -> Store:
        self.lock.__enter__()
        self._former = self.store
        self.store.now_seconds = self.runtime.now()
        attaching.settle(self.store)
        return self.store

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        woken, self._to_wake = self._to_wake, []
        try:
            if kind is None and self.keep is not None:
                self.keep(self.store)
        except BaseException:
            kind, self.store = True, self._former
            raise
        finally:
            if kind is None:
                self.store.keep()
            else:
                self.store.undo()
            self.lock.__exit__(None, None, None)
        # Outside the lock, so that the woken do not queue for it at once.
        for caller in woken:
            caller.wake()

    def fresh_id(self, kind: str, zones: Sequence[str] = ()) -> str:
        """Return an id for a new disk ("vol") or snapshot ("snap"), and use it up."""
        self.store.last_id, id = self.store.next_id(kind, self.run_id, zones)
        return id

    def require_zone_if_fixed(self, zone: str) -> None:
        """Raise ZoneNotFound for an unknown zone where zones are fixed."""
        if self.store.region.zones_are_fixed:
            self.store.zones[zone]

    def check_capacity(self, zone: str, size_gib: Gib) -> None:
        """Raise ZoneFull if a zone has no room for so much more."""
        available_gib = self.store.available_gib(zone)
        if size_gib > available_gib:
            raise ZoneFull(zone, size_gib, available_gib)

    @contextmanager
    def watching(self, attachment: Attachment, caller: CallContext) -> Iterator[None]:
        """Wake `caller` whenever the attachment is changed by somebody, not by the mere clock.

        For a client of the API it stands for the frequent polling that a real cloud would get.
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
        """Wake whoever watches any attachment, at the end of the change that is under way."""
        for watchers in self._watchers.values():
            self._to_wake.extend(watchers)

    def wake_watchers(self, attachment: Attachment) -> None:
        """Wake whoever watches the attachment, at the end of the change that is under way."""
        self._to_wake.extend(self._watchers.get(attachment.number, ()))

    def detach(
        self, disk: str, instance: str, *, immediately: bool = False, force: bool = False
    ) -> Attachment | None:
        present = self.store.attachments.get((disk, instance))
        leaving = attaching.detach(
            self.store,
            disk,
            instance,
            transition=self.store.region.transitions.detach,
            immediately=immediately,
            force=force,
        )
        if present is not None:
            self.wake_watchers(present)
        return leaving

    def take_snapshot(self, id: str, disk: str, **given: Any) -> DiskSnapshot:
        """Take a snapshot of a disk at this moment, but for fields that are `given`.

        It is ready when the region's transition has ended. Raises DiskNotFound, but not if size_gib
        is given, and AlreadyExists.
        """
        store = self.store
        if "size_gib" not in given:
            given["size_gib"] = store.disks[disk].size_gib
        if "pending" not in given:
            given["pending"] = store.region.transitions.snapshot.begin(store.now_seconds)
        if "created" not in given:
            given["created"] = timestamp(self.runtime.epoch_seconds + store.now_seconds)
        snapshot = DiskSnapshot(id, disk, **given)
        store.snapshots.add(snapshot)
        return snapshot

    def read(self, attachment: Attachment) -> None:
        if attachment.pending is not None:
            if attachment.pending.reads_left == 1:
                self.wake_watchers(attachment)
            attaching.read(self.store, attachment)

"""Remembers which CSI call created each resource, so that leaks can be reported.

A call is recorded before it runs, because it can create the resource and still fail or time out. A
recorded resource is reported as a leak only while it exists. The records are kept separately from
the journal, so a leak is found even if the journal has dropped the call.

With `--state`, `state/persistence.py` stores each origin together with its resource.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable, Collection, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from mockdriver.cloud import Attachment, Cloud, Disk, DiskSnapshot
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.driver import new_volumes, snapshots
from mockdriver.driver.access import is_attached_by_node, is_out_of_band
from mockdriver.journal import Entry
from mockdriver.message_text import single_quoted
from mockdriver.mounts.mount_table import MountTables
from mockdriver.mounts.safe_path import normalize
from mockdriver.runtime import Runtime

CREATED_KINDS = {
    "CreateVolume": "volume",
    "CreateSnapshot": "snapshot",
    "CreateVolumeGroupSnapshot": "snapshot",
    "ControllerPublishVolume": "attachment",
    "NodeStageVolume": "mount",
    "NodePublishVolume": "mount",
}
"""The kind of resource that each creating RPC creates."""

KINDS = tuple(dict.fromkeys(CREATED_KINDS.values()))

_MIN_RECORDS_TO_PRUNE = 1_000


class Resource(NamedTuple):
    """A resource as its request identifies it. `subject` is a CSI name or a volume ID."""

    kind: str
    rpc: str
    subject: str
    node_id: str = ""
    path: str = ""


def _requested_resource(kind: str, rpc: str, request: Any, node_id: str) -> Resource:
    """Identify the resource that a call of one of the CREATED_KINDS creates."""
    if kind == "attachment":
        return Resource(kind, rpc, request.volume_id, getattr(request, "node_id", node_id))
    if kind == "mount":
        path = request.staging_target_path if rpc == "NodeStageVolume" else request.target_path
        return Resource(kind, rpc, request.volume_id, node_id, normalize(path))
    return Resource(kind, rpc, request.name)


def cloud_resource(record: object) -> Resource | None:
    """Identify a cloud record as a CSI request would. None if no CSI call can have created it."""
    match record:
        case Attachment():
            by_node = is_attached_by_node(record.tags)
            rpc = "NodeStageVolume" if by_node else "ControllerPublishVolume"
            return Resource("attachment", rpc, record.disk, record.instance)
        case Disk() if name := record.tags.get(new_volumes.NAME_TAG):
            return Resource("volume", "CreateVolume", name)
        case DiskSnapshot() if name := record.tags.get(snapshots.GROUP_NAME_TAG):
            return Resource("snapshot", "CreateVolumeGroupSnapshot", name)
        case DiskSnapshot() if name := record.tags.get(snapshots.NAME_TAG):
            return Resource("snapshot", "CreateSnapshot", name)
    return None


def mount_resource(node_id: str, part: str, key: Any, entry: Any) -> Resource:
    """Identify an entry in the "staged" or "published" part of a node's mount table."""
    if part == "staged":
        return Resource("mount", "NodeStageVolume", key[0], node_id, key[1])
    return Resource("mount", "NodePublishVolume", entry.volume_id, node_id, key)


class Discarded(NamedTuple):
    """What replacing the cloud did to the origins. The fields are sequence numbers, or 0."""

    newest_origin: int = 0
    """The origins up to this call are void, even if the new cloud has a resource of that name."""
    newest_leak: int = 0
    """The newest call whose resource still existed.

    The CO had not deleted that resource, and can no longer do so. A leak check that includes this
    call is therefore inconclusive.
    """


UNACKNOWLEDGED = "unacknowledged"
"""The kind of record that marks an origin as not acknowledged. Its key is the sequence number.

A stored origin counts as acknowledged without one. That saves a write for each call that succeeds
without blocking.
"""

DISCARDED = ("process", "discarded")
"""The key of the record that holds `Origins.discarded`."""

Changes = Mapping[tuple[str, int | str], object]
"""Records to store, by kind and key. None deletes a record."""


@dataclass(slots=True)
class Origin:
    resource: Resource
    sequence: int
    entry: weakref.ref[Entry] | None
    """The call's journal entry, or None if an earlier process served the call.

    The reference is weak so that a dropped entry can be freed.
    """
    acknowledged: bool = False
    """Whether the CO has received a successful response for the resource."""

    def is_running(self) -> bool:
        entry = None if self.entry is None else self.entry()
        return entry is not None and not entry.ended


class Leak(NamedTuple):
    """A resource that a call created and that still exists. See Leak in journal.proto."""

    sequence: int
    rpc: str
    kind: str
    id: str
    name: str
    node_id: str
    path: str
    acknowledged: bool

    def __str__(self) -> str:
        text = f"{self.kind} {'of volume ' if self.node_id else ''}{single_quoted(self.id)}"
        text += f" named {single_quoted(self.name)}" if self.name else ""
        text += f" on node {single_quoted(self.node_id)}" if self.node_id else ""
        text += f" at {single_quoted(self.path)}" if self.path else ""
        outcome = "" if self.acknowledged else ", which did not return OK"
        return f"{text}: created by call {self.sequence}, {self.rpc}{outcome}"


class Origins:
    def __init__(self, cloud: Cloud, mounts: MountTables, runtime: Runtime) -> None:
        self._cloud = cloud
        self._mounts = mounts
        self._lock = runtime.lock()
        self._records: dict[Resource, Origin] = {}
        self._prune_at = _MIN_RECORDS_TO_PRUNE
        self.discarded = Discarded()
        self.newest_earlier_call = 0
        """The sequence number of the newest call that the state file knew at startup."""
        self.persist: Callable[[Changes], None] | None = None
        """A callback that stores records in the state file. It raises ChangeNotKept."""
        self._marked: set[int] = set()
        """The sequence numbers that have an UNACKNOWLEDGED record."""
        # Separate from `_lock`, because a call may block while it holds the cloud's lock.
        self._marking = runtime.lock()

    def resume(
        self, sequences: Mapping[Resource, int], marked: Collection[int], discarded: Discarded
    ) -> None:
        """Take over the origins and the UNACKNOWLEDGED records of earlier processes."""
        self._marked, self.discarded = set(marked), discarded
        self._records = {
            resource: Origin(resource, sequence, None, sequence not in self._marked)
            for resource, sequence in sequences.items()
            if sequence > discarded.newest_origin
        }

    def sequence_of(self, resource: Resource) -> int:
        """Return the number of the call that created a resource, or 0. This takes no lock."""
        origin = self._records.get(resource)
        return origin.sequence if origin else 0

    def track(self, entry: Entry, request: object, kind: str = "") -> Origin | None:
        """Record a call that is about to run as the origin of the resource that it creates.

        Returns the new origin, or None if the RPC creates nothing. If the resource already exists,
        nothing is recorded, and the result is its existing origin, if it has one. The caller must
        hold the in-flight lock for the resource. `kind` overrides CREATED_KINDS.
        """
        if entry.rpc not in CREATED_KINDS:
            return None
        kind = kind or CREATED_KINDS[entry.rpc]
        resource = _requested_resource(kind, entry.rpc, request, entry.node_id or "")
        if self._ids(resource):
            return self._records.get(resource)
        origin = Origin(resource, entry.sequence, weakref.ref(entry))
        with self._lock:
            self._records[resource] = origin
            if len(self._records) + len(self._marked) >= self._prune_at:
                self._prune()
        return origin

    def acknowledge(self, origin: Origin | None) -> None:
        """Record that a tracked call has succeeded."""
        if origin is not None:
            origin.acknowledged = True
            self._mark(origin, unacknowledged=False)

    def block(self, origin: Origin) -> None:
        """Record that a tracked call is about to wait, during which the process may be killed."""
        self._mark(origin, unacknowledged=True)

    def fail(self, origin: Origin | None) -> None:
        """Record that a tracked call has failed, although it may have created its resource."""
        if origin is not None and self.persist is not None:
            with suppress(ChangeNotKept):
                self._mark(origin, unacknowledged=bool(self._ids(origin.resource)))

    def _mark(self, origin: Origin, *, unacknowledged: bool) -> None:
        """Store or delete an UNACKNOWLEDGED record.

        A failed write does not fail the call, because the leak would be reported either way.
        """
        if self.persist is None:
            return
        with self._marking:
            wanted = unacknowledged and not origin.acknowledged
            if wanted == (origin.sequence in self._marked):
                return
            with suppress(ChangeNotKept):
                self.persist({(UNACKNOWLEDGED, origin.sequence): wanted or None})
                self._marked ^= {origin.sequence}

    def in_flight(self, after: int, also: Container[int] = ()) -> list[tuple[str, int]]:
        """Return (resource kind, sequence number) for each recorded call that is still running.

        `after` and `also` select calls as they do in `leaks`.
        """
        records = self._select(after, also)
        return [(item.kind, origin.sequence) for item, origin in records if origin.is_running()]

    def leaks(self, after: int, also: Container[int] = ()) -> list[Leak]:
        """Return the resources that the selected calls created and that still exist.

        A call is selected if its sequence number is greater than `after` or is in `also`.
        """
        records = self._select(after, also)
        return sorted(
            Leak(
                origin.sequence,
                resource.rpc,
                resource.kind,
                id,
                "" if resource.node_id else resource.subject,
                resource.node_id,
                resource.path,
                origin.acknowledged,
            )
            for resource, origin in records
            for id in self._ids(resource)
        )

    @contextmanager
    def discarding(self) -> Iterator[None]:
        """Wrap a replacement of the cloud. If the `with` block succeeds, forget all records."""
        leaks = self.leaks(after=0)
        with self._lock:
            sequences = [origin.sequence for origin in self._records.values()]
        discarded = Discarded(
            max([self.discarded.newest_origin, *sequences]),
            leaks[-1].sequence if leaks else self.discarded.newest_leak,
        )
        # Store this first. If the process is then killed, the leak check fails instead of passing.
        persist = self.persist if discarded != self.discarded else None
        if persist is not None:
            persist({DISCARDED: discarded})
        try:
            yield
        except BaseException:
            if persist is not None:
                with suppress(ChangeNotKept):
                    persist({DISCARDED: self.discarded})
            raise
        with self._lock:
            self._records, self.discarded = {}, discarded

    def start_over(self) -> None:
        """Forget what `discarding` recorded, because the journal numbers calls from 1 again."""
        with self._marking:
            if self.persist is not None and (self._marked or any(self.discarded)):
                marks: Changes = {(UNACKNOWLEDGED, sequence): None for sequence in self._marked}
                self.persist({DISCARDED: Discarded(), **marks})
            self._marked = set()
        self.discarded, self.newest_earlier_call = Discarded(), 0

    def _select(self, after: int, also: Container[int]) -> list[tuple[Resource, Origin]]:
        with self._lock:
            return [
                (resource, origin)
                for resource, origin in self._records.items()
                if origin.sequence > after or origin.sequence in also
            ]

    def _prune(self) -> None:
        """Drop the records of resources that no longer exist, in amortized constant time."""
        self._records = {
            resource: origin
            for resource, origin in self._records.items()
            if origin.is_running() or self._ids(resource)
        }
        with self._marking, suppress(ChangeNotKept):
            stale = self._marked - {origin.sequence for origin in self._records.values()}
            if stale and self.persist is not None:
                self.persist({(UNACKNOWLEDGED, sequence): None for sequence in stale})
                self._marked -= stale
        self._prune_at = max(_MIN_RECORDS_TO_PRUNE, 2 * (len(self._records) + len(self._marked)))

    def _ids(self, resource: Resource) -> list[str]:
        """Return the IDs of a resource if it exists. A group snapshot has several."""
        kind, rpc, subject, node_id, path = resource
        if kind == "mount":
            published, staged = self._mounts.paths_of(subject, node_id)
            return [subject] if path in (staged if rpc == "NodeStageVolume" else published) else []
        with self._cloud.core as store:
            if kind == "attachment":
                attachment = store.attachments.get((subject, node_id))
                if attachment is None or is_out_of_band(attachment.tags):
                    return []
                return [subject] if cloud_resource(attachment) == resource else []
            if kind == "volume":
                return [disk.id for disk in store.disks_tagged((new_volumes.NAME_TAG, subject))]
            tag = snapshots.NAME_TAG if rpc == "CreateSnapshot" else snapshots.GROUP_NAME_TAG
            return [snapshot.id for snapshot in store.snapshots_tagged((tag, subject))]

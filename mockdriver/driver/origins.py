"""Remembers which CSI call created each resource, so that leaks can be reported.

A call is recorded before it runs, because it can create the resource and still fail or time out. A
recorded resource is reported as a leak only while it exists. The records are kept separately from
the journal, so a leak is found even if the journal has dropped the call.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, NamedTuple

from mockdriver.cloud import Cloud
from mockdriver.cloud.errors import quoted
from mockdriver.driver import new_volumes, snapshots
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.mounts.mount_table import MountTables
from mockdriver.driver.mounts.safe_path import normalize
from mockdriver.journal import Entry
from mockdriver.runtime import Runtime

KINDS = ("volume", "snapshot", "attachment", "mount")

_MIN_RECORDS_TO_PRUNE = 1_000


class _Resource(NamedTuple):
    """A resource as its request identifies it. `subject` is a CSI name or a volume ID."""

    kind: str
    rpc: str
    subject: str
    node_id: str = ""
    path: str = ""


_RESOURCES: Mapping[str, Callable[[str, Any, str], _Resource]] = {
    "CreateVolume": lambda rpc, request, _: _Resource("volume", rpc, request.name),
    "CreateSnapshot": lambda rpc, request, _: _Resource("snapshot", rpc, request.name),
    "CreateVolumeGroupSnapshot": lambda rpc, request, _: _Resource("snapshot", rpc, request.name),
    "ControllerPublishVolume": lambda rpc, request, _: _Resource(
        "attachment", rpc, request.volume_id, request.node_id
    ),
    "NodeStageVolume": lambda rpc, request, node_id: _Resource(
        "mount", rpc, request.volume_id, node_id, normalize(request.staging_target_path)
    ),
    "NodePublishVolume": lambda rpc, request, node_id: _Resource(
        "mount", rpc, request.volume_id, node_id, normalize(request.target_path)
    ),
}
"""Maps each creating RPC to a function that identifies the resource that a call creates.

The function receives the RPC name, the request and the node ID.
"""


@dataclass(slots=True)
class Origin:
    sequence: int
    entry: weakref.ref[Entry]
    """The call's journal entry. The reference is weak so that a dropped entry can be freed."""
    acknowledged: bool = False
    """Whether the CO has received a successful response for the resource."""

    def is_running(self) -> bool:
        entry = self.entry()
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
        text = f"{self.kind} {'of volume ' if self.node_id else ''}{quoted(self.id)}"
        text += f" named {quoted(self.name)}" if self.name else ""
        text += f" on node {quoted(self.node_id)}" if self.node_id else ""
        text += f" at {quoted(self.path)}" if self.path else ""
        outcome = "" if self.acknowledged else ", which did not return OK"
        return f"{text}: created by call {self.sequence}, {self.rpc}{outcome}"


class Origins:
    def __init__(self, cloud: Cloud, mounts: MountTables, runtime: Runtime) -> None:
        self._cloud = cloud
        self._mounts = mounts
        self._lock = runtime.lock()
        self._records: dict[_Resource, Origin] = {}
        self._prune_at = _MIN_RECORDS_TO_PRUNE
        self.newest_discarded = 0
        """The sequence number of the newest call whose resource was lost in a cloud replacement.

        The CO had not deleted that resource, and can no longer do so. A leak check that includes
        this call is therefore inconclusive.
        """

    def continue_from(self, stopped: Origins) -> None:
        """Take over the records of a stopped driver."""
        self._records, self.newest_discarded = stopped._records, stopped.newest_discarded

    def track(self, entry: Entry, request: object) -> Origin | None:
        """Record a call that is about to run as the origin of the resource that it creates.

        Returns the new origin, or None if the RPC creates nothing. If the resource already exists,
        nothing is recorded, and the result is its existing origin, if it has one. The caller must
        hold the in-flight lock for the resource.
        """
        identify = _RESOURCES.get(entry.rpc)
        if identify is None:
            return None
        resource = identify(entry.rpc, request, entry.node_id or "")
        if self._ids(resource):
            return self._records.get(resource)
        origin = Origin(entry.sequence, weakref.ref(entry))
        with self._lock:
            self._records[resource] = origin
            if len(self._records) >= self._prune_at:
                self._prune()
        return origin

    def acknowledge(self, origin: Origin | None) -> None:
        """Record that a tracked call has succeeded."""
        if origin is not None:
            origin.acknowledged = True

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
        yield
        with self._lock:
            self._records = {}
            self.newest_discarded = leaks[-1].sequence if leaks else self.newest_discarded

    def _select(self, after: int, also: Container[int]) -> list[tuple[_Resource, Origin]]:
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
        self._prune_at = max(_MIN_RECORDS_TO_PRUNE, 2 * len(self._records))

    def _ids(self, resource: _Resource) -> list[str]:
        """Return the IDs of a resource if it exists. A group snapshot has several."""
        kind, rpc, subject, node_id, path = resource
        if kind == "mount":
            published, staged = self._mounts.paths_of(subject, node_id)
            return [subject] if path in (staged if rpc == "NodeStageVolume" else published) else []
        with self._cloud.core as store:
            if kind == "attachment":
                attachment = store.attachments.get((subject, node_id))
                return [] if attachment is None or is_out_of_band(attachment.tags) else [subject]
            if kind == "volume":
                return [disk.id for disk in store.disks_tagged((new_volumes.NAME_TAG, subject))]
            tag = snapshots.NAME_TAG if rpc == "CreateSnapshot" else snapshots.GROUP_NAME_TAG
            return [snapshot.id for snapshot in store.snapshots_tagged((tag, subject))]

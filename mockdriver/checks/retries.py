"""Rules from the "Recovery Behavior" column of CSI's error tables."""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import blake2b
from itertools import chain, takewhile
from operator import itemgetter
from typing import Any, NamedTuple

from mockdriver.checks.history import History, Segments, segments_of
from mockdriver.checks.origins import cloud_resource
from mockdriver.checks.steps import UNKNOWN_OUTCOME, Call
from mockdriver.checks.tables import BoundedDict, Tables
from mockdriver.checks.topologies import mismatch, of_zones
from mockdriver.cloud.errors import DiskTypeLimitExceeded, Throttled
from mockdriver.driver.context import DriverContext
from mockdriver.driver.fault_layer import is_injected
from mockdriver.driver.rpcs import RPCS
from mockdriver.driver.snapshots import GROUP_TAG
from mockdriver.journal import Journal
from mockdriver.journal.violations import Finding, Findings, Hazard, Rule
from mockdriver.request_errors import DriverError, PatienceExhausted

MAX_FAILURES = 10_000
"""How many failed requests are remembered for each RPC."""

MAX_REMEDIES = 10_000

_FINAL_CODES = frozenset({"INVALID_ARGUMENT", "UNIMPLEMENTED"})
_EXHAUSTED = "RESOURCE_EXHAUSTED"
_REMEDIES = {
    ("CreateVolume", "ALREADY_EXISTS"): ("DeleteVolume",),  # 1303
    ("CreateVolume", "OUT_OF_RANGE"): (),  # 1305
    ("CreateVolume", _EXHAUSTED): ("DeleteVolume", "GetCapacity"),  # 1304
    ("ControllerPublishVolume", "ALREADY_EXISTS"): ("ControllerUnpublishVolume",),  # 1426
    ("ControllerPublishVolume", _EXHAUSTED): ("free slot",),  # 1428
    ("CreateSnapshot", "ALREADY_EXISTS"): ("DeleteSnapshot",),  # 2454
    ("ControllerExpandVolume", "OUT_OF_RANGE"): (),  # 2700
    ("NodeStageVolume", "ALREADY_EXISTS"): ("NodeUnstageVolume",),  # 2807
    ("NodePublishVolume", "ALREADY_EXISTS"): ("NodeUnpublishVolume",),  # 2986
    ("NodeExpandVolume", "FAILED_PRECONDITION"): ("NodeUnpublishVolume", "NodeUnstageVolume"),
    ("NodeExpandVolume", "OUT_OF_RANGE"): ("ControllerExpandVolume",),  # 3502
    ("CreateVolumeGroupSnapshot", "ALREADY_EXISTS"): ("DeleteVolumeGroupSnapshot",),  # 3648
}
"""The errors after which the CO must not simply repeat its request, by RPC and status code.

Each maps to its remedies: the RPCs whose success makes an unchanged retry legitimate, if they
concern the same name, zone, volume or node. "free slot" stands for any response that shows that the
node can attach another volume. The numbers are lines of spec.md in CSI v1.14.0.
"""

_MAY_REPEAT_INVALID = frozenset(
    {
        "ControllerModifyVolume",
        "ControllerExpandVolume",
        "NodeExpandVolume",
        "DeleteSnapshot",
        "DeleteVolumeGroupSnapshot",
        "GetVolumeGroupSnapshot",
        "GetMetadataAllocated",
        "GetMetadataDelta",
    }
)
"""The RPCs whose own error table only recommends changing a request after INVALID_ARGUMENT.

The general MUST still applies if the request is malformed.
"""

_REMEDY_RPCS = frozenset(rpc for rpcs in _REMEDIES.values() for rpc in rpcs) - {"GetCapacity"}


class _Failure(NamedTuple):
    code: str
    sequence: int
    injected: bool
    may_repeat: bool
    """Whether CSI only recommends against an unchanged retry."""
    newest_call: int
    """The newest sequence number in the journal when the call failed.

    Calls up to that number began before the CO saw the error, so they are not retries.
    """


class _Deletion(NamedTuple):
    """What a successful delete RPC has freed: a name, and for a volume, capacity in its zones."""

    name: str = ""
    zones: tuple[str, ...] = ()


class Retries:
    """Remembers failed requests that must not be retried unchanged. Not thread-safe."""

    def __init__(self, driver: DriverContext, history: History, journal: Journal) -> None:
        self.driver = driver
        self._history = history
        self._journal = journal
        self._failures = {rpc.name: BoundedDict[int, _Failure](MAX_FAILURES) for rpc in RPCS}
        self._remedies = BoundedDict[tuple[str, str], int](MAX_REMEDIES)
        """The journal's sequence number when each remedy last succeeded on a resource or node."""
        self._capacities = BoundedDict[tuple[tuple[str, str], ...], tuple[int, int]](MAX_REMEDIES)
        """By topology, the journal's sequence number and the bytes of the latest GetCapacity."""
        self._deletions = BoundedDict[tuple[str, str], _Deletion](MAX_REMEDIES)
        """By RPC and ID, the deletions since a failure. A restarted cloud no longer knows them."""
        self.tables: Tables = {
            **{f"failed {rpc}": failures for rpc, failures in self._failures.items()},
            "remedies": self._remedies,
            "capacities": self._capacities,
            "deletions": self._deletions,
        }

    def has_failures(self) -> bool:
        return any(self._failures.values())

    def resume(self) -> None:
        """Drop the failures that an unrecorded deletion may have fixed, as in a file of 0.5.0."""
        newest = {}
        for (rpc, id), sequence in sorted(self._remedies.items(), key=itemgetter(1)):
            self._remedies.move_to_end((rpc, id))  # The file does not keep the order.
            if (rpc, id) not in self._deletions:
                newest[rpc] = sequence
        for rpc, failures in self._failures.items():
            for key, failure in list(failures.items()):
                remedy = next(iter(_REMEDIES.get((rpc, failure.code), ())), "")
                if remedy.startswith("Delete") and newest.get(remedy, 0) >= failure.sequence:
                    del failures[key]

    def succeed(self, call: Call, response: Any) -> Findings:
        """Check and record a response, before the history does."""
        if self._failures[call.rpc]:
            yield from self._check(call, request_key(call), "OK")
        sequence = self._journal.sequence
        if call.rpc in _REMEDY_RPCS:
            key = call.rpc, _subject(call.rpc, call)
            self._remedies[key] = sequence
            if (
                call.rpc.startswith("Delete")
                and self._failures[call.rpc.replace("Delete", "Create")]
            ):
                self._deletions[key] = self._deletion(*key)
        if call.rpc == "GetCapacity":
            [segments] = segments_of([call.request.accessible_topology])
            self._capacities[tuple(sorted(segments.items()))] = (
                sequence,
                response.available_capacity,
            )
        elif call.rpc == "ControllerUnpublishVolume" or self._failures["ControllerPublishVolume"]:
            for node_id in self._nodes_with_free_slot(call, response):
                self._remedies["free slot", node_id] = sequence

    def fail(self, call: Call, error: Exception, code: str) -> Findings:
        # GCP reports throttling as RESOURCE_EXHAUSTED. That says nothing about capacity, and
        # waiting is all that a CO can do about it.
        if isinstance(error, Throttled | PatienceExhausted) and code == _EXHAUSTED:
            return
        key, injected = request_key(call), is_injected(error)
        yield from self._check(call, key, code, inconclusive=injected or code in UNKNOWN_OUTCOME)
        # The CO may retry RESOURCE_EXHAUSTED unchanged in two cases. If a fault injected the error,
        # freeing resources would not fix it. If the node reached its limit for one disk type, the
        # CO could not have known, because CSI cannot report such a limit.
        if code == _EXHAUSTED and (injected or isinstance(error, DiskTypeLimitExceeded)):
            return
        if code in _FINAL_CODES or (call.rpc, code) in _REMEDIES:
            is_malformed = isinstance(error, DriverError) and error.rule is not None
            may_repeat = (
                code == "INVALID_ARGUMENT" and call.rpc in _MAY_REPEAT_INVALID and not is_malformed
            )
            self._failures[call.rpc][key] = _Failure(
                code, call.sequence, injected, may_repeat, self._journal.sequence
            )

    def _check(self, call: Call, key: int, code: str, *, inconclusive: bool = False) -> Findings:
        """Report a call that repeats a failed request although nothing has fixed the failure.

        `key` is the request's hash, and `code` is this call's status. `inconclusive` means that
        this status does not show whether the earlier cause remains.
        """
        earlier = self._failures[call.rpc].get(key)
        if earlier is None or call.sequence <= earlier.newest_call:
            return
        # A retry is blind if the CO repeated the request while the cause of the error remained. The
        # same status code shows that the cause remained. A different code normally shows that it
        # was fixed, but proves nothing if a fault injected the earlier error.
        is_blind = earlier.code == code or earlier.injected
        if is_blind and not self._was_remedied(call, earlier):
            rule = Rule.EXHAUSTED_RETRY if earlier.code == _EXHAUSTED else Rule.UNCHANGED_RETRY
            detail = f"the request repeats call {earlier.sequence}, which returned {earlier.code}"
            finding = Finding(rule, detail)
            yield finding.as_warning(Hazard.FUTILE_RETRY) if earlier.may_repeat else finding
        if is_blind or not inconclusive:
            del self._failures[call.rpc][key]

    def _was_remedied(self, call: Call, earlier: _Failure) -> bool:
        if (call.rpc, earlier.code) == ("CreateVolume", _EXHAUSTED):
            return self._has_capacity(call.request, earlier.sequence)
        return any(
            self._name_was_freed(call, remedy, earlier.sequence)
            if remedy.startswith("Delete")
            else self._remedies.get((remedy, _subject(remedy, call)), 0) >= earlier.sequence
            for remedy in _REMEDIES.get((call.rpc, earlier.code), ())
        )

    def _name_was_freed(self, call: Call, remedy: str, since: int) -> bool:
        return any(item.name == call.request.name for item in self._deleted(remedy, since))

    def _has_capacity(self, request: Any, since: int) -> bool:
        """Return whether the CO has freed or seen capacity where a request allows the volume."""
        requisite = segments_of(request.accessibility_requirements.requisite)
        required_bytes = max(1, request.capacity_range.required_bytes)
        places: list[Segments] = [
            dict(segments)
            for segments, (sequence, available_bytes) in self._capacities.items()
            if sequence >= since and available_bytes >= required_bytes
        ]
        for disk in self._deleted("DeleteVolume", since):
            places += of_zones(disk.zones, self.driver)
        return bool(places) and mismatch(places, requisite) is None

    def _deleted(self, remedy: str, since: int) -> list[_Deletion]:
        """Return what the calls of a delete RPC have freed since a call."""
        recent = takewhile(lambda item: item[1] >= since, reversed(self._remedies.items()))
        return [self._deletion(rpc, id) for (rpc, id), _ in recent if rpc == remedy]

    def _deletion(self, rpc: str, id: str) -> _Deletion:
        if (rpc, id) in self._deletions:
            return self._deletions[rpc, id]
        with self.driver.cloud.core as store:
            # A resource still exists if a fault has faked its deletion.
            records: Iterator[Any] = (
                chain([store.disks.get(id)], reversed(store.removed_disks))
                if rpc == "DeleteVolume"
                else chain(reversed(store.removed_snapshots), store.snapshots)
            )
            for item in filter(None, records):
                if id in (item.id, item.tags.get(GROUP_TAG)):
                    resource = cloud_resource(item)
                    zones = item.zones if rpc == "DeleteVolume" else ()
                    return _Deletion(resource.subject if resource else "", tuple(zones))
        return _Deletion()

    def _nodes_with_free_slot(self, call: Call, response: Any) -> list[str]:
        """Return the nodes on which a response shows that the CO can attach another volume."""
        if call.rpc == "ControllerUnpublishVolume":
            if call.node_id:
                return [call.node_id]
            return list(self._history.steps.nodes_of(call.request.volume_id))
        if call.rpc == "ControllerGetNodeInfo":
            node_id, used = call.node_id, len(response.published_volumes)
            if not used and not self._history.has_volume_list(response):
                used = len(self._history.known_attachments(node_id))
        elif call.rpc == "NodeGetInfo" and not call.request.controller_get_node_info:
            node_id, used = response.node_id, len(self._history.known_attachments(response.node_id))
        else:
            return []
        return [] if 0 < response.max_volumes_per_node <= used else [node_id]


def request_key(call: Call) -> int:
    """Return a hash that is equal for a request and its unchanged retries, in any process."""
    request = call.request.SerializeToString(deterministic=True)
    return int.from_bytes(blake2b(f"{call.node_id}\0".encode() + request, digest_size=8).digest())


def _subject(remedy: str, call: Call) -> str:
    """Return the ID of the resource or node that a remedy applies to."""
    if remedy == "DeleteSnapshot":
        return str(call.request.snapshot_id)
    if remedy == "DeleteVolumeGroupSnapshot":
        return str(call.request.group_snapshot_id)
    if remedy.startswith(("Controller", "Delete")):
        return str(call.request.volume_id)
    # The remaining remedies free a slot or a path on a node. The volume that occupied it can differ
    # from the one in the failed request, so a remedy for any volume on the node counts.
    return call.node_id

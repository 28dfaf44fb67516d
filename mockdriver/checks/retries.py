"""Rules from the "Recovery Behavior" column of CSI's error tables."""

from __future__ import annotations

from typing import Any, NamedTuple

from mockdriver.checks.steps import UNKNOWN_OUTCOME, BoundedDict, Call
from mockdriver.cloud import Cloud
from mockdriver.cloud.errors import DiskTypeLimitExceeded, Throttled
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.fault_layer import is_injected
from mockdriver.journal import Journal
from mockdriver.journal.violations import Finding, Findings, Hazard, Rule
from mockdriver.request_errors import DriverError, PatienceExhausted

MAX_FAILURES = 1_000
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

Each maps to its remedies: the RPCs whose success makes an unchanged retry legitimate. "free slot"
stands for any response that shows that the node can attach another volume. The numbers are lines of
spec.md in CSI v1.14.0.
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


class Retries:
    """Remembers failed requests that must not be retried unchanged. Not thread-safe."""

    def __init__(self, cloud: Cloud, journal: Journal) -> None:
        self._cloud = cloud
        self._journal = journal
        self._failures: dict[str, BoundedDict[int, _Failure]] = {}
        self._remedies = BoundedDict[tuple[str, str], int](MAX_REMEDIES)
        """The journal's sequence number when each remedy last succeeded on a node or volume."""
        self._reported_capacity = 0

    def succeed(self, call: Call, response: Any) -> Findings:
        if self._failures.get(call.rpc):
            yield from self._check(call, request_key(call), "OK")
        if call.rpc in _REMEDY_RPCS:
            self._remedies[call.rpc, _subject(call.rpc, call)] = self._journal.sequence
        if call.rpc == "GetCapacity":
            self._remedies[call.rpc, ""] = self._journal.sequence
            self._reported_capacity = response.available_capacity
        elif self._shows_free_slot(call, response):
            self._remedies["free slot", call.node_id] = self._journal.sequence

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
            failures = self._failures.setdefault(call.rpc, BoundedDict(MAX_FAILURES))
            failures[key] = _Failure(
                code, call.sequence, injected, may_repeat, self._journal.sequence
            )

    def _check(self, call: Call, key: int, code: str, *, inconclusive: bool = False) -> Findings:
        """Report a call that repeats a failed request although nothing has fixed the failure.

        `key` is the request's hash, and `code` is this call's status. `inconclusive` means that
        this status does not show whether the earlier cause remains.
        """
        earlier = self._failures[call.rpc].get(key) if call.rpc in self._failures else None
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
        for remedy in _REMEDIES.get((call.rpc, earlier.code), ()):
            if remedy == "GetCapacity" and self._reported_capacity < max(
                1, call.request.capacity_range.required_bytes
            ):
                continue
            for subject in _subject(remedy, call), "":  # An empty node ID means all nodes.
                if self._remedies.get((remedy, subject), 0) >= earlier.sequence:
                    return True
        return False

    def _shows_free_slot(self, call: Call, response: Any) -> bool:
        if call.rpc == "ControllerUnpublishVolume":
            return True
        if not self._failures.get("ControllerPublishVolume"):
            return False
        if call.rpc == "ControllerGetNodeInfo":
            used = len(response.published_volumes)
        elif call.rpc == "NodeGetInfo" and not call.request.controller_get_node_info:
            attachments = self._cloud.inspect(lambda store: store.attachments_on(call.node_id))
            used = sum(not is_out_of_band(item.tags) for item in attachments)
        else:
            return False
        return not 0 < response.max_volumes_per_node <= used


def request_key(call: Call) -> int:
    """Return a hash that is equal for a request and its unchanged retries."""
    return hash((call.node_id, call.request.SerializeToString(deterministic=True)))


def _subject(remedy: str, call: Call) -> str:
    """Return the ID of the volume or node that a remedy must apply to, or "" for any.

    A create request has no volume ID, so deleting any resource counts as a remedy.
    """
    if remedy.startswith(("Delete", "Get")):
        return ""
    if remedy.startswith("Controller"):
        return str(call.request.volume_id)
    # The remaining remedies free a slot or a path on a node. The volume that occupied it can differ
    # from the one in the failed request, so a remedy for any volume on the node counts.
    return call.node_id

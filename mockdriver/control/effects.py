"""What each control RPC does on a driver that several tests share.

The Python client imports this table. The Go module gets what it needs from OpenSession.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum, auto
from typing import Any, NamedTuple


class Kind(Enum):
    READS = auto()
    UNDONE = auto()
    """The test's teardown undoes the change."""
    KEPT = auto()
    """The change outlasts the test, and concerns only the resource that the request names."""
    SHARED = auto()
    """The change outlasts the test, and can affect other tests."""


class Target(Enum):
    """What an RPC changes, as far as timelines and the rule checks are concerned."""

    NOTHING = auto()
    CLOUD = auto()
    MOUNTS = auto()
    FAULTS = auto()
    DRIVER = auto()
    JOURNAL = auto()
    EVERYTHING = auto()


class Effect(NamedTuple):
    kind: Kind
    target: Target = Target.NOTHING
    harm: str = ""
    """What the RPC can do to other tests. It completes the sentence "Reset would"."""
    is_refused: Callable[[Any], bool] = lambda request: False
    """Whether a connected test's request fails. Otherwise `harm` causes a notice."""
    is_harmless: Callable[[Any], bool] = lambda request: False
    is_idempotent: bool = False
    count_field: str = ""
    """The response field that is zero or empty if the request has changed nothing."""

    @property
    def is_repeatable(self) -> bool:
        """Whether a client may send the request again after it has lost the connection."""
        return self.kind is Kind.READS or self.is_idempotent


def _shared(target: Target, harm: str, **options: Any) -> Effect:
    return Effect(Kind.SHARED, target, harm, **options)


def _refused(target: Target, harm: str, **options: Any) -> Effect:
    return _shared(target, harm, is_refused=lambda request: True, **options)


def _is_one_id(pattern: str) -> bool:
    return bool(pattern) and {"*", "?"}.isdisjoint(pattern)


_READS = Effect(Kind.READS)
_UNDONE = Effect(Kind.UNDONE, Target.CLOUD)
_KEPT = Effect(Kind.KEPT, Target.CLOUD)
_SETTING = _shared(Target.CLOUD, "change a setting that other tests share")
_OUTAGE = _shared(Target.CLOUD, "drop the mounts that other tests have on the node")
_REPLACES = _refused(Target.EVERYTHING, "replace state that other tests and the cluster share")
_CLOCK = "change the clock that other tests share"

EFFECTS: Mapping[str, Effect] = {
    # Cloud
    **dict.fromkeys(("GetCloud", "GetCloudSettings", "GetTransitions", "ListApis"), _READS),
    **dict.fromkeys(("ListZones", "ListInstanceTypes", "GetInstanceType"), _READS),
    **dict.fromkeys(("ListDiskTypes", "GetDiskType", "ListDisks", "GetDisk"), _READS),
    **dict.fromkeys(("ListInstances", "GetInstance", "GetNodeInfo"), _READS),
    **dict.fromkeys(("ListNetworkInterfaces", "ListAttachments", "GetAttachment"), _READS),
    **dict.fromkeys(("ListDiskSnapshots", "GetDiskSnapshot"), _READS),
    **dict.fromkeys(("AddDisk", "Attach", "FillInstance"), _UNDONE),
    **dict.fromkeys(("AddNetworkInterface", "RemoveNetworkInterface"), _UNDONE),
    **dict.fromkeys(("AddZone", "AddInstanceType", "AddDiskType"), _KEPT),
    **dict.fromkeys(("AddInstance", "StartInstance"), _KEPT),
    **dict.fromkeys(("ChangeDisk", "RemoveDisk", "Detach", "ChangeAttachment"), _KEPT),
    **dict.fromkeys(("AddDiskSnapshot", "RemoveDiskSnapshot"), _KEPT),
    **dict.fromkeys(("ChangeCloudSettings", "SetTransitions", "SetQuota", "RemoveZone"), _SETTING),
    **dict.fromkeys(("ChangeInstanceType", "RemoveInstanceType"), _SETTING),
    **dict.fromkeys(("ChangeDiskType", "RemoveDiskType"), _SETTING),
    **dict.fromkeys(("StopInstance", "RebootInstance", "RemoveInstance"), _OUTAGE),
    "ChangeInstance": _shared(Target.CLOUD, "change a node that other tests use"),
    "Release": _shared(
        Target.CLOUD,
        "complete the held transitions of other tests",
        is_harmless=lambda request: bool(request.instance or request.disk),
        count_field="released",
    ),
    # Faults
    **dict.fromkeys(("ListFaults", "GetFault", "ExplainFaults"), _READS),
    **dict.fromkeys(("ListBarriers", "WaitForHeld"), _READS),
    "CheckFaults": Effect(
        Kind.READS,
        harm="forget which faults of other tests have fired",
        is_refused=lambda request: request.forget,
        is_harmless=lambda request: not request.forget,
    ),
    "CreateFault": Effect(Kind.UNDONE, Target.FAULTS),
    **dict.fromkeys(("UpdateFault", "EnableFault"), Effect(Kind.KEPT, Target.FAULTS)),
    "DeleteFault": Effect(Kind.KEPT, Target.FAULTS, is_idempotent=True),
    "ClearFaults": _refused(
        Target.FAULTS, "remove the faults of other tests", count_field="removed"
    ),
    "ReleaseBarrier": _shared(
        Target.FAULTS,
        "release the barriers of other tests",
        is_refused=lambda request: not request.barrier,
        is_harmless=lambda request: bool(request.barrier),
        count_field="released",
    ),
    # Journal
    **dict.fromkeys(("ListCalls", "GetCall", "CountCalls", "WaitForCalls", "WatchCalls"), _READS),
    **dict.fromkeys(("ExpectCalls", "VerifyRules", "ExpectNoLeaks"), _READS),
    "ClearCalls": _refused(Target.JOURNAL, "remove the calls of other tests"),
    # State
    **dict.fromkeys(("GetServer", "GetScenario", "ExportScenario"), _READS),
    **dict.fromkeys(("ListSnapshots", "ListMounts", "FlushLog"), _READS),
    **dict.fromkeys(("SaveSnapshot", "DeleteSnapshot", "OpenSession"), Effect(Kind.KEPT)),
    **dict.fromkeys(("Reset", "LoadScenario", "RestoreSnapshot"), _REPLACES),
    "ClearMounts": _shared(
        Target.MOUNTS,
        "remove the mount records of other tests",
        is_refused=lambda request: not (request.node_id or request.volume_id),
        is_harmless=lambda request: _is_one_id(request.node_id) or _is_one_id(request.volume_id),
        count_field="mounts",
    ),
    "RestartDriver": _shared(Target.DRIVER, "end the blocked calls of other tests"),
    "OverrideTransitions": Effect(
        Kind.UNDONE, Target.CLOUD, "hold or delay the transitions of other tests"
    ),
    # The next two add their own events to timelines.
    "CloseSession": Effect(Kind.KEPT, is_idempotent=True),
    "RemoveLeftovers": _shared(
        Target.NOTHING, "undo the changes of other tests that are running", is_idempotent=True
    ),
    # Clock
    "GetClock": _READS,
    "AdvanceClock": _shared(Target.DRIVER, _CLOCK),
    **dict.fromkeys(("StopClock", "StartClock"), _shared(Target.NOTHING, _CLOCK)),
    # Diagnostics
    **dict.fromkeys(("GetTimeline", "ChooseTimelines", "ListProblems"), _READS),
    **dict.fromkeys(("SearchCalls", "SearchInstances", "SearchVolumes"), _READS),
}

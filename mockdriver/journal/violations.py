"""The rules that CSI 1.14.0 sets for a CO, and warnings about dangerous behavior.

A preset lists the known deviations of one orchestrator, which a check can tolerate.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum, auto
from typing import NamedTuple


class Rule(StrEnum):
    """A MUST or SHALL of CSI. The numbers are lines of spec.md in CSI v1.14.0.

    Each rule is described in docs/reference/rules.md and checked in `checks`.
    """

    REQUIRED_FIELD = "required-field"  # 504, 505, 928, 1034, 1046, 2923
    SIZE_LIMIT = "size-limit"  # 494, 975, 2027
    FIELD_VALUE = "field-value"  # 531, 546, 855, 1050, 1055, 1268, 1501, 1625, 1722, 2381, 2519
    ABSOLUTE_PATH = "absolute-path"  # 2760, 2835, 2921, 2932, 3011, 3057, 3068, 3146, 3158, 3462
    DIRECTORY_EXISTS = "directory-exists"  # 2762, 2766, 2935
    CAPABILITY = "capability"  # 906, 922, 1381, 2113, 2361, 2755, 2915, 3364
    EMPTY_TOPOLOGY = "empty-topology"  # 1132
    TOPOLOGY_REQUIREMENT = "topology-requirement"  # 903, 1196, 2358
    ACCESSIBILITY = "accessibility"  # 652, 680
    NODE_ID = "node-id"  # 1370, 2025
    VOLUME_CONTEXT = "volume-context"  # 1090, 1393, 1539, 2788, 2967
    PUBLISH_CONTEXT = "publish-context"  # 1410, 2753, 2913
    SETUP_ORDER = "setup-order"  # 2627, 2740, 2741, 2874, 3429, 3432
    TEARDOWN_ORDER = "teardown-order"  # 1434, 1469, 2818, 2819
    UNIQUE_PATH = "unique-path"  # 2762, 2934
    FOREIGN_VOLUME = "foreign-volume"  # 2006
    OFFLINE_EXPANSION = "offline-expansion"  # 720, 2631
    GROUP_SNAPSHOT = "group-snapshot"  # 2467
    UNCHANGED_RETRY = "unchanged-retry"  # 530, 531, 534, 1301, 3501, and those in `retries.py`
    EXHAUSTED_RETRY = "exhausted-retry"  # 1304, 1428


class Hazard(StrEnum):
    """Dangerous behavior that CSI does not clearly forbid. It is reported as a warning.

    The numbers are the lines of spec.md that come closest to forbidding it.
    """

    SECOND_NODE = "second-node"  # 1362, 1427
    SECOND_TARGET = "second-target"  # 2881
    DELETE_IN_USE = "delete-in-use"  # 1347
    FORCED_DETACH = "forced-detach"  # 1462 allows it, although 1434 and 2818 have no exception.
    UNKNOWN_OUTCOME = "unknown-outcome"  # 1360, 2879
    NODE_EXPANSION = "node-expansion"  # 2627 requires the call, but sets no deadline.
    IGNORED_TOPOLOGY_KEY = "ignored-topology-key"  # 903
    SHARED_STAGING_PATH = "shared-staging-path"  # 2762
    UNUSABLE_PATH = "unusable-path"  # 2770, 3066, 3445, 3460
    FUTILE_RETRY = "futile-retry"  # 1989, 2495, 2697, 3499, 3701, 3754, 3910, 4004
    UNKNOWN_NODE = "unknown-node"  # 1479, 3375
    SMALL_RESTORE = "small-restore"  # 2381


class OptionalCheck(StrEnum):
    """A warning that VerifyRules reports only if its request enables it. The journal omits it."""

    NO_BACKOFF = "no-backoff"
    NO_DEADLINE = "no-deadline"
    CONCURRENT_CALLS = "concurrent-calls"
    OVER_LIMIT = "over-limit"
    LOST_EXPANSION = "lost-expansion"
    REMOVED_TARGET = "removed-target"


NOTE_NAMES = (*Rule, Hazard.NODE_EXPANSION)
"""The names that a call filter's `note` can select. See `Finding.former_rule`."""


class Deviation(StrEnum):
    """Circumstances in which an orchestrator is known to break a rule or cause a warning."""

    HARMLESS_ASSUMPTION = auto()
    """The CO assumed a state that no response confirmed, and the assumption was correct.

    Kubernetes does this in three cases. It detaches a volume from a stopped node without setting
    `reason` in the request. It takes a final error as proof that an earlier attempt, whose outcome
    is unknown, also failed. It attaches a volume to another node before a detach has been
    confirmed.
    """
    LEGACY_ACCESS_MODE = auto()
    """Pods on one node share a SINGLE_NODE_WRITER volume.

    Kubernetes uses that mode for ReadWriteOnce if the driver lacks SINGLE_NODE_MULTI_WRITER.
    """
    DECLARED_SIZE = auto()
    """The kubelet calls NodeExpandVolume without a preceding ControllerExpandVolume.

    This happens when a PersistentVolume declares a larger size than its volume has.
    """
    UNKNOWN_CAPACITY_MODE = auto()
    """external-provisioner 2.0 to 4.0 calls GetCapacity with the access mode UNKNOWN."""
    DELETE_BEFORE_UNSTAGE = auto()
    """A volume that needs no attaching is deleted while it is staged, but no longer published.

    The kubelet lets a pod go once its targets are unpublished, and external-provisioner waits only
    for VolumeAttachments.
    """
    ALLOWED_TOPOLOGIES = auto()
    """external-provisioner copies a StorageClass's `allowedTopologies`, whatever their keys."""
    UNSETTLED_SLOT = auto()
    """The scheduler reuses the slot of a volume that is detaching, or whose attach timed out.

    Before Kubernetes 1.32 it counted only the volumes of pods. Later releases also count
    VolumeAttachments, but from a cache that can lag.
    """
    UNCOORDINATED_STAGE = auto()
    """A kubelet stages a volume while another node has it, or before a slot is free.

    With `attachRequired: false`, no VolumeAttachment makes a new pod wait for an old pod's unstage.
    """


PRESETS: Mapping[str, frozenset[Rule | Hazard | OptionalCheck | Deviation]] = {
    # The sidecars retry after every error. external-resizer also tries to expand a volume that is
    # in use, and relies on the error to learn that the driver does not support that. The kubelet
    # calls NodeExpandVolume only after the claim's status asks for it, which a pod may not outlast.
    "kubernetes": frozenset(
        {
            Rule.UNCHANGED_RETRY,
            Rule.EXHAUSTED_RETRY,
            Hazard.FUTILE_RETRY,
            Rule.OFFLINE_EXPANSION,
            Hazard.NODE_EXPANSION,
            OptionalCheck.LOST_EXPANSION,
            *Deviation,
        }
    ),
}
"""The findings that each preset tolerates.

If a preset lists a Rule or a Hazard, it tolerates every finding of that kind. If it lists a
Deviation, it tolerates only the findings that occur in the circumstances that the Deviation names.
"""


class Finding(NamedTuple):
    """One violation or warning."""

    rule: Rule | Hazard
    detail: str
    deviation: Deviation | None = None
    former_rule: str = ""
    """For a warning, the rule under which an earlier release reported the same call.

    Tests that were written for that release use this name, so `ignore` and `note` still match it.
    """

    def as_warning(self, hazard: Hazard) -> Finding:
        """Turn a violation into a warning, for a case that the rule's MUST does not cover."""
        if isinstance(self.rule, Hazard):
            return self
        return self._replace(rule=hazard, former_rule=self.rule)


Findings = Iterator[Finding]


class Violations(NamedTuple):
    """How often one rule was broken or one warning was given, and the first occurrence."""

    rule: Rule | Hazard | OptionalCheck
    times: int
    sequence: int
    rpc: str
    detail: str
    deviation: Deviation | None = None
    former_rule: str = ""

    def __str__(self) -> str:
        more = f" ({self.times - 1} more)" if self.times > 1 else ""
        return f"{self.rule}: call {self.sequence}, {self.rpc}: {self.detail}{more}"


def merge(tallies: Iterable[Violations]) -> list[Violations]:
    """Combine the tallies of each rule, which the journal keeps by deviation and former rule."""
    merged: dict[str, Violations] = {}
    for tally in tallies:
        first = merged.get(tally.rule)
        merged[tally.rule] = first._replace(times=first.times + tally.times) if first else tally
    return list(merged.values())

"""The rules that CSI 1.14.0 sets for a CO, and warnings about dangerous behavior.

A preset lists the known deviations of one orchestrator, which a check can tolerate.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import StrEnum, auto
from typing import NamedTuple


class Rule(StrEnum):
    """Each rule is described in docs/journal.md and checked in `driver/co_rules`."""

    REQUIRED_FIELD = "required-field"
    SIZE_LIMIT = "size-limit"
    FIELD_VALUE = "field-value"
    ABSOLUTE_PATH = "absolute-path"
    DIRECTORY_EXISTS = "directory-exists"
    CAPABILITY = "capability"
    EMPTY_TOPOLOGY = "empty-topology"
    TOPOLOGY_REQUIREMENT = "topology-requirement"
    ACCESSIBILITY = "accessibility"
    NODE_ID = "node-id"
    VOLUME_CONTEXT = "volume-context"
    PUBLISH_CONTEXT = "publish-context"
    SETUP_ORDER = "setup-order"
    TEARDOWN_ORDER = "teardown-order"
    UNIQUE_PATH = "unique-path"
    FOREIGN_VOLUME = "foreign-volume"
    OFFLINE_EXPANSION = "offline-expansion"
    NODE_EXPANSION = "node-expansion"
    GROUP_SNAPSHOT = "group-snapshot"
    UNCHANGED_RETRY = "unchanged-retry"
    EXHAUSTED_RETRY = "exhausted-retry"


class Hazard(StrEnum):
    """Dangerous behavior that violates no MUST requirement of CSI. It is reported as a warning."""

    SECOND_NODE = "second-node"
    SECOND_TARGET = "second-target"
    DELETE_IN_USE = "delete-in-use"
    FORCED_DETACH = "forced-detach"
    UNKNOWN_OUTCOME = "unknown-outcome"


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


PRESETS: Mapping[str, frozenset[Rule | Hazard | Deviation]] = {
    # The sidecars retry after every error. external-resizer also tries to expand a volume that is
    # in use, and relies on the error to learn that the driver does not support that.
    "kubernetes": frozenset(
        {Rule.UNCHANGED_RETRY, Rule.EXHAUSTED_RETRY, Rule.OFFLINE_EXPANSION, *Deviation}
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


class Violations(NamedTuple):
    """How often one rule was broken or one warning was given, and the first occurrence."""

    rule: Rule | Hazard
    times: int
    sequence: int
    rpc: str
    detail: str
    deviation: Deviation | None = None

    def __str__(self) -> str:
        more = f" ({self.times - 1} more)" if self.times > 1 else ""
        return f"{self.rule}: call {self.sequence}, {self.rpc}: {self.detail}{more}"


def merge(tallies: Iterable[Violations]) -> list[Violations]:
    """Combine the tallies of each rule, which the journal keeps separately for each deviation."""
    merged: dict[Rule | Hazard, Violations] = {}
    for tally in tallies:
        first = merged.get(tally.rule)
        merged[tally.rule] = first._replace(times=first.times + tally.times) if first else tally
    return list(merged.values())

"""The rules that CSI 1.14.0 requires a CO to follow, and a tally of violations."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple


class Rule(StrEnum):
    """Each rule is described in docs/co-rules.md and checked in `driver/co_rules`."""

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


class Violations(NamedTuple):
    """How often one rule was broken, and the first occurrence."""

    rule: Rule
    times: int
    sequence: int
    rpc: str
    detail: str

    def __str__(self) -> str:
        more = f" ({self.times - 1} more)" if self.times > 1 else ""
        return f"{self.rule}: call {self.sequence}, {self.rpc}: {self.detail}{more}"

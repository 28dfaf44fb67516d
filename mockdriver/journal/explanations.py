"""What each violation and warning means, for a reader who has only its name.

ListProblems returns these sentences, and the dashboard shows them.
docs/reference/rules.md has the details.
"""

from __future__ import annotations

from collections.abc import Mapping

from mockdriver.journal.violations import Hazard, Rule

EXPLANATIONS: Mapping[str, str] = {
    Rule.REQUIRED_FIELD: "The client left out a field that CSI requires.",
    Rule.SIZE_LIMIT: "The client sent a field that exceeds CSI's size limit.",
    Rule.FIELD_VALUE: "The client sent a value that CSI does not allow.",
    Rule.ABSOLUTE_PATH: "The client sent a relative path where CSI requires an absolute one.",
    Rule.DIRECTORY_EXISTS: "The client did not create a directory that the call needs.",
    Rule.CAPABILITY: "The client set a field whose capability the driver does not advertise.",
    Rule.EMPTY_TOPOLOGY: "The client sent topology requirements without any topology.",
    Rule.TOPOLOGY_REQUIREMENT: (
        "The client used an unknown topology key, or preferred a topology that is not requisite."
    ),
    Rule.ACCESSIBILITY: "The client used a volume or snapshot outside its topology.",
    Rule.NODE_ID: "The client used a node ID that NodeGetInfo did not return.",
    Rule.VOLUME_CONTEXT: "The client did not pass on the volume_context unchanged.",
    Rule.PUBLISH_CONTEXT: "The client did not pass on the publish_context unchanged.",
    Rule.SETUP_ORDER: "The client made this call before the previous setup step had succeeded.",
    Rule.TEARDOWN_ORDER: "The client unstaged or detached a volume that may still be in use.",
    Rule.UNIQUE_PATH: "The client staged a volume at two paths, or gave two volumes one target.",
    Rule.FOREIGN_VOLUME: "The client acted on a volume that only someone else has attached.",
    Rule.OFFLINE_EXPANSION: (
        "The client expanded a volume in use, although the driver supports only OFFLINE expansion."
    ),
    Rule.GROUP_SNAPSHOT: "The client deleted a snapshot that belongs to a group.",
    Rule.UNCHANGED_RETRY: "The client repeated a request after an error that forbids a retry.",
    Rule.EXHAUSTED_RETRY: (
        "The client retried after RESOURCE_EXHAUSTED without freeing or finding capacity."
    ),
    Hazard.SECOND_NODE: "The client requested a second node that the access modes do not allow.",
    Hazard.SECOND_TARGET: "The client requested a second target that the access mode rules out.",
    Hazard.DELETE_IN_USE: "The client tried to delete a volume that may still be in use.",
    Hazard.FORCED_DETACH: "The client forced the detach of a mounted volume.",
    Hazard.UNKNOWN_OUTCOME: "The client assumed that a failed call had changed nothing.",
    Hazard.NODE_EXPANSION: "The client used an expanded volume without calling NodeExpandVolume.",
    Hazard.IGNORED_TOPOLOGY_KEY: "The client sent a topology key that no node reports.",
    Hazard.SHARED_STAGING_PATH: "The client staged two volumes at one path.",
    Hazard.UNUSABLE_PATH: "The client sent a path that is wrong, relative or too long.",
    Hazard.FUTILE_RETRY: "The client repeated a request that the driver had rejected as invalid.",
    Hazard.UNKNOWN_NODE: "The client unpublished a volume from a node that never existed.",
    Hazard.SMALL_RESTORE: "The client requested a volume that is smaller than its snapshot.",
}

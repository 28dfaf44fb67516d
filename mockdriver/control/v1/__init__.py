"""The control API messages, compiled from the .proto files in this directory.

Requests and responses share one message per resource, but some fields apply to only one of them.
"""

import re
from typing import Any

SESSION_KEY = "mockdriver-session"
"""The metadata key of a session's token."""

MESSAGE_FIELDS = ("warnings", "notices")
"""The fields in which a response comments on its request."""

RESOURCES = ("CloudSettings", "Disk", "DiskSnapshot", "DiskType", "Instance", "InstanceType")
_REQUEST_ONLY = re.compile(r"no_\w+|\w+_count|\w+_tags|attached|published|force|merge_maps")
"""The fields of the messages in RESOURCES that only requests set."""

_RESPONSE_ONLY = frozenset(
    {
        "Disk.instances",
        "Instance.attachments",
        "Instance.gpus",
        "Instance.local_disks",
        "Instance.slot_users",
        "Instance.slots",
        *(f"{resource}.{name}" for resource in RESOURCES for name in MESSAGE_FIELDS),
    }
)


def is_response_field(field: Any) -> bool:
    """Return whether a field, given by its descriptor, can appear in a response."""
    return not (field.containing_type.name in RESOURCES and _REQUEST_ONLY.fullmatch(field.name))


def is_request_field(field: Any) -> bool:
    """Return whether a field, given by its descriptor, can appear in a request."""
    return f"{field.containing_type.name}.{field.name}" not in _RESPONSE_ONLY

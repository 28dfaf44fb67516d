"""The messages of the control API, compiled from the .proto files beside this one.

A resource is one message in requests and answers. Some of its fields are for one of both.
"""

from typing import Any

_ONLY_IN_REQUESTS = frozenset(
    {
        "CloudSettings.no_regional_parameters",
        "Disk.force",
        "Disk.no_replica_zones",
        "Disk.remove_tags",
        "Disk.set_tags",
        "DiskType.no_topology",
        "Instance.attached",
        "Instance.force",
        "Instance.network_interface_count",
        "Instance.no_topology",
        "Instance.published",
        "InstanceType.no_disk_types",
        "InstanceType.no_slots",
        "InstanceType.no_topology",
    }
)
_ONLY_IN_ANSWERS = frozenset(
    {
        "Disk.instances",
        "Instance.attachments",
        "Instance.gpus",
        "Instance.local_disks",
        "Instance.slot_users",
        "Instance.slots",
    }
)


def is_response_field(field: Any) -> bool:
    """Tell whether an answer can have a field, which is given by its descriptor."""
    return f"{field.containing_type.name}.{field.name}" not in _ONLY_IN_REQUESTS


def is_request_field(field: Any) -> bool:
    """Tell whether a request can have a field."""
    return f"{field.containing_type.name}.{field.name}" not in _ONLY_IN_ANSWERS

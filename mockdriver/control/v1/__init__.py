"""The control API messages, compiled from the .proto files in this directory.

Requests and responses share one message per resource, but some fields apply to only one of them.
"""

from typing import Any

_REQUEST_ONLY = frozenset(
    {
        "CloudSettings.no_regional_parameters",
        "Disk.force",
        "Disk.no_replica_zones",
        "Disk.remove_tags",
        "Disk.set_tags",
        "DiskType.no_capacity_gib",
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
_RESPONSE_ONLY = frozenset(
    {
        "Disk.instances",
        "Instance.attachments",
        "Instance.gpus",
        "Instance.local_disks",
        "Instance.slot_users",
        "Instance.slots",
        "Instance.warnings",
        "InstanceType.warnings",
    }
)


def is_response_field(field: Any) -> bool:
    """Return whether a field, given by its descriptor, can appear in a response."""
    return f"{field.containing_type.name}.{field.name}" not in _REQUEST_ONLY


def is_request_field(field: Any) -> bool:
    """Return whether a field, given by its descriptor, can appear in a request."""
    return f"{field.containing_type.name}.{field.name}" not in _RESPONSE_ONLY

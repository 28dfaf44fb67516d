"""The simulated cloud: instance types, instances, interfaces, disks, attachments, rate limits.

This package is independent of CSI and gRPC, and uses only the standard library.
"""

from mockdriver.cloud.api import API_NAMES, CloudApi
from mockdriver.cloud.call_context import CallContext
from mockdriver.cloud.cloud import Cloud, CloudSnapshot
from mockdriver.cloud.descriptions import DiskDescription, InstanceDescription, Page
from mockdriver.cloud.operator import Operator
from mockdriver.cloud.quotas import Quota
from mockdriver.cloud.resources import (
    DEFAULT_CAPACITY_GIB,
    DEFAULT_REGION,
    Attachment,
    AttachmentState,
    Disk,
    DiskSnapshot,
    DiskType,
    Instance,
    InstanceState,
    InstanceType,
    NetworkInterface,
    Region,
    Zone,
)
from mockdriver.cloud.transitions import IMMEDIATELY, Transition, Transitions

Caller = CallContext
"""Alias for the name that earlier releases used."""

__all__ = [
    "API_NAMES",
    "DEFAULT_CAPACITY_GIB",
    "DEFAULT_REGION",
    "IMMEDIATELY",
    "Attachment",
    "AttachmentState",
    "CallContext",
    "Caller",
    "Cloud",
    "CloudApi",
    "CloudSnapshot",
    "Disk",
    "DiskDescription",
    "DiskSnapshot",
    "DiskType",
    "Instance",
    "InstanceDescription",
    "InstanceState",
    "InstanceType",
    "NetworkInterface",
    "Operator",
    "Page",
    "Quota",
    "Region",
    "Transition",
    "Transitions",
    "Zone",
]

"""The targets of faults: CSI RPCs and cloud APIs."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.faults.field_paths import to_json_dict
from mockdriver.faults.pattern import Pattern
from mockdriver.validation.keys import keyword

CLOUD_FIELDS: Mapping[str, tuple[str, ...]] = {
    "describe_instances": ("instance",),
    "describe_types": ("type",),
    "describe_disks": ("disk",),
    "attach": ("instance", "disk"),
    "detach": ("instance", "disk"),
    "create_disk": ("zone",),
    "delete_disk": ("disk",),
    "modify_disk": ("disk",),
    "create_snapshot": ("disk",),
    "delete_snapshot": ("snapshot",),
    "describe_snapshots": ("snapshot",),
}
"""The request fields of each cloud API."""

CLOUD_ERRORS: Mapping[str, tuple[str, ...]] = {
    "describe_instances": ("InstanceNotFound", "Throttled", "TooManyIds"),
    "describe_types": ("InstanceTypeNotFound", "Throttled", "TooManyIds"),
    "describe_disks": ("DiskNotFound", "Throttled", "TooManyIds"),
    "attach": (
        "InstanceNotFound",
        "DiskNotFound",
        "TransitionUnderWay",
        "InstanceBusy",
        "AttachedElsewhere",
        "TooManyAttachments",
        "ZoneMismatch",
        "DiskTypeNotSupported",
        "DiskTypeLimitExceeded",
        "SlotsExhausted",
        "Throttled",
    ),
    "detach": (
        "InstanceNotFound",
        "DiskNotFound",
        "NotAttached",
        "TransitionUnderWay",
        "InstanceBusy",
        "BootDiskInUse",
        "Throttled",
    ),
    "create_disk": (
        "ZoneNotFound",
        "ZoneFull",
        "QuotaExceeded",
        "DiskSizeNotAllowed",
        "DiskNotFound",
        "DiskSnapshotNotFound",
        "DiskSnapshotNotReady",
        "DiskSnapshotElsewhere",
        "CloneElsewhere",
        "Throttled",
    ),
    "delete_disk": ("DiskNotFound", "DiskInUse", "BootDiskInUse", "Throttled"),
    "modify_disk": ("DiskNotFound", "DiskSizeNotAllowed", "ZoneFull", "QuotaExceeded", "Throttled"),
    "create_snapshot": ("DiskNotFound", "Throttled"),
    "delete_snapshot": ("DiskSnapshotNotFound", "DiskSnapshotInUse", "Throttled"),
    "describe_snapshots": ("DiskSnapshotNotFound", "Throttled"),
}
"""The errors that each cloud API can return, as class names from cloud/errors.py."""

ERROR_NAMES = tuple(dict.fromkeys(name for names in CLOUD_ERRORS.values() for name in names))


@cache
def rpcs() -> Mapping[str, MethodDescriptor]:
    """Return all RPCs of csi.proto, by name; no two services share a name."""
    return {
        method.name: method
        for service in csi_pb2.DESCRIPTOR.services_by_name.values()
        for method in service.methods
    }


def rpc_matcher(text: str) -> Callable[[str | None], bool]:
    """Return a predicate on RPC names. `text` may include the service, as in `/csi.v1.Node/*`."""
    pattern = Pattern(short_rpc_name(text))
    if "/" not in pattern.text and "." not in pattern.text:
        return pattern.matches
    names = {name for name in rpcs() if any(map(pattern.matches, _qualified_names(name)))}
    return names.__contains__


def short_rpc_name(text: str) -> str:
    """Convert `/csi.v1.Identity/Probe` or `probe` to `Probe`. Other strings stay as they are."""
    name = keyword(text.replace(".", "/").rpartition("/")[2], rpcs())
    spellings = [name, *_qualified_names(name)] if name in rpcs() else []
    return name if keyword(text, spellings) in spellings else text


def cloud_api_name(text: str) -> str:
    return keyword(text, CLOUD_FIELDS)


def _qualified_names(rpc: str) -> list[str]:
    service = rpcs()[rpc].containing_service
    prefixes = (f"/{service.full_name}", service.full_name, service.name)
    return [f"{prefix}{separator}{rpc}" for prefix in prefixes for separator in "/."]


class Call:
    """The input to fault matching: an RPC or cloud API name, a node and a request."""

    def __init__(
        self, name: str, node_id: str | None, request: Message | Mapping[str, str]
    ) -> None:
        self.rpc = name
        self.node_id = node_id
        self._request = request

    def fields(self, side: str) -> Mapping[str, Any]:
        """Return the request's fields.

        `side` exists to match the signature of the journal's `Entry.fields`. It is ignored, because
        faults never match on responses.
        """
        if not isinstance(self._request, Mapping):
            self._request = to_json_dict(self._request)
        return self._request


def rpc_call(rpc: str, request: Message, served_node: str | None = None) -> Call:
    """Describe a CSI call for matching.

    Its node is the request's `node_id` if the request has such a field, and otherwise
    `served_node`, the node that received the call.
    """
    return Call(rpc, getattr(request, "node_id", served_node), request)


def cloud_call(api: str, fields: Mapping[str, str]) -> Call:
    """Return a cloud API call. Its node is the `instance` field."""
    return Call(api, fields.get("instance"), fields)

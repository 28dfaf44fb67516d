"""Checks of request fields that need no knowledge but the message's shape.

Required fields come from the table of RPCs. Size limits are the CSI spec's ("Size Limits"), with
the exceptions that it names.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import DecodeError, Message

from csi_spec import csi_pb2
from mockdriver.cloud.errors import quoted
from mockdriver.descriptors import is_repeated
from mockdriver.driver.errors import InvalidField
from mockdriver.faults.field_paths import SERVICE_ACCOUNT_TOKENS, is_secret

STRING_BYTES = 128
MAP_BYTES = 4096
NODE_ID_BYTES = 256
PATH_BYTES = 4096
"""Paths have no limit in the spec; this is Linux' own."""

_STRING_EXCEPTIONS = {
    "node_id": NODE_ID_BYTES,
    "staging_target_path": PATH_BYTES,
    "target_path": PATH_BYTES,
    "volume_path": PATH_BYTES,
    "volume_publish_path": PATH_BYTES,
}
_LIMITED_TOGETHER = "mount_flags"
"""The one list of strings that is limited as a map is."""

_SECRET_KEY = re.compile(r"[A-Za-z0-9._-]+")
"""CSI spec, "Secrets Requirements"."""

_BANNED_IN_NAMES = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
"""CSI spec, CreateVolumeRequest.name, and those of snapshots."""

_Mode = csi_pb2.VolumeCapability.AccessMode.Mode


def new_request(request_type: type[Message], required: Sequence[str], body: bytes) -> Any:
    """Return the request that these bytes are; raises InvalidField if they are no sound one."""
    try:
        request = request_type.FromString(body)
    except DecodeError:
        raise InvalidField(
            "request", f"{len(body)} bytes that are no {request_type.DESCRIPTOR.full_name}"
        ) from None
    check(request, required)
    return request


def check(request: Any, required: Sequence[str]) -> None:
    """Raise InvalidField for a request that lacks a required field, or breaks another rule."""
    given = request.ListFields()
    names = [field.name for field, _ in given]
    for name in required:
        if name not in names:
            raise InvalidField(name, f"is required, got {_nothing(request, name)}")
    for name, (field, value) in zip(names, given, strict=True):
        _check_field(field, value, name)


def _nothing(request: Any, name: str) -> str:
    field = request.DESCRIPTOR.fields_by_name[name]
    if is_repeated(field):
        return "an empty list"
    return "nothing" if field.message_type is not None else "an empty string"


def _check_field(field: FieldDescriptor, value: Any, path: str) -> None:
    """Check what a field holds; `path` leads to it from the request."""
    if isinstance(value, str):
        if path == "name" and _BANNED_IN_NAMES.search(value):
            raise InvalidField(path, f"must not contain control characters: {quoted(value)}")
        _limit_string(value, _STRING_EXCEPTIONS.get(field.name, STRING_BYTES), path)
    elif field.message_type is None:
        if field.name == _LIMITED_TOGETHER:
            _limit_together(value, path)
        elif is_repeated(field) and field.type == FieldDescriptor.TYPE_STRING:
            for index, item in enumerate(value):
                _limit_string(item, STRING_BYTES, f"{path}[{index}]")
    elif field.message_type.GetOptions().map_entry:
        # The kubelet's tokens obey neither the size limit nor the key syntax of CSI.
        keys = [key for key in value if key != SERVICE_ACCOUNT_TOKENS]
        _limit_together([key + value[key] for key in keys], path)
        if is_secret(field):
            _check_secret_keys(keys, path)
    elif is_repeated(field):
        for index, item in enumerate(value):
            _check_message(item, f"{path}[{index}]")
    else:
        _check_message(value, path)


def _check_message(message: Any, path: str) -> None:
    for field, value in message.ListFields():
        _check_field(field, value, f"{path}.{field.name}")
    if isinstance(message, csi_pb2.VolumeCapability):
        _check_volume_capability(message, path)
    elif isinstance(message, csi_pb2.VolumeContentSource):
        if not (message.snapshot.snapshot_id or message.volume.volume_id):
            raise InvalidField(path, "is empty, allowed: the id of a snapshot, or of a volume")
    elif isinstance(message, csi_pb2.CapacityRange) and not message.ListFields():
        raise InvalidField(path, "is empty, allowed: required_bytes, limit_bytes or both")


def _check_volume_capability(message: csi_pb2.VolumeCapability, path: str) -> None:
    if message.WhichOneof("access_type") is None:
        raise InvalidField(f"{path}.access_type", "is required, set either mount or block")
    mode = message.access_mode.mode
    if mode == _Mode.Value("UNKNOWN"):
        raise InvalidField(f"{path}.access_mode.mode", "is required, got UNKNOWN")
    if mode not in _Mode.values():
        raise InvalidField(f"{path}.access_mode.mode", f"is {mode}, which CSI does not define")


def _check_secret_keys(secrets: Any, path: str) -> None:
    for key in secrets:
        if not _SECRET_KEY.fullmatch(key):
            raise InvalidField(
                path,
                f"the key {quoted(key)} is not allowed, allowed: letters, digits, '-', '_' and '.'",
            )


def _limit_together(texts: Sequence[str], path: str) -> None:
    size = sum(len(text.encode()) for text in texts)
    if size > MAP_BYTES:
        raise InvalidField(path, f"has {size} bytes in all, allowed are {MAP_BYTES}")


def _limit_string(value: str, limit: int, path: str) -> None:
    # A character has at most 4 bytes: short strings need no encoding to be known short.
    if len(value) * 4 > limit and (size := len(value.encode())) > limit:
        raise InvalidField(path, f"has {size} bytes, allowed are {limit}: {quoted(value)}")

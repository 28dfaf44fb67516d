"""Request validation that depends only on the message itself.

Required fields come from the table in `rpcs.py`. Size limits and their exceptions come from the CSI
spec ("Size Limits").
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import DecodeError, Message

from csi_spec import csi_pb2
from mockdriver.descriptors import is_map, is_repeated
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS, is_secret
from mockdriver.journal.violations import Rule
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField

STRING_BYTES = 128
MAP_BYTES = 4096
NODE_ID_BYTES = 256
PATH_BYTES = 4096
"""The spec sets no limit on paths, so this is PATH_MAX on Linux."""

_STRING_BYTES_BY_FIELD = {
    "node_id": NODE_ID_BYTES,
    "staging_target_path": PATH_BYTES,
    "target_path": PATH_BYTES,
    "volume_path": PATH_BYTES,
    "volume_publish_path": PATH_BYTES,
}
_ID_SUFFIXES = ("volume_id", "volume_ids", "snapshot_id", "snapshot_ids")
"""Fields with these suffixes are limited by `driver.max_volume_id_bytes`."""

_FIELD_WITH_TOTAL_LIMIT = "mount_flags"
"""The only repeated string field whose total size is limited, like that of a map."""

_FIELD_WITH_OPTIONAL_MODE = "csi.v1.GetCapacityRequest.volume_capabilities"
"""The only volume capability field in which the access mode may be UNKNOWN.

external-provisioner 2.0 to 4.0 sends that mode, so the driver serves such a request and records a
violation.
"""

_SECRET_KEY = re.compile(r"[A-Za-z0-9._-]+")
"""The valid keys of a secret (CSI spec, "Secrets Requirements")."""

_BANNED_IN_NAMES = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
"""The characters that volume and snapshot names must not have (CSI spec, CreateVolumeRequest)."""

_MODES = frozenset(csi_pb2.VolumeCapability.AccessMode.Mode.values())


_Check = Callable[[Any, str], None]
"""Validates a field's value. The second argument is the field's path, for error messages."""


class RequestParser:
    """Parses and validates the requests of one RPC."""

    def __init__(
        self, request_type: type[Message], required: Sequence[str], id_bytes: int = STRING_BYTES
    ) -> None:
        self._type = request_type
        self._required = required
        self._id_bytes = id_bytes

    def parse(self, body: bytes) -> Any:
        """Return the request, or raise InvalidField."""
        try:
            request = self._type.FromString(body)
        except DecodeError:
            problem = f"cannot parse {len(body)} bytes as {self._type.DESCRIPTOR.full_name}"
            raise InvalidField("request", problem, Rule.FIELD_VALUE) from None
        fields = {field.name: value for field, value in request.ListFields()}
        for name in self._required:
            if name not in fields:
                raise InvalidField(name, "is required", Rule.REQUIRED_FIELD)
        checks = _checks(request.DESCRIPTOR, self._id_bytes)
        for name, value in fields.items():
            if check := checks[name]:
                check(value, name)
        return request


@cache
def _checks(descriptor: Any, id_bytes: int) -> dict[str, _Check | None]:
    """Choose each field's check once per message type, because descriptors are slow to query."""
    return {field.name: _check_for(field, id_bytes) for field in descriptor.fields}


def _check_for(field: FieldDescriptor, id_bytes: int) -> _Check | None:
    check: _Check
    if field.name == _FIELD_WITH_TOTAL_LIMIT:
        return _check_total_size
    if field.message_type is not None:
        if is_map(field):
            return _check_secrets if is_secret(field) else _check_map
        check = partial(_check_message, _checks(field.message_type, id_bytes))
        if field.full_name == _FIELD_WITH_OPTIONAL_MODE:
            check = partial(check, needs_mode=False)
    elif field.type != FieldDescriptor.TYPE_STRING:
        return None
    elif field.name == "name":
        check = _check_name
    elif field.name.endswith(_ID_SUFFIXES):
        check = partial(
            _check_string_size, id_bytes, "; driver.max_volume_id_bytes raises the limit"
        )
    else:
        check = partial(
            _check_string_size, _STRING_BYTES_BY_FIELD.get(field.name, STRING_BYTES), ""
        )
    return partial(_check_items, check) if is_repeated(field) else check


def _check_items(check: _Check, items: Sequence[Any], path: str) -> None:
    for index, item in enumerate(items):
        check(item, f"{path}[{index}]")


def _check_message(
    checks: dict[str, _Check | None], message: Any, path: str, *, needs_mode: bool = True
) -> None:
    for field, value in message.ListFields():
        if check := checks[field.name]:
            check(value, f"{path}.{field.name}")
    if isinstance(message, csi_pb2.VolumeCapability):
        _check_volume_capability(message, path, needs_mode=needs_mode)
    elif isinstance(message, csi_pb2.VolumeContentSource):
        if not (message.snapshot.snapshot_id or message.volume.volume_id):
            raise InvalidField(path, "must name a snapshot or a volume", Rule.REQUIRED_FIELD)
    elif isinstance(message, csi_pb2.CapacityRange) and not message.ListFields():
        raise InvalidField(path, "must set required_bytes or limit_bytes", Rule.REQUIRED_FIELD)


def _check_volume_capability(
    message: csi_pb2.VolumeCapability, path: str, *, needs_mode: bool
) -> None:
    if message.WhichOneof("access_type") is None:
        problem = "is required; set either mount or block"
        raise InvalidField(f"{path}.access_type", problem, Rule.REQUIRED_FIELD)
    mode = message.access_mode.mode
    if needs_mode and not mode:
        raise InvalidField(f"{path}.access_mode.mode", "is required", Rule.REQUIRED_FIELD)
    if mode not in _MODES:
        problem = f"is {mode}, which CSI does not define"
        raise InvalidField(f"{path}.access_mode.mode", problem, Rule.FIELD_VALUE)


def _check_name(name: str, path: str) -> None:
    if _BANNED_IN_NAMES.search(name):
        problem = f"must not contain control characters: {single_quoted(name)}"
        raise InvalidField(path, problem, Rule.FIELD_VALUE)
    _check_string_size(STRING_BYTES, "", name, path)


def _check_map(entries: Any, path: str) -> None:
    # Exempt the service account tokens that the kubelet adds. That entry follows neither the size
    # limit nor the key syntax of CSI.
    _check_total_size(
        [key + entries[key] for key in entries if key != SERVICE_ACCOUNT_TOKENS], path
    )


def _check_secrets(secrets: Any, path: str) -> None:
    _check_map(secrets, path)
    for key in secrets:
        if key != SERVICE_ACCOUNT_TOKENS and not _SECRET_KEY.fullmatch(key):
            problem = (
                f"the key {single_quoted(key)} may contain only letters, digits, '-', '_' and '.'"
            )
            raise InvalidField(path, problem, Rule.FIELD_VALUE)


def _check_total_size(strings: Sequence[str], path: str) -> None:
    size = len("".join(strings).encode())
    if size > MAP_BYTES:
        problem = f"has {size} bytes in total, but the limit is {MAP_BYTES}"
        raise InvalidField(path, problem, Rule.SIZE_LIMIT)


def _check_string_size(limit: int, hint: str, value: str, path: str) -> None:
    size = len(value.encode())
    if size > limit:
        problem = f"has {size} bytes, but the limit is {limit}: {single_quoted(value)}{hint}"
        raise InvalidField(path, problem, Rule.SIZE_LIMIT)

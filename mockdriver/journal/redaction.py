"""Converts protobuf messages to dicts with secrets redacted."""

from __future__ import annotations

import base64
from collections.abc import Callable
from functools import cache
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from mockdriver.descriptors import is_map, is_repeated
from mockdriver.faults.secret_fields import (
    SERVICE_ACCOUNT_TOKENS,
    STRIPPED,
    is_secret,
    redact_mount_flag,
)


def to_redacted_dict(message: Message) -> dict[str, Any]:
    """Return a dict of the fields that are set, with enums as names and secrets redacted."""
    return _converter(message.DESCRIPTOR, to_redacted_dict)(message)


def go_json(message: Message) -> dict[str, Any]:
    """Return a redacted message in the form and field order of Go's json.Marshal.

    The Kubernetes e2e suite parses its mock driver's log in this form, which differs from protobuf
    JSON. Fields have their .proto names, and enums and 64-bit integers are numbers. A oneof appears
    at the position of its first member, as `{"OneofName": {"MemberName": value}}` with Go names, or
    as null if no member is set.
    """
    set_fields = _converter(message.DESCRIPTOR, go_json)(message)
    data: dict[str, Any] = {}
    for field in message.DESCRIPTOR.fields:
        oneof = field.containing_oneof
        # The synthetic oneof of a proto3 `optional` field is a regular field in Go.
        if oneof is None or oneof.name == f"_{field.name}":
            if field.name in set_fields:
                data[field.name] = set_fields[field.name]
        elif oneof.fields[0].name == field.name:
            members = {
                _go_name(member.name): set_fields[member.name]
                for member in oneof.fields
                if member.name in set_fields
            }
            data[_go_name(oneof.name)] = members or None
    return data


def _go_name(name: str) -> str:
    return "".join(word[:1].upper() + word[1:] for word in name.split("_"))


_Convert = Callable[[Any], Any]


@cache
def _converter(descriptor: Any, convert: _Convert) -> Callable[[Message], dict[str, Any]]:
    """Return a function that converts a message of one type to a dict of the fields that are set.

    The function is cached, because descriptors are slow to query. `convert` converts nested
    messages.
    """
    converters = {
        field: (field.name, _field_converter(field, convert)) for field in descriptor.fields
    }

    def set_fields(message: Message) -> dict[str, Any]:
        data = {}
        for field, value in message.ListFields():
            name, convert_field = converters[field]
            data[name] = convert_field(value)
        return data

    return set_fields


def _field_converter(field: FieldDescriptor, convert: _Convert) -> _Convert:
    convert_item, secret = convert, is_secret(field)
    if is_map(field):
        return lambda entries: {
            key: STRIPPED if secret or key == SERVICE_ACCOUNT_TOKENS else entries[key]
            for key in sorted(entries)
        }
    if secret:
        return lambda value: STRIPPED
    if field.name == "mount_flags":
        convert_item = redact_mount_flag
    elif field.enum_type is not None and convert is to_redacted_dict:
        names = {number: value.name for number, value in field.enum_type.values_by_number.items()}
        convert_item = lambda value: names.get(value, value)  # noqa: E731 - a short converter
    elif field.type == FieldDescriptor.TYPE_BYTES:
        convert_item = lambda value: base64.b64encode(value).decode()  # noqa: E731 - as above
    elif field.message_type is None:
        return list if is_repeated(field) else lambda value: value
    elif convert is to_redacted_dict:
        convert_item = _converter(field.message_type, to_redacted_dict)
    return (
        (lambda values: [convert_item(value) for value in values])
        if is_repeated(field)
        else convert_item
    )

"""Messages as plain data for people and programs to read, with the secrets taken out."""

from __future__ import annotations

import base64
from collections.abc import Callable
from functools import cache
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from mockdriver.descriptors import is_repeated
from mockdriver.faults.field_paths import (
    SERVICE_ACCOUNT_TOKENS,
    STRIPPED,
    is_secret,
    redact_mount_flag,
)


def to_redacted_dict(message: Message) -> dict[str, Any]:
    """Return the message's set fields by name: enums by name, secrets stripped."""
    return _converter(message.DESCRIPTOR, to_redacted_dict)(message)


def go_json(message: Message) -> dict[str, Any]:
    """Return what Go's json.Marshal makes of a message, in the order of its fields there.

    That is not the JSON of protobuf: names are those of the .proto file, enums and 64-bit integers
    are numbers, and a oneof is a field of its own, in the place of its first one, that holds an
    object with the one key that is set, both under their names in Go; null if none is set.
    Kubernetes' e2e suite reads what its mock driver logs in this form.
    """
    there = _converter(message.DESCRIPTOR, go_json)(message)
    data: dict[str, Any] = {}
    for field in message.DESCRIPTOR.fields:
        oneof = field.containing_oneof
        # What proto3 makes of `optional` is none in Go.
        if oneof is None or oneof.name == f"_{field.name}":
            if field.name in there:
                data[field.name] = there[field.name]
        elif oneof.fields[0].name == field.name:
            members = {_go_name(it.name): there[it.name] for it in oneof.fields if it.name in there}
            data[_go_name(oneof.name)] = members or None
    return data


def _go_name(name: str) -> str:
    return "".join(word[:1].upper() + word[1:] for word in name.split("_"))


_Convert = Callable[[Any], Any]


@cache
def _converter(descriptor: Any, convert: _Convert) -> Callable[[Message], dict[str, Any]]:
    """Return a function that maps a message's set fields by name.

    It is built once per type, because descriptors are slow to query. `convert` handles nested
    messages.
    """
    writers = {field: (field.name, _writer(field, convert)) for field in descriptor.fields}

    def set_fields(message: Message) -> dict[str, Any]:
        data = {}
        for field, value in message.ListFields():
            name, write = writers[field]
            data[name] = write(value)
        return data

    return set_fields


def _writer(field: FieldDescriptor, convert: _Convert) -> _Convert:
    one, secret = convert, is_secret(field)
    if field.message_type is not None and field.message_type.GetOptions().map_entry:
        return lambda entries: {
            key: STRIPPED if secret or key == SERVICE_ACCOUNT_TOKENS else entries[key]
            for key in sorted(entries)
        }
    if secret:
        return lambda value: STRIPPED
    if field.name == "mount_flags":
        one = redact_mount_flag
    elif field.enum_type is not None and convert is to_redacted_dict:
        names = {number: value.name for number, value in field.enum_type.values_by_number.items()}
        one = lambda value: names.get(value, value)  # noqa: E731 - one of several short ones
    elif field.type == FieldDescriptor.TYPE_BYTES:
        one = lambda value: base64.b64encode(value).decode()  # noqa: E731 - as above
    elif field.message_type is None:
        return list if is_repeated(field) else lambda value: value
    elif convert is to_redacted_dict:
        one = _converter(field.message_type, to_redacted_dict)
    return (lambda values: [one(value) for value in values]) if is_repeated(field) else one

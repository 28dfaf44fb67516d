"""Gives the values in a request the meaning that they have in a scenario file.

Protobuf drops null, an empty list and an empty map, and reads a string as a list of letters.
Stories, `ctl` and the Python client therefore rewrite such values before they build a message:

    slots=None        no_slots=True
    published=8       published_count=8
    attached="vol-1"  attached=["vol-1"]

`ctl` imports this module, so it must not import pydantic, which is slow to load.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from mockdriver.descriptors import is_map, is_repeated
from mockdriver.validation.proto_scalars import parse_scalar
from mockdriver.validation.quantities import parse_integer
from mockdriver.validation.scalars import as_text

COUNT_FIELDS = {
    "network_interfaces": "network_interface_count",
    "attached": "attached_count",
    "published": "published_count",
}
"""The lists of an instance that also accept a count, and the field that carries the count."""

MAX_COUNT = 100_000
"""A string with a larger number, such as "10234567", is an ID."""

_NULL_STRINGS = {
    "CloudSettings.default_disk_type": "",
    "Disk.type": "",
    "Instance.boot_disk": "false",
    "Instance.type": "",
}
"""The string that stands for null, in the string fields that can be cleared."""

_TEXT_FIELDS = ("boot_disk", "read_lag", "new_instance_lag", "stuck_attach_timeout", "delay")
"""The string fields that also accept a boolean or a number, such as a duration of 0."""


def request_fields(message: Any, values: Mapping[str, Any]) -> dict[str, Any]:
    """Rewrite the values for a message descriptor. Raises ValueError.

    Unknown fields and values of the wrong type are left for protobuf to report.
    """
    result: dict[str, Any] = {}
    for written, value in values.items():
        field = message.fields_by_name.get(written) or message.fields_by_camelcase_name.get(written)
        if field is None:
            result[written] = value
            continue
        name, rewritten = rewrite(field, value)
        if name != field.name and values.get(name) is not None:
            if value:
                raise ValueError(f"{name} cannot be combined with {written}")
            continue
        try:
            if rewritten is not None:
                result[written if name == field.name else name] = _parse(field, rewritten)
        except ValueError as error:
            raise ValueError(f"{field.name}: {error}") from None
    return result


def rewrite(field: Any, value: Any) -> tuple[str, Any]:
    """Return the name of the field that can carry a value, and what to put in it."""
    is_empty = isinstance(value, list | tuple | Mapping) and not value and is_repeated(field)
    if (value is None or is_empty) and can_be_cleared(field):
        null_string = _NULL_STRINGS.get(_qualified_name(field))
        return (f"no_{field.name}", True) if null_string is None else (field.name, null_string)
    if (count := as_count(field, 0 if is_empty else value)) is not None:
        return COUNT_FIELDS[field.name], count
    if field.name in _TEXT_FIELDS:
        return field.name, as_text(value)
    if isinstance(value, str) and is_repeated(field) and field.message_type is None:
        return field.name, [value] if value else []
    return field.name, value


def can_be_cleared(field: Any) -> bool:
    """Return whether null removes a field's value, instead of leaving the field unset."""
    siblings = field.containing_type.fields_by_name
    return f"no_{field.name}" in siblings or _qualified_name(field) in _NULL_STRINGS


def as_count(field: Any, value: object) -> int | None:
    """Return a value as a number, if it is one and the field is a list that accepts a count."""
    if COUNT_FIELDS.get(field.name, "") not in field.containing_type.fields_by_name:
        return None
    text = str(parse_integer(value))
    if not re.fullmatch("[-+]?[0-9]{1,18}", text):
        return None
    return None if isinstance(value, str) and int(text) > MAX_COUNT else int(text)


def _qualified_name(field: Any) -> str:
    return f"{field.containing_type.name}.{field.name}"


def _parse(field: Any, value: Any) -> Any:
    """Convert notations such as `10Gi`, `0x10` and `off`, also in lists, maps and messages."""
    if isinstance(value, list):
        return [_parse(field, item) for item in value]
    if isinstance(value, dict) and is_map(field):
        value_field = field.message_type.fields_by_name["value"]
        return {key: _parse(value_field, item) for key, item in value.items()}
    if isinstance(value, dict) and field.message_type is not None:
        return request_fields(field.message_type, value)
    return parse_scalar(field, value)

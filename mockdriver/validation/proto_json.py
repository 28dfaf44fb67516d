"""Converts YAML data to protobuf JSON, accepting the same spellings as the scenario models.

The descriptor selects each field's type, and pydantic validates the value.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import partial
from typing import Annotated, Any

from google.protobuf import json_format
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message
from pydantic import FiniteFloat

from mockdriver.descriptors import is_map, is_repeated
from mockdriver.message_text import printable
from mockdriver.validation.errors import (
    MAX_ERRORS,
    InvalidInput,
    Problem,
    raise_if_any,
    unknown_name_error,
)
from mockdriver.validation.field_types import Bytes, Int64, Integer, Seconds, UtcTime
from mockdriver.validation.keys import by_fold, keyword, respell
from mockdriver.validation.models import validate
from mockdriver.validation.proto_scalars import parse_scalar
from mockdriver.validation.request_fields import rewrite
from mockdriver.validation.scalars import as_text

_Int32 = Annotated[int, Integer(-(2**31), 2**31 - 1)]
_SCALAR_TYPES: dict[int, object] = {
    FieldDescriptor.CPPTYPE_BOOL: bool,
    FieldDescriptor.CPPTYPE_DOUBLE: FiniteFloat,
    FieldDescriptor.CPPTYPE_INT32: _Int32,
    FieldDescriptor.CPPTYPE_INT64: Int64,
}


def fill(message: Message, data: object) -> None:
    """Merge data into a message. Raises InvalidInput."""
    try:
        json_format.ParseDict(message_json(message.DESCRIPTOR, data), message)
    except json_format.ParseError as error:  # for example, two members of one oneof
        raise InvalidInput((), printable(str(error).partition("\n")[0].rstrip("."))) from None


def message_json(descriptor: Any, data: object) -> dict[str, Any]:
    """Convert the fields of a message, omitting nulls. Raises InvalidInput."""
    fields = descriptor.fields_by_name

    def convert(name: str, value: object) -> Any:
        if name not in fields:
            raise InvalidInput((), unknown_name_error("field", name, fields))
        return None if value is None else field_json(fields[name], value)

    values = respell(validate(dict[str, Any], data), by_fold(fields))
    values = dict(
        rewrite(fields[name], value) if name in fields else (name, value)
        for name, value in values.items()
    )
    converted = _collect((name, partial(convert, name, value)) for name, value in values.items())
    return {name: value for name, value in converted.items() if value is not None}


def field_json(field: Any, value: object) -> Any:
    """Convert a field's value, including all items of a list or map. Raises InvalidInput."""
    if is_map(field):
        entries = validate(dict[str, Any], value).items()
        return _collect((key, partial(item_json, field, item)) for key, item in entries)
    if is_repeated(field):
        items = enumerate(validate(list[Any], value))
        return list(
            _collect((index, partial(item_json, field, item)) for index, item in items).values()
        )
    return item_json(field, value)


def item_json(field: Any, value: object) -> Any:
    """Convert a singular field's value, a list item or a map value. Raises InvalidInput."""
    value = as_text(value)
    if is_map(field):
        field = field.message_type.fields_by_name["value"]
    if field.message_type is not None:
        return _nested_json(field.message_type, value)
    if field.enum_type is not None:
        return _enum_json(field.enum_type, validate(str, value))
    try:
        value = parse_scalar(field, value)
    except ValueError as error:
        raise InvalidInput((), str(error)) from None
    return validate(_SCALAR_TYPES.get(field.cpp_type, str), value)


def _nested_json(descriptor: Any, value: object) -> Any:
    match descriptor.full_name:
        case "google.protobuf.Timestamp":
            return validate(UtcTime, value)
        case "google.protobuf.Duration":
            return f"{validate(Seconds, value):.9f}s"
        case "google.protobuf.BoolValue":
            return validate(bool, value)
        case "google.protobuf.Int64Value":  # CSI uses this type only for volume sizes.
            return validate(Bytes, value)
    if isinstance(value, str) and len(descriptor.fields) == 1:
        # A string is shorthand for a message with one field, such as a published volume's ID.
        value = {descriptor.fields[0].name: value}
    return message_json(descriptor, value)


def _enum_json(enum: Any, text: str) -> str | int:
    if re.fullmatch("-?[0-9]+", text):
        return int(validate(_Int32, text))
    text = keyword(text, enum.values_by_name)
    if text not in enum.values_by_name:
        raise InvalidInput((), unknown_name_error("value", text, enum.values_by_name))
    return text


def _collect(conversions: Iterable[tuple[Any, Callable[[], Any]]]) -> dict[Any, Any]:
    """Run a conversion for each key, and report up to MAX_ERRORS failures together."""
    results, problems = {}, list[Problem]()
    for key, convert in conversions:
        try:
            results[key] = convert()
        except InvalidInput as invalid:
            problems += invalid.inside(key).problems
            if len(problems) >= MAX_ERRORS:
                break
    raise_if_any(problems)
    return results

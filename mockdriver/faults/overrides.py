"""Validates and applies a fault's `reply`, which overrides response fields by path."""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from typing import Any, TypeVar, cast

from google.protobuf import json_format, message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from mockdriver.faults.field_paths import (
    ANY,
    FieldPath,
    ProblemText,
    is_json_object,
    parse,
    to_json_dict,
)
from mockdriver.validation import proto_json
from mockdriver.validation.errors import InvalidInput, unknown_name_error

_Message = TypeVar("_Message", bound=Message)


def apply_overrides(response: _Message, values: Mapping[str, Any]) -> _Message:
    """Return a copy of `response` with the fields in `values`, keyed by path, overridden.

    The caller must already have validated each path and value with `override_problem`.
    """
    data = to_json_dict(response)
    for text, value in values.items():
        path = parse(text, cast(Descriptor, response.DESCRIPTOR))
        _set_value(data, path.steps, path.fields, _override_json(path, value))
    return json_format.ParseDict(data, type(response)())


def override_problem(path: FieldPath, value: Any) -> ProblemText | None:
    """Return why the value cannot be assigned at the path, or None if it can."""
    if path.oneof is not None:
        known = [field.name for field in path.oneof.fields]
        return unknown_name_error("field", path.oneof.name, known)
    if ANY in path.steps and (value is not None or path.steps[-1] == ANY):
        return "[*] can only clear a field of each item; expected an index such as [0]"
    data: dict[str, Any] = {}
    type_ = path.fields[0].containing_type
    assert type_ is not None
    try:
        _set_value(data, path.steps, path.fields, _override_json(path, value))
        proto_json.fill(message_factory.GetMessageClass(type_)(), data)
    except InvalidInput as invalid:
        return str(invalid)
    return None


def _override_json(path: FieldPath, value: Any) -> Any:
    if value is None:
        return None
    field = path.fields[-1]
    is_item = path.fields[-2:] == (field, field)  # the last step is an index or a map key
    return (proto_json.item_json if is_item else proto_json.field_json)(field, value)


def _set_value(
    container: Any, steps: tuple[str | int, ...], fields: tuple[FieldDescriptor, ...], value: Any
) -> None:
    """Set a value in JSON data, creating missing parents. None clears the value."""
    step, field = steps[0], fields[0]
    if step == ANY:
        for item in container:
            _set_value(item, steps[1:], fields[1:], value)
        return
    empty: Any = {} if is_json_object(field) else "" if field.type == field.TYPE_STRING else 0
    if isinstance(container, list):
        container.extend(deepcopy(empty) for _ in range(len(container), int(step) + 1))
    elif field.containing_oneof is not None:
        for other in field.containing_oneof.fields:
            container.pop(other.name if other is not field else None, None)
    if steps[1:]:
        if isinstance(container, dict):
            container.setdefault(step, [] if isinstance(steps[1], int) else {})
        _set_value(container[step], steps[1:], fields[1:], value)
    elif value is None and isinstance(container, dict):
        container.pop(step, None)
    else:
        container[step] = empty if value is None else value

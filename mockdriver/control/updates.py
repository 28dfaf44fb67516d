"""Reads Add and Change requests as scenario data, and applies changes to cloud records."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Annotated, Any, TypeVar

from mockdriver.control.messages import to_dict
from mockdriver.control.v1 import MESSAGE_FIELDS
from mockdriver.scenario.codec import data, data_without_defaults, record_values
from mockdriver.validation.errors import NOTICE, InvalidInput, Message, raise_if_any
from mockdriver.validation.field_types import Integer
from mockdriver.validation.models import Model, validate
from mockdriver.validation.request_fields import COUNT_FIELDS, MAX_COUNT

MAX_INTERFACES_PER_REQUEST = 1_000
"""The maximum number of network interfaces that one request can add or remove."""

InterfaceCount = Annotated[int, Integer(0, MAX_INTERFACES_PER_REQUEST)]
_DiskCount = Annotated[int, Integer(0, MAX_COUNT)]

_SIZES = ("size_gib", "size_bytes")

_Record = TypeVar("_Record")


def scenario_fields(request: Any, *exclude: str) -> dict[str, Any]:
    """Return a resource's fields as a scenario would write them. Raises InvalidInput.

    This reverses `validation.request_fields`: `no_slots` becomes `slots: null`, for example.
    """
    fields = to_dict(request, "force", "merge_maps", *MESSAGE_FIELDS, *exclude)

    def move(source: str, key: str, value: object) -> None:
        if key in fields:
            raise InvalidInput((source,), f"cannot be combined with {key}")
        fields[key] = value

    for source in [name for name in fields if name.startswith("no_")]:
        if fields.pop(source):
            move(source, source.removeprefix("no_"), None)
    for key, source in COUNT_FIELDS.items():
        if source in fields:
            count_type = InterfaceCount if key == "network_interfaces" else _DiskCount
            move(source, key, validate(count_type, fields.pop(source), source))
    return fields | {key: None for key in ("type", "default_disk_type") if fields.get(key) == ""}


def apply_changes(
    record: _Record, model: type[Model], changes: Mapping[str, Any], *, merge_maps: bool = False
) -> _Record:
    """Return a copy of `record` with the result of `scenario_fields` applied. Raises InvalidInput.

    `model` is the scenario model that validates the result.
    """
    changes = dict(changes)
    fields = {item.alias or name: name for name, item in model.model_fields.items()}
    immutable = [key for key in changes if not hasattr(record, fields.get(key, ""))]
    raise_if_any(((key,), "cannot be changed") for key in immutable)
    current = data(record, model)
    for key, value in changes.items():
        if isinstance(value, dict) and (merge_maps or key == "health"):
            changes[key] = {**current[key], **value}
    if changes.keys() & _SIZES:
        changes = dict.fromkeys(_SIZES) | changes
    new = record_values(validate(model, current | changes))
    names = {fields[key] for key in changes}
    return replace(record, **{name: new[name] for name in names & new.keys()})  # type: ignore[type-var]


def cleared_values(
    previous: object, model: type[Model], changes: Mapping[str, Any]
) -> Iterator[Message]:
    """Yield a notice for each value that null removes. A caller may mean None as "unchanged"."""
    if None in changes.values():
        for key in data_without_defaults(previous, model):
            if key in changes and changes[key] is None:
                yield Message(key, "the value was removed; to keep it, omit the field", NOTICE)

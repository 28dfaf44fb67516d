"""Applies the partial updates in Change requests to cloud records."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, TypeVar

from mockdriver.scenario.codec import data, record_values
from mockdriver.validation.errors import InvalidInput, raise_if_any
from mockdriver.validation.models import Model, validate

_SIZES = ("size_gib", "size_bytes")

_Record = TypeVar("_Record")


def apply_changes(record: _Record, model: type[Model], changes: Mapping[str, Any]) -> _Record:
    """Return a copy of `record` with the fields of a Change request applied. Raises InvalidInput.

    `model` is the scenario model that validates the result. Protobuf cannot distinguish an empty
    list or map from an omitted one, so a request resets a field by setting `no_<field>`, such as
    `no_topology`.
    """
    changes = dict(changes)
    fields = {item.alias or name: name for name, item in model.model_fields.items()}
    for key in fields:
        if changes.pop(f"no_{key}", False):
            if changes.get(key) is not None:
                raise InvalidInput((f"no_{key}",), f"cannot be combined with {key}")
            changes[key] = None
    immutable = [key for key in changes if not hasattr(record, fields.get(key, ""))]
    raise_if_any(((key,), "cannot be changed") for key in immutable)
    current = data(record, model)
    if "health" in changes:  # conditions that the request omits are kept
        changes["health"] = {**current["health"], **changes["health"]}
    if changes.keys() & _SIZES:
        changes = dict.fromkeys(_SIZES) | changes
    new = record_values(validate(model, current | changes))
    names = {fields[key] for key in changes}
    return replace(record, **{name: new[name] for name in names & new.keys()})  # type: ignore[type-var]

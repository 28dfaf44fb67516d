"""Finds the values that are lost when several arguments set the same field of a request."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from mockdriver.descriptors import is_map, is_repeated
from mockdriver.message_text import quoted
from mockdriver.validation.errors import Path, format_path
from mockdriver.validation.scalars import as_text

_Setting = tuple[Path, str]
"""The path of a scalar field, list item or map entry, and its value as text."""


def _settings(descriptor: Any, data: Any, path: Path = ()) -> Iterator[_Setting]:
    """Yield the values in a message's protobuf JSON form, under the names of the .proto file."""
    if isinstance(data, list):
        for index, item in enumerate(data):
            yield from _settings(descriptor, item, (*path, index))
    elif isinstance(data, dict) and descriptor is not None:
        fields = {name: item for item in descriptor.fields for name in (item.name, item.json_name)}
        for name, value in data.items():
            if (field := fields.get(name)) is None:
                continue
            if is_map(field) and isinstance(value, dict):
                for key, item in value.items():
                    yield (*path, field.name, key), str(as_text(item))
            elif is_repeated(field) and isinstance(value, str):
                yield (*path, field.name, 0), value  # A later argument may add a second item.
            else:
                yield from _settings(field.message_type, value, (*path, field.name))
    elif data is not None:
        yield path, str(as_text(data))


def dropped_values(descriptor: Any, stages: Iterable[Any]) -> list[str]:
    """Return a warning for each value that a later argument has replaced or removed.

    `stages` yields the request in protobuf JSON form, after each argument.
    """
    given: dict[_Setting, None] = {}
    current: list[_Setting] = []
    for data in stages:
        current = list(_settings(descriptor, data))
        given |= dict.fromkeys(current)
    final = dict(current)
    return [ignored(format_path(path), value) for path, value in given if final.get(path) != value]


def ignored(field: str, value: object) -> str:
    return f"{field} is set more than once, so {quoted(str(as_text(value)))} is ignored"

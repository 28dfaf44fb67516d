"""Records as JSON, written and read back by their types alone: what a state file holds."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import is_dataclass
from functools import cache
from typing import Any, TypeVar, cast, get_args, get_origin, get_type_hints

_Record = TypeVar("_Record")


def to_json(record: object) -> str:
    return json.dumps(record, default=_plain, separators=(",", ":"))


def from_json(type_: type[_Record], text: str) -> _Record:
    """Return the record that `to_json` wrote; fields that it did not know have their defaults.

    Raises ValueError, TypeError or KeyError for what it did not write.
    """
    return cast(_Record, _read(type_, json.loads(text)))


def _plain(value: Any) -> object:
    if isinstance(value, bytes):
        return value.hex()
    type_: Any = type(value)
    return {name: getattr(value, name) for name in _hints(type_)}


def _read(type_: Any, data: Any) -> Any:
    if data is None:
        return None
    origin, inner = get_origin(type_) or type_, get_args(type_)
    if inner and origin is tuple:
        return tuple(_read(inner[0], item) for item in data)
    if inner and issubclass(origin, Mapping):
        return {key: _read(inner[1], item) for key, item in data.items()}
    if inner:  # of `type | None`
        return _read(inner[0], data)
    if is_dataclass(type_) or issubclass(type_, tuple):
        hints = _hints(type_)
        given = data if isinstance(data, dict) else dict(zip(hints, data, strict=True))
        return type_(**{name: _read(hints[name], item) for name, item in given.items()})
    return _SIMPLE.get(type_, type_)(data)


_SIMPLE: Mapping[Any, Callable[[Any], object]] = {bytes: bytes.fromhex}

_hints = cache(get_type_hints)

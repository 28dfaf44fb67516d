"""The standard YAML tags. Other tags are rejected, so a file can only describe plain data."""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from mockdriver.message_text import quoted
from mockdriver.validation.errors import InvalidInput, describe_value
from mockdriver.validation.field_types import Int64, UtcTime
from mockdriver.validation.models import validate

NULLS = frozenset({"", "~", "null", "Null", "NULL"})


def apply_tag(tag: str, value: Any) -> Any:
    """Return the value of a tagged node. Raises InvalidInput."""
    name = tag.replace("tag:yaml.org,2002:", "!!")
    if name not in _TAGS:
        text = f'unsupported tag {quoted(name)}; quote values that start with "!"'
        raise InvalidInput((), text)
    node_type, convert = _TAGS[name]
    try:
        if isinstance(value, node_type):
            return convert(value) if convert else value
    except ValueError:
        pass
    raise InvalidInput((), f"{describe_value(value)} is not a valid {name}")


def _validated_string(type_: object, text: str) -> str:
    validate(type_, text)
    return text


def _null(text: str) -> None:
    if text not in NULLS:
        raise ValueError(text)


def _binary(text: str) -> str:
    return base64.b64decode("".join(text.split()), validate=True).decode()


def _ordered_map(pairs: list[Any]) -> dict[str, Any]:
    entries = [entry for pair in validate(list[dict[str, Any]], pairs) for entry in pair.items()]
    if len(mapping := dict(entries)) != len(entries):
        raise ValueError("duplicate key")
    return mapping


_TAGS: Mapping[str, tuple[type, Callable[[Any], Any] | None]] = {
    "!": (object, None),
    "!!str": (str, None),
    "!!int": (str, partial(_validated_string, Int64)),
    "!!float": (str, partial(_validated_string, float)),
    "!!bool": (str, partial(_validated_string, bool)),
    "!!timestamp": (str, partial(_validated_string, UtcTime)),
    "!!null": (str, _null),
    "!!binary": (str, _binary),
    "!!merge": (str, None),
    "!!map": (dict, None),
    "!!set": (dict, list),
    "!!seq": (list, None),
    "!!pairs": (list, None),
    "!!omap": (list, _ordered_map),
}

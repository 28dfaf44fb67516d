"""Scalars stay strings until they are validated against a field's type.

As a result, a string field keeps `0755` and `1.10` unchanged, and an integer field accepts `"28"`.
"""

from __future__ import annotations

import json
import re
from typing import Any

JSON_LITERAL = re.compile(r"true|false|-?(0|[1-9][0-9]{0,18})(\.[0-9]{1,17})?")

BOOLEANS = {
    **dict.fromkeys(("true", "t", "yes", "y", "on", "1"), True),
    **dict.fromkeys(("false", "f", "no", "n", "off", "0"), False),
}
"""The spellings of a boolean, in lowercase. They are the ones that pydantic accepts."""


class Unquoted(str):
    """An unquoted scalar that looks like a JSON number or boolean."""

    __slots__ = ()


def as_json(value: Any) -> Any:
    """Convert Unquoted scalars to numbers and booleans, recursively.

    A scalar stays a string if converting it would change its text, as `1.10` would become `1.1`.
    """
    if isinstance(value, dict):
        return {key: as_json(item) for key, item in value.items()}
    if isinstance(value, list):
        return [as_json(item) for item in value]
    if isinstance(value, Unquoted):
        if value in ("true", "false"):
            return value == "true"
        number = float(value) if "." in value else int(value)
        return number if repr(number) == value else str(value)
    return value


def as_text(value: Any) -> Any:
    """Return a number or boolean as a string, and any other value unchanged."""
    return json.dumps(value) if isinstance(value, bool | int | float) else value


def is_single_name(value: object) -> bool:
    """Return whether a value can stand for a list of one name, as `vol-1` or a UUID can.

    `3`, `off`, `none` and `a, b` cannot, because their author probably meant something else.
    """
    return (
        isinstance(value, str)
        and re.fullmatch(r"([A-Za-z/{]|(?![0-9_]*$)[0-9][\w.-]{7})[^\s,;]*", value) is not None
        and value.lower() not in (*BOOLEANS, "none", "all")
    )

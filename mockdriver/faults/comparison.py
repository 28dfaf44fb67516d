"""Numeric comparisons in conditions on integer fields, such as `>10Gi` or `>=2,<5`."""

from __future__ import annotations

import re
from typing import NamedTuple

from google.protobuf.descriptor import FieldDescriptor

from mockdriver.deprecated import warn
from mockdriver.validation import proto_json
from mockdriver.validation.errors import InvalidInput, not_allowed
from mockdriver.validation.field_types import INT64_MAX

_OPERATORS = "<, <=, > and >="
COMPARISON = f'a comparison such as ">10" or ">=2,<5"; the operators are {_OPERATORS}'
ONLY_INTEGERS = f"only integer fields have operators ({_OPERATORS})"

_BOUND = re.compile(r"\s*([<>]=?)\s*([^\s<>=].*)")
_INTEGER_TYPES = (FieldDescriptor.CPPTYPE_INT32, FieldDescriptor.CPPTYPE_INT64)


class Comparison(NamedTuple):
    """A comparison as the user wrote it, and the `numbers` that satisfy it."""

    text: str
    numbers: range

    def matches(self, text: str | None) -> bool:
        """Return whether a field's value satisfies the comparison. An unset field never does."""
        return text is not None and text.removeprefix("-").isdecimal() and int(text) in self.numbers


def is_integer(field: FieldDescriptor) -> bool:
    is_wrapper = getattr(field.message_type, "full_name", "") == "google.protobuf.Int64Value"
    return is_wrapper or field.cpp_type in _INTEGER_TYPES


def starts_with_operator(text: str) -> bool:
    """Return whether `text` starts with an operator, which need not be one that exists."""
    return text.lstrip().startswith(("<", ">", "=", "!", "~"))


def is_comparison(field: FieldDescriptor, text: str) -> bool:
    """Return whether `text` is meant as a comparison. This function is deprecated."""
    warn("is_comparison", "is_integer and starts_with_operator")
    return text.startswith(("<", ">")) and is_integer(field)


def parse_comparison(field: FieldDescriptor, text: str) -> Comparison:
    """Parse comma-separated bounds, all of which must hold. Raises InvalidInput."""
    start, stop = -INT64_MAX - 1, INT64_MAX + 1
    for bound in text.split(","):
        match = _BOUND.fullmatch(bound)
        if match is None:
            raise InvalidInput((), not_allowed(text, f"a number, or {COMPARISON}"))
        operator, number = match[1], int(proto_json.item_json(field, match[2].strip()))
        if operator.startswith(">"):
            start = max(start, number if operator == ">=" else number + 1)
        else:
            stop = min(stop, number + 1 if operator == "<=" else number)
    if start >= stop:
        raise InvalidInput((), not_allowed(text, "a comparison that some number satisfies"))
    return Comparison(text, range(start, stop))

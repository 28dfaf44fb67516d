"""The notations of integers, sizes and booleans in protobuf fields.

Stories and `ctl` share this module, so it must not import pydantic, which is slow to load.
"""

from __future__ import annotations

from typing import Any

from mockdriver.validation.quantities import parse_bytes, parse_gib, parse_integer
from mockdriver.validation.scalars import BOOLEANS, as_text

_BYTE_SUFFIXES = ("_bytes", "_capacity", "_offset")


def is_size(field: Any) -> bool:
    """Return whether a field accepts quantities. The suffix of the field's name is the unit."""
    return bool(
        field.cpp_type == field.CPPTYPE_INT64 and field.name.endswith(("_gib", *_BYTE_SUFFIXES))
    )


def parse_scalar(field: Any, value: object) -> object:
    """Convert a notation such as `0x10`, `10Gi` or `yes` according to a field's type.

    Other input is returned unchanged, for the caller to validate. Raises ValueError for an
    invalid quantity.
    """
    if is_size(field):
        return parse_gib(value) if field.name.endswith("_gib") else parse_bytes(value)
    if field.cpp_type in (field.CPPTYPE_INT32, field.CPPTYPE_INT64):
        return parse_integer(value)
    if field.cpp_type == field.CPPTYPE_BOOL:
        return BOOLEANS.get(str(as_text(value)).lower(), value)
    return value

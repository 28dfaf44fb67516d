"""The base class of scenario models, and the translation of pydantic's errors."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, TypeVar, overload

from pydantic import BaseModel, ConfigDict, TypeAdapter, ValidationError, model_validator
from pydantic_core import ErrorDetails

from mockdriver.validation.errors import (
    InvalidInput,
    Problem,
    UnknownName,
    not_allowed,
    unknown_name_error,
)
from mockdriver.validation.keys import fold, respell

_T = TypeVar("_T")


class Model(BaseModel):
    """A mapping in a scenario file. Attribute docstrings become JSON Schema descriptions."""

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        allow_inf_nan=False,
        use_attribute_docstrings=True,
        serialize_by_alias=True,
        defer_build=True,
    )

    @classmethod
    def key_spellings(cls) -> dict[str, str]:
        """Map each accepted name of a key to its canonical name."""
        return {
            spelling: field.alias or name
            for name, field in cls.model_fields.items()
            for spelling in (field.alias or name, name)
        }

    @model_validator(mode="before")
    @classmethod
    def _normalize_keys(cls, data: Any) -> Any:
        """Accept camelCase keys, skip `x-` keys, and let null select a field's default."""
        if not isinstance(data, dict):
            return data
        spellings, nullable = _key_table(cls)
        result = {}
        for key, value in respell(data, spellings).items():
            if fold(key) not in spellings:
                # pydantic's error has the rejected value but not the model's keys, so the
                # value carries the suggestions.
                known = tuple(dict.fromkeys(spellings.values()))
                result[key] = UnknownName("unknown key", key, known)
            elif value is not None or key in nullable:
                result[key] = value
        return result


@cache
def _key_table(model: type[Model]) -> tuple[Mapping[str, str], frozenset[str]]:
    """Return a model's keys by folded spelling, and the keys that default to None."""
    fields = model.model_fields.items()
    return (
        {fold(spelling): key for spelling, key in model.key_spellings().items()},
        frozenset(field.alias or name for name, field in fields if field.default is None),
    )


@overload
def validate(type_: type[_T], value: object, *path: str | int) -> _T: ...
@overload
def validate(type_: object, value: object, *path: str | int) -> Any: ...
def validate(type_: Any, value: object, *path: str | int) -> Any:
    """Validate a value against a model or field type, raising InvalidInput below `path`."""
    try:
        return _adapter(type_).validate_python(value)
    except ValidationError as error:
        details = error.errors(include_url=False)
        first, *others = (problem for detail in details for problem in _problems(detail))
        raise InvalidInput(*first, *others).inside(*path) from None


@cache
def _adapter(type_: Any) -> TypeAdapter[Any]:
    return TypeAdapter(type_)


_EXPECTED = {
    "bool_parsing": "true or false",
    "bool_type": "true or false",
    "dict_type": "a mapping",
    "finite_number": "a finite number",
    "float_parsing": "a number",
    "float_type": "a number",
    "greater_than": "more than {gt}",
    "greater_than_equal": "at least {ge}",
    "int_from_float": "an integer",
    "int_parsing": "an integer",
    "int_type": "an integer",
    "less_than_equal": "at most {le}",
    "list_type": "a list",
    "model_type": "a mapping",
    "string_type": "a string",
    "tuple_type": "a list",
}
"""YAML terms for pydantic's error types. Other types keep pydantic's message."""

_NOT_KEYS = ("[key]", "[count]", "[list]")
"""Parts of an error's location that mark a dict key or a union member."""


def _problems(error: ErrorDetails) -> Iterator[Problem]:
    path = tuple(part for part in error["loc"] if part not in _NOT_KEYS)
    kind, value, context = error["type"], error["input"], error.get("ctx", {})
    if isinstance(value, UnknownName):
        yield path, value
    elif isinstance(cause := context.get("error"), InvalidInput):
        yield from cause.inside(*path).problems
    elif kind == "value_error":
        yield path, str(cause)
    elif kind == "missing":
        yield path, "this key is required"
    elif kind == "too_long":
        yield path, f"the list has more than {context['max_length']} items, which is the limit"
    elif kind in ("literal_error", "enum"):
        yield (
            path,
            unknown_name_error("value", str(value), re.findall("'(.*?)'", context["expected"])),
        )
    elif kind in _EXPECTED:
        yield path, not_allowed(value, _EXPECTED[kind].format_map(context))
    else:
        yield path, error["msg"]

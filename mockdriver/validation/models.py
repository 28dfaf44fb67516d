"""The base class of scenario models, and the translation of pydantic's errors."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar, copy_context
from enum import StrEnum
from functools import cache
from itertools import islice, takewhile
from types import UnionType
from typing import (
    Annotated,
    Any,
    Literal,
    NamedTuple,
    TypeVar,
    Union,
    cast,
    get_args,
    get_origin,
    overload,
)

from pydantic import BaseModel, ConfigDict, TypeAdapter, ValidationError, model_validator
from pydantic_core import ErrorDetails, PydanticCustomError

from mockdriver.message_text import quoted
from mockdriver.validation.errors import (
    MAX_ERRORS,
    InvalidInput,
    Problem,
    UnknownName,
    not_allowed,
    unknown_name_error,
)
from mockdriver.validation.keys import fold, keyword, respell
from mockdriver.validation.scalars import is_single_name

_T = TypeVar("_T")

_LONG_LIST = 10_000

_SKIPPED = "skipped"
"""The pydantic error type for a mapping that was skipped because MAX_ERRORS had been reached."""


_errors_found: ContextVar[int | None] = ContextVar("errors_found", default=None)
"""The number of errors so far in the current `validate` call, because pydantic has no limit."""


class Model(BaseModel):
    """A mapping in a scenario file. `story.schema` uses attribute docstrings as descriptions."""

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        allow_inf_nan=False,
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

    @model_validator(mode="wrap")
    @classmethod
    def _validate_within_limit(cls, data: Any, handler: Callable[[Any], Any]) -> Any:
        """Validate a mapping, unless MAX_ERRORS errors have been found."""
        errors_before = _errors_found.get()
        if errors_before is None:  # The model was created directly, and not through `validate`.
            return handler(cls._normalize_keys(data))
        # Let empty data through. A field's default factory validates an empty model, and an error
        # raised there would replace all the errors that have been collected.
        if errors_before >= MAX_ERRORS and data:
            raise PydanticCustomError(_SKIPPED, "validation stopped")
        try:
            return handler(cls._bound_long_lists(cls._normalize_keys(data), handler))
        except ValidationError as error:
            # The count includes the errors of nested mappings.
            _errors_found.set(errors_before + error.error_count())
            raise

    @classmethod
    def _bound_long_lists(cls, data: Any, handler: Callable[[Any], Any]) -> Any:
        """Keep pydantic from collecting an error of about 2 kB for every item of a long list.

        A list of mappings is replaced with an iterator that ends at MAX_ERRORS. The errors of
        scalars cannot be counted as they occur, so the start of each list is validated first.
        """
        long_lists = {
            key: value
            for key, value in (data.items() if isinstance(data, dict) else ())
            if isinstance(value, list) and len(value) > _LONG_LIST
        }
        if not long_lists:
            return data
        starts = {key: items[: 2 * MAX_ERRORS] for key, items in long_lists.items()}
        try:
            copy_context().run(handler, data | starts)  # A copy, so that no error counts twice.
        except ValidationError as error:
            if error.error_count() >= MAX_ERRORS:
                raise
        return data | {
            key: takewhile(_is_below_error_limit, long_lists[key])
            for key, field in cls.model_fields.items()
            if key in long_lists and _is_list_of_models(field.annotation)
        }

    @classmethod
    def _normalize_keys(cls, data: Any) -> Any:
        """Accept camelCase keys and keywords in any case, and skip `x-` keys and null defaults."""
        if not isinstance(data, dict):
            return data
        spellings, canonical, nullable, keywords, lists = _key_table(cls)
        if not canonical.issuperset(data):
            data = respell(data, spellings)
        result: dict[str, Any] = {}
        for key, value in data.items():
            if key not in canonical:
                # pydantic's error includes the rejected value but not the valid keys. Replace the
                # value with an object that lists them, so that the message can suggest a key.
                known = tuple(dict.fromkeys(spellings.values()))
                result[key] = UnknownName("unknown key", key, known, _nesting_hint(cls, key))
                if len(result) > len(known) + MAX_ERRORS:
                    break
            elif key in keywords and isinstance(value, str):
                result[key] = keyword(value, keywords[key])
            elif key in lists and is_single_name(value):
                result[key] = [value]
            elif value is not None or key in nullable:
                result[key] = value
        return result


def _nesting_hint(model: type[Model], key: str) -> str:
    """Say where a key belongs, if it was written one level too high."""
    for name, field in model.model_fields.items():
        nested: Any = field.annotation
        if _is_model(nested) and fold(key) in _key_table(nested).spellings:
            return f"{quoted(key)} belongs under {quoted(name)}"
    return ""


def _is_model(type_: object) -> bool:
    return isinstance(type_, type) and issubclass(type_, Model)


def _is_list_of_models(type_: object) -> bool:
    return get_origin(type_) is tuple and _is_model(get_args(type_)[0])


def _lists_names(type_: object) -> bool:
    """Return whether a type is a tuple of strings, or a union that includes one."""
    origin, arguments = get_origin(type_), get_args(type_)
    if origin is tuple:
        return str in (arguments[0], getattr(arguments[0], "__origin__", None))
    return origin in (Union, UnionType, Annotated) and any(map(_lists_names, arguments))


def _is_below_error_limit(_: object) -> bool:
    return (_errors_found.get() or 0) < MAX_ERRORS


class _KeyTable(NamedTuple):
    spellings: Mapping[str, str]
    """The canonical key for each `fold(key)`."""
    canonical: frozenset[str]
    nullable: frozenset[str]
    """The keys that default to None."""
    keywords: Mapping[str, tuple[str, ...]]
    """The allowed values of each key that has a fixed set of them."""
    lists: frozenset[str]
    """The keys that take a list of names."""


@cache
def _key_table(model: type[Model]) -> _KeyTable:
    spellings, fields = model.key_spellings(), model.model_fields.items()
    return _KeyTable(
        {fold(spelling): key for spelling, key in spellings.items()},
        frozenset(spellings.values()),
        frozenset(field.alias or name for name, field in fields if field.default is None),
        {
            field.alias or name: words
            for name, field in fields
            if (words := _keywords(field.annotation))
        },
        frozenset(field.alias or name for name, field in fields if _lists_names(field.annotation)),
    )


def _keywords(type_: object) -> tuple[str, ...]:
    """Return the values of an enum or a Literal, which may be optional. Other types have none."""
    if get_origin(type_) in (Union, UnionType):
        members = [item for item in get_args(type_) if item is not type(None)]
        return _keywords(members[0]) if len(members) == 1 else ()
    if get_origin(type_) is Literal:
        return tuple(item for item in get_args(type_) if isinstance(item, str))
    is_enum = isinstance(type_, type) and issubclass(type_, StrEnum)
    return tuple(map(str, cast("type[StrEnum]", type_))) if is_enum else ()


@overload
def validate(type_: type[_T], value: object, *path: str | int) -> _T: ...
@overload
def validate(type_: object, value: object, *path: str | int) -> Any: ...
def validate(type_: Any, value: object, *path: str | int) -> Any:
    """Validate a value against a model or field type.

    Raises InvalidInput, with `path` prepended to the location of each error.
    """
    if isinstance(value, str):
        value = keyword(value, _keywords(type_))
    token = _errors_found.set(0)
    try:
        return _adapter(type_).validate_python(value)
    except ValidationError as error:
        details = (item for item in error.errors(include_url=False) if item["type"] != _SKIPPED)
        problems = (problem for detail in details for problem in _problems(detail))
        first, *others = islice(problems, MAX_ERRORS)
        raise InvalidInput(*first, *others).inside(*path) from None
    finally:
        _errors_found.reset(token)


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
"""Markers that pydantic adds to an error's location for a dict key or a union member.

They are not keys in the user's input, so they are removed from the reported path.
"""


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

"""Models of what scenario files hold: mappings with known keys, as frozen dataclasses.

The type of a field says what its key takes: a model, a plain type, or the kind that is written into
it, as `Annotated[type, kind]`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import MISSING, dataclass, field, fields
from functools import cache
from types import UnionType
from typing import (
    Annotated,
    Any,
    ClassVar,
    Literal,
    NamedTuple,
    Self,
    Union,
    dataclass_transform,
    get_args,
    get_origin,
    get_type_hints,
)

from mockdriver.validation.kinds import ANYTHING, FLAG, TEXT, Kind, list_of, mapping_of, name_of
from mockdriver.validation.mistakes import InvalidInput, Problem, UnknownName, not_allowed, refuse


def key(description: str, default: Any = None, *, alias: str | None = None) -> Any:
    """Return a key that can be left out; `default` is its value then, or makes it."""
    metadata = {"description": description, "alias": alias}
    if callable(default):
        return field(default_factory=default, metadata=metadata)
    return field(default=default, metadata=metadata)


def needed(description: str) -> Any:
    """Return a key that cannot be left out."""
    return field(metadata={"description": description, "alias": None})


class Key(NamedTuple):
    """What a key of a model is: the field behind it, and what stands in its place.

    `marks` are what its type is annotated with.
    """

    field: str
    kind: Kind
    default: Any
    description: str
    marks: tuple[object, ...]


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(needed,))
class Model:
    """A mapping with known keys. A known key whose value is null counts as not written.

    `nulls` names the keys for which null is a value of its own, `more_keys` those without a field.
    What does not go together is refused by `__post_init__`, which raises InvalidInput.
    """

    nulls: ClassVar[frozenset[str]] = frozenset()
    more_keys: ClassVar[tuple[str, ...]] = ()

    def __init_subclass__(cls) -> None:
        dataclass(frozen=True, kw_only=True)(cls)

    @classmethod
    @cache
    def keys(cls) -> Mapping[str, Key]:
        """Return the keys by their names in a file."""
        types = get_type_hints(cls, include_extras=True)
        return {
            item.metadata["alias"] or item.name: Key(
                item.name,
                kind_of(types[item.name]),
                item.default if item.default_factory is MISSING else item.default_factory(),
                item.metadata["description"],
                getattr(types[item.name], "__metadata__", ()),
            )
            for item in fields(cls)  # type: ignore[arg-type]
            if item.metadata
        }

    @classmethod
    def check(cls, value: object) -> Self:
        """Return the model of plain data; raises InvalidInput with all that is wrong."""
        if not isinstance(value, dict):
            raise InvalidInput((), not_allowed(value, "a mapping"))
        keys, found, problems = cls.keys(), dict[str, Any](), list[Problem]()
        for name, item in value.items():
            if name not in keys:
                known = (*keys, *cls.more_keys)
                problems.append(((name,), UnknownName("unknown key", name, known)))
            elif item is not None or name in cls.nulls:
                try:
                    kind = keys[name].kind
                    found[keys[name].field] = None if item is None else kind.check(item)
                except InvalidInput as invalid:
                    problems += invalid.inside(name).problems
        for name, missing in keys.items():
            if missing.default is MISSING and value.get(name) is None:
                problems.append(((name,), "this key is missing"))
        refuse(problems)
        return cls(**found)


@cache
def kind_of(type_: Any) -> Kind:
    """Return the kind of values that a type stands for in a model."""
    origin = get_origin(type_)
    if origin is not None:
        return _COMPOSED[origin](*get_args(type_))
    return _PLAIN.get(type_) or Kind(type_.check, {"$ref": f"#/$defs/{type_.__name__}"})


def _annotated(type_: Any, *marks: object) -> Kind:
    return next((mark for mark in marks if isinstance(mark, Kind)), None) or kind_of(type_)


_PLAIN: Mapping[Any, Kind] = {str: TEXT, bool: FLAG, Any: ANYTHING}
_COMPOSED: Mapping[Any, Callable[..., Kind]] = {
    Annotated: _annotated,
    Literal: lambda *words: name_of("word", words),
    UnionType: lambda type_, _: kind_of(type_),  # the other is None, which is no value in a file
    Union: lambda type_, _: kind_of(type_),
    dict: lambda keys, values: mapping_of(kind_of(keys), kind_of(values)),
    tuple: lambda items, _: list_of(kind_of(items)),
}


def one_or_many(model: Any) -> Kind:
    """Return the kind that is a list of models, or one mapping for a list of one."""
    one, many = kind_of(model), list_of(kind_of(model))

    def check(value: object) -> object:
        return (one.check(value),) if isinstance(value, dict) else many.check(value)

    return Kind(check, {"anyOf": [one.schema, many.schema]})

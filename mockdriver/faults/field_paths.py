"""Field paths, which address values in the protobuf JSON form of a message.

A path is a sequence of dot-separated field names (`volume_capability.access_mode.mode`). A list
takes an index (`volume_capabilities[0]` or `.0`), where `[*]` means any item. A map takes a key,
which is either the rest of the path (`parameters.csi.storage.k8s.io/fstype`) or a quoted string
(`parameters["a.b/c"]`). The name of a oneof evaluates to the name of the member that is set, so
`volume_capability.access_type` can be `mount`.

Values are compared as strings: an enum by name, and a boolean as `true` or `false`. A whole
message, list or map can only be tested for presence: `*` means set and an empty string means unset.
An integer field can also be compared with a number (see `faults.comparison`).
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple, cast

from google.protobuf import json_format
from google.protobuf.descriptor import Descriptor, FieldDescriptor, OneofDescriptor
from google.protobuf.message import Message

from mockdriver.descriptors import is_map, is_repeated
from mockdriver.faults.comparison import (
    COMPARISON,
    ONLY_INTEGERS,
    Comparison,
    is_integer,
    parse_comparison,
    starts_with_operator,
)
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS, is_secret
from mockdriver.validation import proto_json
from mockdriver.validation.errors import InvalidInput, UnknownName, not_allowed, unknown_name_error
from mockdriver.validation.keys import by_fold, fold, keyword
from mockdriver.validation.scalars import as_text

MAX_PATH_CHARACTERS = 1_000

ANY = -1
"""The index `[*]`."""

ProblemText = str | UnknownName
"""The description of a validation error."""

_NAME = re.compile(r"\w*")
# Indexes have at most three digits, because a fault's `reply` pads a list with empty items up to
# the index that it sets.
_INDEX = re.compile(r"\[(\d{1,3}|\*)\]|\.(\d{1,3}|\*)(?=[.\[]|$)")
_KEY = re.compile(r"""\.(.+)|\[(["'])(.*)\2\]""", re.DOTALL)
_NOT_MATCHABLE = "secret fields cannot be matched"
_KEP_FIELD = re.compile(r"published_?volume_?ids(.*)", re.IGNORECASE)


class FieldPath(NamedTuple):
    """A parsed path for one message type. If the path is invalid, `problem` explains why.

    `steps` holds the field names, indexes and keys that could be resolved, and `fields` holds the
    field descriptor for each step. `oneof` is set if the path ends at a oneof. `is_composite` is
    true if it ends at a message, list or map.
    """

    steps: tuple[str | int, ...]
    fields: tuple[FieldDescriptor, ...] = ()
    problem: ProblemText | None = None
    oneof: OneofDescriptor | None = None
    is_composite: bool = False

    @property
    def is_map_value(self) -> bool:
        return bool(self.fields) and is_map(self.fields[-1]) and not self.is_composite

    @property
    def is_integer(self) -> bool:
        return bool(self.fields) and self.oneof is None and is_integer(self.fields[-1])

    def strings(self, data: Mapping[str, Any]) -> Iterator[str | None]:
        """Yield each value at this path as a string, or None if the value is unset."""
        field = self.fields[-1] if self.fields else None
        default = None  # protobuf JSON omits fields that have their default value
        if field is not None and not field.has_presence and not is_repeated(field):
            default = field.enum_type.values[0].name if field.enum_type else field.default_value
        for value in _values(data, self.steps, default):
            if self.oneof is not None and value is not None:
                yield next((field.name for field in self.oneof.fields if field.name in value), None)
            elif isinstance(value, bool):
                yield "true" if value else "false"
            elif isinstance(value, dict | list):
                yield "there"
            else:
                yield None if value is None else str(value)


def _values(data: Any, steps: tuple[str | int, ...], default: Any) -> Iterator[Any]:
    if data is None or not steps:
        yield data
        return
    step, rest = steps[0], steps[1:]
    if isinstance(step, str):
        yield from _values(data.get(step, None if rest else default), rest, default)
    else:
        for item in data if step == ANY else data[step : step + 1] or [None]:
            yield from _values(item, rest, default)


Schema = Descriptor | tuple[str, ...]
"""A message descriptor, or the field names of a cloud API call."""


def parse(text: str, schema: Schema) -> FieldPath:
    """Parse a path against a schema. Errors are returned in the result's `problem`."""
    if isinstance(schema, tuple):
        return FieldPath(
            (text,), problem=None if text in schema else unknown_name_error("field", text, schema)
        )
    path, type_, offset = FieldPath(()), schema, 0
    if len(text) > MAX_PATH_CHARACTERS:
        return path._replace(problem=not_allowed(text, f"at most {MAX_PATH_CHARACTERS} characters"))
    if "published_volumes" in schema.fields_by_name:
        text = _from_kep_name(text)
    while True:
        name = _NAME.findall(text, offset)[0]
        offset += len(name)
        name = by_fold([*type_.fields_by_name, *type_.oneofs_by_name]).get(fold(name), name)
        field, oneof = type_.fields_by_name.get(name), type_.oneofs_by_name.get(name)
        if field is None and oneof is not None:
            path = path._replace(oneof=oneof, is_composite=False)
            return path._replace(problem=_continuation_problem(path, text, offset))
        if field is None:
            unknown = unknown_name_error(f"{type_.name} field", name, type_.fields_by_name)
            return path._replace(problem=unknown)
        steps, fields = (*path.steps, name), (*path.fields, field)
        in_map, is_composite = is_map(field), is_repeated(field) or is_json_object(field)
        subscript = (_KEY if in_map else _INDEX).match(text, offset) if is_repeated(field) else None
        if subscript is not None:
            key, offset = subscript[1] or subscript[subscript.lastindex or 0], subscript.end()
            steps = (*steps, key if in_map else ANY if key == "*" else int(key))
            fields, is_composite = (*fields, field), not in_map and is_json_object(field)
        path = FieldPath(steps, fields, is_composite=is_composite)
        if (
            not text.startswith(".", offset)
            or not is_json_object(field)
            or in_map
            or is_repeated(field) != bool(subscript)
        ):
            return path._replace(problem=_continuation_problem(path, text, offset))
        type_, offset = cast(Descriptor, field.message_type), offset + 1


def _continuation_problem(path: FieldPath, text: str, offset: int) -> str | None:
    """Explain why `text` cannot continue at `offset`, after `path`. None means that it ends."""
    if offset == len(text):
        return None
    start = text[:offset]
    if any(map(is_secret, path.fields)):
        return _NOT_MATCHABLE
    if starts_with_operator(text[offset:]):
        rule = f"its value can be {COMPARISON}" if path.is_integer else ONLY_INTEGERS
        return not_allowed(text, f"the path {start} without an operator; {rule}")
    if path.is_composite and is_repeated(field := path.fields[-1]) and path.steps[-1] == field.name:
        start += '["key"]' if is_map(field) else "[0]"
    return not_allowed(text, f"a path such as {start}")


def _from_kep_name(text: str) -> str:
    """Translate a path that uses KEP-6011's field name `published_volume_ids`.

    In the KEP, this is a list of strings. CSI 1.14 has `published_volumes` instead, a list of
    messages with a `volume_id` field.
    """
    match = _KEP_FIELD.fullmatch(text)
    if match is None:
        return text
    return f"published_volumes{match[1]}.volume_id" if match[1] else "published_volumes"


def is_json_object(field: FieldDescriptor) -> bool:
    """Return whether the field is a message other than a well-known type, such as Timestamp."""
    type_ = field.message_type
    return type_ is not None and not type_.full_name.startswith("google.protobuf.")


def to_json_dict(message: Message) -> dict[str, Any]:
    """Return the protobuf JSON form of a message, with the field names of the .proto file."""
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


def parse_in_schemas(
    text: str, schemas: Mapping[str, Schema], check: Callable[[FieldPath], ProblemText | None]
) -> tuple[dict[str, FieldPath], ProblemText]:
    """Parse a path against several named schemas, and return the valid results by name.

    `check` can reject a parsed path. The second result explains why no schema accepts the path. It
    comes from the schema that resolved the most steps, which is probably the intended one.
    """
    paths, furthest = dict[str, FieldPath](), -1
    best_problem: ProblemText = ""
    for name, schema in schemas.items():
        path = parse(text, schema)
        problem = path.problem or check(path)
        if problem is None:
            paths[name] = path
        elif len(path.steps) > furthest:
            furthest, best_problem = len(path.steps), problem
    return paths, best_problem


# ---------------------------------------------------------------------------------- conditions


def parse_condition(
    text: str, value: str, schemas: Mapping[str, Schema]
) -> tuple[dict[str, FieldPath], Pattern | Comparison, ProblemText]:
    """Parse a condition that the field at path `text` matches `value`.

    Returns the path for each schema in which the condition is valid, the normalized pattern, and
    the problem to report if there is no such schema.
    """
    pattern = Pattern(value)
    paths, problem = parse_in_schemas(text, schemas, lambda path: _pattern_problem(path, pattern))
    expectations = [_expectation(path, pattern) for path in paths.values()]
    return paths, expectations[-1] if expectations else pattern, problem


def _expectation(path: FieldPath, pattern: Pattern) -> Pattern | Comparison:
    """Return what the field's values are matched with. Raises InvalidInput."""
    if path.is_integer and pattern.is_exact and starts_with_operator(pattern.text):
        return parse_comparison(path.fields[-1], pattern.text)
    return Pattern(_canonical_text(path, pattern))


def _canonical_text(path: FieldPath, pattern: Pattern) -> str:
    """Normalize a value to the form of `FieldPath.strings`: `yes` to `true`, `1Ki` to `1024`.

    Raises InvalidInput if the field cannot have the value.
    """
    text = pattern.text
    if not text or not pattern.is_exact:
        return text
    if path.oneof is not None:
        members = [field.name for field in path.oneof.fields]
        text = keyword(text, members)
        if text not in members:
            raise InvalidInput((), unknown_name_error("value", text, members))
        return text
    if not path.fields:
        return text
    field = path.fields[-1]
    value = proto_json.item_json(field, text)
    if field.enum_type is not None and isinstance(value, int):
        known = field.enum_type.values_by_number.get(value)
        value = known.name if known else value
    return str(as_text(value))


def _pattern_problem(path: FieldPath, pattern: Pattern) -> ProblemText | None:
    """Return why the pattern is invalid for the path, or None if it is valid."""
    expected = pattern.text
    if path.is_composite:
        return None if expected in ("", "*") else not_allowed(expected, '"*" (set) or "" (not set)')
    if any(map(is_secret, path.fields)) or path.steps[-1:] == (SERVICE_ACCOUNT_TOKENS,):
        return _NOT_MATCHABLE
    try:
        _expectation(path, pattern)
    except InvalidInput as invalid:
        if starts_with_operator(expected) and not path.is_integer:
            return not_allowed(expected, f"a value without an operator, because {ONLY_INTEGERS}")
        return invalid.problems[0][1]
    return None

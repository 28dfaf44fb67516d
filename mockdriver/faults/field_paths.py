"""Fields of messages by path, in the plain data that protobuf's JSON makes of a message.

A path is names with dots between (`volume_capability.access_mode.mode`), an index after a list
(`volume_capabilities[0]` or `.0`; `[*]` is any item), and a key after a map: all that follows the
dot (`parameters.csi.storage.k8s.io/fstype`), or a text in brackets (`parameters["a.b/c"]`). The
name of a oneof stands for the member that is set (`volume_capability.access_type` is `mount`).

Values are compared as text: an enum is its name, a flag `true` or `false`. A message, a list or a
map as a whole has no text; `*` says that it is there, an empty text that it is not.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from typing import Any, NamedTuple, TypeVar, cast

from google.protobuf import json_format, message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor, OneofDescriptor
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.descriptors import is_repeated
from mockdriver.faults.pattern import Pattern
from mockdriver.validation import proto_json
from mockdriver.validation.errors import (
    InvalidInput,
    UnknownName,
    not_allowed,
    unknown_name_error,
)
from mockdriver.validation.keys import by_fold, fold
from mockdriver.validation.scalars import as_text

MAX_PATH_CHARACTERS = 1_000

ANY = -1
"""The index `[*]`."""

SERVICE_ACCOUNT_TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"
"""A key of volume_context whose value is secret although its field is not."""

STRIPPED = "***stripped***"
"""Replaces a secret value in logs and messages."""

Words = str | UnknownName
"""What is wrong with something."""

_NAME = re.compile(r"\w*")
# Three digits at most: an override fills a list that is shorter with empty items.
_INDEX = re.compile(r"\[(\d{1,3}|\*)\]|\.(\d{1,3}|\*)(?=[.\[]|$)")
_KEY = re.compile(r"""\.(.+)|\[(["'])(.*)\2\]""", re.DOTALL)
_KEP_FIELD = re.compile(r"published_?volume_?ids(.*)", re.IGNORECASE)

_Message = TypeVar("_Message", bound=Message)


class FieldPath(NamedTuple):
    """A path into messages of one type. Where it leads nowhere, `problem` says why.

    `steps` are the names, indexes and keys on the way, as far as it could be followed, and `fields`
    what each of them is, or is in. `oneof` is what it ends in, if it is one; `is_whole`: it ends at
    a message, a list or a map.
    """

    steps: tuple[str | int, ...]
    fields: tuple[FieldDescriptor, ...] = ()
    problem: Words | None = None
    oneof: OneofDescriptor | None = None
    is_whole: bool = False

    def texts(self, data: Mapping[str, Any]) -> Iterator[str | None]:
        """Yield the values in a message's plain data as text; None for one that is not there."""
        field = self.fields[-1] if self.fields else None
        if_left_out = None  # by JSON, since the field has its default
        if field is not None and not field.has_presence and not is_repeated(field):
            if_left_out = field.enum_type.values[0].name if field.enum_type else field.default_value
        for value in _values(data, self.steps, if_left_out):
            if self.oneof is not None and value is not None:
                yield next((field.name for field in self.oneof.fields if field.name in value), None)
            elif isinstance(value, bool):
                yield "true" if value else "false"
            elif isinstance(value, dict | list):
                yield "there"
            else:
                yield None if value is None else str(value)


def _values(data: Any, steps: tuple[str | int, ...], if_left_out: Any) -> Iterator[Any]:
    if data is None or not steps:
        yield data
        return
    step, rest = steps[0], steps[1:]
    if isinstance(step, str):
        yield from _values(data.get(step, None if rest else if_left_out), rest, if_left_out)
    else:
        for item in data if step == ANY else data[step : step + 1] or [None]:
            yield from _values(item, rest, if_left_out)


Type = Descriptor | tuple[str, ...]
"""What has fields: a message, or, by their names alone, a call of the cloud's API."""


def parse(text: str, of: Type) -> FieldPath:
    """Return the path that a text names in what is of a type."""
    if isinstance(of, tuple):
        return FieldPath(
            (text,), problem=None if text in of else unknown_name_error("field", text, of)
        )
    path, type_, at = FieldPath(()), of, 0
    if len(text) > MAX_PATH_CHARACTERS:
        return path._replace(problem=not_allowed(text, f"at most {MAX_PATH_CHARACTERS} characters"))
    if "published_volumes" in of.fields_by_name:
        text = _from_kep_name(text)
    while True:
        name = _NAME.findall(text, at)[0]
        at += len(name)
        name = by_fold([*type_.fields_by_name, *type_.oneofs_by_name]).get(fold(name), name)
        field, oneof = type_.fields_by_name.get(name), type_.oneofs_by_name.get(name)
        if field is None and oneof is not None and at == len(text):
            return path._replace(oneof=oneof, is_whole=False)
        if field is None:
            unknown = unknown_name_error(f"{type_.name} field", name, type_.fields_by_name)
            return path._replace(problem=unknown)
        steps, fields = (*path.steps, name), (*path.fields, field)
        is_map, is_whole = proto_json.is_map(field), is_repeated(field) or _is_object(field)
        place = (_KEY if is_map else _INDEX).match(text, at) if is_repeated(field) else None
        if place is not None:
            where, at = place[1] or place[place.lastindex or 0], place.end()
            steps = (*steps, where if is_map else ANY if where == "*" else int(where))
            fields, is_whole = (*fields, field), not is_map and _is_object(field)
        path = FieldPath(steps, fields, is_whole=is_whole)
        if at == len(text):
            return path
        if text[at] != "." or not _is_object(field) or is_map or is_repeated(field) != bool(place):
            known = f'{name}["key"]' if is_map else f"{name}[0]" if is_repeated(field) else "a.b"
            return path._replace(problem=not_allowed(text, f"a path such as {known}"))
        type_, at = cast(Descriptor, field.message_type), at + 1


def _from_kep_name(text: str) -> str:
    """Translate the KEP's `published_volume_ids`, a list of strings, to the field in CSI 1.14."""
    match = _KEP_FIELD.fullmatch(text)
    if match is None:
        return text
    return f"published_volumes{match[1]}.volume_id" if match[1] else "published_volumes"


def _is_object(field: FieldDescriptor) -> bool:
    """Tell whether a value is a message that JSON writes as an object: no time, no wrapper."""
    type_ = field.message_type
    return type_ is not None and not type_.full_name.startswith("google.protobuf.")


def to_dict(message: Message) -> dict[str, Any]:
    """Return a message as the JSON of protobuf has it, with the names of the .proto file."""
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


def in_types(
    text: str, types: Mapping[str, Type], problem_of: Callable[[FieldPath], Words | None]
) -> tuple[dict[str, FieldPath], Words]:
    """Return a path in each of the named types that have it, and where it is no problem.

    If there is none, say why: of several types the one in which it leads furthest was meant.
    """
    found, furthest = dict[str, FieldPath](), -1
    words: Words = ""
    for name, type_ in types.items():
        path = parse(text, type_)
        problem = path.problem or problem_of(path)
        if problem is None:
            found[name] = path
        elif len(path.steps) > furthest:
            furthest, words = len(path.steps), problem
    return found, words


# ---------------------------------------------------------------------------------- conditions


def wanted(
    text: str, value: str, types: Mapping[str, Type]
) -> tuple[dict[str, FieldPath], Pattern, Words]:
    """Return where a field can have a value, in which of the types; if in none, say why."""
    pattern = Pattern(value)
    paths, words = in_types(text, types, lambda path: _never(path, pattern))
    for path in paths.values():
        pattern = Pattern(_canonical_text(path, Pattern(value)))
    return paths, pattern, words


def _canonical_text(path: FieldPath, pattern: Pattern) -> str:
    """Spell a value as `FieldPath.texts` does: `yes` as `true`, and `1Ki` as `1024`.

    Raises InvalidInput if the field cannot have the value.
    """
    text = pattern.text
    if not text or not pattern.is_exact:
        return text
    if path.oneof is not None:
        members = [field.name for field in path.oneof.fields]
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


def _never(path: FieldPath, pattern: Pattern) -> Words | None:
    """Say why the values of a path can never be, or must not be, as a pattern says."""
    wanted = pattern.text
    if path.is_whole:
        return None if wanted in ("", "*") else not_allowed(wanted, '"*" (set) or "" (not set)')
    if any(map(is_secret, path.fields)) or path.steps[-1:] == (SERVICE_ACCOUNT_TOKENS,):
        return "secret fields cannot be matched"
    try:
        _canonical_text(path, pattern)
    except InvalidInput as invalid:
        return invalid.problems[0][1]
    return None


def is_secret(field: FieldDescriptor) -> bool:
    """Tell whether CSI marks a field as one that no log may show (CSI spec, "csi_secret")."""
    return bool(field.GetOptions().Extensions[csi_pb2.csi_secret])


def redact_mount_flag(flag: str) -> str:
    """Strip everything after the first `=`. CSI allows credentials in mount flags."""
    name, equals, _ = flag.partition("=")
    return f"{name}={STRIPPED}" if equals else flag


# ----------------------------------------------------------------------------------- overrides


def overridden(reply: _Message, values: Mapping[str, Any]) -> _Message:
    """Return a reply with other values at some paths, which `never_overridden` allows."""
    data = to_dict(reply)
    for text, value in values.items():
        path = parse(text, cast(Descriptor, reply.DESCRIPTOR))
        _put(data, path.steps, path.fields, _override_json(path, value))
    return json_format.ParseDict(data, type(reply)())


def never_overridden(path: FieldPath, value: Any) -> Words | None:
    """Say why a value can never take the place of what is at a path."""
    if path.oneof is not None:
        known = [field.name for field in path.oneof.fields]
        return unknown_name_error("field", path.oneof.name, known)
    if ANY in path.steps:
        return "[*] is not allowed; expected an index such as [0]"
    data: dict[str, Any] = {}
    type_ = path.fields[0].containing_type
    assert type_ is not None
    try:
        _put(data, path.steps, path.fields, _override_json(path, value))
        proto_json.fill(message_factory.GetMessageClass(type_)(), data)
    except InvalidInput as invalid:
        return str(invalid)
    return None


def _override_json(path: FieldPath, value: Any) -> Any:
    if value is None:
        return None
    field = path.fields[-1]
    is_item = path.fields[-2:] == (field, field)  # the last step is an index or a map key
    return (proto_json.item_json if is_item else proto_json.field_json)(field, value)


def _put(
    place: Any, steps: tuple[str | int, ...], fields: tuple[FieldDescriptor, ...], value: Any
) -> None:
    """Put a value into plain data. What is on the way is made; None takes away what is there."""
    step, field = steps[0], fields[0]
    empty: Any = {} if _is_object(field) else "" if field.type == field.TYPE_STRING else 0
    if isinstance(place, list):
        place.extend(deepcopy(empty) for _ in range(len(place), int(step) + 1))
    elif field.containing_oneof is not None:
        for other in field.containing_oneof.fields:
            place.pop(other.name if other is not field else None, None)
    if steps[1:]:
        if isinstance(place, dict):
            place.setdefault(step, [] if isinstance(steps[1], int) else {})
        _put(place[step], steps[1:], fields[1:], value)
    elif value is None and isinstance(place, dict):
        place.pop(step, None)
    else:
        place[step] = empty if value is None else value

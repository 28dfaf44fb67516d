"""Finds conditions that are valid, but cannot match the calls that their author has in mind.

Such a condition makes `never` pass and keeps a fault from firing. It gets a warning and not an
error, because a value such as `>10` may be meant literally.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from google.protobuf.descriptor import FieldDescriptor

from mockdriver.faults import field_paths
from mockdriver.faults.comparison import ONLY_INTEGERS, is_integer
from mockdriver.faults.field_paths import FieldPath, Schema
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.targets import CLOUD_FIELDS, rpc_matcher, rpcs
from mockdriver.message_text import quoted
from mockdriver.validation.status_codes import STATUS_CODES

_OPERATOR_IN_VALUE = re.compile(r"\s*(?!<[^<>]*>\Z)([<>!=]|~=).", re.DOTALL)
"""Matches a value that starts with an operator, except for a placeholder such as `<none>`."""

_OPERATOR_IN_KEY = re.compile(r"[<>=]|[!~\s]\Z")
_PLAIN_VALUE = re.compile(r"[\w/][^*?]*")
_NOT_IN_A_NUMBER = re.compile(r"[^-0-9*?]")


class Unmatchable(NamedTuple):
    """A warning about a condition. `path` is its place in the fault or filter."""

    path: tuple[str, ...]
    text: str


def unmatchable(selector: Any) -> Iterator[Unmatchable]:
    """Check a valid fault or call filter, given as a model or a protobuf message."""
    code = Pattern((getattr(selector, "code", "") or "").removeprefix("!"))
    if not code.is_exact and not any(map(code.matches, (*STATUS_CODES, "RUNNING"))):
        yield Unmatchable(("code",), f"{quoted(code.text)} matches no status code")
    for side in ("request", "response"):
        for name, value in sorted(getattr(selector, side, {}).items()):
            if _PLAIN_VALUE.fullmatch(value) and not _OPERATOR_IN_KEY.search(name):
                continue  # Most conditions need not be parsed again.
            paths, _, _ = field_paths.parse_condition(name, value, _schemas(selector, side))
            problems = [_problem(name, path, Pattern(value)) for path in paths.values()]
            if problems and all(problems):
                yield Unmatchable((side, name), problems[0])


def _schemas(selector: Any, side: str) -> Mapping[str, Schema]:
    if getattr(selector, "cloud_api", ""):
        return CLOUD_FIELDS
    matches = rpc_matcher(selector.rpc or "*")
    return {
        name: method.input_type if side == "request" else method.output_type
        for name, method in rpcs().items()
        if matches(name)
    }


def _problem(name: str, path: FieldPath, pattern: Pattern) -> str:
    """Return why a condition is unlikely to match, or "" if it can."""
    if path.is_composite:
        return ""
    if path.oneof is not None:
        return _choice_problem(pattern, [field.name for field in path.oneof.fields])
    if path.is_map_value:
        return _key_problem(name, str(path.steps[-1])) or _string_problem(pattern)
    if not path.fields or path.fields[-1].cpp_type == FieldDescriptor.CPPTYPE_STRING:
        return _string_problem(pattern)
    return _scalar_problem(path.fields[-1], pattern)


def _scalar_problem(field: FieldDescriptor, pattern: Pattern) -> str:
    if not pattern.text:
        return "" if field.has_presence else _blank_problem(field)
    if is_integer(field):
        return _number_problem(pattern)
    if field.enum_type is not None:
        return _choice_problem(pattern, list(field.enum_type.values_by_name))
    is_boolean = field.cpp_type == field.CPPTYPE_BOOL
    return _choice_problem(pattern, ["true", "false"]) if is_boolean else ""


def _key_problem(name: str, key: str) -> str:
    """Check a map key. One that `name` puts in quotes is meant as it is."""
    if not _OPERATOR_IN_KEY.search(key) or not name.endswith(f".{key}"):
        return ""
    literal = f'{name.removesuffix(f".{key}")}["{key}"]'
    return (
        f"this selects the key {quoted(key)}, because {ONLY_INTEGERS}; "
        f"if that is the key, write the path as {literal}"
    )


def _string_problem(pattern: Pattern) -> str:
    if not _OPERATOR_IN_VALUE.match(pattern.text):
        return ""
    return (
        f"{quoted(pattern.text)} is matched literally, because {ONLY_INTEGERS}; "
        f"if that is the value, write it as {quoted('?' + pattern.text[1:])}"
    )


def _blank_problem(field: FieldDescriptor) -> str:
    default = (
        field.enum_type.values[0].name if field.enum_type else str(field.default_value).lower()
    )
    hint = "; in a shell, quote an argument that contains < or >" if is_integer(field) else ""
    return f"the value is blank, but an omitted {field.name} counts as {quoted(default)}{hint}"


def _number_problem(pattern: Pattern) -> str:
    if pattern.is_exact or not _NOT_IN_A_NUMBER.search(pattern.text):
        return ""
    return (
        f"{quoted(pattern.text)} matches no number, because a pattern is compared with the digits; "
        'use a comparison such as ">=2,<5"'
    )


def _choice_problem(pattern: Pattern, choices: list[str]) -> str:
    if pattern.is_exact or any(map(pattern.matches, choices)):
        return ""
    return f"{quoted(pattern.text)} matches none of the values: {', '.join(choices)}"

"""Kinds of values in scenario files, each with its check and its JSON Schema.

A kind is written into a model's field as `Annotated[type, kind]`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Annotated, Any, Protocol

from mockdriver import durations
from mockdriver.cloud import Transition
from mockdriver.validation.mistakes import (
    InvalidInput,
    Path,
    Problem,
    not_allowed,
    not_among,
    quoted,
    refuse,
    unknown_code,
)
from mockdriver.validation.status_codes import STATUS_CODES, code_name

MAX_ID_BYTES = 256
MAX_CSI_BYTES = 128
"""What CSI allows for texts but node_ids (Size Limits), such as a volume_id, a disk's id here."""
MAX_TAG_BYTES = 32 * 1024
"""What the driver writes into a tag is shorter: CSI limits the parameters of a volume."""
INT64_MIN, INT64_MAX = -(2**63), 2**63 - 1


class Checks(Protocol):
    """What a kind and a model have in common."""

    def check(self, value: object) -> Any: ...


@dataclass(frozen=True, eq=False)
class Kind:
    """One kind: `check` returns the value for the model or raises InvalidInput.

    `write` is the way back: it returns what a file says of a value of the model.
    """

    check: Callable[[object], object]
    schema: Mapping[str, Any]
    write: Callable[[Any], object] = lambda value: value


# ------------------------------------------------------------------------ names, numbers, texts


def name_of(kind: str, known: Iterable[str]) -> Kind:
    """Return the kind of names out of a fixed list; `kind` is what the names are names of."""
    names = tuple(known)

    def check(value: object) -> str:
        if isinstance(value, str) and value in names:
            return value
        raise InvalidInput((), not_among(kind, str(value), names))

    return Kind(check, {"enum": list(names)})


def whole_number(minimum: int, maximum: int = INT64_MAX) -> Kind:
    return _number("a whole number", "integer", int, minimum, maximum)


def number(minimum: int, maximum: int) -> Kind:
    """Return the kind of numbers, fractions included, from `minimum` to `maximum`."""
    return _number("a number", "number", int | float, minimum, maximum)


def _number(words: str, name: str, type_: Any, minimum: int, maximum: int) -> Kind:
    allowed = f"{words} from {minimum} to {maximum}"
    if maximum == INT64_MAX:
        allowed = words if minimum == INT64_MIN else f"{words} of at least {minimum}"

    def check(value: Any) -> Any:
        if isinstance(value, type_) and not isinstance(value, bool) and minimum <= value <= maximum:
            return value
        raise InvalidInput((), not_allowed(value, allowed))

    return Kind(check, {"type": name, "minimum": minimum, "maximum": maximum})


def text_that(allowed: str, is_allowed: Callable[[str], bool], **schema: Any) -> Kind:
    """Return the kind of texts for which `is_allowed` holds; `allowed` says so in words."""

    def check(value: object) -> str:
        if isinstance(value, str) and is_allowed(value):
            return value
        text = not_allowed(value, allowed)
        if isinstance(value, bool | int | float):
            text += f"; text that looks like something else needs quotes: {quoted(str(value))}"
        raise InvalidInput((), text)

    return Kind(check, {"type": "string", **schema})


_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]")


def _id(most: int, why: str = "") -> Kind:
    return text_that(
        f"text of 1 to {most} bytes without control characters{why}",
        lambda text: 0 < len(text.encode()) <= most and _CONTROL.search(text) is None,
        minLength=1,
        maxLength=most,
    )


ID = _id(MAX_ID_BYTES)
DISK_ID = _id(MAX_CSI_BYTES, ", since a disk's id is a CSI volume_id")
_REASON = _id(MAX_CSI_BYTES)
_TAG = text_that(
    f"text of at most {MAX_TAG_BYTES} bytes", lambda text: len(text.encode()) <= MAX_TAG_BYTES
)


_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?Z", re.ASCII)


def _is_utc_time(text: str) -> bool:
    try:
        return _TIME.fullmatch(text) is not None and datetime.fromisoformat(text) is not None
    except ValueError:
        return False


UTC_TIME = text_that("a time as 2026-01-31T12:00:00Z", _is_utc_time, format="date-time")


def _check_flag(value: object) -> bool:
    if isinstance(value, bool):
        return value
    raise InvalidInput((), not_allowed(value, "true or false"))


TEXT = text_that("text", lambda _: True)
FLAG = Kind(_check_flag, {"type": "boolean"})
ANYTHING = Kind(lambda value: value, {})


# --------------------------------------------------------------------------- lists and mappings


def checked_items(items: Iterable[tuple[Path, Checks, object]]) -> list[Any]:
    """Return the values of items, each given with its place and its kind.

    Raises InvalidInput with all that is wrong.
    """
    found, problems = list[Any](), list[Problem]()
    for place, kind, value in items:
        try:
            found.append(kind.check(value))
        except InvalidInput as invalid:
            problems += invalid.inside(*place).problems
    refuse(problems)
    return found


def list_of(items: Kind) -> Kind:
    def check(value: object) -> tuple[Any, ...]:
        if not isinstance(value, list | tuple):
            raise InvalidInput((), not_allowed(value, "a list"))
        return tuple(checked_items(((index,), items, item) for index, item in enumerate(value)))

    return Kind(check, {"type": "array", "items": items.schema})


def mapping_of(keys: Kind, values: Kind) -> Kind:
    def check(value: object) -> dict[Any, Any]:
        if not isinstance(value, dict):
            raise InvalidInput((), not_allowed(value, "a mapping"))
        found = checked_items(
            ((key,), kind, item)
            for kind, items in ((keys, value), (values, value.values()))
            for key, item in zip(value, items, strict=True)
        )
        return dict(zip(found[: len(value)], found[len(value) :], strict=True))

    return Kind(
        check,
        {
            "type": "object",
            "propertyNames": keys.schema,
            "additionalProperties": values.schema,
        },
        lambda mapping: {key: values.write(item) for key, item in mapping.items()},
    )


def health(*statuses: str) -> Kind:
    """Return the kind of what ails something: a status by reason. What is OK again is left out."""
    pattern = rf"OK|({'|'.join(statuses)})(: .+)?"

    def is_allowed(text: str) -> bool:
        return re.fullmatch(pattern, text) is not None and len(text.encode()) <= MAX_CSI_BYTES

    words = f"{', '.join(('OK', *statuses))}, perhaps with `: ` and a sentence"
    allowed = f"{words}, {MAX_CSI_BYTES} bytes in all"
    text = text_that(allowed, is_allowed, pattern=f"^({pattern})$")

    reasons = mapping_of(_REASON, text)

    def check(value: object) -> dict[str, str]:
        found: Any = reasons.check(value)
        return {reason: status for reason, status in found.items() if status != "OK"}

    return Kind(check, reasons.schema, dict)


def count_or(items: Kind, maximum: int, words: str) -> Kind:
    """Return the kind that is a number up to `maximum`, or a list of different `items`."""
    listed = list_of(items)

    def check(value: object) -> object:
        if type(value) is int and 0 <= value <= maximum:
            return value
        if not isinstance(value, list | tuple):
            allowed = f"a whole number from 0 to {maximum}, or a list of {words}"
            raise InvalidInput((), not_allowed(value, allowed))
        places = dict[str, int]()
        for index, item in enumerate(value):
            if isinstance(item, str) and places.setdefault(item, index) != index:
                raise InvalidInput((index,), f"{quoted(item)} is listed twice")
        return listed.check(value)

    integers = {"type": "integer", "minimum": 0, "maximum": maximum}
    return Kind(check, {"anyOf": [integers, {**listed.schema, "uniqueItems": True}]})


# ----------------------------------------------------------------------------- durations, codes


def _check_duration(value: object) -> float:
    if type(value) is int and value == 0:
        return 0.0
    seconds = durations.parse_duration(value) if isinstance(value, str) else None
    if seconds is None:
        hint = "; a number needs a unit" if type(value) in (int, float) else ""
        raise InvalidInput((), f"{not_allowed(value, durations.ALLOWED)}{hint}")
    return seconds


def _check_status_code(value: object) -> str:
    name = code_name(value)
    if name not in STATUS_CODES:
        raise InvalidInput((), unknown_code(value))
    return name


DURATION = Kind(
    _check_duration,
    {"anyOf": [{"type": "string", "pattern": durations.PATTERN}, {"const": 0}]},
    durations.format_duration,
)
TAGS = mapping_of(ID, _TAG)
STATUS_CODE = Kind(_check_status_code, {"enum": list(STATUS_CODES)})
"""Editors are told the names only, so that they offer each code once."""

Id = Annotated[str, ID]
DiskId = Annotated[str, DISK_ID]
Seconds = Annotated[float, DURATION]
Tags = Annotated[dict[str, str], TAGS]
StatusCode = Annotated[str, STATUS_CODE]


# ----------------------------------------------------------------------------------- transitions


TRANSITIONS = "immediately, held, after a duration (after 2s), after some reads (after 3 reads)"

_AT_ONCE = "immediately"
_READS = re.compile(r"([0-9]{1,9}) reads?")


def _check_transition(value: object) -> Transition:
    text = value.removeprefix("after ") if isinstance(value, str) else ""
    if text in (_AT_ONCE, "held"):
        return Transition(held=text == "held")
    if reads := _READS.fullmatch(text):
        return Transition(after_reads=int(reads[1]))
    seconds = durations.parse_duration(text)
    if seconds is None:
        raise InvalidInput((), not_allowed(value, TRANSITIONS))
    return Transition(after_seconds=seconds)


def transition_text(transition: Transition) -> str:
    text = wait_text(transition)
    return text if text in (_AT_ONCE, "held") else f"after {text}"


def wait_text(transition: Transition) -> str:
    """Return what is waited for, in the same words without `after`."""
    if transition.held:
        return "held"
    if transition.after_reads:
        return f"{transition.after_reads} read{'s' if transition.after_reads > 1 else ''}"
    if transition.after_seconds:
        return durations.format_duration(transition.after_seconds)
    return _AT_ONCE


_SCHEMA = {
    "anyOf": [
        {"enum": [_AT_ONCE, "held"]},
        {"type": "string", "pattern": f"^(after )?({durations.PATTERN[1:-1]}|[0-9]+ reads?)$"},
    ]
}
TransitionRule = Annotated[Transition, Kind(_check_transition, _SCHEMA, transition_text)]
"""What a transition waits for; `after` may be left out."""

"""Field types that scenario files and the control API share."""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Annotated, Any, Literal, TypeVar

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Discriminator,
    Field,
    GetCoreSchemaHandler,
    GetJsonSchemaHandler,
    PlainSerializer,
    PlainValidator,
    Tag,
    WithJsonSchema,
)
from pydantic_core import CoreSchema, core_schema

from mockdriver import durations
from mockdriver.cloud import Transition
from mockdriver.message_text import plural, quoted
from mockdriver.validation import quantities
from mockdriver.validation.errors import InvalidInput, not_allowed, unknown_code, unknown_name_error
from mockdriver.validation.keys import by_fold, keyword, respell
from mockdriver.validation.status_codes import STATUS_CODES, code_name

MAX_ID_BYTES = 256
MAX_CSI_BYTES = 128
"""CSI's size limit for strings other than node IDs. A disk's ID is a CSI volume ID."""
MAX_VOLUME_ID_BYTES = 1024
"""The highest value of `driver.max_volume_id_bytes`."""
MAX_TAG_BYTES = 32 * 1024
MAX_COUNT = 1_000_000
INT64_MIN, INT64_MAX = -(2**63), 2**63 - 1

_Item = TypeVar("_Item")


# ----------------------------------------------------------------------------------------- numbers


@dataclass(frozen=True)
class Integer:
    """The inclusive range of an integer field, which accepts `16`, `0x10`, `0o20` and `1.6e+01`."""

    minimum: int
    maximum: int

    def __get_pydantic_core_schema__(self, type_: Any, handler: GetCoreSchemaHandler) -> CoreSchema:
        in_range = core_schema.int_schema(ge=self.minimum, le=self.maximum)
        return core_schema.no_info_before_validator_function(quantities.parse_integer, in_range)


_IntOrQuantity = int | Annotated[str, Field(pattern=quantities.QUANTITY_PATTERN)]

IN_BYTES = BeforeValidator(quantities.parse_bytes, json_schema_input_type=_IntOrQuantity)
IN_GIB = BeforeValidator(quantities.parse_gib, json_schema_input_type=_IntOrQuantity)

Int64 = Annotated[int, Integer(INT64_MIN, INT64_MAX)]
Count = Annotated[int, Integer(0, INT64_MAX)]
Bytes = Annotated[Int64, IN_BYTES]


# ----------------------------------------------------------------------------------------- strings


@dataclass(frozen=True, eq=False)
class OneOf:
    """Restricts a string to names that are computed at run time. For fixed names, use Literal."""

    noun: str
    names: Collection[str]

    def __get_pydantic_core_schema__(self, type_: Any, handler: GetCoreSchemaHandler) -> CoreSchema:
        return core_schema.no_info_after_validator_function(self.validate, handler(type_))

    def __get_pydantic_json_schema__(
        self, schema: CoreSchema, handler: GetJsonSchemaHandler
    ) -> dict[str, Any]:
        return {"type": "string", "enum": list(self.names)}

    def validate(self, name: str) -> str:
        """Return a name's canonical spelling. Raises InvalidInput."""
        name = keyword(name, self.names)
        if name not in self.names:
            raise InvalidInput((), unknown_name_error(self.noun, name, self.names))
        return name


def max_bytes(limit: int) -> AfterValidator:
    """Limit the UTF-8 size of a string. `max_length` counts characters instead."""

    def validate(text: str) -> str:
        if len(text.encode()) > limit:
            raise ValueError(not_allowed(text, f"at most {limit} bytes"))
        return text

    return AfterValidator(validate)


_CONTROL_CHARACTER = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]")


def _identifier(limit: int) -> AfterValidator:
    """Accept a non-empty string of at most `limit` bytes, without control characters."""

    def validate(text: str) -> str:
        if not text or (not text.isprintable() and _CONTROL_CHARACTER.search(text)):
            raise ValueError(not_allowed(text, "a non-empty string without control characters"))
        if len(text.encode()) > limit:
            raise ValueError(not_allowed(text, f"at most {limit} bytes"))
        return text

    return AfterValidator(validate)


def _status_code(value: object) -> str:
    name = code_name(value)
    if name not in STATUS_CODES:
        raise InvalidInput((), unknown_code(value))
    return name


Id = Annotated[str, _identifier(MAX_ID_BYTES)]
DiskId = Annotated[str, _identifier(MAX_VOLUME_ID_BYTES)]
Tags = dict[Id, Annotated[str, max_bytes(MAX_TAG_BYTES)]]
StatusCode = Annotated[
    str, BeforeValidator(_status_code), WithJsonSchema({"enum": list(STATUS_CODES)})
]


# ------------------------------------------------------------------------------------- collections


def keyed_by(names: Collection[str]) -> BeforeValidator:
    """Return a validator that normalizes the keys of a dict whose valid keys are `names`.

    As in a model, keys match regardless of case, `_` and `-`, and a null value omits the entry.
    """
    spellings = by_fold(names)

    def normalize(data: object) -> object:
        if not isinstance(data, dict):
            return data
        entries = respell(data, spellings).items()
        return {key: value for key, value in entries if value is not None or key not in names}

    return BeforeValidator(normalize)


def _unique(items: tuple[str, ...]) -> tuple[str, ...]:
    first_index: dict[str, int] = {}
    for index, item in enumerate(items):
        if first_index.setdefault(item, index) != index:
            raise InvalidInput((index,), f"{quoted(item)} is listed twice")
    return items


def _count_or_list(value: object) -> str:
    return "[list]" if isinstance(value, list | tuple) else "[count]"


def _require_count(value: object) -> object:
    if not re.match(r"[-+]?[0-9]", str(value)):
        raise ValueError(not_allowed(value, "a count or a list of IDs"))
    return value


CountOrList = Annotated[
    Annotated[int, Integer(0, MAX_COUNT), BeforeValidator(_require_count), Tag("[count]")]
    | Annotated[tuple[_Item, ...], AfterValidator(_unique), Tag("[list]")],
    Discriminator(_count_or_list),
]


# -------------------------------------------------------------------------------------------- time

_RFC_3339_UTC = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?Z", re.ASCII)


def _utc_time(text: str) -> str:
    try:
        time = datetime.fromisoformat(text)
        # As in YAML, a time without a time zone is in UTC.
        utc = time.replace(tzinfo=time.tzinfo or UTC).astimezone(UTC)
    except (ValueError, OverflowError):
        raise ValueError(not_allowed(text, "a time such as 2026-01-31T12:00:00Z")) from None
    # Return a time that is already in RFC 3339 UTC form unchanged: datetime drops nanoseconds.
    return text if _RFC_3339_UTC.fullmatch(text) else utc.isoformat().replace("+00:00", "Z")


def _seconds(value: object) -> float:
    # Only Python callers pass numbers. Files and requests supply strings.
    if isinstance(value, int | float):
        return value
    seconds = durations.parse_duration(value) if isinstance(value, str) else None
    if seconds is None:
        raise ValueError(not_allowed(value, durations.ALLOWED))
    return seconds


_IMMEDIATELY = "immediately"
_READS = re.compile(r"([0-9]{1,9}) reads?", re.IGNORECASE)
_TRANSITION_PATTERN = f"^(after )?({durations.PATTERN[1:-1]}|[0-9]+ reads?)$"


def _transition(value: object) -> Transition:
    # Only the words ignore case. The units of a duration do not, because "1M" could be a month.
    text = re.sub("(?i)^after ", "", value) if isinstance(value, str) else ""
    if text.lower() in (_IMMEDIATELY, "held"):
        return Transition(held=text.lower() == "held")
    if reads := _READS.fullmatch(text):
        return Transition(after_reads=int(reads[1]))
    seconds = durations.parse_duration(text)
    if seconds is None:
        expected = '"immediately", "held", or a wait such as "after 2s" or "after 3 reads"'
        raise ValueError(not_allowed(value, expected))
    return Transition(after_seconds=seconds)


def format_transition(transition: Transition) -> str:
    text = format_wait(transition)
    return text if text in (_IMMEDIATELY, "held") else f"after {text}"


def format_wait(transition: Transition) -> str:
    """Describe what a transition waits for, such as "30s", "2 reads" or "held"."""
    if transition.held:
        return "held"
    if transition.after_reads:
        return plural(transition.after_reads, "read")
    if transition.after_seconds:
        return durations.format_duration(transition.after_seconds)
    return _IMMEDIATELY


UtcTime = Annotated[str, AfterValidator(_utc_time)]
Seconds = Annotated[
    float,
    BeforeValidator(
        _seconds,
        json_schema_input_type=Annotated[str, Field(pattern=durations.PATTERN)] | Literal[0],
    ),
    PlainSerializer(durations.format_duration),
]
TransitionRule = Annotated[
    Transition,
    PlainValidator(
        _transition,
        json_schema_input_type=Literal["immediately", "held"]
        | Annotated[str, Field(pattern=_TRANSITION_PATTERN)],
    ),
    PlainSerializer(format_transition),
]

"""A fault: the one schema of what goes wrong on purpose.

The model knows keys and kinds of values. What depends on the RPC, such as the fields of its
request, is told by `faults.matching`.
"""

from __future__ import annotations

import json
from enum import Enum
from typing import TYPE_CHECKING, Annotated, Any

from mockdriver.faults.call_numbers import ALLOWED as ALLOWED_NUMBERS
from mockdriver.faults.call_numbers import PATTERN as NUMBERS_PATTERN
from mockdriver.faults.call_numbers import parse as parse_numbers
from mockdriver.faults.targets import ERROR_NAMES
from mockdriver.scenario.codec import short_data
from mockdriver.validation.kinds import (
    INT64_MAX,
    INT64_MIN,
    Id,
    Kind,
    Seconds,
    StatusCode,
    name_of,
    number,
    whole_number,
)
from mockdriver.validation.mistakes import InvalidInput, not_allowed
from mockdriver.validation.models import Model, key

if TYPE_CHECKING:
    from mockdriver.control.v1.faults_pb2 import Fault

BEFORE, AFTER = "before", "after"

MAX_FAULTS = 1_000
"""How many faults there can be: a call may have to look at all of them."""

MAX_EXIT_CODE = 255


class Does(Enum):
    """What a key makes a fault do; a fault has one answer at most."""

    WAIT = "wait"
    ANSWER = "answer"


def _check_call_numbers(value: object) -> str:
    text = str(value) if type(value) is int else value
    if isinstance(text, str) and parse_numbers(text) is not None:
        return text
    raise InvalidInput((), not_allowed(value, ALLOWED_NUMBERS))


def _check_wanted(value: object) -> str:
    if isinstance(value, str | bool | int):
        return str(value).lower() if isinstance(value, bool) else str(value)
    allowed = "a text, in which * and ? are as in a shell; a number; a flag"
    raise InvalidInput((), not_allowed(value, allowed))


_NUMBERS = [{"type": "integer", "minimum": 1}, {"type": "string", "pattern": NUMBERS_PATTERN}]
_TEXTS = {"anyOf": [{"type": "string"}, {"type": "integer"}, {"type": "boolean"}]}

Numbers = Annotated[str, Kind(_check_call_numbers, {"anyOf": _NUMBERS})]
Wanted = Annotated[str, Kind(_check_wanted, _TEXTS)]


class FaultModel(Model):
    """Something that goes wrong: which calls it is about, and what it does to them."""

    name: Id | None = key("Its name. Default: fault-1 and so on.")
    rpc: str | None = key("The RPC, with * and ? as in a shell. Or cloud_api.")
    cloud_api: str | None = key("The API of the cloud, with * and ? as in a shell. Or rpc.")
    node_id: str | None = key("The node that the call is about, with * and ?.")
    request: dict[str, Wanted] = key("Values of fields of the request by path, with * and ?.", dict)
    calls: Numbers | None = key(f"{ALLOWED_NUMBERS.capitalize()}; counted are those that match.")
    times: Annotated[int, whole_number(1)] | None = key("Acts so many times at most.")
    probability: Annotated[float, number(0, 1)] | None = key(
        "Acts with this probability, drawn from seed."
    )
    seed: Annotated[int, whole_number(INT64_MIN, INT64_MAX)] = key(
        "The same seed draws the same.", 0
    )
    when: Annotated[str, name_of("moment", (BEFORE, AFTER))] | None = key(
        "before: the work is not done. after: done, then the answer lost."
    )
    code: Annotated[StatusCode | None, Does.ANSWER] = key("The status code to answer with.")
    message: str | None = key("The message beside the code.")
    details: tuple[dict[str, Any], ...] = key(
        "google.rpc messages beside the code, each with @type.", ()
    )
    error: Annotated[Annotated[str, name_of("cloud error", ERROR_NAMES)] | None, Does.ANSWER] = key(
        "The error that the cloud API refuses with."
    )
    delay_seconds: Annotated[Seconds, Does.WAIT] = key(
        "Waits so long first, a duration.", 0.0, alias="delay"
    )
    hold: Annotated[Id | None, Does.WAIT] = key(
        "Waits first at this barrier, until it is released."
    )
    no_answer: Annotated[bool, Does.ANSWER] = key(
        "Never answers: the caller's deadline ends the call.", False
    )
    reply: Annotated[dict[str, Any], Does.ANSWER] = key(
        "Fields of the response by path, and their new values.", dict
    )
    exit: Annotated[Annotated[int, whole_number(0, MAX_EXIT_CODE)] | None, Does.ANSWER] = key(
        "Ends the process with this exit code."
    )
    lifetime_seconds: Seconds | None = key(
        "Removed by itself after this duration.", alias="lifetime"
    )
    enabled: bool = key("false: it is in the list and matches nothing.", True)

    @classmethod
    def that(cls, kind: Does) -> tuple[str, ...]:
        """Return the keys that make a fault do something."""
        return tuple(name for name, key in cls.keys().items() if kind in key.marks)

    def given(self, kind: Does) -> tuple[str, ...]:
        data = data_of(self)
        return tuple(key for key in self.that(kind) if key in data)

    @property
    def acts_after(self) -> bool:
        """Whether the work is done first: only then there is a reply with fields to override."""
        return self.when == AFTER or (self.when is None and bool(self.reply))


def data_of(fault: FaultModel) -> dict[str, Any]:
    """Return a fault as a scenario file writes it: the keys whose values are not the defaults."""
    return short_data(fault, type(fault))


def message_of(fault: FaultModel) -> Fault:
    """Return a fault as the control API has it, where a value of any kind is JSON."""
    from mockdriver.control.v1.faults_pb2 import Fault  # noqa: PLC0415 - files need no messages

    data = {
        key: value
        for key, value in data_of(fault).items()
        if key in Fault.DESCRIPTOR.fields_by_name
    }
    data["reply"] = {path: json.dumps(value) for path, value in fault.reply.items()}
    data["details"] = [json.dumps(detail) for detail in fault.details]
    return Fault(**data)

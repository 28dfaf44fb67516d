"""The schema of a fault.

Checks that depend on the RPC, such as request field names, are in `faults.matching`.
"""

from __future__ import annotations

from enum import Enum
from functools import cache
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BeforeValidator, Field, PositiveInt

from mockdriver.faults import call_numbers
from mockdriver.faults.targets import ERROR_NAMES, cloud_api_name, short_rpc_name
from mockdriver.validation.errors import not_allowed
from mockdriver.validation.field_types import (
    INT64_MAX,
    Id,
    Int64,
    Integer,
    OneOf,
    Seconds,
    StatusCode,
)
from mockdriver.validation.models import Model
from mockdriver.validation.scalars import as_json, as_text

MAX_FAULTS = 1_000
"""The maximum number of faults. It is limited because a call may be compared with every fault."""


class ActionKind(Enum):
    """Marks the fields that are actions. A fault has at most one RESPONSE action."""

    WAIT = "wait"
    RESPONSE = "response"


def _call_numbers(value: object) -> str:
    text = str(value).lower()
    if call_numbers.parse(text) is None:
        raise ValueError(not_allowed(value, call_numbers.ALLOWED))
    return text


CallNumbers = Annotated[
    str,
    BeforeValidator(
        _call_numbers,
        json_schema_input_type=PositiveInt | Annotated[str, Field(pattern=call_numbers.PATTERN)],
    ),
]
FieldPattern = Annotated[str, BeforeValidator(as_text, json_schema_input_type=str | float | bool)]
JsonObject = Annotated[dict[str, Any], AfterValidator(as_json)]
ExitCode = Annotated[int, Integer(0, 255)]
CloudErrorName = Annotated[str, OneOf("cloud error", ERROR_NAMES)]


class FaultModel(Model):
    """An injected fault: which calls it matches, and what it does to them."""

    name: Id | None = None
    """The fault's name. Default: `fault-1`, `fault-2` and so on."""
    rpc: Annotated[str, AfterValidator(short_rpc_name)] | None = None
    """The RPC to match. Supports `*` and `?`. Set either this or `cloud_api`."""
    cloud_api: Annotated[str, AfterValidator(cloud_api_name)] | None = None
    """The cloud API to match. Supports `*` and `?`. Set either this or `rpc`."""
    node_id: str | None = None
    """The node to match. Supports `*` and `?`."""
    request: dict[str, FieldPattern] = Field(default_factory=dict)
    """Request fields to match, by path. Values support `*` and `?`, and integer fields support
    comparisons such as `">10Gi"`."""
    calls: CallNumbers | None = None
    """Which matching calls trigger the fault: `3`, `3-5`, `first 2`, `from 3` or `every 2`."""
    times: Annotated[int, Integer(1, INT64_MAX)] | None = None
    """The maximum number of times that the fault triggers."""
    probability: float | None = Field(default=None, ge=0, le=1)
    """The probability that a matching call triggers the fault."""
    seed: Int64 = 0
    """The random seed for `probability` and `max_delay`. The same seed gives the same results."""
    when: Literal["before", "after"] | None = None
    """Whether the fault triggers before or after the operation runs. Default: `before`, or
    `after` if `reply` is set."""
    code: Annotated[StatusCode | None, ActionKind.RESPONSE] = None
    """The gRPC status code to return."""
    message: str | None = None
    """The error message to return with `code`."""
    details: tuple[JsonObject, ...] = ()
    """`google.rpc` error details to return with `code`. Each needs an `@type`."""
    error: Annotated[CloudErrorName | None, ActionKind.RESPONSE] = None
    """The error that the cloud API returns."""
    delay_seconds: Annotated[Seconds, ActionKind.WAIT] = Field(default=0.0, alias="delay")
    """The latency to add, as a duration."""
    max_delay_seconds: Annotated[Seconds | None, ActionKind.WAIT] = Field(
        default=None, alias="max_delay"
    )
    """Makes the latency of each call a uniformly random time from `delay` to this duration."""
    hold: Annotated[Id | None, ActionKind.WAIT] = None
    """The name of a barrier at which calls block until they are released."""
    no_answer: Annotated[bool, ActionKind.RESPONSE] = False
    """Whether calls hang until the client cancels them or their deadline expires."""
    reply: Annotated[JsonObject, ActionKind.RESPONSE] = Field(default_factory=dict)
    """Response fields to override, by path."""
    exit: Annotated[ExitCode | None, ActionKind.RESPONSE] = None
    """The exit code with which the driver process terminates."""
    lifetime_seconds: Seconds | None = Field(default=None, alias="lifetime")
    """The duration after which the fault is removed."""
    optional: bool = False
    """Whether it is normal for the fault never to fire, so that there is no warning."""
    enabled: bool = True
    """Whether the fault is active. A disabled fault stays listed but matches no calls."""

    @classmethod
    @cache
    def action_keys(cls, kind: ActionKind) -> tuple[str, ...]:
        """Return the keys of all actions of one kind."""
        fields = cls.model_fields.items()
        return tuple(field.alias or name for name, field in fields if kind in field.metadata)

    def actions(self, kind: ActionKind) -> tuple[str, ...]:
        """Return the keys of this fault's actions of one kind."""
        data = fault_to_dict(self)
        return tuple(key for key in self.action_keys(kind) if key in data)

    @property
    def acts_after(self) -> bool:
        """Whether the fault acts after the operation has run.

        This is the default for a fault with `reply`, which modifies the operation's real response.
        """
        return self.when == "after" or (self.when is None and bool(self.reply))


def fault_to_dict(fault: FaultModel) -> dict[str, Any]:
    """Serialize a fault for a scenario file, omitting defaults."""
    return fault.model_dump(exclude_defaults=True)

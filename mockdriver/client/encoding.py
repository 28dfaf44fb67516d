"""Converts between Python values and the strings and JSON of the control API."""

from __future__ import annotations

import json
import math
import reprlib
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from enum import Enum
from typing import Any, Literal, TypeVar, get_args

import grpc
from google.protobuf.message import Message

from mockdriver.client.names_of_rpcs import CodeName, OtherCode, RpcName
from mockdriver.control.v1 import faults_pb2, journal_pb2
from mockdriver.durations import format_duration, parse_duration
from mockdriver.message_text import nearest
from mockdriver.validation.keys import keyword
from mockdriver.validation.request_fields import request_fields

_Message = TypeVar("_Message", bound=Message)

Duration = str | float | timedelta
"""A duration string such as "50ms" or "1m30s", a number of seconds, or a timedelta."""

# `Enum` stands for grpc.StatusCode. Without types-grpcio, that class is Any, so a type checker
# would accept every value, including a misspelled code name.
Code = CodeName | int | Enum
"""A status code, its name or its number."""

CodeFilter = Code | OtherCode | Literal["RUNNING"]
"""A status code to match. "!OK" matches any other code, and "RUNNING" matches calls in flight."""

ApiName = Literal[
    "describe_instances",
    "describe_types",
    "describe_disks",
    "attach",
    "detach",
    "create_disk",
    "delete_disk",
    "modify_disk",
    "create_snapshot",
    "delete_snapshot",
    "describe_snapshots",
]
"""The name of a cloud API."""


Encoders = Mapping[str, Callable[[Any], object]]
"""Functions that convert Python values to protobuf field values, by field name."""


def duration(value: Duration) -> str:
    """Return a duration string. Raises TypeError or ValueError if the value is invalid."""
    if isinstance(value, str):
        if parse_duration(value) is None:
            raise ValueError(f"invalid duration {value!r}; expected a value such as '1m30s'")
        return value
    if isinstance(value, int | float) and not isinstance(value, bool) and math.isfinite(value):
        value = timedelta(seconds=value)
    if not isinstance(value, timedelta):
        raise TypeError(f"invalid duration {value!r}; expected seconds, a string or a timedelta")
    return format_duration(value.total_seconds())


def code(value: CodeFilter) -> str:
    """Return a status code as a string. Raises ValueError for an unknown name."""
    if isinstance(value, grpc.StatusCode):
        return value.name
    text = str(value)
    name, spellings = text.removeprefix("!"), (*get_args(CodeName), "RUNNING")
    if not text.isdecimal() and name.lower() not in map(str.lower, spellings):
        one_of("status code", name, [*filter(str.isupper, spellings)])
    return text


def one_of(kind: str, name: str, known: Sequence[str]) -> None:
    """Raise ValueError if `name` is not in `known`, suggesting the closest match."""
    if name not in known:
        similar = nearest(name, known)
        hint = f"did you mean {similar!r}?" if similar else f"valid names: {', '.join(known)}"
        raise ValueError(f"unknown {kind} {name!r}; {hint}")


def rpc_name(rpc: str) -> str:
    """Return an RPC name in its usual letter case, or a pattern. Raises ValueError if unknown."""
    rpc = keyword(rpc, get_args(RpcName))
    if rpc and not any(character in rpc for character in "*?["):
        one_of("RPC", rpc, get_args(RpcName))
    return rpc


def as_strings(values: Mapping[str, object]) -> dict[str, str]:
    """Convert field values to the strings that the server matches, such as `true` or `3`."""
    return {
        path: str(value).lower() if isinstance(value, bool) else str(value)
        for path, value in values.items()
    }


def watch_warnings(count: journal_pb2.CountCallsResponse) -> list[str]:
    """Return the warnings about a stream's filter, from counting the calls that it selects.

    A stream waits for future calls, so unknown names and lost calls do not matter.
    """
    irrelevant = {count.restart_gap, *(item.warning for item in count.unknown_names)}
    return [text for text in count.warnings if text not in irrelevant]


def as_json(values: Mapping[str, object]) -> dict[str, str]:
    return {path: json.dumps(value) for path, value in values.items()}


def normalize_struct(value: Any) -> Any:
    """Return data from a protobuf Struct with its keys sorted and whole numbers as integers.

    A Struct has no key order, and stores every number as a double.
    """
    if isinstance(value, dict):
        return {key: normalize_struct(value[key]) for key in sorted(value)}
    if isinstance(value, list):
        return [normalize_struct(item) for item in value]
    return int(value) if isinstance(value, float) and value.is_integer() else value


def encoded(
    message: _Message,
    kind: str,
    fields: Mapping[str, object],
    known: Mapping[str, object],
    encoders: Encoders,
) -> _Message:
    """Set `fields` on `message` and return it.

    `known` holds the allowed field names, and `encoders` converts the values that need it. `kind`
    is what error messages call the message, such as "fault".

    Raises TypeError for an unknown field, and TypeError or ValueError for an invalid value.
    """
    if unknown := fields.keys() - known.keys():
        raise TypeError(f"unknown {kind} field {min(unknown)!r}; valid fields: {', '.join(known)}")
    for name, value in fields.items():
        try:
            field_value = encoders[name](value) if name in encoders else value
            message.MergeFrom(
                type(message)(**request_fields(message.DESCRIPTOR, {name: field_value}))
            )
        except (TypeError, ValueError, AttributeError, OverflowError, RecursionError) as error:
            error_type = ValueError if isinstance(error, ValueError | OverflowError) else TypeError
            raise error_type(f"{name}={reprlib.repr(value)}: {error}") from None
    return message


_FAULT_ENCODERS: Encoders = {
    "code": code,
    "request": as_strings,
    "calls": str,
    "lifetime": duration,
    "delay": duration,
    "max_delay": duration,
    "details": lambda details: [json.dumps(detail) for detail in details],
    "reply": as_json,
}


_FAULT_FIELDS = {
    name: field
    for name, field in faults_pb2.Fault.DESCRIPTOR.fields_by_name.items()
    if name not in ("rpc", "cloud_api", "matched", "acted", "warnings", "notices")
}


def fault_message(target: str, fields: Mapping[str, object]) -> faults_pb2.Fault:
    """Return a fault for a CSI RPC or, if `target` is lowercase, for a cloud API."""
    target = keyword(target, (*get_args(RpcName), *get_args(ApiName)))
    fault = encoded(faults_pb2.Fault(), "fault", fields, _FAULT_FIELDS, _FAULT_ENCODERS)
    if target.islower():
        one_of("cloud API", target, get_args(ApiName))
        fault.cloud_api = target
    else:
        fault.rpc = rpc_name(target)
    return fault


# These aliases keep the names from earlier releases importable.
texts = as_strings
whole_and_sorted = normalize_struct

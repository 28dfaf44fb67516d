"""Converts between Python values and the strings and JSON of the control API."""

from __future__ import annotations

import json
import math
import reprlib
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from difflib import get_close_matches
from enum import Enum
from typing import Any, Literal, TypeVar, get_args

import grpc
from google.protobuf.message import Message

from mockdriver.client.names_of_rpcs import CodeName, OtherCode, RpcName
from mockdriver.control.v1 import faults_pb2
from mockdriver.durations import format_duration, parse_duration

_Message = TypeVar("_Message", bound=Message)

Duration = str | float | timedelta
"""A duration string such as "50ms" or "1m30s", a number of seconds, or a timedelta."""

# Without types-grpcio, grpc.StatusCode is Any and would hide typos.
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
"""What makes of a field's value what its message takes."""


def duration(value: Duration) -> str:
    """Return the text of a duration; raises TypeError, ValueError for text that is none."""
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
    """Return the text of a status code; raises ValueError."""
    if isinstance(value, grpc.StatusCode):
        return value.name
    text = str(value)
    name, spellings = text.removeprefix("!"), get_args(CodeName)
    if not text.isdecimal() and name not in spellings:
        one_of("status code", name, (*filter(str.isupper, spellings), "RUNNING"))
    return text


def one_of(kind: str, name: str, known: Sequence[str]) -> None:
    """Raise ValueError, which tells the nearest one, for a name that is not known."""
    if name not in known:
        folded = {item.casefold(): item for item in known}
        near = [folded[item] for item in get_close_matches(name.casefold(), folded, n=1)]
        meant = f"did you mean {near[0]!r}?" if near else f"valid names: {', '.join(known)}"
        raise ValueError(f"unknown {kind} {name!r}; {meant}")


def rpc_name(rpc: str) -> str:
    """Return a name, or what has `*`, `?` or `[` as in a shell; raises ValueError."""
    if rpc and not any(character in rpc for character in "*?["):
        one_of("RPC", rpc, get_args(RpcName))
    return rpc


def texts(values: Mapping[str, object]) -> dict[str, str]:
    """Return fields by path, each value as the text that it is compared with: `true`, `3`."""
    return {
        path: str(value).lower() if isinstance(value, bool) else str(value)
        for path, value in values.items()
    }


def as_json(values: Mapping[str, object]) -> dict[str, str]:
    return {path: json.dumps(value) for path, value in values.items()}


def whole_and_sorted(value: Any) -> Any:
    """Return the JSON of a Struct, in which every number is a double and nothing has an order."""
    if isinstance(value, dict):
        return {key: whole_and_sorted(value[key]) for key in sorted(value)}
    if isinstance(value, list):
        return [whole_and_sorted(item) for item in value]
    return int(value) if isinstance(value, float) and value.is_integer() else value


def encoded(
    message: _Message,
    kind: str,
    fields: Mapping[str, object],
    known: Mapping[str, object],
    encoders: Encoders,
) -> _Message:
    """Fill a message with fields, and return it.

    Raises TypeError for what the `kind` does not have, TypeError or ValueError for what a field
    cannot be.
    """
    if unknown := fields.keys() - known.keys():
        raise TypeError(f"unknown {kind} field {min(unknown)!r}; valid fields: {', '.join(known)}")
    for name, value in fields.items():
        try:
            taken = encoders[name](value) if name in encoders else value
            message.MergeFrom(type(message)(**{name: taken}))
        except (TypeError, ValueError, AttributeError, OverflowError, RecursionError) as error:
            wrong = ValueError if isinstance(error, ValueError | OverflowError) else TypeError
            raise wrong(f"{name}={reprlib.repr(value)}: {error}") from None
    return message


_FAULT_ENCODERS: Encoders = {
    "code": code,
    "request": texts,
    "calls": str,
    "lifetime": duration,
    "delay": duration,
    "details": lambda details: [json.dumps(detail) for detail in details],
    "reply": as_json,
}


_FAULT_FIELDS = {
    name: field
    for name, field in faults_pb2.Fault.DESCRIPTOR.fields_by_name.items()
    if name not in ("rpc", "cloud_api", "matched", "acted")
}


def fault_message(target: str, fields: Mapping[str, object]) -> faults_pb2.Fault:
    """Return a fault for a CSI RPC or, if `target` is lowercase, for a cloud API."""
    fault = encoded(faults_pb2.Fault(), "fault", fields, _FAULT_FIELDS, _FAULT_ENCODERS)
    if target.islower():
        one_of("cloud API", target, get_args(ApiName))
        fault.cloud_api = target
    else:
        fault.rpc = rpc_name(target)
    return fault

"""Converts journal entries to dicts with the field names of journal.proto, and to JSON lines."""

from __future__ import annotations

import json
import re
from typing import Any

from mockdriver.faults.fault_model import ActionKind, FaultModel
from mockdriver.journal.deadline import NO_DEADLINE_SECONDS
from mockdriver.journal.entry import Entry
from mockdriver.runtime.utc import timestamp

_UNSAFE = re.compile("[\x7f-\x9f\u2028\u2029]")
"""Characters that JSON does not escape, but that act as line breaks or terminal controls."""

_encode = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


def record(call: Entry, epoch_seconds: float) -> dict[str, Any]:
    """Return all fields of `Call` in journal.proto. `start` is an RFC 3339 timestamp in UTC.

    `epoch_seconds` is the Unix time at which the runtime's clock read zero.
    """
    timeout_seconds = call.timeout_seconds or 0.0
    return {
        "sequence": call.sequence,
        "start": timestamp(epoch_seconds + call.started_seconds, "microseconds"),
        "duration_seconds": round(call.duration_seconds, 6),
        "peer": call.peer,
        "service": call.service,
        "rpc": call.rpc,
        "node_id": call.node_id or "",
        "request": call.request(),
        "response": call.response(),
        "code": call.code,
        "code_number": call.code_number,
        "message": call.message,
        "faults": list(call.faults),
        "calls_in_flight": call.calls_in_flight,
        "cloud_calls": [
            cloud_call._asdict()
            | {
                "ids": list(cloud_call.ids),
                "duration_seconds": round(cloud_call.duration_seconds, 6),
            }
            for cloud_call in call.cloud_calls
        ],
        "notes": list(call.notes),
        "warnings": list(call.warnings),
        "timed_out": call.timed_out,
        "deadline_seconds": round(timeout_seconds, 3)
        if timeout_seconds < NO_DEADLINE_SECONDS
        else 0,
        "applied_faults": list(map(_applied, call.applied_faults)) if call.faults else [],
    }


def _applied(fault: FaultModel) -> dict[str, Any]:
    return {
        "name": fault.name,
        "actions": [key for kind in ActionKind for key in fault.actions(kind)],
        "after": fault.acts_after,
        "in_cloud": fault.cloud_api is not None,
        "by_position": fault.calls is not None or fault.probability is not None,
        "delay_seconds": fault.delay_seconds,
    }


def json_line(value: Any, unsafe: re.Pattern[str] | None = None) -> str:
    """Encode a value as one line of JSON.

    Characters that match `unsafe` are also escaped. By default, these are line breaks and terminal
    controls.
    """
    return escaped(_encode(value), unsafe)


def escaped(text: str, unsafe: re.Pattern[str] | None = None) -> str:
    if unsafe is None and text.isascii() and "\x7f" not in text:
        return text
    return (unsafe or _UNSAFE).sub(lambda match: f"\\u{ord(match[0]):04x}", text)

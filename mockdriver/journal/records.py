"""A call as plain data with all that is known of it, under the names of journal.proto; and JSON."""

from __future__ import annotations

import json
import re
from typing import Any

from mockdriver.journal.entry import Entry
from mockdriver.runtime.utc import timestamp

_UNSAFE = re.compile("[\x7f-\x9f\u2028\u2029]")
"""What JSON leaves as it is, but readers take for a line's end, or terminals for a command."""

_encode = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


def record(call: Entry, epoch_seconds: float) -> dict[str, Any]:
    """Return all fields of `Call` in journal.proto. `start` is UTC, as RFC 3339 writes it.

    `epoch_seconds` is the runtime's.
    """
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
            made._asdict()
            | {"ids": list(made.ids), "duration_seconds": round(made.duration_seconds, 6)}
            for made in call.cloud_calls
        ],
        "notes": list(call.notes),
        "warnings": list(call.warnings),
    }


def json_line(value: Any, unsafe: re.Pattern[str] | None = None) -> str:
    """Return a value as JSON on one line.

    What `unsafe` matches is escaped besides; without it what could end a line or command terminals.
    """
    text = _encode(value)
    if unsafe is None and text.isascii() and "\x7f" not in text:
        return text
    return (unsafe or _UNSAFE).sub(lambda found: f"\\u{ord(found[0]):04x}", text)

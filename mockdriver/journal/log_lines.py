"""How a call, or a remark of the program, looks as one line of log."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from enum import StrEnum
from functools import lru_cache

from google.protobuf.message import Message

from mockdriver.journal.entry import Entry, decoded
from mockdriver.journal.records import json_line
from mockdriver.journal.redaction import go_json, to_redacted_dict
from mockdriver.runtime.utc import timestamp
from mockdriver.validation.status_codes import go_name

MAX_BODY_BYTES = 64 * 1024
"""A longer response is not written out: nobody reads a line of megabytes."""

_UNSAFE_IN_GO = re.compile("[<>&\x7f-\x9f\u2028\u2029]")
"""What Go's encoding/json escapes by default, and what a terminal takes for a command."""


class LogFormat(StrEnum):
    TEXT = "text"
    JSON = "json"
    KUBERNETES_E2E = "kubernetes-e2e"


def call_line(entry: Entry, log_format: LogFormat, epoch_seconds: float) -> str:
    """Return the line for a call that has ended, secrets stripped, without a line end."""
    in_go = log_format is LogFormat.KUBERNETES_E2E
    request = _text(entry.request_type, entry.request_bytes, in_go, entry.omitted_bytes)
    response = _text(entry.response_type, entry.response_bytes, in_go)
    if in_go:
        return _e2e_line(entry, request, response)
    time = timestamp(epoch_seconds + entry.started_seconds)
    milliseconds = entry.duration_seconds * 1000
    more = {
        "message": entry.message,
        "faults": entry.faults,
        "notes": entry.notes,
        "warnings": entry.warnings,
    }
    more = {name: json_line(value) for name, value in more.items() if value}
    if log_format is LogFormat.JSON:
        return _object(
            time=json_line(time),
            call=json_line(entry.sequence),
            rpc=json_line(entry.rpc),
            node_id=entry.node_id and json_line(entry.node_id),
            code=json_line(entry.code),
            duration_ms=json_line(round(milliseconds, 3)),
            request=request,
            response=response,
            **more,
        )
    node = "" if entry.node_id is None else f" node={json_line(entry.node_id)}"
    line = f"{time} {entry.rpc} {entry.code} {milliseconds:.2f}ms{node} {request}"
    if entry.code == "OK":
        line += f" -> {response}"
    return line + "".join(f" {name}={text}" for name, text in more.items())


def _e2e_line(entry: Entry, request: str, response: str) -> str:
    """Return the line that Kubernetes' e2e suite reads out of the log of its mock CSI driver.

    The suite looks for `gRPCCall:` and has encoding/json read what follows.
    """
    package = entry.request_type.DESCRIPTOR.file.package
    error, full_error = '""', "null"
    if entry.code != "OK":
        response = "null"
        text = f"rpc error: code = {go_name(entry.code)} desc = {entry.message}"
        error = json_line(text, _UNSAFE_IN_GO)
        # google.rpc.Status as Go writes it: an empty message is left out.
        message = entry.message and json_line(entry.message, _UNSAFE_IN_GO)
        full_error = _object(code=str(entry.code_number), message=message)
    fields = _object(
        Method=json_line(f"/{package}.{entry.service}/{entry.rpc}"),
        Request=request,
        Response=response,
        Error=error,
        FullError=full_error,
    )
    return f"gRPCCall: {fields}"


def _object(**fields: object) -> str:
    """Return a JSON object of values that are JSON already, without those that are empty."""
    return "{" + ",".join(f'"{name}":{text}' for name, text in fields.items() if text) + "}"


def _text(type_: type[Message], body: bytes, in_go: bool, omitted_bytes: int = 0) -> str:
    if len(body) > MAX_BODY_BYTES:
        return _object(omitted_bytes=len(body))
    written = _small_text if len(body) <= _SMALL_BYTES else _large_text
    return written(type_, body, in_go, omitted_bytes)


def _written(type_: type[Message], body: bytes, in_go: bool, omitted_bytes: int) -> str:
    message = decoded(type_, body)
    data = {} if message is None else go_json(message) if in_go else to_redacted_dict(message)
    if omitted_bytes:
        data["omitted_bytes"] = omitted_bytes
    return json_line(data, _UNSAFE_IN_GO) if in_go else json_line(data)


_Written = Callable[[type[Message], bytes, bool, int], str]

# COs ask the same again and again, for whole lists too, and writing a page of volumes takes a
# millisecond. What is kept of that is some megabytes.
_SMALL_BYTES = 16 * 1024
_small_text: _Written = lru_cache(maxsize=1_000)(_written)  # type: ignore[assignment]  # classes have hashes
_large_text: _Written = lru_cache(maxsize=64)(_written)  # type: ignore[assignment]


def record_line(record: logging.LogRecord, log_format: LogFormat) -> str:
    """Return the line for a log record; a traceback keeps its lines in text form."""
    message = record.getMessage()
    trace = logging.Formatter().formatException(record.exc_info) if record.exc_info else ""
    if log_format is LogFormat.JSON:
        return _object(
            time=json_line(timestamp(record.created)),
            level=json_line(record.levelname),
            message=message and json_line(message),
            traceback=trace and json_line(trace),
        )
    line = f"{timestamp(record.created)} {record.levelname} {message}"
    return f"{line}\n{trace}" if trace else line

"""Formats calls and `logging` records as log lines."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from enum import StrEnum
from functools import lru_cache

from google.protobuf.message import Message
from pydantic_core import to_json

from mockdriver.journal.entry import Entry, parse_message
from mockdriver.journal.records import escaped, json_line
from mockdriver.journal.redaction import go_json, to_redacted_dict
from mockdriver.runtime.utc import timestamp
from mockdriver.validation.status_codes import go_name

MAX_BODY_BYTES = 64 * 1024
"""A larger message is logged as its size only, to keep lines readable."""

_UNSAFE_IN_GO = re.compile("[<>&\x7f-\x9f\u2028\u2029]")
"""Characters that Go's encoding/json escapes by default, plus terminal control characters."""


class LogFormat(StrEnum):
    TEXT = "text"
    JSON = "json"
    KUBERNETES_E2E = "kubernetes-e2e"


def call_line(entry: Entry, log_format: LogFormat, epoch_seconds: float) -> str:
    """Return the redacted log line for a completed call, without a trailing newline."""
    go_style = log_format is LogFormat.KUBERNETES_E2E
    request = _format_body(entry.request_type, entry.request_bytes, go_style, entry.omitted_bytes)
    response = _format_body(entry.response_type, entry.response_bytes, go_style)
    if go_style:
        return _e2e_line(entry, request, response)
    time = timestamp(epoch_seconds + entry.started_seconds)
    milliseconds = entry.duration_seconds * 1000
    optional = _optional_fields(entry)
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
            **optional,
        )
    node = "" if entry.node_id is None else f" node={json_line(entry.node_id)}"
    line = f"{time} {entry.rpc} {entry.code} {milliseconds:.2f}ms{node} {request}"
    if entry.code == "OK":
        line += f" -> {response}"
    for name, text in optional.items():
        line += f" {name}={text}"
    return line


def _optional_fields(entry: Entry) -> dict[str, str]:
    """Return the JSON of the fields that most calls leave empty."""
    if not (entry.message or entry.faults or entry.notes or entry.warnings):
        return {}
    names = ("message", "faults", "notes", "warnings")
    return {name: json_line(value) for name in names if (value := getattr(entry, name))}


def _e2e_line(entry: Entry, request: str, response: str) -> str:
    """Return the line that the Kubernetes e2e suite parses from its mock CSI driver's log.

    The suite searches for `gRPCCall:` and decodes the rest of the line with encoding/json.
    """
    package = entry.request_type.DESCRIPTOR.file.package
    error, full_error = '""', "null"
    if entry.code != "OK":
        response = "null"
        text = f"rpc error: code = {go_name(entry.code)} desc = {entry.message}"
        error = json_line(text, _UNSAFE_IN_GO)
        # Match Go's encoding of google.rpc.Status, which omits an empty message.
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
    """Join already encoded JSON values into an object, omitting empty values."""
    return "{" + ",".join(f'"{name}":{text}' for name, text in fields.items() if text) + "}"


def _format_body(type_: type[Message], body: bytes, go_style: bool, omitted_bytes: int = 0) -> str:
    if len(body) > MAX_BODY_BYTES:
        return _object(omitted_bytes=len(body))
    render = _render_small if len(body) <= _SMALL_BYTES else _render_large
    return render(type_, body, go_style, omitted_bytes)


def _render(type_: type[Message], body: bytes, go_style: bool, omitted_bytes: int) -> str:
    message = parse_message(type_, body)
    data = {} if message is None else go_json(message) if go_style else to_redacted_dict(message)
    if omitted_bytes:
        data["omitted_bytes"] = omitted_bytes
    return escaped(to_json(data).decode(), _UNSAFE_IN_GO if go_style else None)


_Render = Callable[[type[Message], bytes, bool, int], str]

# Cache the formatted messages, because COs repeat the same requests and formatting one page of
# ListVolumes takes about a millisecond. The two caches use a few megabytes.
_SMALL_BYTES = 16 * 1024
_render_small: _Render = lru_cache(maxsize=1_000)(_render)  # type: ignore[assignment]  # classes are hashable
_render_large: _Render = lru_cache(maxsize=64)(_render)  # type: ignore[assignment]


def record_line(record: logging.LogRecord, log_format: LogFormat) -> str:
    """Return the line for a log record. In text formats, a traceback follows on further lines."""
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

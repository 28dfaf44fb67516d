"""Formatting of calls and `logging` records as log lines."""

from __future__ import annotations

import json
import logging
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from csi_spec import csi_pb2
from mockdriver.journal import Entry
from mockdriver.journal.log_lines import LogFormat, call_line, record_line
from tests.journal.small_journal import SmallJournal

EPOCH_SECONDS = 1_767_225_600.0
"""2026-01-01T00:00:00Z."""


def failed_delete(volume_id: str, message: str) -> Entry:
    """Return a call that arrived at 1.25 s and took 40.5 ms."""
    recorder = SmallJournal()
    recorder.runtime.advance(1.25)
    entry = recorder.begin(csi_pb2.DeleteVolumeRequest(volume_id=volume_id))
    recorder.runtime.advance(0.0405)
    return recorder.end(entry, "FAILED_PRECONDITION", number=9, message=message)


def node_info() -> Entry:
    """Return a NodeGetInfo call that succeeded immediately."""
    recorder = SmallJournal()
    entry = recorder.begin(
        csi_pb2.NodeGetInfoRequest(controller_get_node_info=True),
        "NodeGetInfo",
        service="Node",
        node_id="i-1",
    )
    return recorder.end(entry, response=csi_pb2.NodeGetInfoResponse(node_id="i-1"))


def format_call(entry: Entry, log_format: LogFormat) -> str:
    return call_line(entry, log_format, EPOCH_SECONDS)


def as_json(entry: Entry) -> dict[str, Any]:
    """Return the fields of a call's line in the JSON format."""
    fields: dict[str, Any] = json.loads(format_call(entry, LogFormat.JSON))
    return fields


# ------------------------------------------------------------------------------- the three formats

OK_LINES = {
    LogFormat.TEXT: (
        '2026-01-01T00:00:00.000Z NodeGetInfo OK 0.00ms node="i-1" '
        '{"controller_get_node_info":true} -> {"node_id":"i-1"}'
    ),
    LogFormat.JSON: (
        '{"time":"2026-01-01T00:00:00.000Z","call":1,"rpc":"NodeGetInfo","node_id":"i-1",'
        '"code":"OK","duration_ms":0.0,"request":{"controller_get_node_info":true},'
        '"response":{"node_id":"i-1"}}'
    ),
    LogFormat.KUBERNETES_E2E: (
        'gRPCCall: {"Method":"/csi.v1.Node/NodeGetInfo",'
        '"Request":{"controller_get_node_info":true},"Response":{"node_id":"i-1"},'
        '"Error":"","FullError":null}'
    ),
}
FAILED_LINES = {
    LogFormat.TEXT: (
        "2026-01-01T00:00:01.250Z DeleteVolume FAILED_PRECONDITION 40.50ms "
        '{"volume_id":"vol-1"} message="disk \'vol-1\' is attached"'
    ),
    LogFormat.JSON: (
        '{"time":"2026-01-01T00:00:01.250Z","call":1,"rpc":"DeleteVolume",'
        '"code":"FAILED_PRECONDITION","duration_ms":40.5,"request":{"volume_id":"vol-1"},'
        '"response":{},"message":"disk \'vol-1\' is attached"}'
    ),
    LogFormat.KUBERNETES_E2E: (
        'gRPCCall: {"Method":"/csi.v1.Controller/DeleteVolume","Request":{"volume_id":"vol-1"},'
        '"Response":null,"Error":"rpc error: code = FailedPrecondition desc = disk \'vol-1\' is '
        'attached","FullError":{"code":9,"message":"disk \'vol-1\' is attached"}}'
    ),
}


@pytest.mark.parametrize("log_format", LogFormat)
def test_log_line_contains_the_request_and_the_response_or_error(log_format: LogFormat) -> None:
    assert format_call(node_info(), log_format) == OK_LINES[log_format]
    failed = failed_delete("vol-1", "disk 'vol-1' is attached")
    assert format_call(failed, log_format) == FAILED_LINES[log_format]


@pytest.mark.parametrize(
    ("log_format", "text"),
    [(LogFormat.TEXT, ' faults=["slow","full"]'), (LogFormat.JSON, ',"faults":["slow","full"]}')],
)
def test_log_line_names_the_faults_that_triggered(log_format: LogFormat, text: str) -> None:
    entry = node_info()
    entry.faults = ("slow", "full")
    assert format_call(entry, log_format).endswith(text)


def test_timestamp_is_capped_at_the_year_9999() -> None:
    recorder = SmallJournal()
    recorder.runtime.advance(8_000 * 366 * 86_400)
    for log_format in LogFormat:
        assert "DeleteVolume" in format_call(recorder.call(), log_format)
    assert as_json(recorder.call())["time"] == "9999-12-31T23:59:59.000Z"


# ----------------------------------------------------------------------------------------- escaping


@pytest.mark.parametrize("log_format", LogFormat)
def test_line_breaks_and_terminal_controls_are_escaped(log_format: LogFormat) -> None:
    # Line breaks that str.splitlines recognizes, and the terminal controls ESC, DEL and 0x9b.
    hostile = "a\nb\r\nc\x0bd\x0ce\x1cf\x85g\u2028h\u2029i\x1b[2J\x7f\x9b31m größer-磁盘"
    line = format_call(failed_delete(hostile, hostile), log_format)
    assert line.isprintable()
    assert "größer-磁盘" in line


@given(st.text(st.characters(exclude_categories=["Cs"]), max_size=30), st.sampled_from(LogFormat))
def test_arbitrary_strings_produce_one_valid_log_line(text: str, log_format: LogFormat) -> None:
    entry = failed_delete(text, text)
    line = format_call(entry, log_format)
    assert len(line.splitlines()) == 1
    assert as_json(entry)["request"].get("volume_id", "") == text


# --------------------------------------------------------------------------------------- secrets


@pytest.mark.parametrize("log_format", LogFormat)
def test_log_line_shows_secret_keys_but_not_their_values(log_format: LogFormat) -> None:
    request = csi_pb2.DeleteVolumeRequest(secrets={"password": "hunter2"})
    line = format_call(SmallJournal().call(request), log_format)
    assert "hunter2" not in line
    assert '"password":"***stripped***"' in line


@pytest.mark.parametrize("log_format", LogFormat)
def test_malformed_request_bytes_are_not_logged(log_format: LogFormat) -> None:
    line = format_call(SmallJournal().call(b"\x12\x07hunter2"), log_format)
    assert "hunter2" not in line


# --------------------------------------------------------------------------------- log records


def record(message: str, *args: object, error: BaseException | None = None) -> logging.LogRecord:
    """Return a log record created at 2026-01-01T00:00:00.5Z."""
    exc_info = None if error is None else (type(error), error, error.__traceback__)
    log_record = logging.LogRecord(
        "mockdriver", logging.WARNING, __file__, 1, message, args, exc_info
    )
    log_record.created = EPOCH_SECONDS + 0.5
    return log_record


def test_log_record_is_formatted_as_text_or_json() -> None:
    log_record = record("socket %s", "/tmp/a.sock")
    line = "2026-01-01T00:00:00.500Z WARNING socket /tmp/a.sock"
    assert record_line(log_record, LogFormat.TEXT) == line
    assert json.loads(record_line(log_record, LogFormat.JSON)) == {
        "time": "2026-01-01T00:00:00.500Z",
        "level": "WARNING",
        "message": "socket /tmp/a.sock",
    }


def test_traceback_spans_multiple_lines_in_text_format() -> None:
    lines = record_line(record("failed", error=KeyError("why")), LogFormat.TEXT).splitlines()
    assert lines[0].endswith("WARNING failed")
    assert lines[-1] == "KeyError: 'why'"


# ----------------------------------------------------------------------------------------- length


@pytest.mark.parametrize("log_format", LogFormat)
def test_oversized_message_is_truncated_and_its_size_logged(log_format: LogFormat) -> None:
    entry = failed_delete("v" * 5_000_000, "")
    assert '"omitted_bytes":5000005}' in format_call(entry, log_format)
    recorder = SmallJournal()
    response = csi_pb2.GetPluginInfoResponse(name="n" * 5_000_000)
    large_response = recorder.end(recorder.begin(b"", "GetPluginInfo"), response=response)
    assert '{"omitted_bytes":5000005}' in format_call(large_response, log_format)
    assert len(format_call(entry, log_format) + format_call(large_response, log_format)) < 2_000

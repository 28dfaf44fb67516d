"""The background log writer: ordering, flushing and reporting of lost lines."""

from __future__ import annotations

import errno
import io
import json
import logging
import os
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import chain
from threading import Event
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.journal import Entry, log_writer
from mockdriver.journal.log_lines import LogFormat
from mockdriver.journal.log_writer import LogWriter
from mockdriver.runtime import VirtualRuntime
from tests.journal.limited_file import LimitedFile
from tests.journal.small_journal import SmallJournal
from tests.waiting import wait_until


@contextmanager
def writer_to(file: Any) -> Iterator[LogWriter]:
    """Run a writer, and flush and close it when the block ends."""
    writer = LogWriter(VirtualRuntime(), file, LogFormat.JSON)
    writer.start()
    try:
        yield writer
    finally:
        writer.close()


def lines_in(file: io.BytesIO) -> list[dict[str, Any]]:
    return [json.loads(line) for line in file.getvalue().splitlines()]


def delete_call(volume_id: str) -> Entry:
    return SmallJournal().call(csi_pb2.DeleteVolumeRequest(volume_id=volume_id))


def record(message: str, *args: object) -> logging.LogRecord:
    return logging.LogRecord("mockdriver", logging.INFO, __file__, 1, message, args, None)


def test_calls_and_log_records_are_written_in_order(monkeypatch: pytest.MonkeyPatch) -> None:
    # close() must return without waiting for this timeout.
    monkeypatch.setattr(log_writer, "TIMEOUT_SECONDS", 10_000)
    file = io.BytesIO()
    with writer_to(file) as writer:
        for number in range(1000):
            writer.call(delete_call(f"vol-{number}"))
            if number % 100 == 0:
                writer.handle(record("remark %d", number))
    actual = [item["request"]["volume_id"] if "rpc" in item else "" for item in lines_in(file)]
    expected = (((f"vol-{n}", "") if n % 100 == 0 else (f"vol-{n}",)) for n in range(1000))
    assert actual == list(chain(*expected))


def test_flush_waits_until_queued_lines_are_written() -> None:
    file = io.BytesIO()
    with writer_to(file) as writer:
        for number in range(3):
            writer.call(delete_call(f"vol-{number}"))
            writer.flush()
            assert len(lines_in(file)) == number + 1


def test_bad_format_arguments_do_not_stop_the_writer(
    capsys: pytest.CaptureFixture[str],
) -> None:
    file = io.BytesIO()
    with writer_to(file) as writer:
        writer.handle(record("one %s and two %s", "argument"))
        writer.call(delete_call("vol-1"))
    assert lines_in(file)[0]["request"] == {"volume_id": "vol-1"}
    assert "Logging error" in capsys.readouterr().err


def test_log_record_is_formatted_before_its_arguments_change() -> None:
    file, argument = io.BytesIO(), ["before"]
    with writer_to(file) as writer:
        writer.handle(record("it is %s", argument))
        argument[0] = "after"
    assert "before" in lines_in(file)[0]["message"]


# -------------------------------------------------------------------------------------- lost lines


@pytest.mark.parametrize("free_bytes", [0, 1, 30])
def test_lines_lost_to_a_full_disk_are_counted_and_reported(free_bytes: int) -> None:
    disk = LimitedFile()
    writer = LogWriter(VirtualRuntime(), disk, LogFormat.JSON)
    for number, has_space in enumerate([True, False, False, True, True]):
        disk.free_bytes = 10**9 if has_space else free_bytes
        writer.write([json.dumps({"message": f"{number}-{part}"}) for part in "ab"])
    complete = [json.loads(line) for line in disk.getvalue().splitlines() if line.endswith(b"}")]
    lost = 4 - sum(item["message"][0] in "12" for item in complete)
    notice = f"{lost} lines were lost: No space left on device"
    assert [item["message"] for item in complete if item["message"][0] not in "12"] == [
        *("0-a", "0-b", notice, "3-a", "3-b", "4-a", "4-b")
    ]


def test_broken_pipe_does_not_crash_the_writer() -> None:
    reader, writer_end = os.pipe()
    os.close(reader)
    with os.fdopen(writer_end, "wb", buffering=0) as pipe, writer_to(pipe) as writer:
        writer.call(delete_call("vol-1"))
        writer.handle(record("remark"))
        wait_until(lambda: writer.lost == 2, "both lines to be counted as lost")
    assert writer.reason == os.strerror(errno.EPIPE)


class StalledPipe(io.BytesIO):
    """Simulates a full pipe: writes block until `is_read` is set."""

    def __init__(self) -> None:
        super().__init__()
        self.is_full, self.is_read = Event(), Event()

    def write(self, data: Any) -> int:
        self.is_full.set()
        self.is_read.wait()
        return super().write(data)


def test_stalled_reader_drops_excess_lines_and_does_not_block_close(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(log_writer, "MAX_QUEUED_BYTES", 10_000)
    monkeypatch.setattr(log_writer, "TIMEOUT_SECONDS", 0.01)
    file = StalledPipe()
    with writer_to(file) as writer:
        writer.handle(record("first"))
        file.is_full.wait()
        for _ in range(100):
            writer.call(delete_call("vol-1"))
    assert file.getvalue() == b""
    file.is_read.set()
    wait_until(lambda: b"lost" in file.getvalue(), "the lost lines notice")
    first, *calls, last = lines_in(file)
    assert (first["message"], len(calls)) == ("first", 10)
    assert last["message"] == "90 lines were lost: the reader was too slow"

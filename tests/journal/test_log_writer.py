"""Lines are written by another thread, all of them, in order; and what becomes of lost ones."""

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
from tests.journal.recorded import SmallJournal
from tests.waiting import wait_until


@contextmanager
def writer_to(file: Any) -> Iterator[LogWriter]:
    """Start a writer, and let it finish at the end of the block."""
    writer = LogWriter(VirtualRuntime(), file, LogFormat.JSON)
    writer.start()
    try:
        yield writer
    finally:
        writer.close()


def lines_in(file: io.BytesIO) -> list[dict[str, Any]]:
    return [json.loads(line) for line in file.getvalue().splitlines()]


def delete_of(volume_id: str) -> Entry:
    return SmallJournal().call(csi_pb2.DeleteVolumeRequest(volume_id=volume_id))


def record(message: str, *args: object) -> logging.LogRecord:
    return logging.LogRecord("mockdriver", logging.INFO, __file__, 1, message, args, None)


def test_calls_and_records_keep_their_order(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_writer, "TIMEOUT_SECONDS", 10_000)  # of which none is needed
    file = io.BytesIO()
    with writer_to(file) as writer:
        for number in range(1000):
            writer.call(delete_of(f"vol-{number}"))
            if number % 100 == 0:
                writer.handle(record("remark %d", number))
    found = [item["request"]["volume_id"] if "rpc" in item else "" for item in lines_in(file)]
    expected = (((f"vol-{n}", "") if n % 100 == 0 else (f"vol-{n}",)) for n in range(1000))
    assert found == list(chain(*expected))


def test_who_wants_all_lines_waits_until_they_are_written() -> None:
    file = io.BytesIO()
    with writer_to(file) as writer:
        for number in range(3):
            writer.call(delete_of(f"vol-{number}"))
            writer.flush()
            assert len(lines_in(file)) == number + 1


def test_a_record_that_does_not_fit_its_arguments_does_not_end_the_log(
    capsys: pytest.CaptureFixture[str],
) -> None:
    file = io.BytesIO()
    with writer_to(file) as writer:
        writer.handle(record("one %s and two %s", "argument"))
        writer.call(delete_of("vol-1"))
    assert lines_in(file)[0]["request"] == {"volume_id": "vol-1"}
    assert "Logging error" in capsys.readouterr().err


def test_a_record_is_written_as_it_was_when_it_was_made() -> None:
    file, changing = io.BytesIO(), ["before"]
    with writer_to(file) as writer:
        writer.handle(record("it is %s", changing))
        changing[0] = "after"
    assert "before" in lines_in(file)[0]["message"]


# -------------------------------------------------------------------------------------- lost lines


class Disk(io.BytesIO):
    """A file on a disk with little room."""

    room = 10**9

    def write(self, data: Any) -> int:
        if not self.room:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        written = super().write(data[: self.room])
        self.room -= written
        return written


@pytest.mark.parametrize("room", [0, 1, 30])
def test_lines_that_found_no_room_are_counted_and_told(room: int) -> None:
    disk = Disk()
    writer = LogWriter(VirtualRuntime(), disk, LogFormat.JSON)
    for number, has_room in enumerate([True, False, False, True, True]):
        disk.room = 10**9 if has_room else room
        writer.write([json.dumps({"message": f"{number}-{part}"}) for part in "ab"])
    whole = [json.loads(line) for line in disk.getvalue().splitlines() if line.endswith(b"}")]
    lost = 4 - sum(item["message"][0] in "12" for item in whole)
    told = f"{lost} lines were lost: No space left on device"
    assert [item["message"] for item in whole if item["message"][0] not in "12"] == [
        *("0-a", "0-b", told, "3-a", "3-b", "4-a", "4-b")
    ]


def test_a_reader_that_has_gone_does_not_end_the_program() -> None:
    reader, writer_end = os.pipe()
    os.close(reader)
    with os.fdopen(writer_end, "wb", buffering=0) as pipe, writer_to(pipe) as writer:
        writer.call(delete_of("vol-1"))
        writer.handle(record("remark"))


class Unread(io.BytesIO):
    """A pipe that is full until somebody reads."""

    def __init__(self) -> None:
        super().__init__()
        self.is_full, self.is_read = Event(), Event()

    def write(self, data: Any) -> int:
        self.is_full.set()
        self.is_read.wait()
        return super().write(data)


def test_what_waits_for_a_reader_is_bounded_and_the_end_does_not_wait_for_him(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(log_writer, "MAX_WAITING_BYTES", 10_000)
    monkeypatch.setattr(log_writer, "TIMEOUT_SECONDS", 0.01)
    file = Unread()
    with writer_to(file) as writer:
        writer.handle(record("first"))
        file.is_full.wait()
        for _ in range(100):
            writer.call(delete_of("vol-1"))
    assert file.getvalue() == b""
    file.is_read.set()
    wait_until(lambda: b"lost" in file.getvalue(), "all is written")
    first, *calls, last = lines_in(file)
    assert (first["message"], len(calls)) == ("first", 10)
    assert last["message"] == "90 lines were lost: the reader was too slow"

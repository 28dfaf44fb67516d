"""The journal as a file of JSON lines, which no call ever waits for or fails because of."""

from __future__ import annotations

import errno
import json
import os
from pathlib import Path
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.journal.journal_file import JournalFile, JournalFileError
from tests.journal.recorded import SmallJournal
from tests.journal.test_log_writer import Disk


def delete_of(volume_id: str, small: SmallJournal | None = None) -> Any:
    return (small or SmallJournal()).call(csi_pb2.DeleteVolumeRequest(volume_id=volume_id))


def test_each_call_is_a_line_after_what_is_there_even_if_that_is_torn(tmp_path: Path) -> None:
    path, small = tmp_path / "calls.jsonl", SmallJournal()
    path.write_text('{"sequence":1,"sta', encoding="utf-8")
    names = [f"vol-{number}" for number in range(1000)]
    for some in (names[:1], names[1:]):
        with JournalFile(small.runtime, path) as file:
            for volume_id in some:
                file.call(delete_of(volume_id, small))
    torn, *lines, end = path.read_text(encoding="utf-8").split("\n")
    assert (torn, end) == ('{"sequence":1,"sta', "")
    assert [json.loads(line)["request"]["volume_id"] for line in lines] == names


def test_a_name_that_is_no_text_is_written_as_json_can(tmp_path: Path) -> None:
    path = tmp_path / "calls.jsonl"
    small = SmallJournal()
    with JournalFile(small.runtime, path) as file:
        file.call(small.call(b"", "Probe", node_id=os.fsdecode(b"i-\xff")))
    assert json.loads(path.read_bytes())["node_id"] == "i-\udcff"


def test_the_log_says_when_calls_begin_to_be_missing_and_how_many_they_were(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path, small = tmp_path / "calls.jsonl", SmallJournal()
    file = JournalFile(small.runtime, path)
    file.file.close()
    disk = file.file = Disk()
    for number, room in enumerate([10**9, 0, 100, 10**9, 10**9]):
        disk.room = room
        file.write([file.line_of(delete_of(f"vol-{number}", small))])
    whole = [json.loads(line) for line in disk.getvalue().splitlines() if line.endswith(b"}")]
    assert [fields["request"]["volume_id"] for fields in whole] == ["vol-0", "vol-3", "vol-4"]
    assert [record.getMessage() for record in caplog.records] == [
        f"cannot write the journal {path}: {os.strerror(errno.ENOSPC)}; calls are being dropped",
        f"2 calls are missing from the journal {path}",
    ]


# ------------------------------------------------------------------------------------------- paths


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (".", "'.*' is not a regular file"),
        ("/dev/null", "'/dev/null' is not a regular file"),
        ("none/calls.jsonl", "cannot write to '.*none/calls.jsonl': No such file or directory"),
        ("file/calls.jsonl", "cannot write to '.*': Not a directory"),
        ("a\0b", "cannot write to .*: embedded null"),
    ],
)
def test_a_path_that_cannot_be_opened_is_refused_with_the_reason(
    path: str, text: str, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(JournalFileError, match=text):
        JournalFile(SmallJournal().runtime, tmp_path / path)

"""Writing the journal to a JSON Lines file, including write errors and invalid paths."""

from __future__ import annotations

import errno
import json
import os
from pathlib import Path
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.journal.journal_file import JournalFile, JournalFileError
from tests.journal.limited_file import LimitedFile
from tests.journal.small_journal import SmallJournal


def delete_call(volume_id: str, recorder: SmallJournal | None = None) -> Any:
    return (recorder or SmallJournal()).call(csi_pb2.DeleteVolumeRequest(volume_id=volume_id))


def test_calls_are_appended_on_a_new_line_after_a_partial_line(tmp_path: Path) -> None:
    path, recorder = tmp_path / "calls.jsonl", SmallJournal()
    path.write_text('{"sequence":1,"sta', encoding="utf-8")
    names = [f"vol-{number}" for number in range(1000)]
    for batch in (names[:1], names[1:]):
        with JournalFile(recorder.runtime, path) as file:
            for volume_id in batch:
                file.call(delete_call(volume_id, recorder))
    partial, *lines, end = path.read_text(encoding="utf-8").split("\n")
    assert (partial, end) == ('{"sequence":1,"sta', "")
    assert [json.loads(line)["request"]["volume_id"] for line in lines] == names


def test_non_utf8_node_id_is_written_as_valid_json(tmp_path: Path) -> None:
    path = tmp_path / "calls.jsonl"
    recorder = SmallJournal()
    with JournalFile(recorder.runtime, path) as file:
        file.call(recorder.call(b"", "Probe", node_id=os.fsdecode(b"i-\xff")))
    assert json.loads(path.read_bytes())["node_id"] == "i-\udcff"


def test_write_failure_and_dropped_call_count_are_logged(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path, recorder = tmp_path / "calls.jsonl", SmallJournal()
    file = JournalFile(recorder.runtime, path)
    file.file.close()
    disk = file.file = LimitedFile()
    for number, free_bytes in enumerate([10**9, 0, 100, 10**9, 10**9]):
        disk.free_bytes = free_bytes
        file.write([file.format_entry(delete_call(f"vol-{number}", recorder))])
    complete = [json.loads(line) for line in disk.getvalue().splitlines() if line.endswith(b"}")]
    assert [fields["request"]["volume_id"] for fields in complete] == ["vol-0", "vol-3", "vol-4"]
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
def test_unwritable_path_is_rejected_with_a_reason(path: str, text: str, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(JournalFileError, match=text):
        JournalFile(SmallJournal().runtime, tmp_path / path)

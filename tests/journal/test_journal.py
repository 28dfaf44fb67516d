"""Journal entries: completion callbacks, dropped calls, snapshots and truncation."""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.journal.entry import MAX_REQUEST_BYTES
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.redaction import to_redacted_dict
from tests.journal.small_journal import SmallJournal
from tests.requests import CAPABILITY

DELETE = csi_pb2.DeleteVolumeRequest(volume_id="vol-1")


def test_on_end_receives_each_call_once_when_it_ends() -> None:
    recorder = SmallJournal()
    first, second = recorder.begin(DELETE), recorder.begin(DELETE)
    assert recorder.ended == []
    recorder.end(second)
    recorder.end(first)
    assert recorder.ended == [second, first]


# ------------------------------------------------------------------------------------ dropped calls


def test_journal_reports_a_gap_only_for_ranges_that_include_dropped_calls() -> None:
    recorder = SmallJournal(capacity=3)
    for _ in range(5):
        recorder.call(DELETE)
    assert [recorder.journal.gap(after) for after in (0, 1, 2, 3)] == [
        *["the journal dropped 2 older calls; raise --journal-size"] * 2,
        "",
        "",
    ]


# ---------------------------------------------------------------------------------------- snapshots


def test_entry_snapshot_does_not_change_when_the_call_ends() -> None:
    recorder = SmallJournal()
    entry = recorder.begin(DELETE)
    (before,) = recorder.journal.calls()
    recorder.end(entry, "NOT_FOUND", number=5, message="no such volume")
    (after,) = recorder.journal.calls()
    assert (before.code, before.code_number, before.message) == ("RUNNING", -1, "")
    assert (after.code, after.code_number, after.message) == ("NOT_FOUND", 5, "no such volume")


# --------------------------------------------------------------------------------- large requests


def test_oversized_request_is_truncated_and_its_size_recorded() -> None:
    request = csi_pb2.CreateVolumeRequest(
        name="pvc-1" + "x" * 5_000_000,
        volume_capabilities=[CAPABILITY] * 10_000,
        parameters={f"key-{n}": "x" * 5_000 for n in range(1_000)},
        secrets={"password": "swordfish" * 1_000},
    )
    recorder = SmallJournal()
    entry = recorder.call(request, "CreateVolume")
    assert len(entry.request_bytes) < MAX_REQUEST_BYTES
    assert recorder.journal._bytes == len(entry.request_bytes)
    recorded = entry.request()
    assert recorded["name"].startswith("pvc-1xx")
    assert recorded["volume_capabilities"][0] == to_redacted_dict(CAPABILITY)
    assert recorded["parameters"]["key-0"].startswith("x")
    assert recorded["secrets"] == {"password": "***stripped***"}
    assert recorded["omitted_bytes"] == request.ByteSize()
    assert recorder.sequences(CallFilter(request={"name": "pvc-1*"})) == [1]


def test_oversized_malformed_request_records_only_its_size() -> None:
    entry = SmallJournal().call(b"\xff" * 1_000_000)
    assert entry.request() == {"omitted_bytes": 1_000_000}
    assert entry.request_bytes == b""

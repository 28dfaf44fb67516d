"""The record of calls: what an entry holds, and which entries are kept."""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.journal.entry import MAX_REQUEST_BYTES
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.redaction import to_redacted_dict
from tests.journal.recorded import SmallJournal
from tests.requests import CAPABILITY

DELETE = csi_pb2.DeleteVolumeRequest(volume_id="vol-1")


def test_the_sink_sees_each_call_once_as_it_ends() -> None:
    small = SmallJournal()
    first, second = small.begin(DELETE), small.begin(DELETE)
    assert small.ended == []
    small.end(second)
    small.end(first)
    assert small.ended == [second, first]


# ------------------------------------------------------------------------------------- lost calls


def lost(small: SmallJournal, after: int = 0) -> int:
    return small.journal.view(after)[1]


def test_whoever_asks_about_later_calls_has_lost_none_of_before() -> None:
    small = SmallJournal(capacity=3)
    for _ in range(5):
        small.call(DELETE)
    assert [lost(small, after) for after in (0, 1, 2, 3)] == [2, 2, 0, 0]


# ---------------------------------------------------------------------------------------- views


def test_a_view_keeps_telling_of_the_call_as_it_was() -> None:
    small = SmallJournal()
    entry = small.begin(DELETE)
    (before,) = small.journal.calls()
    small.end(entry, "NOT_FOUND", number=5, message="no such volume")
    (after,) = small.journal.calls()
    assert (before.code, before.code_number, before.message) == ("RUNNING", -1, "")
    assert (after.code, after.code_number, after.message) == ("NOT_FOUND", 5, "no such volume")


# --------------------------------------------------------------------------------- large requests


def test_of_a_request_of_10_mb_the_beginning_and_the_size_are_kept() -> None:
    request = csi_pb2.CreateVolumeRequest(
        name="pvc-1" + "x" * 5_000_000,
        volume_capabilities=[CAPABILITY] * 10_000,
        parameters={f"key-{n}": "x" * 5_000 for n in range(1_000)},
        secrets={"password": "swordfish" * 1_000},
    )
    small = SmallJournal()
    entry = small.call(request, "CreateVolume")
    assert len(entry.request_bytes) < MAX_REQUEST_BYTES
    assert small.journal._bytes == len(entry.request_bytes)
    found = entry.request()
    assert found["name"].startswith("pvc-1xx")
    assert found["volume_capabilities"][0] == to_redacted_dict(CAPABILITY)
    assert found["parameters"]["key-0"].startswith("x")
    assert found["secrets"] == {"password": "***stripped***"}
    assert found["omitted_bytes"] == request.ByteSize()
    assert small.sequences(CallFilter(request={"name": "pvc-1*"})) == [1]


def test_a_large_request_that_is_none_has_a_size_only() -> None:
    entry = SmallJournal().call(b"\xff" * 1_000_000)
    assert entry.request() == {"omitted_bytes": 1_000_000}
    assert entry.request_bytes == b""

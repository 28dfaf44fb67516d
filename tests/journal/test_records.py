"""Conversion of journal entries to dicts with the field names of journal.proto."""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.control.v1 import journal_pb2
from mockdriver.journal.entry import CloudCall, Entry
from mockdriver.journal.records import record
from tests.journal.small_journal import SmallJournal

EPOCH_SECONDS = 1_767_225_600.0
"""2026-01-01T00:00:00Z."""


def detailed_call() -> Entry:
    """Return a failed call with a secret, faults, a spec violation and a cloud call."""
    recorder = SmallJournal()
    recorder.begin()
    recorder.runtime.advance(1.25)
    entry = recorder.begin(
        csi_pb2.NodeStageVolumeRequest(volume_id="v", secrets={"password": "swordfish"}),
        "NodeStageVolume",
        service="Node",
        node_id="i-1",
    )
    entry.faults = ("slow", "flaky")
    entry.notes = ("the volume is staged elsewhere",)
    recorder.runtime.advance(0.5)
    entry.cloud_calls.append(CloudCall("describe_disks", ("v",), 0.5, "DiskNotFound"))
    recorder.end(entry, "NOT_FOUND", number=5, message="disk 'v' does not exist")
    return entry


def test_record_contains_every_field_of_the_call() -> None:
    assert record(detailed_call(), EPOCH_SECONDS) == {
        "sequence": 2,
        "start": "2026-01-01T00:00:01.250000Z",
        "duration_seconds": 0.5,
        "peer": "unix:",
        "service": "Node",
        "rpc": "NodeStageVolume",
        "node_id": "i-1",
        "request": {"volume_id": "v", "secrets": {"password": "***stripped***"}},
        "response": {},
        "code": "NOT_FOUND",
        "code_number": 5,
        "message": "disk 'v' does not exist",
        "faults": ["slow", "flaky"],
        "applied_faults": [],
        "calls_in_flight": 1,
        "cloud_calls": [
            {
                "api": "describe_disks",
                "ids": ["v"],
                "duration_seconds": 0.5,
                "error": "DiskNotFound",
                "sent_by": 0,
            }
        ],
        "notes": ["the volume is staged elsewhere"],
        "warnings": [],
        "timed_out": False,
        "deadline_seconds": 0,
    }


def test_record_keys_match_the_control_api_fields() -> None:
    fields = record(detailed_call(), EPOCH_SECONDS)
    assert list(fields) == [field.name for field in journal_pb2.Call.DESCRIPTOR.fields]
    assert list(fields["cloud_calls"][0]) == [
        field.name for field in journal_pb2.CloudCall.DESCRIPTOR.fields
    ]

"""The control API's Journal service, called without a socket."""

from __future__ import annotations

import re
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.control.errors import CallNotFound
from mockdriver.control.journal_service import JournalService
from mockdriver.control.v1 import journal_pb2
from mockdriver.journal.entry import CloudCall
from mockdriver.journal.waiting import CallsNotSeen
from mockdriver.validation.errors import InvalidInput
from tests.journal.small_journal import SmallJournal

Filter = journal_pb2.CallFilter


class Service:
    """A journal and a client that calls its service directly."""

    def __init__(self, capacity: int = 100) -> None:
        self.recorder = SmallJournal(capacity)
        self.service = JournalService(self.recorder.journal, self.recorder.runtime)
        self.caller = CallContext(self.recorder.runtime)

    def list(self, filter: Filter | None = None, limit: int = 0) -> Any:
        request = journal_pb2.ListCallsRequest(filter=filter, limit=limit)
        return self.service.ListCalls(request, self.caller)

    def expect(self, filter: Filter | None = None, **fields: Any) -> Any:
        request = journal_pb2.ExpectCallsRequest(filter=filter, **fields)
        return self.service.ExpectCalls(request, self.caller)

    def wait(self, filter: Filter | None = None, **fields: Any) -> Any:
        request = journal_pb2.WaitForCallsRequest(filter=filter, **fields)
        with self.recorder.runtime.working():
            return self.service.WaitForCalls(request, self.caller)


def sequences(calls: Any) -> list[int]:
    return [call.sequence for call in calls]


def with_calls(*rpcs: str) -> Service:
    """Return a service whose journal has one successful call for each RPC."""
    service = Service()
    for rpc in rpcs:
        service.recorder.call(b"", rpc)
    return service


# ------------------------------------------------------------------------------------------- lists


def test_listed_call_contains_all_fields() -> None:
    service = Service()
    recorder = service.recorder
    recorder.begin()
    recorder.runtime.advance(1.5)
    entry = recorder.begin(
        csi_pb2.NodeGetInfoRequest(controller_get_node_info=True),
        "NodeGetInfo",
        service="Node",
        node_id="i-1",
    )
    entry.faults = ("slow",)
    recorder.runtime.advance(0.25)
    entry.cloud_calls.append(CloudCall("describe_instances", ("i-1",), 0.25, ""))
    recorder.end(
        entry, response=csi_pb2.NodeGetInfoResponse(node_id="i-1", max_volumes_per_node=23)
    )

    call = service.list(Filter(service="Node")).calls[0]

    assert (call.sequence, call.peer, call.service, call.rpc) == (
        *(2, "unix:", "Node"),
        "NodeGetInfo",
    )
    assert call.start.ToJsonString() == "2026-01-01T00:00:01.500Z"
    assert (call.duration_seconds, call.node_id) == (0.25, "i-1")
    assert dict(call.request) == {"controller_get_node_info": True}
    assert dict(call.response) == {"node_id": "i-1", "max_volumes_per_node": 23}
    assert (call.code, call.code_number, call.message) == ("OK", 0, "")
    assert (list(call.faults), call.calls_in_flight) == (["slow"], 1)
    assert list(call.cloud_calls) == [
        journal_pb2.CloudCall(api="describe_instances", ids=["i-1"], duration_seconds=0.25)
    ]


def test_integer_too_large_for_a_double_becomes_a_string() -> None:
    service = Service()
    limits = csi_pb2.CapacityRange(required_bytes=2**53, limit_bytes=2**53 + 1)
    service.recorder.call(csi_pb2.CreateVolumeRequest(capacity_range=limits), "CreateVolume")
    actual = service.list().calls[0].request["capacity_range"]
    assert dict(actual) == {"required_bytes": 2.0**53, "limit_bytes": str(2**53 + 1)}


def test_responses_stay_within_the_grpc_message_limit() -> None:
    service = Service()
    for _ in range(10):
        entry = service.recorder.begin(b"", "GetPluginInfo")
        large = csi_pb2.GetPluginInfoResponse(name="n" * 1_000_000)
        service.recorder.end(entry, response=large)
    response = service.list()
    assert sequences(response.calls) == [8, 9, 10]
    assert response.ByteSize() < 4 * 1024 * 1024
    assert response.total == 10
    assert sequences(service.wait(count=10).calls) == [8, 9, 10]
    assert len(service.expect(never=True).nearest) == 3


@pytest.mark.parametrize(
    ("rpcs", "number", "text"),
    [((), 1, "retained calls: none"), (("Probe", "Probe"), 3, "retained calls: 1 to 2")],
)
def test_get_call_error_gives_the_range_of_retained_sequence_numbers(
    rpcs: tuple[str, ...], number: int, text: str
) -> None:
    service = with_calls(*rpcs)

    with pytest.raises(CallNotFound, match=text):
        service.service.GetCall(journal_pb2.GetCallRequest(sequence=number), service.caller)


# ------------------------------------------------------------------------------------ expectations

EXPECTATIONS: list[tuple[dict[str, Any], bool]] = [
    ({"exactly": 2}, True),
    ({"exactly": 0}, False),
    ({"at_least": 2}, True),
    ({"at_least": 3}, False),
    ({"at_most": 2}, True),
    ({"at_most": 0}, False),
    ({"never": True}, False),
    ({"in_this_order": [Filter(rpc="Probe"), Filter(rpc="Pro*")]}, True),
    ({"in_this_order": [Filter(rpc="Probe")] * 3}, False),
]


@pytest.mark.parametrize(
    ("fields", "met"), EXPECTATIONS, ids=[str(item[0]) for item in EXPECTATIONS]
)
def test_only_a_failed_expectation_reports_a_reason_and_the_closest_calls(
    fields: dict[str, Any], met: bool
) -> None:
    response = with_calls("Probe", "DeleteVolume", "Probe").expect(Filter(rpc="Probe"), **fields)
    assert (response.met, response.count) == (met, 2)
    assert bool(response.problem) is bool(response.nearest) is not met


INVALID_EXPECTATIONS: list[tuple[dict[str, Any], str]] = [
    ({}, "expectation: exactly one of exactly, at_least, at_most, never, in_this"),
    ({"exactly": 1, "never": True}, "expectation: .* is required, got exactly and never"),
    ({"at_least": 0, "at_most": 0}, "expectation: .* is required, got at_least and at_most"),
    ({"exactly": -1}, "exactly: -1 is not allowed; expected at least 0"),
    ({"at_most": -7}, "at_most: -7 is not allowed"),
    ({"filter": Filter(rpc="Prob"), "never": True}, 'filter.rpc: unknown RPC "Prob"'),
    (
        {"in_this_order": [Filter(), Filter(code="OKAY")]},
        r'in_this_order\[1\]\.code: "OKAY" is not a status code',
    ),
]


@pytest.mark.parametrize(
    ("fields", "text"), INVALID_EXPECTATIONS, ids=[item[1][:30] for item in INVALID_EXPECTATIONS]
)
def test_invalid_expectation_is_rejected_with_a_reason(fields: dict[str, Any], text: str) -> None:
    with pytest.raises(InvalidInput, match=f"^{text}"):
        with_calls("Probe").expect(**fields)


# --------------------------------------------------------------------------------- waits, watches


def test_wait_for_calls_defaults_to_one_call_and_a_ten_second_timeout() -> None:
    service = Service()
    with pytest.raises(CallsNotSeen, match=r"^timed out after 10 s: found 0 of 1 call"):
        service.wait()
    assert service.recorder.runtime.now() == 10
    service.recorder.call()
    assert sequences(service.wait().calls) == [1]


def test_wait_for_calls_can_count_calls_in_flight_and_honors_count_and_timeout() -> None:
    service = Service()
    service.recorder.begin()
    assert sequences(service.wait(arrived=True).calls) == [1]
    with pytest.raises(CallsNotSeen, match=re.escape("timed out after 1.5 s: found 1 of 2 calls")):
        service.wait(arrived=True, count=2, timeout="1500ms")
    with pytest.raises(CallsNotSeen, match=r"^timed out after 0 s"):
        service.wait(timeout="0s")


def watch(service: Service, **fields: Any) -> Any:
    request = journal_pb2.WatchCallsRequest(**fields)
    return service.service.WatchCalls(request, service.caller)


def test_watch_streams_call_arrivals_and_completions() -> None:
    service = with_calls("Probe")
    service.recorder.begin()
    stream = watch(service, from_start=True)
    first, second = next(stream), next(stream)
    service.recorder.end(service.recorder.journal.entries()[-1])
    third = next(stream)
    service.caller.cancel()
    with pytest.raises(CallerGone):
        next(stream)
    actual = [(call.sequence, call.code) for call in (first, second, third)]
    assert actual == [(1, "OK"), (2, "RUNNING"), (2, "OK")]


def test_clearing_the_journal_returns_the_number_of_removed_calls() -> None:
    service = with_calls("Probe", "Probe")
    service.recorder.begin()
    response = service.service.ClearCalls(journal_pb2.ClearCallsRequest(), service.caller)
    assert response.forgotten == 2
    assert sequences(service.list().calls) == [3]

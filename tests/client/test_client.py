"""The requests that the client sends to a fake control API, and how it handles the responses."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any, get_args

import grpc
import pytest
from google.protobuf.json_format import MessageToDict, ParseDict

from mockdriver.client import (
    Call,
    CallsNotAsExpected,
    ControlClient,
    ControlError,
    control_rpcs,
)
from mockdriver.client.encoding import ApiName, Duration, code
from mockdriver.client.rpc import StreamRpc
from mockdriver.cloud.api import API_NAMES
from mockdriver.control.v1 import cloud_pb2, faults_pb2, journal_pb2
from mockdriver.validation.status_codes import STATUS_CODES, code_name, go_name
from tests.client.fake_control import METHODS, FakeControl

CALL = ParseDict(
    {
        "sequence": 7,
        "start": "2026-11-30T12:00:00.5Z",
        "duration_seconds": 0.0125,
        "peer": "unix:",
        "service": "Controller",
        "rpc": "ControllerGetNodeInfo",
        "request": {"node_id": "i-1"},
        "response": {"published_volumes": ["a", "b"], "max_volumes_per_node": 23, "ratio": 0.5},
        "code": "OK",
        "faults": ["slow"],
        "calls_in_flight": 2,
        "cloud_calls": [{"api": "describe_instances", "ids": ["i-1"], "error": "Throttled"}],
    },
    journal_pb2.Call(),
)


def only_request(fake: FakeControl) -> tuple[str, dict[str, Any]]:
    """Return the RPC name and the request, as a dict, of the only recorded call."""
    [(rpc, request)] = fake.requests
    return rpc, MessageToDict(request, preserving_proto_field_name=True)


# ------------------------------------------------------------------------------------------- RPCs


def test_client_exposes_every_rpc_with_its_message_types(
    client: ControlClient, fake: FakeControl
) -> None:
    services = (
        client.cloud,
        client.diagnostics,
        client.faults,
        client.journal,
        client.state,
        client.clock,
    )
    assert {type(service).__mro__[-2] for service in services} == set(control_rpcs.SERVICES)
    rpcs = {name: rpc for service in services for name, rpc in vars(service).items()}
    rpcs = {name: rpc for name, rpc in rpcs.items() if not name.startswith("_")}
    assert rpcs.keys() == METHODS.keys()

    for name, rpc in rpcs.items():
        response = rpc(rpc.request_type())
        full_name = METHODS[name].output_type.full_name
        if not isinstance(rpc, StreamRpc):
            assert response.DESCRIPTOR.full_name == full_name
            assert fake.requests[-1][0] == name


def test_invalid_request_field_error_lists_the_valid_fields(
    client: ControlClient, fake: FakeControl
) -> None:
    with pytest.raises(TypeError, match=r"Attach: .*disc.*; valid fields: instance, disk, wait"):
        client.cloud.Attach(instance="i", disc="d")  # type: ignore[call-overload]
    with pytest.raises(TypeError, match="Attach: "):
        client.cloud.Attach(instance=3)  # type: ignore[call-overload]

    assert fake.requests == []


def test_rpc_all_method_fetches_and_merges_every_page(
    client: ControlClient, fake: FakeControl
) -> None:
    def page(request: cloud_pb2.ListInstancesRequest) -> cloud_pb2.ListInstancesResponse:
        number = int(request.page_token or "0")
        return cloud_pb2.ListInstancesResponse(
            instances=[cloud_pb2.Instance(id=f"i-{number}")],
            next_page_token=str(number + 1) if number < 2 else "",
            total=3,
        )

    fake.responses["ListInstances"] = page

    instances = client.cloud.ListInstances.all(zone="z").instances
    assert [instance.id for instance in instances] == ["i-0", "i-1", "i-2"]
    assert client.cloud.ListInstances(page_token="1").next_page_token == "2"


def test_control_error_has_the_status_code_and_error_name(
    client: ControlClient, fake: FakeControl
) -> None:
    fake.set_error(
        "Attach", grpc.StatusCode.RESOURCE_EXHAUSTED, "SlotsExhausted: full", "SlotsExhausted"
    )

    attempts: list[Callable[[], object]] = [
        lambda: client.cloud.attach("i", "d"),
        lambda: client.cloud.Attach.begin(instance="i").result(),
    ]
    for attempt in attempts:
        with pytest.raises(ControlError) as caught:
            attempt()
        error = caught.value
        assert (error.code, error.error) == (grpc.StatusCode.RESOURCE_EXHAUSTED, "SlotsExhausted")
        assert str(error) == "Attach: RESOURCE_EXHAUSTED: SlotsExhausted: full"


def test_rpc_deadline_is_extended_by_the_time_that_the_rpc_may_wait(fake: FakeControl) -> None:
    with ControlClient(fake.path, deadline_seconds=7) as client:
        client.clock.GetClock()
        client.clock.GetClock.within(2)()
        client.cloud.attach("i", "d", wait=True)
        client.calls().wait()
        client.calls().wait(timeout_seconds=100)
        client.faults.WaitForHeld(barrier="b", timeout="1m40s")

    expected = [7, 2, 67, 17, 107, 107]
    assert all(
        seconds - 2 < deadline <= seconds + 1
        for seconds, deadline in zip(expected, fake.deadlines, strict=True)
    ), fake.deadlines


# --------------------------------------------------------------------------------- value conversion


@pytest.mark.parametrize(
    ("value", "sent"),
    [
        (0.2, "200ms"),
        (2, "2s"),
        ("1m30s", "1m30s"),
        (timedelta(seconds=2, microseconds=1500), "2.0015s"),
    ],
)
def test_duration_accepts_seconds_a_string_or_a_timedelta(
    client: ControlClient, fake: FakeControl, value: Duration, sent: str
) -> None:
    client.clock.advance(value)

    assert only_request(fake) == ("AdvanceClock", {"by": sent})


@pytest.mark.parametrize(
    ("invalid", "problem"),
    [
        ({"delay": None}, "expected seconds, a string or a timedelta"),
        ({"delay": float("nan")}, "expected seconds, a string or a timedelta"),
        ({"delay": "200 ms"}, "invalid duration '200 ms'; expected a value such as '1m30s'"),
        ({"lifetime": True}, "invalid duration"),
        ({"rpc": "ControllerGetNodInfo"}, "did you mean 'ControllerGetNodeInfo'?"),
        ({"rpc": "atach"}, "unknown cloud API 'atach'; did you mean 'attach'?"),
        ({"code": "notfund"}, "did you mean 'NOT_FOUND'?"),
        ({"code": "x"}, "valid names: OK, CANCELLED"),
        ({"timez": 2}, "unknown fault field 'timez'; valid fields: name, "),
        ({"times": "x"}, "times='x': "),
        ({"delay": 1e30}, "delay=1e+30: "),
        ({"request": 5}, "request=5: "),
        ({"reply": {"a": {1}}}, "reply={'a': {1}}: Object of type set is not JSON serializable"),
        ({"message": "\ud800"}, "message='\\ud800': "),
    ],
)
def test_invalid_fault_field_is_rejected_before_sending(
    client: ControlClient, fake: FakeControl, invalid: Any, problem: str
) -> None:
    with pytest.raises((TypeError, ValueError), match=re.escape(problem)):
        client.faults.add(**{"rpc": "Probe", **invalid})

    assert fake.requests == []


@pytest.mark.parametrize(
    ("invalid", "problem"),
    [
        ({"rpc": "NodeGetInf"}, "did you mean 'NodeGetInfo'?"),
        ({"code": "!RUNING"}, "did you mean 'RUNNING'?"),
        ({"node": "i"}, "unknown filter field 'node'; valid fields: service, node_id, code"),
    ],
)
def test_invalid_filter_is_rejected_with_a_suggestion(
    client: ControlClient, invalid: Any, problem: str
) -> None:
    with pytest.raises((TypeError, ValueError), match=re.escape(problem)):
        client.calls(**invalid)


@pytest.mark.parametrize("status", STATUS_CODES)
def test_status_code_accepts_the_go_spelling(status: str) -> None:
    go_spelling: Any = go_name(status)
    assert code_name(code(go_spelling)) == status


def test_api_name_literal_lists_every_cloud_api() -> None:
    assert get_args(ApiName) == API_NAMES


def test_fault_fields_are_converted_from_python_values(
    client: ControlClient, fake: FakeControl
) -> None:
    client.faults.add(
        rpc="CreateVolume",
        before="g",
        request={"name": "a*", "readonly": True, "size": 3},
        calls=3,
        code=grpc.StatusCode.ABORTED,
        details=[{"@type": "x"}],
        reply={"a.b": [1]},
        exit=0,
        enabled=False,
    )

    fault = {
        "rpc": "CreateVolume",
        "request": {"name": "a*", "readonly": "true", "size": "3"},
        "calls": "3",
        "code": "ABORTED",
        "details": ['{"@type": "x"}'],
        "reply": {"a.b": "[1]"},
        "exit": 0,
        "enabled": False,
    }
    assert fake.requests.pop(0)[0] == "GetServer"
    assert only_request(fake) == ("CreateFault", {"fault": fault, "before": "g"})


# ------------------------------------------------------------------------------------------ calls


def test_call_exposes_journal_fields_as_python_values(
    client: ControlClient, fake: FakeControl
) -> None:
    fake.responses["ListCalls"] = journal_pb2.ListCallsResponse(calls=[CALL])

    [call] = client.calls("Probe", code=grpc.StatusCode.OK, request={"a": 1}).list(5)

    assert call.start == datetime(2026, 11, 30, 12, 0, 0, 500_000, UTC)
    assert call.request == {"node_id": "i-1"}
    assert str(call.response) == (
        "{'max_volumes_per_node': 23, 'published_volumes': ['a', 'b'], 'ratio': 0.5}"
    )
    assert [*call.cloud_calls[0].ids, call.cloud_calls[0].error] == ["i-1", "Throttled"]
    expected = {"rpc": "Probe", "code": "OK", "request": {"a": "1"}}
    assert only_request(fake) == ("ListCalls", {"filter": expected, "limit": 5})


@pytest.mark.parametrize(
    ("changes", "suffix"),
    [
        ({}, ' {"node_id":"i-1"} -> OK {"ratio":0.5}  [12.5 ms]'),
        ({"code": "RUNNING"}, ' {"node_id":"i-1"} -> in flight'),
        (
            {"code": "ABORTED", "message": "busy", "node_id": "i-2"},
            ' at node i-2 {"node_id":"i-1"} -> ABORTED busy  [12.5 ms]',
        ),
    ],
)
def test_call_formats_as_one_line(changes: dict[str, Any], suffix: str) -> None:
    changed = journal_pb2.Call()
    changed.CopyFrom(CALL)
    changed.ClearField("response")
    changed.response.update({"ratio": 0.5})
    ParseDict({**changes, "notes": ["odd"], "warnings": ["risky"]}, changed)

    line = f"#7 ControllerGetNodeInfo{suffix}  [faults: slow]  [spec violation: odd]"
    assert str(Call(changed)) == f"{line}  [warning: risky]"


def test_unmet_expectation_shows_the_problem_and_the_closest_matching_calls(
    client: ControlClient, fake: FakeControl
) -> None:
    fake.responses["ExpectCalls"] = journal_pb2.ExpectCallsResponse(
        problem="want exactly 1, have 0", nearest=[CALL]
    )
    with pytest.raises(CallsNotAsExpected, match=r"want exactly 1, have 0\n  #7 Controller"):
        client.calls("Probe").expect(exactly=1)

    fake.responses["ExpectCalls"] = journal_pb2.ExpectCallsResponse(met=True, count=3)
    fake.requests.clear()
    client.calls().expect(in_this_order=["Probe", {"rpc": "NodeGetInfo", "code": "OK"}])
    filters = [{"rpc": "Probe"}, {"rpc": "NodeGetInfo", "code": "OK"}]
    assert only_request(fake) == ("ExpectCalls", {"filter": {}, "in_this_order": filters})


def test_cancelling_a_watch_ends_iteration(client: ControlClient, fake: FakeControl) -> None:
    fake.responses["WatchCalls"] = [CALL]
    fake.close_streams = False

    with client.journal.WatchCalls() as stream:
        assert next(stream).sequence == 7
        stream.cancel()
        assert list(stream) == []


def test_rejected_watch_raises_control_error(client: ControlClient, fake: FakeControl) -> None:
    fake.set_error("WatchCalls", grpc.StatusCode.INVALID_ARGUMENT, "no RPC 'Prob'", "UnknownRpc")

    with (
        pytest.raises(ControlError, match="WatchCalls: INVALID_ARGUMENT: no RPC 'Prob'"),
        client.calls("Probe").watch() as calls,
    ):
        list(calls)


def test_removing_an_already_deleted_fault_succeeds(
    client: ControlClient, fake: FakeControl
) -> None:
    fake.responses["CreateFault"] = faults_pb2.Fault(name="f")
    fake.set_error("DeleteFault", grpc.StatusCode.NOT_FOUND, "no fault 'f'", "UnknownFault")

    with client.faults.add(rpc="Probe", code="ABORTED") as fault:
        assert repr(fault) == "<fault f>"

"""The control API's Faults service, which shares its schema with scenario files."""

from __future__ import annotations

import json
import math
from collections.abc import Callable
from typing import Any

import pytest

from mockdriver.cloud import CallContext
from mockdriver.control.faults_service import FaultsService
from mockdriver.control.v1 import faults_pb2
from mockdriver.faults.errors import (
    NotHeldInTime,
)
from mockdriver.faults.fault_model import FaultModel
from mockdriver.runtime import VirtualRuntime
from mockdriver.validation.errors import InvalidInput, format_path
from tests.faults.calls import engine, fault, publish, triggered_fault
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

RPC = "ControllerPublishVolume"


class Api:
    """Calls the service directly, without gRPC."""

    def __init__(self) -> None:
        self.runtime = VirtualRuntime()
        self.faults = engine(runtime=self.runtime)
        self.service = FaultsService(self.faults, self.runtime)
        self.caller = CallContext(self.runtime)

    def create(self, *, before: str = "", **keys: Any) -> faults_pb2.Fault:
        request = faults_pb2.CreateFaultRequest(fault=faults_pb2.Fault(**keys), before=before)
        return self.service.CreateFault(request, self.caller)

    def creation_errors(self, **keys: Any) -> list[str]:
        """Try to create an invalid fault, and return the validation errors."""
        with pytest.raises(InvalidInput) as caught:
            self.create(**keys)
        return [f"{format_path(location)}: {text}" for location, text in caught.value.problems]

    def names(self) -> list[str]:
        response = self.service.ListFaults(faults_pb2.ListFaultsRequest(), self.caller)
        return [item.name for item in response.faults]

    def explain(self, **keys: Any) -> faults_pb2.ExplainFaultsResponse:
        return self.service.ExplainFaults(faults_pb2.ExplainFaultsRequest(**keys), self.caller)


EVERY_KEY: dict[str, Any] = {
    "name": "all",
    "rpc": RPC,
    "node_id": "i-*",
    "request": {"volume_id": "vol-?", "readonly": "false"},
    "calls": "every 2",
    "times": 5,
    "probability": 0.25,
    "seed": -3,
    "when": "after",
    "code": "ABORTED",
    "message": "später",
    "details": ['{"@type": "google.rpc.RetryInfo", "retryDelay": "1s"}'],
    "delay": "1.5s",
    "max_delay": "2s",
    "hold": "gate",
    "lifetime": "3600s",
    "enabled": False,
}


def test_created_fault_round_trips_all_fields() -> None:
    api = Api()
    created = api.create(**EVERY_KEY)
    assert created == faults_pb2.Fault(**EVERY_KEY)
    fetched = api.service.GetFault(faults_pb2.GetFaultRequest(name="all"), api.caller)
    assert fetched == created


def test_fault_message_fields_match_the_scenario_keys() -> None:
    fields = set(faults_pb2.Fault.DESCRIPTOR.fields_by_name) - {
        "matched",
        "acted",
        "warnings",
        "notices",
    }
    assert fields == set(FaultModel.key_spellings().values())


def test_create_update_enable_delete_and_clear_faults() -> None:
    api = Api()
    for name, before in (("b", ""), ("c", ""), ("a", "b")):
        api.create(name=name, rpc=RPC, code="ABORTED", before=before)
    assert api.names() == ["a", "b", "c"]
    updated = faults_pb2.Fault(name="b", rpc=RPC, code="INTERNAL")
    api.service.UpdateFault(faults_pb2.UpdateFaultRequest(fault=updated), api.caller)
    disabled = api.service.EnableFault(faults_pb2.EnableFaultRequest(name="a"), api.caller)
    assert disabled.enabled is False
    assert triggered_fault(api.faults, publish()) == "b"
    api.service.EnableFault(faults_pb2.EnableFaultRequest(name="a", enabled=True), api.caller)
    assert triggered_fault(api.faults, publish()) == "a"
    api.service.DeleteFault(faults_pb2.DeleteFaultRequest(name="a"), api.caller)
    assert api.names() == ["b", "c"]
    cleared = api.service.ClearFaults(faults_pb2.ClearFaultsRequest(), api.caller)
    assert (cleared.removed, api.names()) == (2, [])


# --------------------------------------------------------------------------------------- validation


HUGE = "x" * 1_000_000


@pytest.mark.parametrize(
    ("keys", "problem"),
    [
        ({"times": 1}, "fault: the fault has no action; set one of code, error, no_answer, "),
        ({"rpc": HUGE, "hold": "b"}, 'rpc: "xxxxx'),
        ({"name": "a\nb", "hold": "b"}, r'name: "a\nb" is not allowed'),
        ({"request": {"volume": "x"}, "hold": "b"}, 'did you mean "volume_id"?'),
        ({"request": {HUGE: "x"}, "hold": "b"}, "at most 1000 characters"),
        ({"request": {"volume_id": HUGE}, "hold": "b"}, "at most 4096 characters"),
        ({"calls": HUGE, "hold": "b"}, "calls: "),
        ({"probability": math.nan, "hold": "b"}, "probability: nan is not allowed"),
        ({"code": "UNAVAILBLE"}, 'did you mean "UNAVAILABLE"?'),
        ({"message": HUGE, "code": "ABORTED"}, "message: the error needs 1000000 bytes"),
        (
            {"delay": "5"},
            'delay: "5" is not allowed; expected a duration with a unit, such as 50ms',
        ),
        ({"reply": {"publish_context": "nope"}}, "expected JSON, in which a string needs"),
        ({"reply": {"publish_context": "[" * 200_000}}, "expected JSON"),
        ({"reply": {"publish_context": "[]"}}, "reply.publish_context: a list is not allowed"),
        ({"details": ["x"], "code": "ABORTED"}, 'details[0]: "x" is not allowed; expected JSON'),
        ({"details": ["[]"], "code": "ABORTED"}, "details[0]: a list is not allowed"),
    ],
    ids=lambda item: str(item)[:40],
)
def test_invalid_fault_produces_one_short_printable_error(
    keys: dict[str, Any], problem: str
) -> None:
    (line,) = Api().creation_errors(**{"rpc": RPC, **keys})
    assert problem in line
    assert len(line) < 900
    assert line.isprintable()


# ---------------------------------------------------------------------------------------- explain


def test_explain_evaluates_an_rpc_with_a_json_request() -> None:
    api = Api()
    api.create(name="a", rpc=RPC, node_id="i-2", code="ABORTED")
    api.create(name="b", rpc=RPC, request={"volume_id": "vol-*"}, code="ABORTED")
    request = json.dumps({"volume_id": "vol-1", "nodeId": "i-1"})
    response = api.explain(rpc=RPC, request=request)
    assert response.acts == "b"
    assert [(item.fault, item.acts, item.reason) for item in response.verdicts] == [
        ("a", False, "node_id is 'i-1', expected 'i-2'"),
        ("b", True, "the call matches"),
    ]
    assert api.explain(rpc=RPC).acts == ""


def test_explain_evaluates_a_cloud_api_call() -> None:
    api = Api()
    api.create(name="a", cloud_api="attach", node_id="i-1", error="Throttled")
    assert api.explain(cloud_api="attach", node_id="i-1").acts == "a"
    assert api.explain(cloud_api="attach", request='{"instance": "i-1", "disk": "v"}').acts == "a"
    assert api.explain(cloud_api="attach", request='{"disk": "v"}').acts == ""


@pytest.mark.parametrize(
    ("keys", "problem"),
    [
        ({}, "rpc: exactly one of rpc and cloud_api"),
        ({"rpc": "Prob"}, 'did you mean "Probe"?'),
        ({"rpc": RPC, "request": "{"}, 'request: "{" is not allowed; expected JSON'),
        ({"rpc": RPC, "request": '{"volume": 5}'}, 'unknown field "volume"'),
        ({"rpc": RPC, "request": "[]"}, "request: "),
        ({"rpc": RPC, "request": "5"}, "request: "),
        ({"cloud_api": "attch"}, 'did you mean "attach"?'),
        ({"cloud_api": "attach", "request": '{"dis": "v"}'}, "a mapping from instance, disk to"),
    ],
    ids=lambda item: str(item)[:40],
)
def test_explain_rejects_an_invalid_call(keys: dict[str, str], problem: str) -> None:
    with pytest.raises(InvalidInput) as caught:
        Api().explain(**keys)
    assert problem in str(caught.value)
    assert str(caught.value).isprintable()


# --------------------------------------------------------------------------------------- barriers


@pytest.mark.parametrize("seed", seeds(10))
def test_list_wait_for_and_release_barriers(seed: int) -> None:
    runtime = SeededRuntime(seed)
    faults = engine(fault("a", hold="gate"), fault("b", hold="empty"), runtime=runtime)
    service = FaultsService(faults, runtime)
    observed: list[Any] = []

    def call(number: int) -> Callable[[], None]:
        def task() -> None:
            chosen = faults.choose(publish())
            assert chosen is not None
            chosen.wait(CallContext(runtime), number)

        return task

    def control() -> None:
        caller = CallContext(runtime)
        held = service.WaitForHeld(faults_pb2.WaitForHeldRequest(barrier="gate", calls=2), caller)
        observed.append((held.name, held.held, sorted(held.calls)))
        listed = service.ListBarriers(faults_pb2.ListBarriersRequest(), caller).barriers
        observed.append([(item.name, item.held) for item in listed])
        release_one = faults_pb2.ReleaseBarrierRequest(barrier="gate", calls=1)
        observed.append(service.ReleaseBarrier(release_one, caller).released)
        observed.append(service.ReleaseBarrier(faults_pb2.ReleaseBarrierRequest(), caller).released)

    runtime.run(call(5), call(6), control)
    assert observed == [("gate", 2, [5, 6]), [("gate", 2), ("empty", 0)], 1, 1]


def test_waiting_for_a_call_to_reach_a_barrier_times_out() -> None:
    api = Api()
    api.create(name="a", rpc=RPC, hold="gate")

    def wait(**keys: Any) -> None:
        request = faults_pb2.WaitForHeldRequest(barrier="gate", **keys)
        with api.runtime.working():
            api.service.WaitForHeld(request, api.caller)

    with pytest.raises(NotHeldInTime, match="0 of 1 call held at barrier 'gate' after 10 s"):
        wait()
    assert api.runtime.now() == 10
    with pytest.raises(NotHeldInTime, match=r"after 0\.5 s"):
        wait(timeout="500ms", calls=3)

"""A reset with `next_test` leaves nothing by which a test could tell that it is not the first."""

from __future__ import annotations

import time
from contextlib import suppress

import grpc
import pytest

from csi_spec import csi_pb2
from tests.control.live_server import run_live_server
from tests.requests import CAPABILITY, begin_publish, call_ok, create, is_ready, publish

SCENARIO = """\
scenario: first
cloud:
  instances: [{id: i-1}]
  disks: [{id: vol}]
faults:
  - {name: dormant, rpc: NodeGetInfo, code: ABORTED, enabled: false}
  - {name: coin, rpc: Probe, code: ABORTED, probability: 0.5, times: 3}
"""
OTHER = """\
scenario: other
driver: {name: other.example.com, capabilities: {controller: {LIST_VOLUMES: false}}}
cloud: {instances: [{id: i-9}]}
"""


@pytest.fixture
def server(tmp_path):
    with run_live_server(tmp_path, SCENARIO) as server:
        yield server


def probe(server):
    with suppress(grpc.RpcError):
        return is_ready(server.csi)
    return False


def next_test(server, **fields):
    last = server.call("Journal.CountCalls").last_sequence
    server.call("Faults.ClearFaults")
    server.call("State.Reset", next_test={"last_sequence": last, **fields})


def observe(server):
    """Run a small test, and return everything that it can see."""
    clock = server.call("Clock.GetClock")
    return {
        "clock": (clock.stopped, clock.seconds < 3600, abs(clock.now.seconds - time.time()) < 3600),
        "server": server.call("State.GetServer"),
        "scenario": server.call("State.ExportScenario"),
        "snapshots": server.call("State.ListSnapshots"),
        "mounts": server.call("State.ListMounts"),
        "unfired": list(server.call("Faults.CheckFaults").warnings),
        "barriers": server.call("Faults.ListBarriers"),
        "timeline": server.call("Diagnostics.GetTimeline"),
        "mark": server.call("Journal.CountCalls", filter={"after": -1}),
        "draws": [probe(server) for _ in range(8)],
        "id": call_ok(server.csi.controller.CreateVolume, create("pvc")).volume.volume_id,
        "numbers": [call.sequence for call in server.call("Journal.ListCalls").calls],
        "name": server.call("Faults.CreateFault", fault={"rpc": "Probe", "delay": "1ms"}).name,
        "rules": server.call("Journal.VerifyRules", enable=["all"]),
        "leaks": server.call("Journal.ExpectNoLeaks"),
        "advanced": server.call("Clock.AdvanceClock", by="8760h").seconds // 3600,
    }


def use_volume(server):
    call_ok(server.csi.controller.ControllerPublishVolume, publish("vol", "i-1"))
    staging = server.path.parent / "staging"
    staging.mkdir()
    request = csi_pb2.NodeStageVolumeRequest(
        volume_id="vol", staging_target_path=str(staging), volume_capability=CAPABILITY
    )
    call_ok(server.csi.node.NodeStageVolume, request)


def violate(server):
    with pytest.raises(grpc.RpcError):
        call_ok(server.csi.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest())


def exhaust_rate_limit(server):
    server.call("Cloud.SetQuota", api="create_disk", quota={"burst": 1, "per_second": 0.001})
    call_ok(server.csi.controller.CreateVolume, create("last"))


CHANGES = {
    "mount": use_volume,
    "violation": violate,
    "cloud": lambda server: server.call("Cloud.RemoveInstance", id="i-1"),
    "rate limit": exhaust_rate_limit,
    "stopped clock": lambda server: server.call("Clock.StopClock"),
    "snapshot": lambda server: server.call("State.SaveSnapshot", name="saved"),
    "scenario": lambda server: server.call("State.LoadScenario", yaml=OTHER),
    "barrier": lambda server: server.call(
        "Faults.CreateFault", fault={"rpc": "Probe", "hold": "gate"}
    ),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES.keys())
def test_next_test_sees_what_the_first_one_saw(server, change):
    first = observe(server)
    change(server)

    next_test(server)

    assert observe(server) == first


def test_fault_that_an_earlier_test_enabled_is_not_reported_as_unfired(server):
    server.call("Faults.EnableFault", name="dormant", enabled=True)

    next_test(server)
    server.call("State.Reset", parts=["Faults"])

    assert {fault.name for fault in server.call("Faults.CheckFaults").unfired} == {"coin"}


def test_new_starting_scenario_also_applies_to_later_tests(server):
    next_test(server, scenario={"yaml": OTHER})
    server.call("State.LoadScenario", name="three-zones")

    next_test(server)

    assert server.call("State.GetServer").driver_name == "other.example.com"


def test_call_after_the_end_of_a_test_prevents_reuse(server):
    last = server.call("Journal.CountCalls").last_sequence
    probe(server)

    code, message, name = server.call_error("State.Reset", next_test={"last_sequence": last})

    assert (code, name) == ("FAILED_PRECONDITION", "StillInUse")
    assert "a client of the previous test is still calling" in message


def test_client_that_still_waits_for_a_response_prevents_reuse(server):
    server.call("Faults.CreateFault", fault={"rpc": "ControllerPublishVolume", "no_answer": True})
    call = begin_publish(server.csi, "vol", "i-1")
    server.wait_until_in_flight("ControllerPublishVolume")

    assert server.call_error("State.Reset", next_test={})[2] == "StillInUse"
    assert call.exception().code() is grpc.StatusCode.UNAVAILABLE


@pytest.mark.parametrize(
    ("request_", "problem"),
    [
        ({"parts": ["cloud"], "next_test": {}}, "omit parts"),
        ({"next_test": {"last_sequence": -2}}, "next_test.last_sequence"),
        ({"next_test": {"scenario": {}}}, "exactly one of name and yaml"),
        ({"next_test": {"scenario": {"yaml": "{scenario: x, clowd: {}}"}}}, "clowd"),
    ],
)
def test_invalid_request_changes_nothing(server, request_, problem):
    probe(server)

    code, message, _ = server.call_error("State.Reset", **request_)

    assert (code, problem in message) == ("INVALID_ARGUMENT", True)
    assert server.call("Journal.CountCalls").count == 1

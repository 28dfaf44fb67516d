"""The client against the control API of a real server."""

from __future__ import annotations

from collections.abc import Iterator

import grpc
import pytest

from mockdriver.client import CallsNotAsExpected, ControlClient, ControlError, CsiError
from mockdriver.testing import Driver, start
from tests.waiting import TIMEOUT_SECONDS

SCENARIO = {
    "scenario": "client",
    "cloud": {
        "zones": ["region-1a", "region-1b"],
        "instance_types": {"t": {"slots": 4}},
        "instances": [{"count": 5, "id": "i-{n}", "type": "t", "zone": "region-1a"}],
        "disks": [{"id": "vol-1"}, {"id": "vol-2"}],
    },
}


@pytest.fixture(scope="module")
def server() -> Iterator[Driver]:
    with start(SCENARIO, nodes=["i-2"]) as server:
        yield server


@pytest.fixture
def driver(server: Driver) -> Driver:
    server.reset()
    return server


@pytest.fixture
def control(driver: Driver) -> ControlClient:
    return driver.control


def test_client_reads_and_changes_the_cloud(control: ControlClient) -> None:
    cloud = control.cloud
    cloud.AddInstance(id="i-new", type="t", network_interfaces=["eni-a"], attached=["vol-3"])
    cloud.ChangeInstanceType(name="t", no_slots=True)

    assert cloud.GetCloud().instances == 6
    assert not cloud.GetInstance(id="i-new").HasField("slots")
    assert [disk.id for disk in cloud.ListDisks.all(id="vol-?", page_size=1).disks] == [
        "vol-1",
        "vol-2",
        "vol-3",
    ]


def test_disks_are_attached_and_detached(control: ControlClient) -> None:
    cloud = control.cloud
    cloud.SetTransitions(attach="held", detach="held")
    assert cloud.attach("i-1", "vol-1").state == "attaching"
    assert cloud.Release(instance="i-1").released == 1
    assert cloud.attach("i-2", "vol-2", immediately=True, published=True).state == "attached"

    attachment = cloud.detach("i-1", "vol-1")
    assert attachment is not None
    assert attachment.state == "detaching"
    cloud.SetTransitions(detach="after 20ms")
    assert cloud.detach("i-2", "vol-2", force=True, wait=True) is None


def test_invalid_cloud_change_raises_a_named_error_unless_forced(control: ControlClient) -> None:
    for n in range(4):
        control.cloud.attach("i-1", f"vol-{n}-full")

    with pytest.raises(ControlError) as caught:
        control.cloud.attach("i-1", "vol-1")

    assert caught.value.code is grpc.StatusCode.RESOURCE_EXHAUSTED
    assert caught.value.error == "SlotsExhausted"
    assert control.cloud.attach("i-1", "vol-1", force=True).uses_slot


def test_first_enabled_matching_fault_applies(driver: Driver) -> None:
    faults = driver.control.faults
    second = faults.add(rpc="NodeGetInfo", code=grpc.StatusCode.ABORTED, message="second")
    first = faults.add(name="first", rpc="NodeGetInfo", code="UNAVAILABLE", before=second.name)
    assert faults.ExplainFaults(rpc="NodeGetInfo", node_id="i-1").acts == "first"

    faults.EnableFault(name=first.name, enabled=False)
    assert node_get_info_code(driver) == "ABORTED"
    assert (first.acted, second.acted) == (0, 1)
    first.remove()
    second.remove()
    driver.fail("NodeGetInfo", reply={"max_volumes_per_node": 7}, delay=0.01)
    assert driver.csi.node.NodeGetInfo().max_volumes_per_node == 7


def test_fault_times_field_limits_how_many_calls_fail(driver: Driver) -> None:
    with driver.fail("NodeGetInfo", code="UNAVAILABLE", times=2) as fault:
        codes = [node_get_info_code(driver) for _ in range(3)]
        assert (fault.matched, fault.acted) == (3, 2)

    assert codes == ["UNAVAILABLE", "UNAVAILABLE", "OK"]
    assert not driver.control.faults.ListFaults().faults
    assert driver.calls("NodeGetInfo", fault=fault.name).count == 2


def node_get_info_code(driver: Driver) -> str:
    """Call NodeGetInfo and return the name of the status code."""
    try:
        driver.csi.node.NodeGetInfo()
    except CsiError as error:
        return error.code.name
    return "OK"


def test_held_calls_resume_when_released(driver: Driver) -> None:
    with driver.hold("NodeGetInfo", node_id="i-2") as held:
        calls = [driver.csi.node_of("i-2").NodeGetInfo.begin() for _ in range(3)]
        assert held.wait_for(3, timeout_seconds=TIMEOUT_SECONDS).held == 3
        assert driver.csi.node.NodeGetInfo().node_id == "i-1"
        assert driver.calls(code="RUNNING").count == held.count == 3
        assert held.release(1) == 1
        driver.calls("NodeGetInfo", node_id="i-2", code="OK").wait(
            1, timeout_seconds=TIMEOUT_SECONDS
        )
        assert held.count == 2

    assert [call.result().node_id for call in calls] == ["i-2"] * 3


def test_waiting_for_missing_calls_times_out(driver: Driver) -> None:
    with driver.hold("NodeGetInfo") as held:
        with pytest.raises(ControlError) as caught:
            held.wait_for(1, timeout_seconds=0.01)
        assert caught.value.code is grpc.StatusCode.DEADLINE_EXCEEDED

    with pytest.raises(ControlError, match="DEADLINE_EXCEEDED"):
        driver.calls("NodeGetInfo").wait(1, timeout_seconds=0.01)


def test_calls_can_be_counted_filtered_and_asserted(driver: Driver) -> None:
    driver.csi.controller.ControllerGetNodeInfo(node_id="i-2")
    driver.csi.node.NodeGetInfo()

    lookups = driver.calls("ControllerGetNodeInfo", request={"node_id": "i-2"})
    assert lookups.count == 1
    assert lookups.last().response["max_volumes_per_node"] == 4
    assert [call.cloud_calls[0].api for call in lookups] == ["describe_instances"]
    lookups.expect(exactly=1)
    with pytest.raises(CallsNotAsExpected, match="exactly 2 calls"):
        lookups.expect(exactly=2)
    driver.calls().expect(in_this_order=["ControllerGetNodeInfo", {"rpc": "NodeGetInfo"}])
    with pytest.raises(CallsNotAsExpected):
        driver.calls().expect(in_this_order=["NodeGetInfo", "ControllerGetNodeInfo"])
    assert driver.control.journal.ClearCalls().forgotten == 2
    assert driver.calls().list() == []
    with pytest.raises(LookupError, match="no match for <calls of NodeGetInfo>"):
        driver.calls("NodeGetInfo").last()


def test_watch_reports_a_call_on_arrival_and_completion(driver: Driver) -> None:
    with driver.calls("Node*").watch(timeout_seconds=TIMEOUT_SECONDS) as watch:
        driver.csi.node.NodeGetInfo()
        arrived, finished = next(watch), next(watch)

    assert (arrived.code, finished.code) == ("RUNNING", "OK")
    assert arrived.sequence == finished.sequence


def test_scenario_can_be_loaded_exported_and_reset(driver: Driver) -> None:
    state = driver.control.state
    driver.cloud.attach("i-1", "vol-1")
    exported = state.ExportScenario(name="later")
    driver.load("three-zones")
    assert state.GetServer().scenario == "three-zones"
    assert state.GetScenario().name == "three-zones"

    state.LoadScenario(yaml=exported.yaml)
    assert [disk.id for disk in driver.cloud.ListDisks(instance="i-1").disks] == ["vol-1"]
    driver.cloud.attach("i-1", "vol-2")
    driver.fail("Probe", code="ABORTED")
    driver.reset("cloud")
    assert len(driver.cloud.ListAttachments(instance="i-1").attachments) == 1
    assert len(driver.control.faults.ListFaults().faults) == 1
    driver.load(SCENARIO)

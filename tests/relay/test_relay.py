"""Calls through an agent use the controller's cloud, faults and journal."""

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlError
from tests.agent.cluster import rpc_error
from tests.requests import call_ok, create, published_ids
from tests.server.kubelet import Kubelet
from tests.waiting import wait_until

Code = grpc.StatusCode


def test_agent_creates_and_removes_the_target(cluster):
    cluster.start("--node-mounts", "none")
    node, volume = cluster.agent("a"), cluster.create()

    target = node.mount(volume)
    (target / "file").write_text("12345")
    stats = node.call("NodeGetVolumeStats", volume_id=volume, volume_path=f"{target}/")

    assert stats.usage[0].used == 5
    assert published_ids(cluster, "a") == ["a-boot", volume]
    node.unmount(volume)
    assert not target.exists()


def test_relayed_fault_affects_only_its_node_and_keeps_its_error_details(cluster):
    cluster.start()
    a, b = cluster.agent("a"), cluster.agent("b")
    details = [{"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": "ON_PURPOSE"}]
    cluster.control.faults.add("NodeGetInfo", node_id="a", code="CANCELLED", details=details)

    error = rpc_error(a.call, "NodeGetInfo")

    assert error.code() is Code.CANCELLED
    assert b"ON_PURPOSE" in dict(error.trailing_metadata())["grpc-status-details-bin"]
    assert b.call("NodeGetInfo").node_id == "b"
    calls = cluster.control.journal.ListCalls().calls
    assert [(call.node_id, call.code) for call in calls] == [("a", "CANCELLED"), ("b", "OK")]
    assert "127.0.0.1" in calls[0].peer


def test_file_error_reaches_the_caller_and_the_journal(cluster):
    cluster.start()
    node, volume = cluster.agent("a"), cluster.create()
    fields = node.stage(volume)
    node.target(volume).write_text("not a directory")

    error = rpc_error(node.call, "NodePublishVolume", **fields)

    assert error.code() is Code.FAILED_PRECONDITION
    assert error.details().startswith("target_path: ")
    assert cluster.control.calls("NodePublishVolume", code="FAILED_PRECONDITION").count == 1


def test_cancellation_and_deadlines_end_the_call_in_the_controller(cluster):
    cluster.start()
    node = cluster.agent("a")
    with cluster.control.faults.hold("NodeGetInfo") as held:
        call = node.begin("NodeGetInfo")
        held.wait_for()
        call.cancel()
        assert node.begin("NodeGetInfo", timeout=0.2).code() is Code.DEADLINE_EXCEEDED
        wait_until(lambda: held.count == 0, "both calls have ended")


def test_exit_fault_ends_the_agent_but_not_the_controller(cluster):
    cluster.start()
    node = cluster.agent("a")
    cluster.control.faults.add("NodeGetInfo", exit=7)

    assert rpc_error(node.call, "NodeGetInfo").code() is Code.UNAVAILABLE
    assert node.server.exit_code() == 7
    assert cluster.control.calls("NodeGetInfo").count == 1


def test_agent_serves_the_identity_service_but_not_the_controller_service(cluster):
    cluster.start("--driver-name", "other.example.com")
    csi = cluster.agent("a").csi

    info = call_ok(csi.identity.GetPluginInfo, csi_pb2.GetPluginInfoRequest())

    assert info.name == "other.example.com"
    assert rpc_error(call_ok, csi.controller.CreateVolume, create("x")).code() is Code.UNIMPLEMENTED


def test_agent_registers_with_the_kubelet_until_it_stops(cluster):
    cluster.start("--driver-name", "other.example.com")
    agent = cluster.agent("a", "--kubelet-registration-dir", "registry").server
    socket = agent.directory / "registry" / "other.example.com-reg.sock"

    with Kubelet(socket) as kubelet:
        assert kubelet.get_info().endpoint == str(agent.path)
    assert agent.stop() == 0
    assert not socket.exists()


def test_only_faults_and_journal_can_be_reset_while_an_agent_has_mounts(cluster):
    cluster.start()
    node, volume, state = cluster.agent("a"), cluster.create(), cluster.control.state
    target = node.mount(volume)
    state.SaveSnapshot(name="mounted")

    for change in (
        state.Reset,
        lambda: state.LoadScenario(name="three-zones"),
        lambda: state.RestoreSnapshot(name="mounted"),
    ):
        with pytest.raises(ControlError, match=r"FAILED_PRECONDITION.*mounted"):
            change()
    state.Reset(parts=["faults", "journal"])
    assert cluster.control.calls().count == 0

    node.unmount(volume)
    state.RestoreSnapshot(name="mounted")
    assert not target.exists()
    # Reset fails while an agent has mounts, so this shows that the snapshot's mount records were
    # not restored.
    state.Reset()

"""Recovery after the controller or an agent is killed or hangs."""

import signal
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import grpc
import pytest

from mockdriver.relay.service import BUSY_CALLS
from tests.agent.cluster import Node, kill, rpc_error
from tests.requests import is_ready
from tests.waiting import wait_until

UNAVAILABLE = grpc.StatusCode.UNAVAILABLE


def test_agent_waits_for_the_controller(cluster):
    node = cluster.agent("a", ready=False)
    wait_until(lambda: "retrying" in node.server.log(), "the first attempt")
    assert rpc_error(node.call, "NodeGetInfo").code() is UNAVAILABLE
    assert not is_ready(node.csi)

    cluster.start()

    node.server.wait_until_ready()
    assert node.call("NodeGetInfo").node_id == "a"


def test_calls_resume_after_the_controller_is_killed(cluster, tmp_path):
    cluster.start("--state", tmp_path / "state.db")
    node, first, second = cluster.agent("a"), cluster.create("1"), cluster.create("2")
    file = node.mount(first) / "file"
    file.write_text("kept")
    fields = node.stage(second)
    held = cluster.control.faults.hold("NodePublishVolume")
    call = node.begin("NodePublishVolume", **fields)
    held.wait_for()

    kill(cluster.server)
    assert call.code() is UNAVAILABLE
    assert is_ready(node.csi)
    cluster.start("--state", tmp_path / "state.db")
    node.wait_until_connected()

    node.call("NodePublishVolume", **fields)
    assert node.target(second).is_dir()
    assert file.read_text() == "kept"
    node.unmount(first)
    assert not file.exists()


@pytest.mark.extended
@pytest.mark.slow
def test_killing_processes_under_load_leaves_no_mount_records(cluster, tmp_path):
    cluster.start("--state", tmp_path / "state.db")
    node, cycles, stop = cluster.agent("a"), [], Event()

    def succeeds(step, volume):
        try:
            step(node, volume)
        except grpc.RpcError as error:
            if error.code() not in (UNAVAILABLE, grpc.StatusCode.ABORTED):
                raise
            return False
        return True

    def churn(volume):
        while not stop.is_set():
            wait_until(lambda: succeeds(Node.mount, volume), "a mount")
            assert node.target(volume).is_dir()
            wait_until(lambda: succeeds(Node.unmount, volume), "an unmount")
            assert not node.target(volume).exists()
            cycles.append(volume)

    def wait_for_progress():
        cycles.clear()
        wait_until(lambda: len(cycles) > 3, "more mount cycles")

    with ThreadPoolExecutor() as pool:
        results = pool.map(churn, [cluster.create(name) for name in "123"])
        try:
            for _ in range(2):
                wait_for_progress()
                kill(cluster.server)
                cluster.start("--state", tmp_path / "state.db")
                wait_for_progress()
                kill(node.server)
                node = cluster.agent("a")
        finally:
            stop.set()
        list(results)
    cluster.control.state.Reset()  # This fails if a mount table still has an entry.


def publish_on_frozen_agent(cluster, node, fields):
    """Start a NodePublishVolume and freeze the agent, so that the controller waits for it."""
    with cluster.control.faults.hold("NodePublishVolume") as held:
        call = node.begin("NodePublishVolume", **fields)
        held.wait_for()
        node.server.send(signal.SIGSTOP)
    return call


def wait_until_publish_ended(cluster):
    calls = cluster.control.calls("NodePublishVolume", code="RUNNING")
    wait_until(lambda: calls.count == 0, "the controller has ended the call")


def test_frozen_agent_blocks_no_other_node_and_can_be_replaced(cluster):
    cluster.start()
    node, volume = cluster.agent("a"), cluster.create()
    fields = node.stage(volume)
    call = publish_on_frozen_agent(cluster, node, fields)

    assert cluster.agent("b").mount(cluster.create("other")).is_dir()
    kill(node.server)

    assert call.code() is UNAVAILABLE
    wait_until_publish_ended(cluster)
    cluster.agent("a").call("NodePublishVolume", **fields)
    assert node.target(volume).is_dir()


def test_driver_restart_interrupts_the_wait_for_an_agent(cluster):
    cluster.start()
    node = cluster.agent("a")
    call = publish_on_frozen_agent(cluster, node, node.stage(cluster.create()))

    cluster.control.state.RestartDriver()

    node.server.send(signal.SIGCONT)
    assert call.code() is UNAVAILABLE


@pytest.mark.slow
def test_controller_detects_an_unresponsive_agent(cluster):
    cluster.start()
    node = cluster.agent("a")
    fields = node.stage(cluster.create())
    call = publish_on_frozen_agent(cluster, node, {**fields, "timeout": None})

    wait_until_publish_ended(cluster)

    node.server.send(signal.SIGCONT)
    assert call.code() is UNAVAILABLE


@pytest.mark.extended
@pytest.mark.slow
def test_agent_detects_an_unresponsive_controller(cluster):
    cluster.start()
    node = cluster.agent("a")

    cluster.server.send(signal.SIGSTOP)
    assert rpc_error(node.call, "NodeGetInfo").code() is UNAVAILABLE

    cluster.server.send(signal.SIGCONT)
    node.wait_until_connected()


@pytest.mark.extended
@pytest.mark.slow
def test_one_node_cannot_occupy_all_controller_threads(cluster):
    cluster.start()
    node = cluster.agent("a")
    with cluster.control.faults.hold("NodeGetInfo", node_id="a") as held:
        calls = [node.begin("NodeGetInfo") for _ in range(BUSY_CALLS + 20)]
        wait_until(lambda: held.count + sum(c.done() for c in calls) == len(calls), "all calls")

        assert held.count <= BUSY_CALLS
        assert cluster.agent("b").call("NodeGetInfo").node_id == "b"
    assert {call.code() for call in calls} == {grpc.StatusCode.OK, UNAVAILABLE}

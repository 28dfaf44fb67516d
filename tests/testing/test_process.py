"""The lifecycle of a driver subprocess: start, stop, crash and restart."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import grpc
import pytest

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.client import ControlClient, ControlError, CsiError
from mockdriver.testing import Scenario, StartFailed, StrictModeError, start
from tests.waiting import TIMEOUT_SECONDS, wait_until

TWO_NODES = {"scenario": "two", "cloud": {"instances": [{"id": "i-1"}, {"id": "i-2"}]}}


def test_driver_serves_after_start_and_cleans_up_after_stop() -> None:
    with start() as driver:
        info = driver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-1")
        directory = driver.socket.parent

    assert info.max_volumes_per_node == 23
    assert not directory.exists()
    assert not driver.is_running
    assert driver.exit_code == 0


@pytest.mark.extended_except(every=3)
@pytest.mark.parametrize("kind", ["name", "file", "path", "yaml", "dict"])
@pytest.mark.usefixtures("forked_drivers")
def test_scenario_can_be_a_name_path_yaml_string_or_dict(kind: str, tmp_path: Path) -> None:
    content = 'scenario: odd\ncloud: {instances: [{id: "ü-\U0001f4be"}]}\n'
    (tmp_path / "odd.yaml").write_text(content, encoding="utf-8")
    scenarios: dict[str, Scenario] = {
        "name": "csi-sanity",
        "file": str(tmp_path / "odd.yaml"),
        "path": tmp_path / "odd.yaml",
        "yaml": content,
        "dict": {"scenario": "odd", "cloud": {"instances": [{"id": "ü-\U0001f4be"}]}},
    }

    with start(scenarios[kind]) as driver:
        node_id = driver.csi.node.NodeGetInfo().node_id

    assert node_id == ("i-sanity" if kind == "name" else "ü-\U0001f4be")


@pytest.mark.usefixtures("forked_drivers")
def test_options_are_passed_to_serve() -> None:
    with start(
        TWO_NODES,
        capabilities={"GET_NODE_INFO": False},
        driver_name="other.example.com",
        node="i-2",
        serve_options=["--log-format", "json"],
    ) as driver:
        assert driver.csi.identity.GetPluginInfo().name == "other.example.com"
        assert driver.csi.node.NodeGetInfo().node_id == "i-2"
        with pytest.raises(CsiError) as caught:
            driver.csi.controller.ControllerGetNodeInfo(node_id="i-1")

    assert caught.value.code is grpc.StatusCode.UNIMPLEMENTED
    assert "controller.GET_NODE_INFO, which is off" in caught.value.message


@pytest.mark.usefixtures("forked_drivers")
def test_control_api_can_use_a_separate_socket() -> None:
    with start(own_control_socket=True) as driver:
        assert driver.control_endpoint != driver.endpoint
        assert driver.control.state.GetServer().driver_name == "mock.csi.example.com"
        assert driver.cloud.attach("i-worker-1", "vol-by-hand").out_of_band
        with ControlClient(driver.endpoint) as control, pytest.raises(ControlError) as caught:
            control.clock.GetClock()

    assert caught.value.code is grpc.StatusCode.UNIMPLEMENTED


@pytest.mark.usefixtures("forked_drivers")
def test_csi_works_with_the_control_api_disabled() -> None:
    with start(serve_options=["--control-endpoint", "off"]) as driver:
        assert driver.csi.identity.Probe().ready.value
        with pytest.raises(ControlError, match="has no control API"):
            driver.reset()


def test_unknown_option_error_lists_the_valid_options() -> None:
    with pytest.raises(
        TypeError, match="unknown option nodez; valid options: scenario, capabilities, "
    ):
        start(TWO_NODES, nodez="*")  # type: ignore[call-arg]


def test_environment_variables_do_not_configure_the_driver(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MOCKDRIVER_DRIVER_NAME", "surprise.example.com")
    monkeypatch.setenv("CSI_ENDPOINT", "unix:///nowhere/csi.sock")

    with start() as driver:
        assert driver.csi.identity.GetPluginInfo().name == "mock.csi.example.com"


@pytest.mark.usefixtures("forked_drivers")
def test_nodes_option_gives_each_node_a_socket() -> None:
    with start(TWO_NODES, nodes="*") as driver:
        assert set(driver.node_sockets) == {"i-1", "i-2"}
        assert driver.csi.node_of("i-2").NodeGetInfo().node_id == "i-2"
        stub = csi_pb2_grpc.NodeStub(driver.channel("i-2"))
        response = stub.NodeGetInfo(csi_pb2.NodeGetInfoRequest(), timeout=TIMEOUT_SECONDS)
        assert response.node_id == "i-2"
        with pytest.raises(LookupError, match=r"node 'i-3' has no socket; .*: i-1, i-2"):
            driver.csi.node_of("i-3")


def test_invalid_scenario_raises_start_failed_with_the_error() -> None:
    with pytest.raises(StartFailed) as caught:
        start({"scenario": "wrong", "cloud": {"instances": [{"id": "i", "type": "t", "zon": 1}]}})

    assert "exited before it was ready" in str(caught.value)
    assert re.search(r"\bzon\b", str(caught.value))


def test_startup_timeout_raises_and_removes_the_directory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with tempfile.TemporaryDirectory(prefix="mockdriver-test-") as directory:
        monkeypatch.setattr(tempfile, "tempdir", directory)

        with pytest.raises(StartFailed, match=r"was not ready within 0\.001 s"):
            start(start_timeout_seconds=0.001)

        assert list(Path(directory).iterdir()) == []


@pytest.mark.usefixtures("forked_drivers")
def test_log_includes_csi_calls() -> None:
    with start() as driver:
        driver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-1")
        assert "ControllerGetNodeInfo OK" in driver.log


@pytest.mark.usefixtures("forked_drivers")
def test_killed_server_restarts_on_the_same_socket() -> None:
    with start(TWO_NODES, nodes="*") as driver:
        endpoint, previous_pid = driver.endpoint, driver.pid
        driver.kill()
        assert driver.exit_code == -signal.SIGKILL
        assert not driver.is_running

        for _ in range(2):  # the second restart replaces a running server
            driver.restart()

            assert driver.endpoint == endpoint
            assert driver.pid != previous_pid
            assert driver.csi.node_of("i-2").NodeGetInfo().node_id == "i-2"
            previous_pid = driver.pid
    driver.stop()  # stop() is idempotent


@pytest.mark.usefixtures("forked_drivers")
def test_wait_returns_the_exit_code_or_none_on_timeout() -> None:
    with start() as driver:
        assert driver.wait(0.001) is None
        os.kill(driver.pid, signal.SIGTERM)

        assert driver.wait(TIMEOUT_SECONDS) == 0


def test_garbage_collection_stops_the_driver() -> None:
    driver = start()
    directory, pid = driver.socket.parent, driver.pid

    del driver

    assert not directory.exists()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


PARENT_PROGRAM = """
import os, sys
import mockdriver.testing
driver = mockdriver.testing.start()
print(driver.socket, flush=True)
if sys.argv[1] == "fork":
    if os.fork() == 0:
        sys.exit()  # this must not stop the parent's driver
    os.wait()
    print(driver.csi.identity.Probe().ready.value, flush=True)
if sys.argv[1] != "exit":
    sys.stdin.read()
"""


@pytest.mark.parametrize("ending", ["exit", "kill"])
def test_driver_stops_when_its_parent_process_ends(ending: str) -> None:
    parent = subprocess.Popen(
        [sys.executable, "-c", PARENT_PROGRAM, ending],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    assert parent.stdout is not None
    path = Path(parent.stdout.readline().decode().strip())
    if ending == "kill":
        assert path.is_socket()
        parent.kill()
    parent.communicate()

    wait_until(lambda: not path.exists(), "the server to exit")
    # The parent removes the server's temporary directory on exit, unless it is killed.
    assert path.parent.exists() == (ending == "kill")
    if ending == "kill":
        shutil.rmtree(path.parent)


def test_driver_survives_the_exit_of_a_forked_child() -> None:
    with subprocess.Popen(
        [sys.executable, "-W", "ignore", "-c", PARENT_PROGRAM, "fork"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, "GRPC_ENABLE_FORK_SUPPORT": "0"},
    ) as parent:
        assert parent.stdout is not None
        parent.stdout.readline()

        assert parent.stdout.readline() == b"True\n"


def test_sockets_work_with_a_long_temporary_directory_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    long_directory = tmp_path / ("x" * 100)
    long_directory.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(long_directory))

    with start(TWO_NODES, nodes="*") as driver:
        assert driver.csi.node_of("i-2").NodeGetInfo().node_id == "i-2"


@pytest.mark.slow
@pytest.mark.usefixtures("forked_drivers")
def test_fault_that_a_crash_discarded_is_reported_once_even_if_the_driver_is_dead():
    with start(strict=True) as driver:
        driver.fail("NodeGetInfo", code="ABORTED", name="unused")
        driver.fail("Probe", delay=0.001, name="used")
        driver.csi.identity.Probe()
        driver.kill()
        driver.restart()
        driver.kill()

        with pytest.raises(StrictModeError, match='"unused"') as error:
            driver.check_faults()
        assert '"used"' not in str(error.value)
        driver.restart()

"""test_fixture_behavior.py runs these cases. behavior_test.go has the same ones in Go."""

# ruff: noqa: T201 - the table checks what each case prints

import os
import signal
import socket
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest

from mockdriver.testing import connect, start

MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
IGNORED_SETTING = "{scenario: s, driver: {provider_capabilities: true}}"
previous = {}


def begin_probe(driver):
    """Start a call on a channel that outlives the test."""
    channel = grpc.insecure_channel(driver.endpoint)
    call = channel.unary_unary("/csi.v1.Identity/Probe").future(b"")
    previous.update(endpoint=driver.endpoint, channel=channel, call=call)
    driver.control.journal.WaitForCalls(arrived=True, timeout="1m")


def probe_code():
    with previous["channel"]:
        return previous["call"].code().name


def create_volumes(driver):
    create = driver.csi.controller.CreateVolume
    return [create(name=name, volume_capabilities=[MOUNT]).volume for name in ("pvc-1", "pvc-2")]


@pytest.fixture
def strict(monkeypatch):
    monkeypatch.setenv("MOCKDRIVER_STRICT", "1")


def test_start_timeout():
    start(start_timeout_seconds=0.001)


def test_failed_start():
    start("three-zone")


def test_stop_timeout():
    with start() as driver:
        os.kill(driver.pid, signal.SIGSTOP)
    print("killed:", driver.exit_code == -signal.SIGKILL)


def test_long_tmpdir(tmp_path, monkeypatch):
    (directory := tmp_path / ("d" * 100)).mkdir()
    monkeypatch.setenv("TMPDIR", str(directory))
    monkeypatch.setattr(tempfile, "tempdir", None)
    with start() as driver:
        driver.csi.identity.Probe()


def test_stale_explore_socket(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("stale.sock")
    monkeypatch.setenv("MOCKDRIVER_RUN_SOCKET", "stale.sock")
    with start() as driver:
        driver.csi.identity.Probe()


def test_held_call_at_stop():
    with start() as driver:
        held = driver.hold("Probe")
        begin_probe(driver)
        held.wait_for(1)
        print(Path(f"/proc/{driver.pid}/cmdline").read_text().replace("\0", " "))
    print("code:", probe_code())


def test_held_call_at_reuse(mockdriver):
    held = mockdriver.hold("Probe")
    begin_probe(mockdriver)
    held.wait_for(1)
    mockdriver.clock.advance("1000h")


def test_next_test(mockdriver_factory):
    print("code:", probe_code())
    driver = mockdriver_factory()
    driver.csi.identity.Probe()
    call = driver.control.journal.ListCalls().calls[0]
    print("reused:", driver.endpoint == previous["endpoint"], "number:", call.sequence, end=" ")
    print("today:", call.start.seconds - time.time() < 3600)


def test_client_left_waiting(mockdriver):
    fault = mockdriver.fail("Probe", no_answer=True)
    begin_probe(mockdriver)
    while not fault.acted:
        time.sleep(0.001)


def test_after_client_left_waiting(mockdriver):
    print("reused:", mockdriver.endpoint == previous["endpoint"], "code:", probe_code())


def test_wait_timeout(mockdriver):
    mockdriver.calls("Probe").wait(1, timeout_seconds=0.02)


def test_barrier_timeout(mockdriver):
    mockdriver.hold("Probe").wait_for(1, timeout_seconds=0.02)


def test_report_of_volume_name(mockdriver):
    create_volumes(mockdriver)
    mockdriver.cloud.GetInstance(id="pvc-1")


def test_report_of_snapshot_id(mockdriver):
    source = create_volumes(mockdriver)[0].volume_id
    response = mockdriver.csi.controller.CreateSnapshot(name="snapshot", source_volume_id=source)
    mockdriver.cloud.GetInstance(id=response.snapshot.snapshot_id)


def test_subtest_fault_fires_later(strict, mockdriver, subtests):
    with subtests.test():
        mockdriver.fail("Probe", delay=0.001)
    mockdriver.csi.identity.Probe()


def test_subtest_fault_never_fires(strict, mockdriver, subtests):
    with subtests.test():
        mockdriver.fail("Probe", delay=0.001)


@pytest.mark.mockdriver("attach-fails-twice")
def test_scenario_fault_never_fires(strict, mockdriver):
    pass


@pytest.mark.mockdriver(IGNORED_SETTING, seed=1)
def test_scenario_warning_at_start(strict, mockdriver):
    pass


@pytest.mark.mockdriver(IGNORED_SETTING, seed=1)
def test_scenario_warning_at_reuse(strict, mockdriver):
    pass


def test_scenario_notice(strict):
    start(capabilities={"GET_NODE_INFO": False}).stop()


@pytest.fixture(scope="module")
def deployed():
    """Stands for a deployed driver. It is not a Driver, so that reports do not show it."""
    with start(strict=False) as driver:
        create_volumes(driver)
        yield SimpleNamespace(endpoint=driver.endpoint, csi=driver.csi)
        driver.control.faults.CheckFaults(forget=True)


def test_connect_wrong_endpoint():
    connect("/missing.sock")


def test_connect_without_control_api(mockdriver_factory):
    connect(mockdriver_factory(own_control_socket=True).endpoint)


def test_connected_failure(deployed, mockdriver_factory):
    driver = mockdriver_factory.connect(deployed.endpoint)
    deployed.csi.node.NodeGetInfo()
    driver.cloud.remove_eni("i-worker-1")
    driver.cloud.add_eni("i-worker-1", 3)
    print("filled:", len(driver.cloud.fill("i-worker-1")))
    driver.hold("Probe")
    driver.reset()


def test_after_connected_failure(strict, deployed):
    with connect(deployed.endpoint) as driver:
        deployed.csi.identity.Probe()
        used = driver.cloud.GetInstance(id="i-worker-1").slot_users
        print("slots:", used, "calls:", driver.calls().count)


def test_connected_fault_never_fires(strict, deployed):
    with connect(deployed.endpoint) as driver:
        driver.fail("ListVolumes", code="INTERNAL")


def test_remove_leftovers(strict, deployed):
    with connect(deployed.endpoint) as killed, connect(deployed.endpoint) as driver:
        killed.cloud.fill("i-worker-1")
        driver.remove_leftovers()
        print("slots:", driver.cloud.GetInstance(id="i-worker-1").slot_users)

"""mockdriver passes `mockdriver conformance`, which cleans up even after faults and signals."""

import signal
import subprocess
import sys
from contextlib import contextmanager
from select import select

import pytest

from tests.conformance.stub_driver import check, parse
from tests.serving import environment
from tests.waiting import wait_until

SCENARIO = {
    "scenario": "small",
    "cloud": {
        "instance_types": {"t": {"slots": 3}},
        "instances": [{"id": "i-1", "type": "t", "boot_disk": "boot"}],
        "disks": [{"id": "precious"}],
    },
}
CALLS = {
    "ControllerGetNodeInfo": 11,
    "ListVolumes": 2,
    "CreateVolume": 3,
    "ControllerPublishVolume": 4,
    "ControllerUnpublishVolume": 4,
    "DeleteVolume": 3,
}
"""The number of calls to each RPC in a run without faults, up to the end of the cleanup."""

MUTATIONS = ["CreateVolume", "ControllerPublishVolume", "ControllerUnpublishVolume", "DeleteVolume"]

pytestmark = pytest.mark.slow


@pytest.fixture
def driver(mockdriver_factory):
    return mockdriver_factory(SCENARIO)


def remaining_names(driver):
    """Return the names of the volumes that the conformance run left behind.

    Raises KeyError if the run deleted `boot` or `precious`, which existed before it.
    """
    disks = {disk.id: disk for disk in driver.cloud.ListDisks().disks}
    del disks["boot"]
    del disks["precious"]
    return {
        next(tag for tag in disk.tags.values() if tag.startswith("mockdriver-conformance-"))
        for disk in disks.values()
    }


def named(checks):
    return {leftover["name"] for leftover in checks["cleanup"]["may_remain"]}


@pytest.mark.parametrize(
    ("provider", "type"),
    [
        ("aws", "m5.large"),
        ("alibaba", "ecs.g7.xlarge"),
        ("gcp", "e2-medium"),
        ("azure", "Standard_D2s_v3"),
    ],
)
def test_each_provider_passes_conformance(mockdriver_factory, provider, type):
    cloud = {"provider": provider, "instances": [{"type": type}]}
    driver = mockdriver_factory({"scenario": provider, "cloud": cloud})
    result = check(driver.endpoint, "--fill=130")

    assert result.problems in ({}, {"one-prefix": "warn"})
    assert result.checks["exhausted-code"]["status"] == "pass"


def test_conformance_fails_if_a_full_node_returns_the_wrong_code(mockdriver_factory):
    result = check(mockdriver_factory("full-node-wrong-code").endpoint, "--fill=130")

    assert result.problems.get("exhausted-code") == "fail"


def test_conformance_run_without_faults_makes_the_expected_calls_and_cleans_up(driver):
    assert check(driver.endpoint, "--fill=9").problems == {}
    assert remaining_names(driver) == set()
    for rpc, count in CALLS.items():
        if rpc == "ControllerGetNodeInfo":  # There are more lookups if the unpublish is slow.
            driver.calls(rpc).expect(at_least=count)
        else:
            driver.calls(rpc).expect(exactly=count)


@pytest.mark.extended_except(every=10)
@pytest.mark.parametrize(
    ("rpc", "number"), [(rpc, n + 1) for rpc, count in CALLS.items() for n in range(count)]
)
@pytest.mark.parametrize(
    "fault",
    [
        {"code": "INTERNAL"},
        {"code": "INVALID_ARGUMENT", "when": "after"},
        {"code": "OK"},
    ],
    ids=str,
)
def test_conformance_deletes_its_volumes_after_one_fault(driver, rpc, number, fault):
    driver.fail(rpc, calls=str(number), **fault)
    result = check(driver.endpoint, "--fill=9")

    assert remaining_names(driver) == named(result.checks) == set()


@pytest.mark.extended_except(every=4)
@pytest.mark.parametrize("rpc", MUTATIONS)
def test_conformance_deletes_its_volumes_after_a_timeout(driver, rpc):
    driver.fail(rpc, times=1, no_answer=True, when="after")
    check(driver.endpoint, "--fill=9", "--timeout=1s")

    assert remaining_names(driver) == set()


@pytest.mark.parametrize(
    ("rpc", "fault"),
    [
        ("CreateVolume", {"code": "INVALID_ARGUMENT", "when": "after"}),
        ("ControllerUnpublishVolume", {"code": "INTERNAL"}),
        ("ControllerUnpublishVolume", {"code": "OK"}),
        ("DeleteVolume", {"code": "UNAVAILABLE"}),
        ("DeleteVolume", {"code": "OK"}),
    ],
)
def test_conformance_reports_every_volume_that_it_could_not_delete(driver, rpc, fault):
    driver.fail(rpc, calls="from 2", **fault)
    result = check(driver.endpoint, "--fill=9")

    remaining = remaining_names(driver)
    assert remaining
    assert remaining <= named(result.checks)
    assert all(f"Volume {name} (ID" in result.stderr for name in remaining)


def test_conformance_reports_leftover_volumes_after_a_driver_crash(serve, tmp_path):
    file = tmp_path / "crash.yaml"
    file.write_text(str(SCENARIO | {"faults": [{"rpc": "CreateVolume", "calls": 2, "exit": 1}]}))
    result = check(serve("--scenario", file).path, "--fill=9")

    assert (result.exit_code, len(named(result.checks))) == (1, 2)


@contextmanager
def held_run(driver, rpc, **fault):
    """Start `mockdriver conformance`, and yield its process once a fault blocks it in `rpc`."""
    driver.fail(rpc, hold="barrier", **fault)
    flags = [f"--{side}-endpoint={driver.endpoint}" for side in ("controller", "node")]
    command = [
        sys.executable,
        "-m",
        "mockdriver",
        "conformance",
        *flags,
        "--fill=9",
        "--output=json",
    ]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=environment(), **pipes) as process:
        try:
            driver.control.faults.WaitForHeld(barrier="barrier", timeout="60s")
            yield process
        finally:
            process.kill()


@pytest.mark.extended_except(every=6)
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("rpc", MUTATIONS[:3])
def test_conformance_deletes_its_volumes_after_a_signal(driver, rpc, number):
    calls = "1" if rpc == "ControllerUnpublishVolume" else "2"
    with held_run(driver, rpc, calls=calls, when="after") as process:
        process.send_signal(number)
        stdout, stderr = process.communicate(timeout=60)

    assert (process.returncode, remaining_names(driver)) == (128 + number, set())
    assert parse(stdout)["cleanup"]["status"] == "pass"
    assert "Traceback" not in stderr


def test_second_signal_aborts_the_cleanup_and_reports_leftover_volumes(driver):
    with held_run(driver, "DeleteVolume") as process:
        wait_until(
            lambda: process.send_signal(signal.SIGINT) or select([process.stdout], [], [], 0)[0],
            "the report is printed",
        )
        stdout, _ = process.communicate(timeout=60)

    assert len(remaining_names(driver)) == 3
    assert named(parse(stdout)) == remaining_names(driver)


@pytest.mark.usefixtures("forked_drivers")
def test_driver_that_omits_the_volume_list_passes(mockdriver_factory):
    empty_node = {**SCENARIO, "driver": {"report_published_volumes": False}}
    for scenario, limit_fits in (empty_node, "pass"), ("no-published-volumes", "skip"):
        result = check(mockdriver_factory(scenario).endpoint, "--fill=25", "--list-wait=1ms")

        assert result.problems == {}
        assert result.checks["limit-fits"]["status"] == limit_fits
        assert result.checks["exhausted-code"]["status"] == "pass"

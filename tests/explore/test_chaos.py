"""`ctl chaos` injects reproducible random faults, and removes everything that it added."""

import json
import os
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.testing import CsiError
from tests.waiting import TIMEOUT_SECONDS, wait_until

pytestmark = pytest.mark.slow


@contextmanager
def chaos(driver, options):
    command = [sys.executable, "-m", "mockdriver", "ctl", "chaos", "--endpoint", driver.endpoint]
    variables = os.environ | {"MOCKDRIVER_STRICT": "n"}  # ctl accepts this, but a client would not.
    with subprocess.Popen(
        [*command, "-o", "json", *options.split()], stdout=subprocess.PIPE, env=variables
    ) as process:
        try:
            assert json.loads(process.stdout.readline())["event"] == "started"
            yield process
        finally:
            process.kill()


def fault_names(driver):
    return [fault.name for fault in driver.control.faults.ListFaults().faults]


def lookup_codes(driver, seed):
    start = driver.mark()
    options = "--duration 1h --probability 0.2 --max-delay 1ms --attach-interval 0"
    with chaos(driver, f"--seed {seed} {options}") as process:
        for _ in range(60):
            with suppress(CsiError):
                driver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-1")
        process.terminate()
        fired = {event["kind"]: event["times"] for event in map(json.loads, process.stdout)}
    return [call.code for call in driver.calls(after=start)], fired


def test_chaos_seed_selects_the_failing_calls_and_the_report_counts_them(mockdriver):
    codes, fired = lookup_codes(mockdriver, seed=1)

    assert fired.pop("delay") > 0
    assert fired == {
        "refused": codes.count("INTERNAL"),
        "lost": codes.count("UNAVAILABLE"),
        "timeout": codes.count("DEADLINE_EXCEEDED"),
    }
    assert lookup_codes(mockdriver, seed=1)[0] == codes
    assert lookup_codes(mockdriver, seed=2)[0] != codes


@pytest.mark.parametrize(("duration", "exit_code"), [("500ms", 0), ("1h", 130)])
def test_chaos_removes_its_faults_and_disks_on_exit_and_after_ctrl_c(
    mockdriver, duration, exit_code
):
    mockdriver.fail("Probe", name="existing", delay="1ms")
    mockdriver.csi.identity.Probe()
    disks = mockdriver.cloud.ListDisks().disks

    with chaos(mockdriver, f"--duration {duration} --attach-interval 10ms") as process:
        assert json.loads(process.stdout.readline())["event"] == "attached"
        if exit_code:
            process.send_signal(signal.SIGINT)
        process.communicate(timeout=TIMEOUT_SECONDS)

    assert process.returncode == exit_code
    assert fault_names(mockdriver) == ["existing"]
    assert mockdriver.cloud.ListDisks().disks == disks


def test_chaos_faults_expire_after_the_chaos_command_is_killed(mockdriver):
    with chaos(mockdriver, "--duration 10m --attach-interval 0"):
        pass
    assert fault_names(mockdriver)

    mockdriver.clock.advance("11m")

    wait_until(lambda: not fault_names(mockdriver), "the expiry")


def test_chaos_faults_cause_no_warning_about_unfired_faults(mockdriver):
    with chaos(mockdriver, "--duration 1ms") as process:
        process.wait(TIMEOUT_SECONDS)

    assert mockdriver.control.faults.CheckFaults().warnings == []


@pytest.mark.parametrize(("optional", "exit_code"), [("true", 0), ("false", 1)])
def test_optional_fault_may_stay_unfired_in_a_strict_story(tmp_path, optional, exit_code):
    story = f"""
        scenario: optional
        cloud: {{instances: [{{id: i-1}}]}}
        faults: [{{rpc: Probe, code: INTERNAL, optional: {optional}}}]
        story: [create_volume: {{name: data}}]
    """

    (tmp_path / "story.yaml").write_text(story)

    assert CliRunner().invoke(main, ["play", "--strict", str(tmp_path)]).exit_code == exit_code

"""`mockdriver explore` finds planted orchestrator bugs, and passes a correct orchestrator."""

import json
import shlex
import signal
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import psutil
import pytest

from tests.explore import orchestrator
from tests.requests import CAPABILITY
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS, wait_until

pytestmark = pytest.mark.slow

EXPLORE = [sys.executable, "-m", "mockdriver", "explore"]
ORCHESTRATOR = [sys.executable, str(Path(__file__).with_name("orchestrator.py"))]


@pytest.fixture
def explore(tmp_path):
    """Like `run_explore`, but `explore` and the orchestrator run in their own processes."""

    def run(options, bug):
        return subprocess.run(
            [*EXPLORE, *shlex.split(options), "--", *ORCHESTRATOR, bug],
            cwd=tmp_path,
            env=environment(),
            capture_output=True,
            text=True,
            check=False,
        )

    return run


def faults_with(outcome, report):
    return [run["fault"] for run in report["runs"] if run["outcome"] == outcome]


@pytest.mark.extended
def test_explore_reports_no_findings_for_a_correct_orchestrator(explore):
    result = explore("-o json", "correct")

    report = json.loads(result.stdout)
    assert (result.returncode, report["findings"]) == (0, [])
    assert len(report["runs"]) == 1 + 4 * 6 + 4 * 5
    assert faults_with("not-reached", report) == []
    assert "NodeStageVolume:1:outage" in faults_with("failed-cleanly", report)
    [group] = report["suspicious"]
    assert group["problems"] == [{"category": "unreturned-id", "subject": "CreateVolume"}]
    assert group["faults"] == ["CreateVolume:1:timeout-then-refused", "CreateVolume:1:outage"]
    assert "[45/45] DeleteVolume:1:timeout-then-refused: passed" in result.stderr


@pytest.mark.parametrize(
    ("bug", "rpc", "fault", "problem"),
    [
        ("new-name-on-retry", "CreateVolume", "CreateVolume:1:lost", ("leak", "CreateVolume")),
        (
            "forgets-failed-attach",
            "ControllerPublishVolume",
            "ControllerPublishVolume:1:timeout-then-refused",
            ("leak", "ControllerPublishVolume"),
        ),
        (
            "ignores-failed-unstage",
            "NodeUnstage*",
            "NodeUnstageVolume:1:twice",
            ("violation", "teardown-order"),
        ),
        ("never-deletes", "NodeUnstage*", "without faults", ("leak", "CreateVolume")),
    ],
)
def test_planted_bug_is_found_confirmed_and_reproducible(
    explore_json, tmp_path, bug, rpc, fault, problem
):
    report = explore_json(f"--rpc {rpc}", f"orchestrator {bug}")

    finding = report["findings"][0]
    assert (report["exit_code"], finding["faults"][0], finding["confirmed"]) == (1, fault, True)
    assert {"category": problem[0], "subject": problem[1]} in finding["problems"]
    assert "CreateVolume" in (tmp_path / finding["directory"] / "calls.txt").read_text()
    timeline = (tmp_path / finding["directory"] / "timeline.txt").read_text()
    assert timeline.startswith("timeline of volume vol-")
    assert "CreateVolume" in timeline
    assert ("fault: explore" in timeline) == (fault != "without faults")
    assert "CreateFault" not in timeline
    options, _, command = finding["reproduce"].partition(" explore ")[2].partition(" -- ")
    again = explore_json(options, command)
    assert (again["exit_code"], again["findings"][0]["faults"]) == (1, [fault])


@pytest.mark.parametrize("is_on_path", [True, False])
def test_printed_command_starts_this_installation(explore_json, monkeypatch, tmp_path, is_on_path):
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent if is_on_path else tmp_path))

    [finding] = explore_json("--max-runs 0", "orchestrator never-deletes")["findings"]

    start = ["mockdriver", "explore"] if is_on_path else EXPLORE
    assert finding["reproduce"].startswith(shlex.join(start))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("bug", "fault"),
    [("new-name-on-retry", "CreateVolume:1:lost"), ("never-deletes", "without faults")],
)
def test_printed_command_reproduces_the_finding_in_a_shell(explore, tmp_path, bug, fault):
    finding = json.loads(explore("-o json --rpc CreateVolume", bug).stdout)["findings"][0]

    again = subprocess.run(
        ["sh", "-c", finding["reproduce"]],
        cwd=tmp_path,
        env=environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    assert again.returncode == 1
    assert f"FINDING: {fault}\n" in again.stdout


@pytest.mark.parametrize(
    ("options", "bug", "summary"),
    [
        ("--max-runs 0", "correct", "1 run: 1 passed; 44 not run"),
        (
            "--rpc CreateVolume --kind lost --kind timeout",
            "new-name-on-retry",
            "3 runs: 1 passed, 2 findings",
        ),
    ],
)
def test_summary_counts_the_runs_by_outcome(run_explore, options, bug, summary):
    assert run_explore(options, f"orchestrator {bug}").stdout.splitlines()[-1] == summary


def test_saved_scenario_reproduces_the_finding(run_explore, mockdriver_factory, tmp_path):
    run_explore("--only NodeUnstageVolume:1:twice", "orchestrator ignores-failed-unstage")
    driver = mockdriver_factory(tmp_path / "findings/NodeUnstageVolume-1-twice/scenario.yaml")

    orchestrator.main(driver.endpoint, "ignores-failed-unstage")

    with pytest.raises(AssertionError, match="teardown-order"):
        driver.verify_rules()


@pytest.mark.parametrize(
    ("options", "exit_code"), [("", 0), ("--strict", 1), ("--strict --ignore volume", 0)]
)
def test_leaked_volume_whose_id_the_co_never_received_fails_only_in_strict_mode(
    run_explore, options, exit_code
):
    assert run_explore(f"--only CreateVolume:1:outage {options}").exit_code == exit_code


@pytest.mark.extended
def test_junit_report_shows_a_hang_as_failed_and_an_untriggered_fault_as_skipped(explore, tmp_path):
    options = "--only CreateVolume:1:hang --only CreateVolume:2:refused --timeout 8s --junit r.xml"

    result = explore(options, "correct")

    assert result.returncode == 1
    assert "The fault was not reached:\n  CreateVolume:2:refused" in result.stdout
    report = ElementTree.parse(tmp_path / "r.xml").getroot()
    assert report.attrib == {"tests": "3", "failures": "1", "errors": "0"}
    assert report.find("testsuite").get("skipped") == "1"
    assert report.find(".//failure").get("message").startswith("hang: the command did not exit")


@pytest.mark.extended
def test_orchestrator_that_retries_through_an_outage_does_not_hang(explore):
    result = explore("--only CreateVolume:1:outage --timeout 12s", "retries-forever")

    assert (result.returncode, result.stdout) == (0, "2 runs: 2 passed\n")


@pytest.mark.parametrize(
    ("options", "command", "error"),
    [
        ("", "sh -c 'echo broken; exit 3'", "the command exited with 3\nbroken"),
        ("", "true", "the command made no CSI call"),
        ("", "./missing", "No such file or directory"),
        (
            "--rpc Node* --rpc CreateSnapshot",
            "orchestrator correct",
            "faults apply to: CreateSnapshot",
        ),
        ("--rpc CreateVolum", "orchestrator correct", 'did you mean "CreateVolume"?'),
        ("--ignore teardown", "orchestrator correct", 'did you mean "teardown-order"?'),
        ("--only CreateVolume:0:lost", "orchestrator correct", "expected RPC:POSITION:KIND"),
    ],
)
def test_exploration_that_cannot_start_exits_with_2(run_explore, options, command, error):
    result = run_explore(options, command)

    assert result.exit_code == 2
    assert error in result.stderr


@pytest.mark.parametrize("is_shared", [False, True])
def test_own_client_ignores_the_strict_variable(run_explore, mockdriver, monkeypatch, is_shared):
    endpoint = f"--endpoint {mockdriver.endpoint}" if is_shared else ""
    with monkeypatch.context() as patch:
        patch.setenv("MOCKDRIVER_STRICT", "n")  # The command accepts this, but a client would not.

        assert run_explore(f"{endpoint} --max-runs=0").exit_code == 0


def test_explore_preserves_a_shared_drivers_volumes_faults_and_violations(run_explore, mockdriver):
    mockdriver.csi.controller.CreateVolume(name="earlier", volume_capabilities=[CAPABILITY])
    mockdriver.csi.controller.ControllerUnpublishVolume(volume_id="vol-manual")
    mockdriver.fail("CreateVolume", name="slow", delay="1ms")
    disks = mockdriver.cloud.ListDisks().disks

    result = run_explore(f"--endpoint {mockdriver.endpoint} --only CreateVolume:1:lost")

    assert (result.exit_code, result.stdout) == (0, "2 runs: 2 passed\n")
    assert mockdriver.cloud.ListDisks().disks == disks
    assert [fault.name for fault in mockdriver.control.faults.ListFaults().faults] == ["slow"]


@pytest.mark.extended_except(every=2)
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_interrupting_explore_removes_the_fault_and_stops_the_command(mockdriver, tmp_path, number):
    options = ["--endpoint", mockdriver.endpoint, "--only", "CreateVolume:1:hang"]
    with subprocess.Popen([*EXPLORE, *options, *ORCHESTRATOR, "correct"], cwd=tmp_path) as process:
        mockdriver.calls("CreateVolume").wait(2, arrived=True, timeout_seconds=TIMEOUT_SECONDS)
        [fault] = mockdriver.control.faults.ListFaults().faults
        children = psutil.Process(process.pid).children()

        process.send_signal(number)

        assert process.wait(TIMEOUT_SECONDS) == 130
    assert fault.lifetime, "the fault must expire if the explorer is killed"
    assert mockdriver.control.faults.ListFaults().faults == []
    wait_until(lambda: not any(child.is_running() for child in children), "the command's exit")


def test_command_gets_the_explored_driver_in_every_endpoint_variable(tmp_path):
    names = [
        "CSI_ENDPOINT",
        *(f"MOCKDRIVER_{part}ENDPOINT" for part in ("", "CONTROL_", "CONTROLLER_", "NODE_")),
        *("MOCKDRIVER_PLAY_ENDPOINT", "MOCKDRIVER_CSI_ADDRESS"),
    ]
    kept = {"KUBECONFIG": "/my/config", "MOCKDRIVER_STRICT": "1"}
    other = dict.fromkeys([*names, "MOCKDRIVER_CONTROLLER"], f"unix://{tmp_path}/other.sock")
    script = f"env -0 >env; {shlex.quote(sys.executable)} -m mockdriver ctl call NodeGetInfo"

    result = subprocess.run(
        [*EXPLORE, "--max-runs=0", "--", "sh", "-c", script],
        cwd=tmp_path,
        env=environment() | other | kept,
        capture_output=True,
        check=False,
    )

    assert result.returncode == 0, result.stderr
    seen = dict(item.split("=", 1) for item in (tmp_path / "env").read_text().split("\0")[:-1])
    assert {seen[name] for name in names} == {seen["CSI_ENDPOINT"]} != {other["CSI_ENDPOINT"]}
    assert "MOCKDRIVER_CONTROLLER" not in seen
    assert kept.items() <= seen.items()

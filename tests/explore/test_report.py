"""The report and the saved files of `explore`, and cases that must raise no false alarm."""

import shlex
import time
from pathlib import Path

import grpc
import pytest

from mockdriver.explore import explorer
from tests.explore import orchestrator

LEAKY = "orchestrator new-name-on-retry"
SAVED = Path("findings/CreateVolume-1-lost")


def test_findings_come_first_and_harmless_runs_are_only_counted(run_explore):
    result = run_explore("--only NodeStageVolume:1:outage --only CreateVolume:1:lost", LEAKY)

    assert result.stdout.startswith("FINDING: CreateVolume:1:lost\n")
    assert "outage" not in result.stdout
    assert result.stdout.endswith("3 runs: 1 passed, 1 finding, 1 failed-cleanly\n")


def test_teardown_that_goes_on_after_any_failed_step_is_printed_once(run_explore):
    result = run_explore("--kind four-times", "orchestrator continues-teardown")

    assert result.stdout.count("FINDING") == 1
    assert "after a failed call in: NodeUnstageVolume:1:four-times" in result.stdout


def test_teardown_steps_that_fail_in_order_are_separate_findings(run_explore):
    faults = "--only NodeUnstageVolume:1:refused --only DeleteVolume:1:refused"

    result = run_explore(f"--thorough {faults}", "orchestrator no-retry")

    assert result.stdout.count("FINDING") == 2
    assert "after a failed call" not in result.stdout


def test_failing_first_run_saves_its_calls(run_explore, monkeypatch):
    monkeypatch.setitem(orchestrator.NODE, "node_id", "i-missing")

    result = run_explore("")

    assert result.exit_code == 2
    assert "saved in findings/without-faults" in result.stderr
    assert "NOT_FOUND" in Path("findings/without-faults/calls.txt").read_text()


@pytest.mark.parametrize(("options", "exit_code"), [("", 0), ("--strict", 2)])
def test_exploration_that_reaches_no_fault_fails_in_strict_mode(run_explore, options, exit_code):
    assert run_explore(f"{options} --only CreateVolume:2:lost").exit_code == exit_code


def test_reproduce_command_repeats_the_options(explore_json):
    options = (
        "--thorough --strict --ignore unreturned-id --repeat 2 --findings 'my dir' --settle 1ms "
        "--while-held 'a=touch \"$MOCKDRIVER_RUN_DIRECTORY/x\"' --while-held b=false "
        "--kind a-after --check 'test ! -e $MOCKDRIVER_RUN_DIRECTORY/x' --rpc DeleteVolume"
    )
    [finding] = explore_json(options)["findings"]

    words = shlex.split(finding["reproduce"])
    [again] = explore_json(shlex.join(words[words.index("explore") + 1 : -3]))["findings"]

    assert again | {"details": []} == finding | {"details": []}


def test_wrapper_can_have_its_own_reproduce_command_printed(explore_json):
    report = explore_json("--reproduce-as \"make A='-- {}'\" --only CreateVolume:1:lost", LEAKY)

    assert report["findings"][0]["reproduce"] == "make A='-- --only=CreateVolume:1:lost'"


def test_orchestrator_that_backs_off_past_the_default_timeout_is_no_hang(explore_json, monkeypatch):
    def back_off(co, directory):
        for pause in (0.4, 1.2, 3.6, 10.8, 32.4):
            try:
                return co.send("ControllerGetNodeInfo", **orchestrator.NODE)
            except grpc.RpcError:
                time.sleep(pause)
        return None

    monkeypatch.setattr(orchestrator.Orchestrator, "use_one_volume", back_off)
    monkeypatch.setattr(explorer, "SHORTEST_TIMEOUT_SECONDS", 1.2)

    report = explore_json("--only ControllerGetNodeInfo:1:outage")

    assert [run["outcome"] for run in report["runs"]] == ["passed", "passed"]


def test_retries_that_overflow_the_journal_do_not_end_the_exploration(
    explore_json, mockdriver_factory
):
    driver = mockdriver_factory(serve_options=["--journal-size=10"])

    report = explore_json(
        f"--endpoint {driver.endpoint} --only NodeStageVolume:1:outage", "orchestrator no-backoff"
    )

    assert (report["error"], report["runs"][1]["outcome"]) == ("", "failed-cleanly")

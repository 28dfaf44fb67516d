"""`explore --while-held`, `--check`, `--repeat` and `--jobs`."""

import shlex
import sys
from pathlib import Path

import pytest

from mockdriver.explore import execution
from tests.explore import orchestrator


def held(script, name="act"):
    return shlex.quote(f"--while-held={name}={script}")


def outcomes(report):
    return {run["fault"]: run["outcome"] for run in report["runs"]}


def test_action_runs_once_in_each_variant_and_is_told_the_call(explore_json, mockdriver):
    names = ("RUN_FAULT", "HELD_RPC", "HELD_NODE", "HELD_VOLUME")
    script = f"echo {' '.join(f'$MOCKDRIVER_{name}' for name in names)} >>log"

    report = explore_json(f"{held(script)} --kind act --rpc NodeStageVolume")

    faults = [f"NodeStageVolume:1:act-{variant}" for variant in ("before", "after", "timeout")]
    assert outcomes(report) == dict.fromkeys(["without faults", *faults], "passed")
    lines = [line.split() for line in Path("log").read_text().splitlines()]
    assert [line[:3] for line in lines] == [[f, "NodeStageVolume", "i-worker-1"] for f in faults]
    first, retry = mockdriver.calls("NodeStageVolume")
    assert (first.code, retry.code) == ("DEADLINE_EXCEEDED", "OK")
    assert lines[-1][3] == first.request["volume_id"]


def test_volume_name_reaches_the_action_as_data(run_explore, monkeypatch):
    name = "$(touch run); '\"`touch run`"
    create = orchestrator.Orchestrator.create
    monkeypatch.setattr(orchestrator.Orchestrator, "create", lambda co: create(co, name=name))

    run_explore(
        held('printf %s "$MOCKDRIVER_HELD_VOLUME" >name') + " --only CreateVolume:1:act-after"
    )

    assert Path("name").read_text() == name
    assert not Path("run").exists()


@pytest.mark.parametrize(
    ("script", "error"),
    [("echo oops; exit 3", "exited with 3\noops"), ("sleep 600", "did not exit within")],
)
def test_action_that_fails_or_hangs_ends_the_exploration(
    explore_json, mockdriver, monkeypatch, script, error
):
    # Shorten only the action's timeout, so that a busy machine cannot fail the orchestrator.
    shell = execution.Execution._shell

    def impatient_shell(self, *arguments):
        if "sleep" in script:
            self._timeout = self._timeout._replace(seconds=0.1)
        return shell(self, *arguments)

    monkeypatch.setattr(execution.Execution, "_shell", impatient_shell)

    report = explore_json(f"{held(script)} --kind act --endpoint {mockdriver.endpoint}")

    assert (report["exit_code"], report["findings"], len(report["runs"])) == (2, [], 1)
    assert f"at CreateVolume:1:act-before, the --while-held command {error}" in report["error"]
    assert mockdriver.control.faults.ListFaults().faults == []


def test_killed_caller_leaves_a_volume_and_the_report_says_why(
    explore_json, mockdriver, monkeypatch
):
    monkeypatch.setattr(execution, "REACTION_SECONDS", 1.0)
    options = f"{held('kill -9 $MOCKDRIVER_RUN_PID')} --only CreateVolume:1:act-after --thorough"
    command = shlex.join([sys.executable, orchestrator.__file__, "correct"])

    report = explore_json(f"{options} --endpoint {mockdriver.endpoint}", command)

    [group] = report["suspicious"]
    assert group["problems"] == [{"category": "unreturned-id", "subject": "CreateVolume"}]
    assert group["details"][-1].endswith("canceled or timed out, after the operation succeeded")


def test_check_shares_a_fresh_directory_with_the_action_and_its_failure_is_a_finding(explore_json):
    action = held("echo stuck >$MOCKDRIVER_RUN_DIRECTORY/state")
    check = "--check '! cat $MOCKDRIVER_RUN_DIRECTORY/state'"

    report = explore_json(
        f"{action} {check} --only DeleteVolume:1:act-after --only DeleteVolume:1:lost"
    )

    assert list(outcomes(report).values()) == ["passed", "finding", "passed"]
    [finding] = report["findings"]
    assert finding["details"][0] == "check: the check exited with 1: stuck"
    assert Path(finding["directory"], "check.txt").read_text() == "stuck\n"


def test_repeat_says_how_many_runs_had_the_problem(run_explore):
    every_other_run = "[ -z $MOCKDRIVER_RUN_FAULT ] || mkdir odd || { rmdir odd; exit 1; }"

    result = run_explore(f"--check '{every_other_run}' --repeat 5 --only CreateVolume:1:lost")

    assert result.stdout.startswith("FINDING: CreateVolume:1:lost (in 2 of 5 runs)\n")
    assert result.stdout.endswith("10 runs: 8 passed, 2 findings\n")
    assert result.stderr.endswith("[10/10] CreateVolume:1:lost: passed\n")


@pytest.mark.slow
def test_jobs_use_their_own_drivers_and_give_the_same_report(explore_json):
    def summary(options):
        report = explore_json(
            f"{options} --rpc NodeUnstageVolume", "orchestrator ignores-failed-unstage"
        )
        groups = [(g["faults"], g["problems"], g["confirmed"]) for g in report["findings"]]
        return list(outcomes(report).items()), groups

    # The first run with a fault ends only after another driver has been used.
    check = """echo $CSI_ENDPOINT >>used
        [ -z $MOCKDRIVER_RUN_FAULT ] || until [ $(sort -u used | wc -l) = 2 ]; do sleep .1; done"""
    serial = summary("")

    assert summary(f"--jobs 2 --check '{check}'") == serial
    assert serial[1]


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--while-held act", "expected NAME=COMMAND"),
        ("--while-held ../x=true", "expected NAME=COMMAND"),
        ("--while-held lost=true", '"lost" is already a kind'),
        ("--while-held a=true --while-held a-after=true", '"a-after" is already a kind'),
        ("--while-held act=true --only CreateVolume:1:act-afte", 'did you mean "act-after"'),
        ("--kind full", "kind"),
        ("--only DeleteVolume:1:context", "context applies only to CreateVolume, Controller"),
        ("--jobs 2 --endpoint x.sock", "--jobs needs private drivers"),
        ("--enable no-backof", 'did you mean "no-backoff"'),
        ("--reproduce-as make", "expected a command that contains {}"),
    ],
)
def test_bad_option_is_explained(run_explore, options, error):
    result = run_explore(options)

    assert result.exit_code == 2
    assert error in result.stderr

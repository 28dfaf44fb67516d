"""What a command can tell `explore` through $MOCKDRIVER_RUN_REPORT."""

import shlex
from pathlib import Path

import pytest

LOST = "--only CreateVolume:1:lost"


def script(text, option="--check"):
    return shlex.quote(f"{option}=cd $MOCKDRIVER_RUN_REPORT; F=$MOCKDRIVER_RUN_FAULT; {text}")


def outcomes(report):
    return {run["fault"]: run["outcome"] for run in report["runs"]}


def test_each_reported_problem_is_counted_and_described(explore_json):
    check = script(r"""[ -z $F ] || printf 'stuck/pod: a\r\n\nstuck/pod: b\nexited\n' >problems""")

    [finding] = explore_json(f"{LOST} {check}")["findings"]

    assert finding["new"] == ["reported exited", "reported stuck/pod", "reported stuck/pod"]
    assert finding["details"] == [
        "reported: exited",
        "reported: stuck/pod: a",
        "reported: stuck/pod: b",
    ]


def test_evidence_is_saved_with_the_finding(explore_json):
    check = script("mkdir evidence/logs; echo $F >evidence/logs/a; mkfifo evidence/b; [ -z $F ]")

    [finding] = explore_json(f"{LOST} {check}")["findings"]

    assert Path(finding["directory"], "evidence/logs/a").read_text() == "CreateVolume:1:lost\n"


def test_evidence_is_saved_if_the_first_run_fails_before_any_call(run_explore):
    result = run_explore(script("echo why >evidence/events", "--settle-command"), "false")

    assert result.exit_code == 2
    assert Path("findings/without-faults/evidence/events").read_text() == "why\n"


def test_settle_command_runs_before_the_leak_check(explore_json, mockdriver, monkeypatch):
    monkeypatch.setattr(
        "mockdriver.explore.execution.Execution.run_settle_command",
        lambda *_: [
            mockdriver.csi.controller.DeleteVolume(volume_id=call.response["volume"]["volume_id"])
            for call in mockdriver.calls("CreateVolume")
        ],
    )

    report = explore_json("--max-runs 0 --settle-command wait", "orchestrator never-deletes")

    assert outcomes(report) == {"without faults": "passed"}


CUSTOM = script(
    r"""
    printf '%s\n' api/watch:1:late api/watch:2:late api/write:1:late api/write:1:other >faults
    case $F in api/watch:*) touch reached;; esac
    [ "$F" != api/watch:2:late ] || echo stalled >problems"""
)


def test_custom_faults_are_planned_from_the_run_without_faults(explore_json):
    report = explore_json(f"{CUSTOM} --custom-kind late --custom-kind other --kind late")

    assert outcomes(report) == {
        "without faults": "passed",
        "api/watch:1:late": "passed",
        "api/watch:2:late": "finding",
        "api/write:1:late": "not-reached",
    }
    assert report["findings"][0]["directory"] == "findings/api-watch-2-late"


def test_custom_fault_can_be_reproduced_and_recorded(explore_json):
    options = f"{CUSTOM} --custom-kind late --only api/watch:2:late"
    [finding] = explore_json(f"{options} --write-known known.yaml")["findings"]
    words = shlex.split(finding["reproduce"])

    again = explore_json(shlex.join(words[words.index("explore") + 1 : -3]))

    assert outcomes(again)["api/watch:2:late"] == "finding"
    assert outcomes(explore_json(f"{options} --known known.yaml"))["api/watch:2:late"] == "known"


@pytest.mark.parametrize(
    ("options", "error"),
    [
        (script("echo a pod is stuck >problems"), '"a pod is stuck" is not allowed'),
        (script("mkfifo problems"), "must be a file"),
        (script("echo ../x:1:a >faults"), "expected TARGET:POSITION:KIND"),
        (script("echo no; exit 3", "--settle-command"), "--settle-command exited with 3\nno"),
        ("--custom-kind lost", '"lost" is already a kind'),
        ("--custom-kind a:b", "expected a name"),
        ("--only api:1:late", "expected RPC:POSITION:KIND"),
    ],
)
def test_bad_input_is_explained(run_explore, options, error):
    result = run_explore(options)

    assert result.exit_code == 2
    assert error in result.stderr

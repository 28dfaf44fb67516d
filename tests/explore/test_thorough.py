"""`explore --thorough` finds a planted bug of each class, and passes a correct orchestrator."""

import shlex
import sys
from types import SimpleNamespace

import pytest

from mockdriver.explore import plan
from mockdriver.explore.command import Exit
from mockdriver.explore.kinds import KINDS, THOROUGH_KINDS
from tests.explore import orchestrator

REVIEW = "--thorough --strict --ignore unreturned-id"


def problems(report):
    return {
        f"{problem['category']} {problem['subject']}".strip()
        for finding in report["findings"]
        for problem in finding["problems"]
    }


@pytest.mark.extended
@pytest.mark.slow
def test_correct_orchestrator_has_no_finding(explore_json, monkeypatch):
    monkeypatch.setattr(plan, "LONGEST_DEADLINE_SECONDS", 100)
    for name in ("slow", "slow-response", "expired"):
        monkeypatch.setitem(KINDS[name].first, "delay", "10ms")

    report = explore_json(REVIEW, "orchestrator correct full")

    assert (report["exit_code"], report["findings"]) == (0, [])
    reached = [run["fault"] for run in report["runs"][1:] if run["outcome"] != "not-reached"]
    assert len(reached) == report["planned"]
    assert {fault.split(":")[2] for fault in reached} == {kind.name for kind in THOROUGH_KINDS}


BUGS = [
    ("no-retry", "CreateVolume:1:refused", "failure"),
    ("limit-lost-after-error", "ControllerGetNodeInfo:1:refused", "failure"),
    ("ignores-limit", "ControllerGetNodeInfo:1:full-node", "warning over-limit"),
    ("aborted-is-success", "ControllerUnpublishVolume:1:aborted", "leak ControllerPublishVolume"),
    ("not-found-is-success", "ControllerUnpublishVolume:1:not-found", "warning delete-in-use"),
    ("continues-teardown", "NodeUnstageVolume:1:four-times", "violation teardown-order"),
    ("blind-retry", "ControllerPublishVolume:1:full-node", "violation exhausted-retry"),
    ("ignores-unready-snapshot", "CreateSnapshot:1:unready-snapshot", "warning ignored-readiness"),
    ("ignores-second-page", "ListVolumes:1:short-pages", "warning ignored-page"),
    ("ignores-volume-context", "CreateVolume:1:context", "violation volume-context"),
    ("ignores-publish-context", "ControllerPublishVolume:1:context", "violation publish-context"),
    ("no-backoff", "NodeStageVolume:1:outage", "warning no-backoff"),
]
RACES = [
    ("lookup-races-attach", "ControllerPublishVolume:1:slow-response", "failure"),
    ("concurrent-calls", "CreateVolume:1:slow", "warning concurrent-calls"),
]


@pytest.mark.extended_except(every=4)
@pytest.mark.parametrize(
    ("bug", "fault", "problem"), [*BUGS, *(pytest.param(*r, marks=pytest.mark.slow) for r in RACES)]
)
def test_planted_bug_is_found(explore_json, bug, fault, problem):
    rpc, _, kind = fault.split(":")

    report = explore_json(
        f"{REVIEW} --rpc {rpc} --kind {kind} --max-runs 1", f"orchestrator {bug} full"
    )

    assert report["exit_code"] == 1
    assert report["findings"][0]["faults"] == [fault]
    assert problem in problems(report)


def test_correct_orchestrator_survives_a_lookup_during_an_attach(explore_json):
    options = f"{REVIEW} --only ControllerPublishVolume:1:slow-response"

    report = explore_json(options, "orchestrator correct full")

    assert [run["outcome"] for run in report["runs"]] == ["passed", "passed"]


@pytest.mark.parametrize("option", ["--thorough", "--enable no-deadline"])
def test_optional_check_counts_in_the_run_without_faults_and_only_there(explore_json, option):
    report = explore_json(
        f"{option} --strict --only CreateVolume:1:twice", "orchestrator no-deadline"
    )

    [finding] = report["findings"]
    assert finding["faults"] == ["without faults"]
    assert finding["details"][0].startswith("warning: no-deadline: call ")


@pytest.mark.parametrize(
    ("options", "fault", "outcome"),
    [
        ("", "NodeStageVolume:1:refused", "failed-cleanly"),
        ("--thorough --ignore failure", "NodeStageVolume:1:refused", "failed-cleanly"),
        ("--thorough", "NodeStageVolume:1:twice", "finding"),
        ("--thorough", "NodeStageVolume:1:aborted", "finding"),
        ("--thorough", "NodeStageVolume:1:outage", "failed-cleanly"),
        ("--thorough", "NodeStageVolume:1:not-found", "failed-cleanly"),
        ("--thorough", "NodeUnpublishVolume:1:not-found", "failed-cleanly"),
        ("--thorough", "NodeUnpublishVolume:1:four-times", "failed-cleanly"),
        ("--thorough", "ControllerPublishVolume:1:full-node", "failed-cleanly"),
        ("--thorough --while-held x=true", "NodeStageVolume:1:x-timeout", "failed-cleanly"),
    ],
)
def test_failure_is_a_finding_only_under_a_survivable_fault(explore_json, options, fault, outcome):
    report = explore_json(f"{options} --only {fault}", "orchestrator no-retry")

    assert [run["outcome"] for run in report["runs"]] == ["passed", outcome]


def test_command_that_dies_of_a_signal_is_a_finding(explore_json):
    command = shlex.join([sys.executable, orchestrator.__file__, "crashes", "full"])

    report = explore_json("--thorough --only ControllerGetNodeInfo:1:outage", command)

    assert report["findings"][0]["details"][0].startswith("crash: the command died of SIGKILL")


@pytest.mark.parametrize(
    ("code", "output", "crashed"),
    [
        (-11, "", True),
        (139, "", True),
        (2, "panic: runtime error: invalid memory address", True),
        (2, "panic: rpc error", False),
        (137, "", False),
    ],
)
def test_crash_is_recognized_through_a_shell_or_the_go_runtime(code, output, crashed):
    assert Exit(code, output, 0).crashed == crashed


@pytest.mark.parametrize(
    "fault", ["ControllerPublishVolume:1:full-node", "CreateSnapshot:1:unready-snapshot"]
)
def test_change_to_a_shared_cloud_is_undone(explore_json, mockdriver, fault):
    before = mockdriver.cloud.ListDisks(), mockdriver.cloud.GetTransitions()

    report = explore_json(
        f"--endpoint {mockdriver.endpoint} --only {fault}", "orchestrator correct full"
    )

    assert report["runs"][1]["outcome"] in ("passed", "failed-cleanly")
    assert (mockdriver.cloud.ListDisks(), mockdriver.cloud.GetTransitions()) == before


@pytest.mark.parametrize(
    "rpcs", [["NodeStageVolume"], ["ControllerPublishVolume", "NodeStageVolume"]]
)
def test_node_is_filled_before_the_call_that_attaches(rpcs, tmp_path):
    full_node = plan.Plan(tmp_path, owner="", criteria=None, kinds=[KINDS["full-node"]])
    baseline = SimpleNamespace(calls=[], custom_faults=[])

    [injection] = full_node.injections(baseline, dict.fromkeys(rpcs, 1))

    assert str(injection) == f"{rpcs[0]}:1:full-node"


def test_node_without_a_limit_cannot_be_filled(explore_json, monkeypatch):
    monkeypatch.setitem(orchestrator.NODE, "node_id", "i-unlimited")
    monkeypatch.setattr(orchestrator.Orchestrator, "mount", lambda *_: None)

    report = explore_json("--only ControllerPublishVolume:1:full-node")

    assert report["runs"][1]["outcome"] == "not-reached"

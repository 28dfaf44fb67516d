"""`make explore` against the real sidecars."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from subprocess import PIPE

import psutil
import pytest

from cluster.api import ApiError
from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.exits import Exit, exits_in
from cluster.objects.kinds import CLAIM, Json
from cluster.objects.volumes import claim_of_class
from cluster.processes import command_lines
from cluster.waiting import wait_until
from e2e.explore.families.catalog import FAMILIES
from e2e.explore.run import components
from e2e.explore.run.patience import PATIENCE_VARIABLE
from e2e.explore.run.run_record import DIRECTORY_VARIABLE, RunRecord
from e2e.explore.supervisor.explore_command import explore_command
from e2e.explore.supervisor.reproduction import reproduce_option
from e2e.explore.supervisor.session import supervise
from e2e.explore.supervisor.setup import prepare, start_fork_server
from e2e.explore.verdicts import sidecar_checks
from e2e.explore.workloads.catalog import WORKLOADS
from e2e.explore.workloads.definition import FamilyName
from e2e.kep_6011.attacher.mutations import MUTATIONS, Mutation
from tools.bootstrap import ROOT

FAULTS = ("CreateVolume:1:lost", "CreateVolume:1:timeout", "DeleteVolume:1:twice")
"""The faults to inject, as RPC:POSITION:KIND.

By default, `explore` derives the faults from the calls of a run without faults. That list would
vary, because csi-provisioner sometimes repeats a call that succeeded.
"""

Explore = Callable[..., tuple[int, str]]


@pytest.fixture(scope="session", autouse=True)
def fork_server(cluster):
    start_fork_server(cluster)


@pytest.fixture
def explore(cluster: Cluster, environment: DriverEnvironment, tmp_path: Path) -> Explore:
    return explorer(cluster, environment, tmp_path)


def explorer(cluster: Cluster, environment: DriverEnvironment, tmp_path: Path) -> Explore:
    """Return a function that explores a workload, and returns the exit code and the report.

    `before` runs when the environment is ready.
    """

    def run(name, *options, faults=FamilyName.ERRORS, before=lambda: None):
        prepare(cluster, environment, WORKLOADS[name], FAMILIES[faults])
        before()
        command = explore_command(
            cluster,
            environment,
            WORKLOADS[name],
            [*options, f"--findings={tmp_path}"],
            FAMILIES[faults],
        )
        with (tmp_path / "report").open("wb") as report:
            process = subprocess.Popen(command, stdout=report)
        code = supervise(process, environment, threading.Event())
        return code, (tmp_path / "report").read_text(encoding="utf-8")

    return run


def outcomes(report: str) -> dict[str, str]:
    return {run["fault"]: run["outcome"] for run in json.loads(report)["runs"]}


def subjects(finding: Json) -> list[str]:
    return [problem["subject"] for problem in finding["problems"]]


def test_provisioner_recovers_from_transient_faults(explore: Explore) -> None:
    code, report = explore("provision", *(f"--only={fault}" for fault in FAULTS), "-ojson")

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", *FAULTS], "passed")


def test_page_finding_is_reproduced_and_its_files_explain_it(
    explore: Explore, tmp_path: Path
) -> None:
    fault = "CreateVolume:2:delete-sources-timeout"

    code, report = explore("clone", f"--only={fault}", faults=FamilyName.ACTIONS)

    assert code == 1, report
    evidence = tmp_path / fault.replace(":", "-") / "evidence"
    assert "cloning-protection" in (evidence / "objects-at-stall.yaml").read_text()
    assert "is currently being deleted" in (evidence / "events.txt").read_text()
    log = (evidence / "csi-provisioner.log").read_text()
    assert "is currently being deleted" in log
    assert "Building kube configs" not in log, "the log of the first run is not repeated"
    page = (ROOT / "e2e/explore/upstream-bugs.md").read_text(encoding="utf-8")
    assert f"make explore ARGS='clone --actions --no-known -- --only={fault}'" in page
    for text in (
        f"FINDING: {fault}\n  reported: stalled/PersistentVolumeClaim-is-bound: ",
        "is bound, while PersistentVolumeClaim",
        "is Terminating\n  unreturned-id: volume",
        "2 runs: 1 passed, 1 finding",
    ):
        assert text in report
        assert text in page


def test_actions_find_the_disk_that_a_killed_provisioner_leaks(explore: Explore) -> None:
    fault = "CreateVolume:1:delete-workload-and-kill-after"

    code, report = explore("provision", f"--only={fault}", "-ojson", faults=FamilyName.ACTIONS)

    assert code == 1, report
    (finding,) = json.loads(report)["findings"]
    assert finding["faults"] == [fault]
    assert finding["problems"] == [{"category": "leak", "subject": "CreateVolume"}]
    assert finding["confirmed"], "the second run needs the restarted provisioner"


def test_exit_and_stuck_object_are_reported_in_their_own_run_only(
    explore: Explore, environment: DriverEnvironment, tmp_path: Path
) -> None:
    def crash_and_leave_a_claim() -> None:
        os.kill(environment.sidecars[-1].process.pid, signal.SIGKILL)
        claim = claim_of_class("held", "no-such-class")
        claim["metadata"]["finalizers"] = ["example.com/hold"]
        environment.namespace.create(claim)
        environment.namespace.delete(CLAIM, "held")

    _, report = explore(
        "provision", f"--only={FAULTS[0]}", "-ojson", before=crash_and_leave_a_claim
    )

    assert outcomes(report) == {"without faults": "finding", FAULTS[0]: "passed"}
    (finding,) = json.loads(report)["findings"]
    assert subjects(finding) == ["exited/csi-provisioner", "stuck/PersistentVolumeClaim"]
    saved = tmp_path / "without-faults" / "evidence" / "stuck-objects.yaml"
    assert "example.com/hold" in saved.read_text()
    assert environment.namespace.find(CLAIM, "held") is None


def test_calls_that_outlast_the_patience_are_no_stall_and_no_leak(
    explore: Explore, environment: DriverEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(PATIENCE_VARIABLE, "6")

    def slow_down() -> None:
        environment.driver.control.faults.add("CreateVolume", delay="8s")

    code, report = explore("provision", "--max-runs=0", "-ojson", before=slow_down)

    assert code == 0, report
    assert outcomes(report) == {"without faults": "passed"}


def test_watches_are_discovered_and_delayed(explore: Explore) -> None:
    code, report = explore("provision", "--kind=delayed-watch", "-ojson", faults=FamilyName.API)

    assert code == 0, report
    runs = {run["fault"]: run for run in json.loads(report)["runs"]}
    delayed = runs["csi-provisioner/watch/persistentvolumeclaims:1:delayed-watch"]
    assert delayed["outcome"] == "passed"
    assert delayed["seconds"] >= 2, "the claim cannot bind before its event arrives"


def test_provisioner_sees_each_fault_of_a_write_and_recovers(
    explore: Explore, environment: DriverEnvironment
) -> None:
    faults = [
        "csi-provisioner/create/persistentvolumes:1:failed-write",
        "csi-provisioner/create/persistentvolumes:1:lost-write",
        "csi-provisioner/update/persistentvolumeclaims:1:conflicting-write",
    ]

    code, report = explore(
        "clone", *(f"--only={f}" for f in faults), "-ojson", faults=FamilyName.API
    )

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", *faults], "passed")
    log = environment.sidecars[-1].process.log.read_text()
    assert len(re.findall('"Failed to save volume".*injected fault', log)) == 2
    assert "the object has been modified" in log


def test_sidecars_start_while_the_driver_is_slow_or_unavailable(explore: Explore) -> None:
    code, report = explore("provision", "-ojson", faults=FamilyName.STARTUP)

    assert code == 0, report
    assert outcomes(report)["csi-provisioner/start:1:slow-driver"] == "passed"
    assert outcomes(report)["csi-provisioner/start:1:unavailable-driver"] == "passed"


def test_pod_moves_on_when_its_selected_node_is_deleted(explore: Explore) -> None:
    faults = ["CreateVolume:1:delete-node-before", "CreateVolume:1:recreate-node-timeout"]

    code, report = explore(
        "topology", *(f"--only={fault}" for fault in faults), "-ojson", faults=FamilyName.ACTIONS
    )

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", *faults], "passed")


def test_sidecars_that_lose_the_driver_do_not_disturb_the_next_run(
    explore: Explore, environment: DriverEnvironment
) -> None:
    faults = ["DeleteVolume:1:stop-driver-after", "CreateVolume:1:kill-caller-before"]

    code, report = explore(
        "provision", *(f"--only={fault}" for fault in faults), "-ojson", faults=FamilyName.ACTIONS
    )

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", *faults], "passed")
    assert "Lost the CSI driver" in environment.sidecars[0].process.log.read_text()


def test_registration_survives_a_failed_write_of_the_kubelet(
    explore: Explore,
) -> None:
    fault = "kubelet/update/csinodes:1:failed-write"

    code, report = explore("register", f"--only={fault}", "-ojson", faults=FamilyName.API)

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", fault], "passed")


def test_kubelet_that_restarts_before_the_registration_is_no_stall(explore: Explore) -> None:
    fault = "kubelet/start:1:slow-driver"

    code, report = explore("register", f"--only={fault}", "-ojson", faults=FamilyName.STARTUP)

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", fault], "passed")


def test_own_attacher_is_explored_in_place_of_the_node_info_sidecar(
    cluster: Cluster, tmp_path: Path
) -> None:
    attacher = Mutation().write_attacher(tmp_path).rename(tmp_path / "my-attacher")
    faults = [f"ControllerGetNodeInfo:1:{kind}-after" for kind in ("kill-caller", "replace-node")]
    options = [*(f"--only={fault}" for fault in faults), "-ojson"]

    with cluster.driver_environment(programs=replace(cluster.programs, attacher=attacher)) as own:
        code, report = explorer(cluster, own, tmp_path)(
            "register", *options, faults=FamilyName.ACTIONS
        )
        log = own.sidecars[0].process.log

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", *faults], "passed")
    assert exits_in(log.read_text()) == [Exit("csi-attacher", -signal.SIGKILL)]


@pytest.mark.parametrize(
    ("bug", "option", "problem"),
    [
        ("subtracts-own-volumes", "--max-runs=0", "has the limit 63, not 64"),
        ("never-retries", "--only=ControllerGetNodeInfo:1:refused", "stuck/CSINode"),
    ],
)
def test_bug_of_an_attacher_is_reported(cluster, tmp_path, monkeypatch, bug, option, problem):
    monkeypatch.setenv("MOCKDRIVER_E2E_PATIENCE_SECONDS", "5")
    programs = replace(cluster.programs, attacher=MUTATIONS[bug].write_attacher(tmp_path))

    with cluster.driver_environment(programs=programs) as own:
        code, report = explorer(cluster, own, tmp_path)("register", option)

    assert code == 1, report
    assert problem in report


def test_reproduce_command_passes_its_options_through_make_unchanged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("MOCKDRIVER_E2E_PATIENCE_SECONDS", "60")
    recipe = "@printf '%s\\n' $$MOCKDRIVER_E2E_PATIENCE_SECONDS $(ARGS)"
    (tmp_path / "Makefile").write_text(f"explore:\n\t{recipe}\n", encoding="utf-8")
    check = """--check=test "$HOME" != 'a b' # comment"""
    options = ["--only", "CreateVolume:1:lost", check, "--kind=lost", "--repeat=3"]
    template = reproduce_option(["clone", "--actions"], options).removeprefix("--reproduce-as=")
    command = template.replace("{}", "--only=CreateVolume:2:lost")

    output = subprocess.check_output(["sh", "-c", f"{command} -s"], cwd=tmp_path, text=True)

    expected = ["60", "clone", "--actions", "--", check, "--repeat=3", "--only=CreateVolume:2:lost"]
    assert output.splitlines() == expected


@pytest.mark.parametrize(("code", "spins"), [("while True: pass", True), ("input()", False)])
@pytest.mark.parametrize("wrapper", [[], ["sh", "-c", '"$@"; exit', "sh"]])
def test_silent_loop_is_noticed(monkeypatch, wrapper, code, spins):
    monkeypatch.setattr(sidecar_checks, "_MAX_CPU_SECONDS", 0.2)
    command = [*wrapper, sys.executable, "-uc", f"print()\n{code}"]
    with psutil.Popen(command, stdin=PIPE, stdout=PIPE) as process:
        try:
            process.stdout.readline()
            assert sidecar_checks.never_pauses(process) == spins
        finally:
            for each in (process, *process.children()):
                each.kill()


def test_misspelled_field_of_a_user_class_is_refused(cluster, environment):
    classes = [{"kind": "StorageClass", "reclaimPolcy": "Retain"}]

    with pytest.raises(ApiError, match='unknown field "reclaimPolcy"'):
        prepare(cluster, environment, WORKLOADS["provision"]._replace(classes=classes))


def test_sidecar_lists_again_after_a_missed_deletion(explore, environment):
    fault = "csi-provisioner/watch/persistentvolumes:1:missed-deletion"

    code, report = explore("provision", f"--only={fault}", "-ojson", faults=FamilyName.API)

    assert code == 0, report
    assert outcomes(report) == dict.fromkeys(["without faults", fault], "passed")
    assert "injected fault" in environment.sidecars[-1].process.log.read_text()


def test_attacher_keeps_foreign_metadata_only_if_it_has_seen_it(explore, tmp_path):
    seen, late = "objects:1:foreign-metadata", "csi-attacher:1:late-metadata"

    _, report = explore("attach", "--kind=foreign-metadata", "--kind=late-metadata", "-ojson")

    assert outcomes(report) == {"without faults": "passed", seen: "passed", late: "finding"}
    (finding,) = json.loads(report)["findings"]
    assert subjects(finding) == ["lost-metadata/csi-attacher/VolumeAttachment/finalizer"]
    log = tmp_path / late.replace(":", "-") / "evidence" / "api-proxy.log"
    assert "Finalizers:[other-controller.example.com/" in log.read_text()


def test_provisioner_survives_responses_without_optional_fields(explore, environment):
    _, report = explore("clone", "--kind=omitted-fields", "-ojson")

    assert outcomes(report)["responses:1:omitted-fields"] == "passed"
    calls = environment.driver.control.calls("CreateVolume")
    assert [list(call.response["volume"]) for call in calls if call.faults] == [["volume_id"]] * 3


def test_wrapper_script_is_killed_together_with_its_sidecar(tmp_path, monkeypatch):
    monkeypatch.setenv(DIRECTORY_VARIABLE, str(tmp_path))
    sidecar = [sys.executable, "-uc", "print(); input()", f"--kubeconfig={tmp_path}/csi-resizer"]
    with psutil.Popen(
        ["sh", "-c", '"$@"; exit', "sh", *sidecar], stdin=PIPE, stdout=PIPE
    ) as script:
        script.stdout.readline()
        (child,) = script.children()

        components.kill("csi-resizer", components.sidecars()["csi-resizer"], RunRecord())

        assert script.wait(10) == -signal.SIGKILL
        wait_until(lambda: child not in dict(command_lines()), "the sidecar has exited")

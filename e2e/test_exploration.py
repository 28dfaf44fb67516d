"""`mockdriver explore` against the real csi-provisioner."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from e2e.cluster.cluster import Cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.cluster.waiting import TIMEOUT_SECONDS
from e2e.explore import stuck_objects
from e2e.explore.kubernetes_setup import explore_command, prepare, wait_and_restart
from e2e.explore.reproduction import reproduce_option
from e2e.explore.run_record import DIRECTORY_VARIABLE, run_record
from e2e.objects.kinds import CLAIM
from e2e.objects.volumes import claim_of_class, storage_class
from tools.bootstrap import ROOT

FAULTS = ("CreateVolume:1:lost", "CreateVolume:1:timeout", "DeleteVolume:1:twice")
"""The faults to inject, as RPC:POSITION:KIND.

By default, `explore` derives the faults from the calls of a run without faults. That list would
vary, because csi-provisioner sometimes repeats a call that succeeded.
"""


def test_provisioner_recovers_from_transient_faults(
    cluster: Cluster,
    environment: DriverEnvironment,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("MOCKDRIVER_E2E_PATIENCE_SECONDS", str(TIMEOUT_SECONDS))
    prepare(cluster, environment, "provision")
    options = [f"--only={fault}" for fault in FAULTS]
    options += ["--settle=1m", f"--findings={tmp_path}", "--output=json"]
    command = explore_command(cluster, environment, "provision", options)

    result = subprocess.run(command, capture_output=True, text=True, check=False)

    assert result.returncode == 0, result.stdout + result.stderr
    outcomes = {run["fault"]: run["outcome"] for run in json.loads(result.stdout)["runs"]}
    assert outcomes == dict.fromkeys(["without faults", *FAULTS], "passed")


def test_readme_finding_is_reproduced(
    cluster: Cluster, environment: DriverEnvironment, tmp_path: Path
) -> None:
    fault = "CreateVolume:2:delete-sources-timeout"
    prepare(cluster, environment, "clone", with_actions=True)
    options = [f"--only={fault}", "--settle=5s", f"--findings={tmp_path}"]
    command = explore_command(cluster, environment, "clone", options, with_actions=True)

    result = subprocess.run(command, capture_output=True, text=True, check=False)

    assert result.returncode == 1, result.stdout + result.stderr
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    assert f"make explore ARGS='clone --actions -- --only={fault}'" in readme
    for text in (
        f"FINDING: {fault}\n  check: ",
        "is bound, while PersistentVolumeClaim",
        "is Terminating\n  unreturned-id: volume",
        "2 runs: 1 passed, 1 finding",
    ):
        assert text in result.stdout
        assert text in readme


def test_actions_find_the_disk_that_a_killed_provisioner_leaks(
    cluster: Cluster,
    environment: DriverEnvironment,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("MOCKDRIVER_E2E_PATIENCE_SECONDS", str(TIMEOUT_SECONDS))
    fault = "CreateVolume:1:delete-workload-and-kill-after"
    prepare(cluster, environment, "provision", with_actions=True)
    options = [f"--only={fault}", "--settle=5s", f"--findings={tmp_path}", "--output=json"]
    command = explore_command(cluster, environment, "provision", options, with_actions=True)

    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        wait_and_restart(process, [environment])
        report = json.loads(process.communicate()[0])

    assert process.returncode == 1, report
    (finding,) = report["findings"]
    assert finding["faults"] == [fault]
    assert finding["problems"] == [{"category": "leak", "subject": "CreateVolume"}]
    assert finding["confirmed"], "the second run needs the restarted provisioner"


def test_check_reports_a_stuck_object_once_and_a_stall_only_after_an_action(
    cluster: Cluster,
    environment: DriverEnvironment,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(stuck_objects, "PATIENCE_SECONDS", 0)
    monkeypatch.setenv(DIRECTORY_VARIABLE, str(tmp_path))
    monkeypatch.setenv("MOCKDRIVER_RUN_DIRECTORY", str(tmp_path))
    namespace = environment.namespace
    namespace.create(storage_class(namespace.name, driver=namespace.driver))
    claim = claim_of_class("held", namespace.name)
    claim["metadata"]["finalizers"] = ["example.com/hold"]
    namespace.create(claim)
    namespace.delete(CLAIM, "held")
    with run_record() as record:
        record.stall = "the claim did not bind"

    (problem,) = stuck_objects.problems(cluster.api, namespace.name)
    with run_record() as record:
        record.has_acted = True

    assert problem.startswith("PersistentVolumeClaim held is still Terminating")
    assert "example.com/hold" in problem
    assert stuck_objects.problems(cluster.api, namespace.name) == ["the claim did not bind"]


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

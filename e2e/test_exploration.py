"""`mockdriver explore` against the real csi-provisioner."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from e2e.cluster.cluster import Cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.cluster.waiting import TIMEOUT_SECONDS
from e2e.explore.kubernetes_setup import explore_command, prepare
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
    fault = "CreateVolume:1:timeout-then-refused"
    prepare(cluster, environment, "provision")
    options = [f"--only={fault}", f"--findings={tmp_path}"]
    command = explore_command(cluster, environment, "provision", options)

    result = subprocess.run(command, capture_output=True, text=True, check=False)

    assert result.returncode == 1, result.stdout + result.stderr
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    for text in (f"FINDING: {fault}\n  unreturned-id: volume", "2 runs: 1 passed, 1 finding"):
        assert text in result.stdout
        assert text in readme

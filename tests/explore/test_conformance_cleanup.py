"""Runs `mockdriver conformance` under the faults that `mockdriver explore` injects.

The conformance run must delete its test volumes, or print the names of those that remain.
"""

import json
import subprocess
import sys

import pytest

from tests.serving import environment

pytestmark = pytest.mark.slow

PROGRAM = [sys.executable, "-m", "mockdriver"]
CHECK = (
    '"$@" conformance --controller-endpoint $CSI_ENDPOINT --node-endpoint $CSI_ENDPOINT --attach'
)


def explore(directory, *options):
    command = [*PROGRAM, "explore", "--scenario=three-zones", "-o", "json", *options]
    # The conformance run deliberately sends an empty and an unknown node ID, which break these two
    # rules.
    command += ["--ignore=required-field", "--ignore=node-id"]
    result = subprocess.run(
        [*command, "--", "sh", "-c", CHECK, "sh", *PROGRAM],
        cwd=directory,
        env=environment(),
        capture_output=True,
        check=False,
    )
    return result.returncode, json.loads(result.stdout)


@pytest.mark.extended
def test_conformance_check_leaks_nothing_after_repeated_errors_and_timeouts(tmp_path):
    options = ["--strict", "--rpc=*Volume", "--kind=twice", "--kind=timeout"]

    exit_code, report = explore(tmp_path, *options)

    assert (exit_code, report["findings"]) == (0, [])
    assert len(report["runs"]) > 8
    assert "not-reached" not in {run["outcome"] for run in report["runs"]}


@pytest.mark.extended
def test_conformance_check_prints_the_name_of_a_volume_it_could_not_delete(tmp_path):
    _, report = explore(tmp_path, "--only=CreateVolume:1:timeout-then-refused")

    [group] = report["suspicious"]
    name = group["details"][0].partition(" named '")[2].partition("'")[0]
    assert name.startswith("mockdriver-conformance-")
    assert f"may remain: {name}" in (tmp_path / group["directory"] / "output.txt").read_text()

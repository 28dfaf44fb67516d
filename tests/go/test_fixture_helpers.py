"""The helpers of the Go fixture fail or warn when they should, and pass the Go linters."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.go.go_client import EXAMPLE
from tests.packaging.tree import ROOT
from tests.serving import environment
from tools.go_toolchain import FAST_BUILD_FLAGS, go, go_environment

pytestmark = [pytest.mark.go, pytest.mark.slow]

OUTCOMES = {
    "correct": ("pass", "--- PASS"),
    "empty": ("fail", "expected at least 1 call"),
    "order": ("fail", "at position 2 of 2"),
    "blank": ("fail", "node_id is blank"),
    "repeated": ("pass", 'rpc is set more than once, so "Probe" is ignored'),
    "two_spellings": ("fail", "duplicate field"),
    "contradiction": ("pass", "no call can match both"),
    "unknown_field": ("fail", 'unknown field "node"'),
    "unknown_rpc": ("fail", "Probe"),
    "misspelled": ("pass", "warning: TestHelpers/misspelled: filter.node_id"),
    "misspelled_strict": ("fail", "strict mode: filter.node_id"),
    "overflow": ("fail", "the journal dropped"),
    "reset": ("fail", "the journal was cleared"),
    "invalid_fault": ("fail", "BUSY"),
    "unfired": ("pass", "never fired"),
    "unfired_strict": ("fail", "never fired"),
    "nothing_held": ("fail", "holds no calls"),
    "barrier_reset": ("fail", "NotFound"),
    "violation": ("fail", "DeleteVolume"),
    "optional_check": ("pass", "no-deadline"),
    "no_calls": ("pass", "no calls"),
    "leak": ("fail", "vol-shared"),
}


def run(directory, *command):
    mockdriver = Path(sys.executable).parent / "mockdriver"
    variables = {**environment(), **go_environment(), "MOCKDRIVER": str(mockdriver)}
    # The user's shell may name another server. The helpers' server must not inherit that.
    variables["MOCKDRIVER_CONTROL_ENDPOINT"] = str(directory / "other.sock")
    return subprocess.run(
        command, cwd=directory, env=variables, capture_output=True, text=True, check=False
    )


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    directory = tmp_path_factory.mktemp("go")
    for source in (EXAMPLE, Path(__file__).parent / "fixture_helpers"):
        shutil.copytree(source, directory, dirs_exist_ok=True)
    run(directory, go(), "mod", "edit", f"-replace=example.com/mockdriver={ROOT / 'go'}")
    return directory


def test_go_fixture_helpers_report_the_expected_failures_and_warnings(module):
    flags = (FAST_BUILD_FLAGS, "-vet=off", "-count=1", "-json", "-run=TestHelpers")
    result = run(module, go(), "test", *flags)

    outcomes, output = {}, dict.fromkeys(OUTCOMES, "")
    for event in map(json.loads, result.stdout.splitlines()):
        if name := event.get("Test", "").partition("/")[2]:
            output[name] += event.get("Output", "")
            if event["Action"] in ("pass", "fail"):
                outcomes[name] = event["Action"]
    assert outcomes == {name: outcome for name, (outcome, _) in OUTCOMES.items()}, (
        output,
        result.stderr,
    )
    assert "warning" not in output["correct"]
    assert {
        name: output[name] for name, (_, text) in OUTCOMES.items() if text not in output[name]
    } == {}


def test_files_pass_gofmt_and_go_vet(module):
    gofmt = Path(run(module, go(), "env", "GOROOT").stdout.strip()) / "bin" / "gofmt"

    formatted = run(module, gofmt, "-d", ".")
    vetted = run(module, go(), "vet", FAST_BUILD_FLAGS, "./...")

    assert (formatted.returncode, formatted.stdout) == (0, "")
    assert vetted.returncode == 0, vetted.stderr

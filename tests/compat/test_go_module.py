"""The Go module of release 0.3.0 passes its own tests against this program."""

import subprocess

import pytest

from tests.go.go_client import EXAMPLE
from tests.go.go_commands import copy_example, go_test, output_of
from tests.packaging.tree import ROOT

pytestmark = [pytest.mark.go, pytest.mark.slow]

RELEASE = "6f0ac37b"


@pytest.mark.extended
@pytest.mark.history
def test_released_go_module_passes_its_own_tests(tmp_path):
    archive = subprocess.check_output(["git", "archive", RELEASE, "go"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive, check=True)
    # The example module selects the grpc version that the other Go tests have already compiled.
    module = copy_example(tmp_path / "example", EXAMPLE)
    output_of(module, "go", "mod", "edit", f"-replace=example.com/mockdriver={tmp_path / 'go'}")

    output = go_test(module, "example.com/mockdriver")

    assert "--- PASS: TestReusedServerHasNoTraceOfThePreviousTest" in output

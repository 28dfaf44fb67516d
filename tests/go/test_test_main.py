"""A driver that the tests of a Go package share through TestMain."""

import tempfile
from pathlib import Path

import pytest

from tests.go.go_commands import assert_formatted_and_vetted, copy_example, run

pytestmark = [pytest.mark.go, pytest.mark.slow]


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    return copy_example(tmp_path_factory.mktemp("go"), Path(__file__).parent / "shared")


def failing_output(module, package, **variables):
    result = run(module, "go", "test", "-vet=off", "-count=1", "-v", package, **variables)
    assert result.returncode == 1, result.stdout
    return result.stdout


def test_only_the_failed_test_prints_a_report(module):
    output = failing_output(module, "./shared")

    assert output.count("calls of mockdriver") == 1
    report = output.partition("calls of mockdriver")[2]
    assert "GetPluginCapabilities -> OK" in report
    assert "GetPluginInfo" not in report
    assert "--- PASS: TestDiskIsNotAttached" in output


@pytest.mark.extended
@pytest.mark.parametrize(("set_up", "problem"), [("fatal", "i-missing"), ("", "never fired")])
def test_failure_of_the_set_up_or_its_cleanup_fails_the_package(module, set_up, problem):
    with tempfile.TemporaryDirectory(prefix="go-") as temporary:
        output = failing_output(module, "./setup", SET_UP=set_up, TMPDIR=temporary)
        assert list(Path(temporary).iterdir()) == []

    assert problem in output
    assert "TestMain: cleanup: context canceled" in output
    assert ("the test ran" in output) == (set_up != "fatal")


@pytest.mark.extended
def test_files_pass_gofmt_and_go_vet(module):
    assert_formatted_and_vetted(module)

"""`mockdriver explore` runs Go tests that use the Go module, with their own scenario and faults."""

import json
from pathlib import Path

import pytest

from tests.go.go_commands import (
    MOCKDRIVER,
    assert_formatted_and_vetted,
    assert_passes_staticcheck,
    copy_example,
    output_of,
    run,
)

pytestmark = [pytest.mark.go, pytest.mark.slow]

EXPLORE = (MOCKDRIVER, "explore", "--rpc=CreateVolume", "--kind=lost", "--output=json")

COUNTING_PACKAGE = """package other

import "os"

func init() { os.MkdirTemp(os.Getenv("RUNS"), "") }
"""


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    directory = copy_example(tmp_path_factory.mktemp("go"), Path(__file__).parent / "explored")
    (directory / "own.yaml").write_text("{scenario: own, cloud: {instances: [{id: i-own}]}}")
    return directory


def explore(module, tests):
    # With a package argument and without -count, Go caches a test that passes.
    command = ("go", "test", "-vet=off", "-run", tests, ".")
    output_of(module, *command)
    result = run(module, *EXPLORE, "--", *command)
    return result, report_of(result)


def report_of(result):
    return json.JSONDecoder().raw_decode(result.stdout, result.stdout.index("{\n"))[0]


@pytest.mark.extended
def test_example_of_the_guide_passes_the_strict_gate(module):
    gate = (MOCKDRIVER, "explore", "--thorough", "--strict", "--kind=refused", "--kind=timeout")
    output = output_of(module, *gate, "--", "go", "test", "-vet=off", "-run=SurvivesALostResponse")
    assert "ControllerUnpublishVolume:1:timeout: passed" in output


def test_explore_finds_the_planted_bug_in_a_go_test(module):
    result, report = explore(module, "TestRetryWithANewName")

    assert result.returncode == 1, result.stdout
    (finding,) = report["findings"]
    assert finding["faults"] == ["CreateVolume:1:lost"]
    assert "named 'data-0'" in str(finding["details"])


@pytest.mark.extended
def test_explore_handles_several_go_tests_in_turn(module):
    result, report = explore(module, "TestRetry")

    assert result.returncode == 2, result.stdout
    assert [finding["test"] for finding in report["findings"]] == ["TestRetryWithANewName"]
    outcomes = [r["outcome"] for r in report["runs"] if r["test"] == "TestRetryWithTheSameName"]
    assert outcomes == ["passed", "passed"]
    assert "TestRetryAfterReset" in result.stdout
    assert "it resets the driver" in result.stdout


@pytest.mark.extended
@pytest.mark.parametrize("prefix", [(), ("env",)], ids=["binary", "unchanged"])
def test_explore_handles_subtests_and_a_count(module, tmp_path, prefix):
    other = module / "other"
    other.mkdir(exist_ok=True)
    (other / "other_test.go").write_text(COUNTING_PACKAGE)
    command = (*prefix, "go", "test", "-vet=off", "-count=2", "-run", "TestNested", "./...")

    result = run(module, *EXPLORE, "--", *command, RUNS=str(tmp_path))

    assert result.returncode == 0, result.stdout
    assert [(item["test"], item["outcome"]) for item in report_of(result)["runs"]] == [
        *[("TestNested", "passed")] * 2,
        *[("TestNested/child", "passed")] * 2,
    ]
    # One run finds the tests. Each has two runs, and the driver of `shared` has one without calls.
    assert len(list(tmp_path.iterdir())) == (6 if prefix else 1)
    assert result.stdout.count("Hint: each run repeats the whole command") == len(prefix)


@pytest.mark.extended
def test_explored_tests_pass_gofmt_and_go_vet(module):
    assert_formatted_and_vetted(module)


@pytest.mark.extended
def test_explored_tests_pass_staticcheck(module):
    assert_passes_staticcheck(module)

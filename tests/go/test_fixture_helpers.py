"""The helpers of the Go fixture fail or warn when they should, and pass the Go linters."""

from pathlib import Path

import pytest

from tests.go.go_commands import assert_formatted_and_vetted, copy_example, subtest_results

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


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    return copy_example(tmp_path_factory.mktemp("go"), Path(__file__).parent / "fixture_helpers")


def test_go_fixture_helpers_report_the_expected_failures_and_warnings(module):
    outcomes, output = subtest_results(module, "TestHelpers")

    assert outcomes == {name: outcome for name, (outcome, _) in OUTCOMES.items()}, output
    assert "warning" not in output["correct"]
    assert {
        name: output[name] for name, (_, text) in OUTCOMES.items() if text not in output[name]
    } == {}


@pytest.mark.extended
def test_files_pass_gofmt_and_go_vet(module):
    assert_formatted_and_vetted(module)

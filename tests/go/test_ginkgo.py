"""The Go module in a real Ginkgo suite, whose specs share a driver from BeforeSuite."""

import json
from pathlib import Path

import pytest

from tests.go.go_client import EXAMPLE
from tests.go.go_commands import (
    MOCKDRIVER,
    assert_formatted_and_vetted,
    copy_example,
    output_of,
    run,
)

pytestmark = [pytest.mark.go, pytest.mark.slow]

FAILURES = {
    "gomega": "to equal",
    "leak": "named 'leaked'",
    "unfired": 'fault "same" on NodeGetInfo never fired',
    "connected": "expected no call",
    "own": "expected at least 1 call",
}


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    specs = Path(__file__).parent / "ginkgo"
    return copy_example(tmp_path_factory.mktemp("go"), specs, EXAMPLE / "ginkgo")


def test_only_a_failed_spec_prints_a_report_and_only_of_its_own_calls(module):
    result = run(module, "go", "test", "-vet=off", "-count=1", "-ginkgo.json-report=report.json")
    assert (module / "report.json").exists(), result.stdout
    [suite] = json.loads((module / "report.json").read_text())
    specs = {spec["LeafNodeText"] or spec["LeafNodeType"]: spec for spec in suite["SpecReports"]}
    failed = {name: spec["Failure"] for name, spec in specs.items() if spec["State"] == "failed"}
    output = {name: spec.get("CapturedGinkgoWriterOutput", "") for name, spec in specs.items()}

    assert failed.keys() == FAILURES.keys(), result.stdout
    assert [name for name, text in FAILURES.items() if text not in failed[name]["Message"]] == []
    assert [name for name, spec in specs.items() if spec["State"] == "skipped"] == ["skipped"]
    assert {name for name, text in output.items() if " -> " in text} == {*FAILURES}
    assert "Probe -> OK" in output["gomega"]
    assert "timeline of volume vol-shared" in output["leak"]
    assert "timeline of volume vol-own" in output["own"]
    for earlier in ("vol-before", "GetPluginInfo", "vol-bystander"):
        assert [name for name in FAILURES if earlier in output[name]] == []
    assert "added at failures_test.go:" in failed["unfired"]["Message"]
    assert "Probe" not in output["leak"]
    assert Path(failed["own"]["Location"]["FileName"]).name == "failures_test.go"


@pytest.fixture(scope="module")
def passing_suite(tmp_path_factory):
    binary = tmp_path_factory.mktemp("suite") / "suite.test"
    output_of(EXAMPLE / "ginkgo", "go", "test", "-vet=off", "-c", "-o", binary)
    return binary


@pytest.mark.extended
def test_parallel_run_prints_no_warning(module, passing_suite):
    ginkgo = ("go", "run", "github.com/onsi/ginkgo/v2/ginkgo")
    output = output_of(module, *ginkgo, "--procs=2", "-v", passing_suite)
    assert "3 Passed" in output
    assert "intercept" not in output


@pytest.mark.extended
def test_suite_with_a_shared_driver_can_be_explored(module, passing_suite):
    options = ("--thorough", "--strict", "--kind=lost", "--output=json")
    output = output_of(
        module, MOCKDRIVER, "explore", *options, "--", passing_suite, "-ginkgo.seed=1"
    )
    assert "DeleteSnapshot:3:lost" in output


@pytest.mark.extended
def test_ginkgo_suite_passes_gofmt_and_go_vet(module):
    assert_formatted_and_vetted(module)

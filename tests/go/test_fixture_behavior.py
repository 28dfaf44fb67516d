"""One table of behavior that the Python fixtures and the Go module must both have.

Each row names a case that `behavior/cases.py` and `behavior/behavior_test.go` implement. The cases
run in the order of those files, and some of them check what the previous one left behind.
"""

import re
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.go.go_commands import assert_formatted_and_vetted, copy_example, subtest_results

pytestmark = [pytest.mark.go, pytest.mark.slow]

CASES = Path(__file__).parent / "behavior"


class Row(NamedTuple):
    """A case's outcome, and patterns that its output must and must not contain, in any case."""

    outcome: str
    present: tuple[str, ...] = ()
    absent: tuple[str, ...] = ()


REPORT = Row(
    "fail",
    (r"timeline of volume \S+ \(pvc-1\)", "calls of", "CreateVolume"),
    (r"timeline of volume \S+ \(pvc-2\)", "Probe", "log of"),
)
IGNORED_SETTING = Row("fail", ("strict mode", "provider_capabilities: has no effect"))
TABLE = {
    "start_timeout": Row("fail", ("was not ready within 0.001 s", "its log")),
    "failed_start": Row("fail", ("exited before it was ready", "its log", "three-zones")),
    "long_tmpdir": Row("pass"),
    "stale_explore_socket": Row("pass"),
    "held_call_at_stop": Row("pass", ("code: UNAVAILABLE", r"--grace-seconds [15](\.0)? ")),
    "held_call_at_reuse": Row("pass"),
    "next_test": Row("pass", ("code: OK", "reused: true number: 1 today: true")),
    "client_left_waiting": Row("pass"),
    "after_client_left_waiting": Row("pass", ("reused: false code: UNAVAILABLE",)),
    "wait_timeout": Row("fail", ("CallsNotSeen.* 0.02 s",)),
    "barrier_timeout": Row("fail", ("NotHeldInTime.* 0.02 s",), ("never fired",)),
    "report_of_volume_name": REPORT,
    "report_of_snapshot_id": REPORT,
    "subtest_fault_fires_later": Row("pass", absent=("never fired",)),
    "subtest_fault_never_fires": Row("fail", ("strict mode", "on Probe never fired")),
    "scenario_fault_never_fires": Row("fail", ("strict mode", "never fired")),
    "scenario_warning_at_start": IGNORED_SETTING,
    "scenario_warning_at_reuse": IGNORED_SETTING,
    "scenario_notice": Row("pass", ("is on without GET_NODE_INFO",)),
    "connect_without_control_api": Row("fail", ("(has no|cannot reach mockdriver's) control API",)),
    "connected_failure": Row(
        "fail",
        ("filled: 11", "Reset would replace state", "timeline of node", "NodeGetInfo"),
        ("CreateVolume", "log of", "never fired"),
    ),
    "after_connected_failure": Row("pass", ("slots: 12 calls: 1",)),
    "connected_fault_never_fires": Row("fail", ("on ListVolumes never fired",), ("Probe never",)),
    "remove_leftovers": Row("pass", ("slots: 12",)),
}
SLOW_TABLE = {
    "stop_timeout": Row("pass", ("killed: true",)),
    "connect_wrong_endpoint": Row("fail", ("cannot reach", "does not exist|no such file")),
}


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    return copy_example(tmp_path_factory.mktemp("go"), CASES)


@pytest.fixture
def run_go(module):
    return lambda names: subtest_results(module, f"TestBehavior/^({'|'.join(names)})$")


@pytest.fixture
def run_python(pytester):
    def run(names):
        path = pytester.makepyfile(test_cases=(CASES / "cases.py").read_text())
        options = ("-p", "no:cacheprovider", "-p", "no:hypothesispytest", "--tb=line")
        recorder = pytester.inline_run(*options, *(f"{path}::test_{name}" for name in names))
        outcomes, output = {}, defaultdict(str)
        for report in recorder.getreports("pytest_runtest_logreport"):
            name = report.nodeid.partition("::test_")[2]
            outcomes[name] = "pass" if report.passed and outcomes.get(name) != "fail" else "fail"
            output[name] += "\n".join([report.longreprtext, *map("\n".join, report.sections)])
            output[name] += "\n".join(getattr(report, "mockdriver_warnings", ()))
        return outcomes, output

    return run


@pytest.mark.extended
@pytest.mark.parametrize("language", ["python", "go"])
@pytest.mark.parametrize(
    "table", [TABLE, pytest.param(SLOW_TABLE, marks=pytest.mark.extended)], ids=["quick", "slow"]
)
def test_fixture_behaves_as_the_table_says(table, language, request):
    outcomes, output = request.getfixturevalue(f"run_{language}")(table)

    def found(name, patterns):
        return tuple(item for item in patterns if re.search(item, output[name], re.IGNORECASE))

    differences = [
        f"{name} should be {row}, but its outcome is {outcomes.get(name)}:\n{output[name]}"
        for name, row in table.items()
        if (outcomes.get(name), found(name, row.present), found(name, row.absent))
        != (row.outcome, row.present, ())
    ]
    assert not differences, "\n".join(differences)


@pytest.mark.extended
def test_go_cases_pass_gofmt_and_go_vet(module):
    assert_formatted_and_vetted(module)

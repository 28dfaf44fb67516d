"""`mockdriver explore` explores the tests that use the pytest fixtures or `start`."""

import json
import shlex
import socket
import sys
import tempfile
import textwrap
from pathlib import Path
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from mockdriver import testing
from mockdriver.cli.explore import explore as explore_command
from mockdriver.explore.driver_requests import DriverRequests

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_drivers")]

WITHOUT_SLOW_PLUGINS = ["-p", "no:cacheprovider", "-p", "no:hypothesispytest"]
PYTEST = [sys.executable, "-m", "pytest", "-q", *WITHOUT_SLOW_PLUGINS, "test_co.py"]
PROGRAM = [sys.executable, "test_co.py"]

CO = """
import itertools

import pytest

from mockdriver.testing import CsiError, start

RWO = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


def create_and_delete(driver, names=itertools.repeat("data")):
    for name in itertools.islice(names, 4):
        try:
            response = driver.csi.controller.CreateVolume(name=name, volume_capabilities=[RWO])
        except CsiError:
            continue
        return driver.csi.controller.DeleteVolume(volume_id=response.volume.volume_id)
"""

SEVERAL_TESTS = """
def test_same_name(mockdriver):
    create_and_delete(mockdriver)

@pytest.mark.parametrize("names", ["a b/c"])
def test_new_name(mockdriver, names):
    create_and_delete(mockdriver, names)
    mockdriver.expect_no_leaks()  # Its failure must not make the leak look like giving up.

def test_probe(mockdriver):
    mockdriver.csi.identity.Probe()
"""


@pytest.fixture
def explore(tmp_path, monkeypatch):
    """Run explore on these tests, and check that it leaves no temporary files."""
    monkeypatch.chdir(tmp_path)

    def run(options, tests, command=PYTEST):
        (tmp_path / "test_co.py").write_text(CO + textwrap.dedent(tests))
        with tempfile.TemporaryDirectory() as temporary, monkeypatch.context() as patch:
            patch.setenv("TMPDIR", temporary)
            patch.setattr(tempfile, "tempdir", temporary)
            arguments = [*shlex.split(options), *command]
            result = CliRunner().invoke(explore_command, arguments, catch_exceptions=False)
            assert [path for path in Path(temporary).iterdir() if "pytest" not in path.name] == []
        return result

    return run


def test_test_keeps_its_own_scenario_options_and_faults(explore, monkeypatch):
    monkeypatch.setenv("MOCKDRIVER_STRICT", "n")  # explore accepts this, but its client would not.
    tests = """
    SCENARIO = {
        "scenario": "own",
        "cloud": {
            "zones": ["a"],
            "instance_types": {"small": {"slots": 2}},
            "instances": [{"id": "i-b", "zone": "a", "type": "small"}],
        },
        "faults": [{"rpc": "Probe", "code": "ABORTED"}],
    }

    @pytest.mark.mockdriver(SCENARIO, nodes="*", own_control_socket=True, strict=True)
    def test_volume(mockdriver):
        assert mockdriver.csi.node_of("i-b").NodeGetInfo().node_id == "i-b"
        with pytest.raises(CsiError, match="ABORTED"):
            mockdriver.csi.identity.Probe()
        mockdriver.fail("CreateVolume", code="INTERNAL", times=1)
        mockdriver.control.state.RestartDriver()
        mockdriver.clock.advance(3600)
        create_and_delete(mockdriver)
        mockdriver.expect_no_leaks()
        assert "DeleteVolume" in mockdriver.log
    """
    python = shlex.quote(sys.executable)
    check = f"{python} -m mockdriver ctl expect CreateVolume code=INTERNAL exactly=1"

    only = "--only CreateVolume:2:lost --only CreateVolume:2:outage --ignore unreturned-id"

    result = explore(f"{only} --check {shlex.quote(check)} --", tests)

    assert (result.exit_code, result.stdout) == (0, "3 runs: 2 passed, 1 failed-cleanly\n"), (
        result.stderr
    )


@pytest.mark.extended
def test_each_of_several_tests_is_explored_and_a_finding_can_be_reproduced(explore, tmp_path):
    options = "--rpc CreateVolume --kind lost --junit junit.xml -o json --"

    result = explore(options, SEVERAL_TESTS)

    report = json.loads(result.stdout)
    assert (result.exit_code, report["error"]) == (1, "")
    assert [(run["test"], run["outcome"]) for run in report["runs"]] == [
        ("test_co.py::test_new_name[a b/c]", "passed"),
        ("test_co.py::test_new_name[a b/c]", "finding"),
        ("test_co.py::test_same_name", "passed"),
        ("test_co.py::test_same_name", "passed"),
    ]
    [finding] = report["findings"]
    assert (finding["problems"][0]["category"], finding["confirmed"]) == ("leak", True)
    assert "CreateVolume" in (tmp_path / finding["directory"] / "timeline.txt").read_text()
    skipped = ElementTree.parse(tmp_path / "junit.xml").find(".//skipped/..")
    assert skipped.get("name") == "test_co.py::test_probe exploration"
    again = explore(finding["reproduce"].partition(" explore ")[2], SEVERAL_TESTS, [])
    assert again.stdout.startswith("=== test_co.py::test_new_name[a b/c]\nFINDING: CreateVolume:1")
    assert f"saved in:  {finding['directory']}\n" in again.stdout


@pytest.mark.extended
@pytest.mark.parametrize(("rpc", "exit_code"), [("NodeGetInfo", 0), ("CreateSnapshot", 2)])
def test_each_selected_rpc_must_be_called_by_one_of_the_tests(explore, rpc, exit_code):
    tests = """
    def test_node(mockdriver):
        mockdriver.csi.node.NodeGetInfo()

    def test_volume(mockdriver):
        create_and_delete(mockdriver)
    """

    result = explore(f"--rpc CreateVolume --rpc {rpc} --max-runs 0 --", tests)

    assert result.exit_code == exit_code, result.stderr
    assert "=== test_co.py::test_volume\n1 run: 1 passed" in result.stdout


@pytest.mark.extended
def test_parallel_tests_are_explored_one_at_a_time(explore):
    options = "--only CreateVolume:1:lost --test test_co.py::test_same_name --jobs 2 --"

    result = explore(options, SEVERAL_TESTS, [*PYTEST, "-n", "2"])

    assert result.stdout == "=== test_co.py::test_same_name\n2 runs: 2 passed\n", result.stderr


@pytest.mark.extended
def test_test_that_cannot_be_explored_does_not_stop_the_others(explore):
    tests = """
    def test_a_restart(mockdriver):
        mockdriver.restart()

    def test_volume(mockdriver):
        create_and_delete(mockdriver)
    """

    result = explore("--only CreateVolume:1:lost --", tests)

    assert result.exit_code == 2
    assert result.stdout == "=== test_co.py::test_volume\n2 runs: 2 passed\n"
    assert "cannot explore test_co.py::test_a_restart: it restarts the driver" in result.stderr


@pytest.mark.extended_except("kills")
@pytest.mark.parametrize(
    ("options", "statement", "error"),
    [
        ("", "driver.kill()", "it kills the driver"),
        ("", "start().stop()", "it starts more than one driver"),
        ("", "driver.load('three-zones')", "loads a scenario"),
        ("", "create_and_delete(driver); driver.reset()", "it resets the driver"),
        ("", "create_and_delete(driver); driver.reset('journal')", "must not reset the driver"),
        ("", "driver.fail('CreateVolume', exit=7); create_and_delete(driver)", "with code 7"),
        ("", "driver.stop(); assert not driver.socket.exists()", "even if the test stopped it"),
        ("", "pass", "made no call that the selected faults apply to"),
        ("--scenario three-zones", "pass", "--scenario does not apply, because the command starts"),
        ("--test other", "pass", '--test: unknown test "other"'),
    ],
)
def test_error_says_why_a_program_cannot_be_explored(explore, options, statement, error):
    result = explore(f"{options} --", f"with start() as driver: {statement}", PROGRAM)

    assert result.exit_code == 2
    assert error in result.stderr


@pytest.mark.extended
def test_command_that_calls_csi_endpoint_can_still_start_other_drivers(explore):
    program = """
    import os
    from types import SimpleNamespace
    from mockdriver.testing import CsiStubs

    with start() as other:
        other.restart()
        create_and_delete(other, "abcd")
    create_and_delete(SimpleNamespace(csi=CsiStubs(os.environ["CSI_ENDPOINT"], dict)))
    """

    result = explore("--only CreateVolume:1:lost --", program, PROGRAM)

    assert (result.exit_code, result.stdout) == (0, "2 runs: 2 passed\n"), result.stderr


@pytest.mark.extended
def test_unittest_tests_are_explored_and_one_bug_is_printed_once(explore):
    tests = """
    import unittest

    class Tests(unittest.TestCase):
        def test_a(self):
            with start() as driver:
                create_and_delete(driver, "ab")

        test_b = test_a
    """
    command = ["env", "-u", "PYTEST_CURRENT_TEST", sys.executable, "-m", "unittest", "test_co"]

    output = explore("--only CreateVolume:1:lost --", tests, command).stdout

    assert output.count("  leak: ") == 1
    assert "FINDING: CreateVolume:1:lost, as in test_co.Tests.test_a\n" in output
    assert output.endswith("=== 2 tests\n4 runs: 2 passed, 2 findings\n")
    assert explore("--only CreateVolume:1:lost --write-known k --", tests, command).exit_code == 0
    assert explore("--only CreateVolume:1:lost --known k --", tests, command).exit_code == 0


@pytest.mark.extended
def test_driver_that_does_not_start_in_time_does_not_stop_the_other_tests(explore):
    tests = """
    import os

    def test_a():
        start(start_timeout_seconds=0.001 if os.path.exists("discovered") else 60).stop()
        open("discovered", "w").close()

    def test_b(mockdriver):
        create_and_delete(mockdriver)
    """

    result = explore("--only CreateVolume:1:lost --", tests)

    assert result.stdout == "=== test_co.py::test_b\n2 runs: 2 passed\n"
    assert "test_a: mockdriver serve was not ready within 0.001 s" in result.stderr


def test_fixture_starts_its_own_driver_if_explore_was_killed(monkeypatch):
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as stale:
        stale.bind(f"{directory}/s")
        monkeypatch.setenv("MOCKDRIVER_RUN_SOCKET", f"{directory}/s")

        with testing.start() as driver:
            assert driver.csi.identity.Probe().ready.value


def test_output_of_a_failed_command_keeps_its_columns(run_explore):
    result = run_explore("", r"""sh -c 'printf "FAIL\tpackage"; exit 1'""")

    assert "FAIL    package" in result.stderr


def test_each_run_has_its_own_godebug_setting_so_that_go_cannot_use_a_cached_result(
    run_explore, monkeypatch, tmp_path
):
    monkeypatch.setenv("GODEBUG", "http2client=0")

    run_explore("--only CreateVolume:1:lost --check 'echo $GODEBUG >>values'")

    first, second = (tmp_path / "values").read_text().split()
    assert first != second
    assert first.startswith("http2client=0,")


@pytest.mark.parametrize("line", [b"\n", b"[]\n", b'{"test": 1}\n', b"\xff\n"])
def test_invalid_request_gets_an_error_response(line):
    with DriverRequests() as requests, socket.socket(socket.AF_UNIX) as connection:
        connection.connect(requests.variables["MOCKDRIVER_RUN_SOCKET"])
        connection.sendall(line)

        requests.poll()

        assert json.loads(connection.recv(4096))["error"].startswith("invalid request")
        assert requests.tests == {}

"""Where warnings appear, which faults count as never fired, and the ways to enable strict mode."""

import subprocess
import sys

import pytest

from mockdriver.testing import CallsNotAsExpected, StrictModeError, start
from tests.cli.ctl.runner import ctl
from tests.faults.calls import engine, fault, publish
from tests.requests import create

pytestmark = pytest.mark.usefixtures("forked_drivers")

PROJECT = """
    import pytest

    def test_misspelled(mockdriver):
        mockdriver.calls(node_id="worker-1").expect(never=True)

    def test_unfired(mockdriver):
        mockdriver.fail("Probe", code="ABORTED").remove()

    def test_clean(mockdriver):
        mockdriver.fail("Probe", delay="1ms")
        mockdriver.csi.identity.Probe()

    @pytest.mark.mockdriver(strict=False)
    def test_tolerant(mockdriver):
        mockdriver.hold("NodeGetInfo")

    def test_skipped(mockdriver):
        mockdriver.hold("CreateVolume")
        pytest.skip()
"""


@pytest.fixture(autouse=True)
def _disable_slow_plugins(monkeypatch):
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p no:cacheprovider -p no:hypothesispytest")


@pytest.mark.extended
def test_pytest_summary_lists_warnings_under_xdist(pytester):
    pytester.makepyfile(PROJECT)

    result = pytester.runpytest("-n1", "-Werror")

    result.assert_outcomes(passed=4, skipped=1, warnings=0)
    result.stdout.fnmatch_lines(
        [
            "*= mockdriver warnings =*",
            "*::test_misspelled: filter.node_id: *i-worker-1*",
            "*::test_tolerant: fault * on NodeGetInfo never fired*",
            "*::test_unfired: fault * on Probe never fired*",
            "*= 4 passed*",
        ],
        consecutive=True,
    )


@pytest.mark.parametrize("setting", ["option", "ini", "marker", "variable"])
def test_strict_mode_fails_tests_with_warnings(pytester, monkeypatch, setting):
    marker = "    pytestmark = pytest.mark.mockdriver(strict=True)" if setting == "marker" else ""
    pytester.makepyfile(PROJECT + marker)
    if setting == "variable":
        monkeypatch.setenv("MOCKDRIVER_STRICT", "1")
    options = {"option": ["--mockdriver-strict"], "ini": ["-o", "mockdriver_strict=true"]}

    result = pytester.runpytest("-rfE", *options.get(setting, ()))

    result.assert_outcomes(passed=3, failed=1, errors=1, skipped=1)
    result.stdout.fnmatch_lines(["FAILED *test_misspelled*", "ERROR *test_unfired*"])


def test_warnings_outside_pytest_are_printed_once_to_stderr():
    program = (
        "from mockdriver.testing import start\n"
        "with start() as driver:\n"
        "    driver.fail('Probe', code='ABORTED')\n"
        "    driver.calls(node_id=''), driver.calls(node_id='')\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )

    assert done.stderr.splitlines() == [
        "mockdriver: warning: node_id is blank, so the condition is ignored",
        'mockdriver: warning: fault "fault-1" on Probe never fired: no call reached and matched it',
    ]


def test_strict_driver_stops_and_raises_for_an_unfired_fault_added_before_a_restart():
    driver = start(strict=True)
    driver.fail("Probe", code="ABORTED")
    driver.restart()

    with pytest.raises(StrictModeError, match="never fired"), driver:
        assert driver.is_running

    assert not driver.is_running


def test_unfired_faults_are_tracked_across_load_and_restore():
    faults = engine(fault("old-scenario", code="ABORTED"))
    faults.load([fault("fires", code="ABORTED", times=1)])
    initial = faults.snapshot()
    faults.create(fault("disabled", code="ABORTED", enabled=False))
    faults.create(fault("skips", code="ABORTED", calls="9"))
    faults.choose(publish())
    faults.choose(publish())
    faults.restore(initial)

    [(*_, warning)] = faults.check_unfired(forget=True)
    assert '"skips"' in warning
    assert "excluded every matching call" in warning
    [(*_, warning)] = faults.check_unfired()
    assert '"fires"' in warning
    assert faults.check_unfired(added_only=True) == []


def test_ctl_warns_about_ignored_fault_fields_and_unfired_faults(mockdriver):
    def run(command):
        return ctl("--endpoint", mockdriver.endpoint, *command.split())

    assert run("fail Probe code=ABORTED acted=3 node_id=").stderr.splitlines() == [
        "warning: node_id is blank, so the condition is ignored",
        "warning: acted is output only and was ignored",
    ]
    assert "never fired" in run("faults --check").stderr
    assert run("--strict faults --check").exit_code == 1
    assert "acted" not in run("fail --help").stdout


def test_ctl_call_help_describes_the_rpc():
    text = ctl("call", "ExpectNoLeaks", "--help").stdout

    assert "Reports the volumes" in text
    assert "timeout=STRING" in text
    assert "How long to wait" in text
    assert "  slots=" not in ctl("call", "--help", "AddInstance").stdout


def test_staged_volume_is_listed_as_a_mount_and_reported_as_a_leak(mockdriver, tmp_path):
    def run(*command):
        return ctl("--endpoint", mockdriver.endpoint, *command)

    request = create("pvc-1")
    fields = {
        "volume_id": mockdriver.csi.controller.CreateVolume(request).volume.volume_id,
        "volume_capability": request.volume_capabilities[0],
    }
    [mark] = run("mark").lines
    published = mockdriver.csi.controller.ControllerPublishVolume(node_id="i-worker-1", **fields)
    mockdriver.csi.node.NodeStageVolume(
        staging_target_path=str(tmp_path), publish_context=published.publish_context, **fields
    )

    assert run("mounts").lines[1].split() == [
        "i-worker-1",
        fields["volume_id"],
        "staged",
        str(tmp_path),
    ]
    leaks = run("leaks", f"after={mark}")
    assert (leaks.exit_code, len(leaks.lines)) == (1, 2)
    with pytest.raises(CallsNotAsExpected, match="CreateVolume"):
        mockdriver.expect_no_leaks()
    mockdriver.expect_no_leaks(after=int(mark), ignore=["attachment", "mount"])


def test_dashboard_url_requires_the_dashboard_option(mockdriver):
    with start(dashboard=True) as driver:
        assert driver.dashboard_url.startswith("http://127.0.0.1:")
    with pytest.raises(LookupError, match="dashboard=True"):
        assert mockdriver.dashboard_url

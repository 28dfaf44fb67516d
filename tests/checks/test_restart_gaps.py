"""After a restart, each verdict is either right or warns that its evidence is incomplete."""

import operator
import shutil
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from mockdriver.cli.ctl import ctl
from mockdriver.client import StrictModeError
from mockdriver.client.partial_results import CountSinceRestart
from mockdriver.state.evidence import keep_evidence_in_directory
from mockdriver.testing import start
from tests.checks.orchestrator import SCENARIO, Orchestrator, RestartingOrchestrator
from tests.control.small_server import SmallServer
from tests.requests import CAPABILITY, create
from tests.seeds import seeds

pytestmark = pytest.mark.usefixtures("forked_drivers")

RPCS = ("Probe", "CreateVolume", "ListVolumes", "DeleteVolume")


class StatelessOrchestrator(Orchestrator):
    """Restarts its server as a fixture without a state file does."""

    def __init__(self, directory):
        super().__init__()
        self._directory, self._restarts = directory, -1
        self.kill_and_restart()

    def kill_and_restart(self):
        self._restarts += 1
        self.control_server = SmallServer(SCENARIO)
        state = self.control_server.server.state
        state.journal.skip_earlier_processes(self._restarts)
        keep_evidence_in_directory(state, self._directory)
        self.driver = state.driver


def call(co, rpc, number):
    """Make a call. CreateVolume leaks a volume, and ListVolumes breaks a rule."""
    fields = {
        "CreateVolume": {"name": f"v{number}", "volume_capabilities": [CAPABILITY]},
        "ListVolumes": {"max_entries": -1},
        "DeleteVolume": {"volume_id": "unknown"},
    }
    co.send(rpc, **fields.get(rpc, {}))


@pytest.mark.parametrize("has_state", [True, False])
@pytest.mark.parametrize("seed", seeds(10))
def test_verdict_warns_exactly_if_a_lost_call_could_change_it(tmp_path, seed, has_state):
    co = RestartingOrchestrator(tmp_path / "db") if has_state else StatelessOrchestrator(tmp_path)
    random, lost, retained = Random(seed), [], []
    for number in range(30):
        action = random.choice([*RPCS, "restart", "restart", "clear"])
        if action == "restart":
            co.kill_and_restart()
            lost, retained = lost + retained, []
        elif action == "clear":
            co.control("Journal.ClearCalls")
            lost, retained = [], []
        else:
            call(co, action, number)
            retained.append(action)

        judged = retained + lost if has_state else retained
        rules, leaks = co.control("Journal.VerifyRules"), co.check()
        assert rules.met == ("ListVolumes" not in judged)
        matters = "ListVolumes" in lost or ("CreateVolume" in lost and not rules.met)
        assert bool(rules.restart_gap) == (matters and not has_state)
        tolerant = co.control("Journal.VerifyRules", ignore=["field-value", "unchanged-retry"])
        assert not tolerant.restart_gap
        failures = co.control("Journal.CountCalls", filter={"code": "!OK"})
        assert bool(failures.restart_gap) == ("ListVolumes" in lost)
        assert leaks.met == ("CreateVolume" not in judged)
        assert bool(leaks.restart_gap) == ("CreateVolume" in lost and not has_state)
        assert bool(co.control("Diagnostics.GetTimeline").restart_gap) == bool(lost)
        for rpc in RPCS:
            selected = {"filter": {"rpc": rpc}}
            never = co.control("Journal.ExpectCalls", never=True, **selected)
            assert never.met == (rpc not in retained)
            assert bool(never.restart_gap) == (rpc in lost and never.met)
            for response in (
                co.control("Journal.CountCalls", **selected),
                co.control("Journal.ListCalls", **selected),
            ):
                assert bool(response.restart_gap) == (rpc in lost)
                assert list(response.warnings) == [response.restart_gap] * (rpc in lost)
            once = co.control("Journal.ExpectCalls", at_least=1, **selected)
            assert not (once.met and once.warnings)

        mark = co.control("Journal.CountCalls")
        after = {"after": mark.last_sequence}
        assert not mark.warnings
        assert not co.control("Journal.ExpectCalls", filter=after, never=True).warnings
        assert not co.control("Diagnostics.GetTimeline", **after).warnings
        assert not co.check(**after).restart_gap


def test_first_finding_of_each_name_survives_several_restarts(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    for _ in range(2):
        co.send("ListVolumes", max_entries=-1)
    co.send("DeleteVolume", volume_id="old")
    for _ in range(50):
        co.send("ControllerGetNodeInfo", node_id="late")
    before = co.control("Journal.VerifyRules", enable=["no-backoff"])

    for _ in range(3):
        co.kill_and_restart()
        after = co.control("Journal.VerifyRules", enable=["no-backoff"])
        assert after.problem == before.problem.removesuffix(" (1 more)")
        assert set(after.reported_warnings) == {"delete-in-use", "no-backoff"}
        assert len(after.warnings) == 2
    assert co.control("Journal.VerifyRules", ignore=["field-value", "unchanged-retry"]).met


@pytest.mark.parametrize(("is_retried", "expected"), [(False, {"lost-expansion"}), (True, set())])
def test_finding_that_can_be_withdrawn_survives_a_restart_unless_it_was(
    tmp_path, is_retried, expected
):
    co = RestartingOrchestrator(tmp_path / "db")
    fault = {"rpc": "ControllerExpandVolume", "when": "after", "code": "UNAVAILABLE", "times": 1}
    co.control("Faults.CreateFault", fault=fault)
    expansion = {"volume_id": "old", "capacity_range": {"required_bytes": 2**40}}
    co.send("ControllerExpandVolume", **expansion)
    use = {
        "volume_id": "old",
        "volume_capability": CAPABILITY,
        "staging_target_path": f"{tmp_path}",
    }
    co.send("NodeStageVolume", **use)
    co.send("NodePublishVolume", target_path=f"{tmp_path}/pod", **use)
    co.send("NodeUnpublishVolume", volume_id="old", target_path=f"{tmp_path}/pod")
    if is_retried:
        co.send("ControllerExpandVolume", **expansion)

    co.kill_and_restart()

    verdict = co.control("Journal.VerifyRules", enable=["lost-expansion"])
    assert set(verdict.reported_warnings) - {"node-expansion"} == expected


@pytest.mark.parametrize(("release", "has_origins"), [("cef37169", False), ("6f0ac37b", True)])
def test_state_file_of_an_earlier_release_has_a_gap_until_the_journal_is_cleared(
    tmp_path, release, has_origins
):
    source = Path(__file__).parents[1] / "compat" / release / "state.db"
    co = RestartingOrchestrator(Path(shutil.copyfile(source, tmp_path / "db")))
    co.kill_and_restart()

    assert "does not cover its earlier calls" in co.control("Journal.VerifyRules").restart_gap
    assert bool(co.check().restart_gap) != has_origins

    co.control("Journal.ClearCalls")
    co.kill_and_restart()
    assert not co.control("Journal.VerifyRules").restart_gap


@pytest.mark.slow
def test_strict_fixture_fails_only_on_what_a_restart_leaves_in_doubt():
    with start(strict=True) as driver:
        driver.csi.controller.CreateVolume(create("leaked"))
        driver.csi.identity.Probe()
        driver.kill()
        driver.restart()
        driver.csi.identity.Probe()
        probes = driver.calls("Probe")

        driver.verify_rules()
        assert probes
        assert probes.count >= 1
        assert "Probe" in driver.calls()
        assert probes.last().code == "OK"
        probes.expect(at_least=1)
        driver.calls("Probe", after=driver.mark()).expect(never=True)
        for verdict in (
            driver.expect_no_leaks,
            driver.timeline,
            probes.list,
            lambda: probes.count == 1,
            lambda: probes.expect(exactly=1),
            lambda: bool(driver.calls("CreateVolume")),
        ):
            with pytest.raises(StrictModeError, match="the server restarted"):
                verdict()


@pytest.mark.parametrize("has_state", [True, False])
def test_only_faults_that_fired_in_no_process_are_reported(tmp_path, has_state):
    co = RestartingOrchestrator(tmp_path / "db") if has_state else StatelessOrchestrator(tmp_path)
    for name, rpc in ("used", "Probe"), ("unused", "DeleteVolume"):
        co.control("Faults.CreateFault", fault={"name": name, "rpc": rpc, "code": "INTERNAL"})
    co.send("Probe")
    for _ in range(2):
        co.kill_and_restart()

    assert [item.name for item in co.control("Faults.CheckFaults", forget=True).unfired] == [
        "unused"
    ]
    co.kill_and_restart()
    assert not co.control("Faults.CheckFaults").warnings


def test_ctl_timeline_tells_a_node_from_a_volume_after_a_restart():
    def timeline(name):
        command = [sys.executable, "-m", "mockdriver", "ctl", "--endpoint", driver.endpoint]
        result = subprocess.run(
            [*command, "timeline", name], check=False, capture_output=True, text=True
        )
        return result.stdout + result.stderr

    cloud = {"instances": [{"id": "n1", "published": ["v1"]}]}
    with start({"scenario": "s", "cloud": cloud}) as driver:
        driver.csi.controller.ControllerUnpublishVolume(volume_id="v1", node_id="n1")
        driver.restart()

        node, volume = timeline("n1"), timeline("v1")

    assert "timeline of node n1" in node
    assert "timeline of volume v1" in volume
    assert "restart" in node
    assert "unknown" not in node + volume


@pytest.mark.parametrize("name", ["lt", "le", "eq", "ne", "gt", "ge", "add", "sub"])
def test_count_warns_exactly_if_a_higher_one_would_change_the_result(name):
    apply, count, warnings = getattr(operator, name), CountSinceRestart(2), []
    count.warn = lambda: warnings.append("restart")
    for bound in range(5):
        warnings.clear()
        assert apply(count, bound) == apply(2, bound)
        assert bool(warnings) == any(apply(n, bound) != apply(2, bound) for n in range(3, 9))


@pytest.mark.slow
@pytest.mark.parametrize("has_state", [True, False])
def test_fault_that_never_fired_is_reported_after_the_last_crash(tmp_path, has_state):
    scenario = {"scenario": "s", "faults": [{"name": "listed", "rpc": "Probe", "code": "INTERNAL"}]}
    options = ["--state", str(tmp_path / "db")] if has_state else []
    driver = start(scenario, strict=True, serve_options=options)
    driver.fail("DeleteVolume", name="added", code="INTERNAL")
    driver.kill()
    with pytest.raises(StrictModeError) as raised:
        driver.stop()
    assert str(raised.value).count("never fired") == 2


@pytest.mark.slow
def test_ctl_verify_says_that_it_covers_the_calls_before_a_restart():
    with start() as driver:
        driver.csi.identity.Probe()
        driver.restart()
        driver.csi.identity.Probe()
        result = CliRunner().invoke(ctl, ["--endpoint", driver.endpoint, "verify"])
    assert result.output == "no spec violations before the restart, or in 1 call since\n"

"""With a state file, ExpectNoLeaks covers the calls that earlier processes served."""

import shutil
import signal
from pathlib import Path

import pytest

from mockdriver.checks import origins
from mockdriver.client import ControlClient
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.journal.journal import RESTART_STRIDE
from mockdriver.state.state_file import StateFile
from tests.checks.orchestrator import SCENARIO, RestartingOrchestrator
from tests.driver.small_driver import assert_ok
from tests.requests import CAPABILITY, create
from tests.serving import serving

RELEASES = [
    Path(__file__).parents[1] / "compat" / release / "state.db"
    for release in ("fe80cd3", "fbde1f3", "cef37169")
]
"""The state files of the releases that did not record the origins of resources."""


@pytest.fixture
def co(tmp_path):
    return RestartingOrchestrator(tmp_path / "state.db")


def test_every_kind_of_leak_survives_several_restarts(co, tmp_path):
    id = co.create_everything(tmp_path)
    before = co.check()
    assert before.count == 7

    for size_gib in 20, 30, 40:
        co.control("ChangeDisk", id=id, size_gib=size_gib)
        co.control("State.RestartDriver")
        co.kill_and_restart()
        assert co.check() == before


def test_mount_of_a_deleted_volume_is_still_a_leak_after_a_restart(co, tmp_path):
    co.control("RemoveDisk", id=co.create_everything(tmp_path), force=True)
    before = co.leaks()
    co.kill_and_restart()

    assert ("mount", 4, "NodePublishVolume") in before
    assert co.leaks() == before


def test_cleanup_passes_without_a_warning_after_a_restart(co):
    id = co.create_volume().response.volume.volume_id
    co.kill_and_restart()
    co.send("DeleteVolume", volume_id=id)
    co.kill_and_restart()

    assert (co.check().met, co.check().warnings) == (True, [])


def test_restart_alone_is_no_evidence(co):
    for _ in range(2):
        co.kill_and_restart()
        co.control("AddDisk", id=f"disk-{co.state.journal.sequence}")

    assert co.check().warnings == ["no calls were checked for leaks"]


def test_marks_from_before_and_after_a_restart_select_later_calls(co):
    marks = []
    for name in "abc":
        marks.append(co.control("Journal.CountCalls").last_sequence)
        co.create_volume(name)
        co.kill_and_restart()

    for mark, names in zip(marks, ["abc", "bc", "c"], strict=True):
        result = co.check(after=mark)
        assert [leak.name for leak in result.leaks] == list(names)
        assert "cannot be ruled out" not in result.problem


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        ("Journal.ClearCalls", {}),
        ("State.Reset", {}),
        ("State.Reset", {"parts": ["journal"]}),
        ("State.RestoreSnapshot", {"name": "s"}),
        ("State.LoadScenario", {"yaml": SCENARIO}),
    ],
)
def test_clearing_the_journal_is_permanent(co, rpc, fields):
    co.create_volume("a"), co.create_volume("b")
    co.kill_and_restart()
    co.control("State.SaveSnapshot", name="s")
    co.control(rpc, **fields)
    co.kill_and_restart()

    assert (co.check().met, co.check().warnings) == (True, ["no calls were checked for leaks"])
    assert "cannot be ruled out" in co.check(after=1).problem
    co.create_volume("c")
    co.kill_and_restart()
    assert [leak.name for leak in co.check().leaks] == ["c"]


def test_cloud_reset_leaves_the_check_inconclusive_after_a_restart(co):
    co.create_volume()
    co.control("State.Reset", parts=["cloud"])
    co.kill_and_restart()

    assert "the cloud was replaced while a resource from call 1" in co.check().problem


def test_clear_that_cannot_be_stored_changes_nothing(co):
    co.create_volume()
    co.control_server.state.close()

    with pytest.raises(ChangeNotKept):
        co.state.journal.clear()
    assert co.leaks() == [("volume", 1, "CreateVolume")]


def test_unreturned_id_stays_unacknowledged_until_a_retry_succeeds(co):
    co.fail_after("CreateVolume")
    co.create_volume()
    for acknowledged in False, False, True:
        if acknowledged:
            assert_ok(co.create_volume())
        co.kill_and_restart()
        assert [(leak.sequence, leak.acknowledged) for leak in co.check().leaks] == [
            (1, acknowledged)
        ]


def test_call_that_is_held_during_a_clear_and_a_kill_leaves_an_unacknowledged_leak(tmp_path):
    scenario = """{scenario: s, cloud: {instances: [{id: n}]},
        faults: [{rpc: CreateVolume, when: after, hold: gate, request: {name: held}}]}"""
    options = "--state", tmp_path / "state.db"
    with (
        serving(*options, scenario=scenario) as server,
        server.connect() as csi,
        ControlClient(server.path) as control,
    ):
        csi.controller.CreateVolume(create("cleared"))
        call = csi.controller.CreateVolume.future(create("held"))
        control.faults.WaitForHeld(barrier="gate")
        control.journal.ClearCalls()
        csi.controller.CreateVolume(create("returned"))
        server.send(signal.SIGKILL)
        assert call.exception() is not None
        server.exit_code()

    with serving(*options) as server, ControlClient(server.path) as control:
        leaks = control.journal.ExpectNoLeaks().leaks

    assert [(leak.name, leak.acknowledged) for leak in leaks] == [
        ("held", False),
        ("returned", True),
    ]


def test_sequence_numbers_are_not_reused_after_a_long_run(co):
    co.state.journal.sequence = 2 * RESTART_STRIDE
    co.send("ListVolumes")
    co.control("Journal.ClearCalls")
    co.kill_and_restart()
    co.create_volume()

    assert co.leaks() == [("volume", 3 * RESTART_STRIDE + 1, "CreateVolume")]


def test_publish_cycle_writes_once_for_each_call(co, monkeypatch):
    def cycle():
        volume = {"volume_id": co.create_volume().response.volume.volume_id}
        co.send("ControllerPublishVolume", node_id="i-1", volume_capability=CAPABILITY, **volume)
        co.send("ControllerUnpublishVolume", **volume)
        assert_ok(co.send("DeleteVolume", **volume))

    cycle()  # The first call of each RPC also updates the journal's summary.
    writes, write = [], StateFile.write
    monkeypatch.setattr(StateFile, "write", lambda *args: writes.append(write(*args)))
    cycle()

    assert len(writes) == 4


def test_records_of_unacknowledged_calls_do_not_accumulate(tmp_path, monkeypatch):
    monkeypatch.setattr(origins, "_MIN_RECORDS_TO_PRUNE", 4)
    co = RestartingOrchestrator(tmp_path / "state.db")
    for _ in range(20):
        co.fail_after("CreateVolume")
        co.create_volume()
        co.control("RemoveDisk", id=co.check().leaks[0].id)
    co.kill_and_restart()

    assert len(co.checks.origins._marked) <= 4


@pytest.mark.parametrize("file", RELEASES, ids=lambda file: file.parent.name)
def test_resources_in_the_state_file_of_a_release_are_not_leaks(tmp_path, file):
    co = RestartingOrchestrator(Path(shutil.copy(file, tmp_path)))
    co.kill_and_restart()

    assert co.check().met
    assert "cannot be ruled out" in co.check(after=-1).problem

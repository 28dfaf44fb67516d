"""A call whose client has given up never overwrites a later call, and retries converge.

Each race runs in one thread: the later call runs inside a method that the abandoned call passes.
"""

from contextlib import ExitStack
from unittest.mock import Mock

import pytest

from mockdriver.cloud import API_NAMES
from mockdriver.driver import interrupted_calls
from mockdriver.driver.in_flight import InFlight
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import ImpatientPeer, Peer, assert_ok, capability, request_class

LIFECYCLE = [
    *("ControllerPublishVolume", "NodeStageVolume", "NodePublishVolume"),
    *("NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume"),
]
RESOURCES = {"Volume": "volume", "Snapshot": "snapshot", "VolumeGroupSnapshot": "group_snapshot"}


class Orchestrator(ScenarioDriver):
    def __init__(self, directory, **cloud):
        super().__init__(instances=[{"id": "i-1"}], disks=[{"id": "vol"}], **cloud)
        (directory / "staging").mkdir()
        self.fields = {
            "name": "new",
            "node_id": "i-1",
            "volume_id": "vol",
            "source_volume_id": "vol",
            "source_volume_ids": ["vol"],
            "volume_capability": capability(),
            "volume_capabilities": [capability()],
            "mutable_parameters": {"iops": "1"},
            "staging_target_path": str(directory / "staging"),
            "target_path": str(directory / "target"),
        }

    def send(self, rpc, peer=None, **fields):
        known = request_class(rpc).DESCRIPTOR.fields_by_name
        fields = {key: value for key, value in (self.fields | fields).items() if key in known}
        return self.call(rpc, request_class(rpc)(**fields), peer or Peer())

    def create_resource(self, kind):
        field = RESOURCES[kind]
        resource = getattr(assert_ok(self.send(f"Create{kind}")), field)
        self.fields[f"{field}_id"] = getattr(resource, f"{field}_id")
        members = getattr(resource, "snapshots", ())
        self.fields["snapshot_ids"] = [member.snapshot_id for member in members]

    def overtake(self, rpc, owner, method, later, **fields):
        """Abandon `rpc` just before it calls a method, and return the result of `later` there."""
        peer, results = Peer(), []
        peer.time_remaining = lambda: 60

        def stalled(*args, **kwargs):
            patch.undo()
            peer.hang_up()
            results.append(self.send(later, **fields))
            return getattr(owner, method)(*args, **kwargs)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(owner, method, stalled)
            self.send(rpc, peer)
        return results[0]

    def assert_blameless(self):
        calls = self.control("Journal.ListCalls").calls
        assert [text for call in calls for text in (*call.notes, *call.warnings)] == []
        assert self.control("Journal.ExpectNoLeaks").met


@pytest.fixture
def co(tmp_path):
    return Orchestrator(tmp_path)


@pytest.mark.parametrize("stall", ["received", "holding", "starting", "succeeded"])
@pytest.mark.parametrize("step", range(len(LIFECYCLE)), ids=LIFECYCLE)
def test_abandoned_step_has_no_effect_after_its_opposite(co, step, stall):
    opposite = len(LIFECYCLE) - 1 - step
    for rpc in LIFECYCLE[:step]:
        assert_ok(co.send(rpc))

    owner = InFlight if stall == "holding" else co.checks
    result = co.overtake(LIFECYCLE[step], owner, stall, LIFECYCLE[opposite])
    assert_ok(co.send(LIFECYCLE[opposite]) if result.code == "ABORTED" else result)

    if LIFECYCLE[opposite] == "NodePublishVolume":
        assert len(co.control("State.ListMounts").mounts) == 2
    for rpc in LIFECYCLE[opposite + 1 :]:
        assert_ok(co.send(rpc))
    assert_ok(co.delete("vol"))
    co.assert_blameless()


def test_abandoned_call_is_not_judged_by_later_calls(co):
    co.send("ControllerPublishVolume")

    assert_ok(co.overtake("NodeStageVolume", co.checks, "received", "ControllerUnpublishVolume"))

    co.assert_blameless()


def test_co_may_retry_after_an_error_that_it_never_received(co):
    co.control("AddInstanceType", instance_type={"name": "small", "slots": 1})
    co.control("ChangeInstance", id="i-1", type="small")
    co.control("FillInstance", id="i-1")
    co.overtake("ControllerPublishVolume", co.checks, "starting", "Probe")

    assert co.send("ControllerPublishVolume").code == "RESOURCE_EXHAUSTED"

    co.assert_blameless()


def test_abandoned_call_does_not_count_as_concurrent_with_its_retry(co, monkeypatch):
    abandoned, attach = Peer(), co.driver.client.attach
    abandoned.time_remaining = lambda: 60
    abandoned.hang_up()

    def attach_after_the_late_call(*args, **kwargs):
        assert co.send("ControllerPublishVolume", abandoned).code == "ABORTED"
        return attach(*args, **kwargs)

    monkeypatch.setattr(co.driver.client, "attach", attach_after_the_late_call)
    assert_ok(co.send("ControllerPublishVolume"))

    assert not co.control("Journal.VerifyRules", enable=["concurrent-calls"]).warnings


def test_abandoned_modification_keeps_the_later_value(co):
    rpc = "ControllerModifyVolume"

    assert_ok(co.overtake(rpc, InFlight, "holding", rpc, mutable_parameters={"iops": "2"}))

    assert co.control("GetDisk", id="vol").tags == {"csi-mutable-parameter/iops": "2"}


@pytest.mark.parametrize("kind", RESOURCES)
def test_abandoned_repeat_does_not_create_a_deleted_resource_again(co, kind):
    co.create_resource(kind)

    assert_ok(co.overtake(f"Create{kind}", co.checks, "starting", f"Delete{kind}"))

    co.assert_blameless()


@pytest.mark.parametrize("kind", RESOURCES)
def test_abandoned_delete_spares_what_a_later_create_returned(co, kind):
    co.create_resource(kind)

    created = assert_ok(co.overtake(f"Delete{kind}", co.checks, "starting", f"Create{kind}"))

    assert assert_ok(co.send(f"Create{kind}")) == created


@pytest.mark.parametrize("kind", RESOURCES)
def test_create_does_not_return_what_the_cloud_is_deleting(co, kind):
    co.create_resource(kind)

    result = co.overtake(f"Delete{kind}", co.driver.cloud.api, "once", f"Create{kind}")

    assert result.code == "ABORTED"
    co.assert_blameless()


def test_create_does_not_return_a_volume_whose_deletion_ends_during_the_lookup(co, monkeypatch):
    co.create_resource("Volume")
    deletion, find_disks = ExitStack(), co.driver.client.find_disks
    deletion.enter_context(co.driver.deleting([co.fields["volume_id"]], Mock()))

    def find_and_end_the_deletion(*args):
        with deletion:
            return find_disks(*args)

    monkeypatch.setattr(co.driver.client, "find_disks", find_and_end_the_deletion)

    assert co.send("CreateVolume").code == "ABORTED"


@pytest.mark.parametrize("serial", [False, True])
def test_retries_finish_a_transition_that_nobody_polls(tmp_path, serial):
    transitions = dict.fromkeys(["attach", "detach"], "after 3 reads")
    co = Orchestrator(tmp_path, transitions=transitions, one_operation_per_instance=serial)
    abandoned, retried = "ControllerPublishVolume", "ControllerUnpublishVolume"
    if not serial:
        co.send(abandoned)
        abandoned, retried = retried, abandoned

    co.send(abandoned, ImpatientPeer())

    assert [co.send(retried).code for _ in range(4)] == ["ABORTED", "ABORTED", "ABORTED", "OK"]


def test_retries_converge_if_every_cloud_call_outlasts_the_deadline(tmp_path):
    co = Orchestrator(tmp_path, api={api: {"delay": "10s"} for api in API_NAMES})

    def retry(rpc, **fields):
        for attempt in range(6):
            peer = ImpatientPeer()
            result = co.send(rpc, peer, **fields)
            if peer.is_active():
                assert attempt > 0, "a new request must wait for the cloud"
                return result.code
            co.control("Clock.AdvanceClock", by="7s")
        return "DEADLINE_EXCEEDED"

    assert retry("ControllerPublishVolume", volume_id="unknown") == "NOT_FOUND"
    creates = [f"Create{kind}" for kind in RESOURCES]
    attaches = ["ControllerPublishVolume", "ControllerUnpublishVolume"] * 2
    for rpc in *creates, "ControllerModifyVolume", *attaches, "DeleteVolume":
        assert retry(rpc) == "OK", rpc


@pytest.mark.parametrize("undo", ["unpublish", "abandoned unpublish", "reset"])
def test_timeout_does_not_shorten_a_later_separate_attach(tmp_path, undo):
    co = Orchestrator(tmp_path, api={"attach": {"delay": "2s"}})
    runtime = co.control_server.runtime
    assert co.send("ControllerPublishVolume", ImpatientPeer()).code == "CANCELLED"
    if undo == "reset":
        co.control("State.Reset", parts=["cloud"])
    elif undo == "abandoned unpublish":
        co.control("SetTransitions", detach="held")
        assert co.send("ControllerUnpublishVolume", ImpatientPeer()).code == "CANCELLED"
        co.control("Release")
    else:
        assert_ok(co.send("ControllerUnpublishVolume"))
    start = runtime.now()

    assert_ok(co.send("ControllerPublishVolume"))

    assert runtime.now() - start == pytest.approx(2)


@pytest.mark.parametrize(("volume", "seconds"), [("vol", 2), ("later", 0)])
def test_only_the_latest_timeouts_are_remembered(tmp_path, monkeypatch, volume, seconds):
    monkeypatch.setattr(interrupted_calls, "MAX_OBJECTS", 1)
    co = Orchestrator(tmp_path, api={"attach": {"delay": "2s"}})
    co.control("AddDisk", id="later")
    for id in ("vol", "later"):
        assert co.publish(id, peer=ImpatientPeer()).code == "CANCELLED"
    co.control("Clock.AdvanceClock", by="2s")

    assert_ok(co.publish(volume))
    assert co.driver.journal.entries()[-1].duration_seconds == pytest.approx(seconds)

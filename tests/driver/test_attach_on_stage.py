"""With `attach_on_stage`, a CO can use volumes without ControllerPublishVolume."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import ImpatientPeer, Peer, capability, request_class


class Kubelet(ScenarioDriver):
    def __init__(self, directory):
        super().__init__(
            {"attach_on_stage": True},
            instance_types={"t": {"slots": 2}},
            instances=[{"id": "i-1", "type": "t"}],
            disks=["a", "b", "c"],
        )
        self.directory = directory
        for id in "abc":
            (directory / id).mkdir()
        for rpc in ("ControllerGetCapabilities", "NodeGetCapabilities"):
            self.send(rpc, "")

    def send(self, rpc, id, peer=None):
        fields = {
            "volume_id": id,
            "staging_target_path": str(self.directory / id),
            "target_path": str(self.directory / f"{id}-target"),
            "volume_capability": capability(),
        }
        kind = request_class(rpc)
        known = {key: fields[key] for key in fields.keys() & kind.DESCRIPTOR.fields_by_name.keys()}
        return self.call(rpc, kind(**known), peer or Peer()).code


@pytest.fixture
def kubelet(tmp_path):
    return Kubelet(tmp_path)


def test_lifecycle_with_retries_and_restarts_breaks_no_rule(kubelet):
    for step in ("NodeStage", "NodePublish", "NodeUnpublish", "NodeUnstage", "Delete"):
        assert [kubelet.send(f"{step}Volume", "a") for _ in range(2)] == ["OK", "OK"]
        kubelet.control("State.RestartDriver")

    rules = kubelet.control("Journal.VerifyRules")
    assert (rules.problem, rules.warnings) == ("", [])
    assert kubelet.control("Journal.ExpectNoLeaks").met


def test_staged_volumes_use_slots_without_lowering_the_limit(kubelet):
    codes = [kubelet.send("NodeStageVolume", id) for id in "abcc"]

    assert codes == ["OK", "OK", "RESOURCE_EXHAUSTED", "RESOURCE_EXHAUSTED"]
    assert kubelet.node_info().max_volumes_per_node == 2
    kubelet.send("NodeUnstageVolume", "a")
    assert kubelet.send("NodeStageVolume", "c") == "OK"
    assert kubelet.listed() == ["b", "c"]
    assert kubelet.control("Journal.VerifyRules").problem == ""


def test_unstage_keeps_an_attachment_of_the_controller(kubelet):
    kubelet.publish("a")

    assert kubelet.send("NodeStageVolume", "a") == kubelet.send("NodeUnstageVolume", "a") == "OK"
    assert kubelet.listed() == ["a"]


def test_failed_stage_frees_its_slot(kubelet):
    (kubelet.directory / "a").rmdir()

    assert kubelet.send("NodeStageVolume", "a") == "FAILED_PRECONDITION"
    assert kubelet.listed() == []


@pytest.mark.parametrize(("rpc", "left"), [("NodeStageVolume", ["a"]), ("NodeUnstageVolume", [])])
def test_timed_out_stage_can_be_retried_or_undone(kubelet, rpc, left):
    kubelet.control("SetTransitions", attach="5s")
    assert kubelet.send("NodeStageVolume", "a", ImpatientPeer()) == "CANCELLED"

    assert kubelet.send(rpc, "a") == "OK"
    assert kubelet.listed() == left

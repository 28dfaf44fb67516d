"""With `attach_on_stage`, a CO can use volumes without ControllerPublishVolume."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import ImpatientPeer, Peer, capability, request_class


class Kubelet(ScenarioDriver):
    def __init__(self, directory, **settings):
        super().__init__(
            {"attach_on_stage": True, **settings},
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


def test_stage_and_unstage_leave_a_manual_attachment_as_it_is(kubelet):
    kubelet.control("Attach", instance="i-1", disk="a")

    assert kubelet.send("NodeStageVolume", "a") == kubelet.send("NodeUnstageVolume", "a") == "OK"
    assert kubelet.control("GetAttachment", instance="i-1", disk="a").out_of_band


@pytest.mark.parametrize(
    ("faults", "code", "left"),
    [
        ({"describe_disks": "INTERNAL"}, "INTERNAL", []),
        ({"describe_disks": "UNAVAILABLE"}, "UNAVAILABLE", ["a"]),
        ({"attach": "INTERNAL"}, "INTERNAL", []),
        ({"attach": "INTERNAL", "detach": "INTERNAL"}, "ABORTED", ["a"]),
        ({"attach": "INTERNAL", "detach": "UNAVAILABLE"}, "UNAVAILABLE", ["a"]),
    ],
)
def test_stage_keeps_its_slot_only_after_an_error_that_is_not_final(kubelet, faults, code, left):
    kubelet.control("SetTransitions", attach="5s", detach="5s")
    for api, injected in faults.items():
        fault = {"cloud_api": api, "code": injected, "when": "after", "times": 1}
        kubelet.control("Faults.CreateFault", fault=fault)

    assert kubelet.send("NodeStageVolume", "a") == code
    assert kubelet.listed() == left


def test_failed_repeat_keeps_a_staged_volume_attached(kubelet):
    kubelet.send("NodeStageVolume", "a")
    (kubelet.directory / "a").rmdir()

    assert kubelet.send("NodeStageVolume", "a") == "FAILED_PRECONDITION"
    assert kubelet.listed() == ["a"]


@pytest.mark.parametrize("can_publish", [True, False])
def test_detached_volume_must_be_staged_again(tmp_path, can_publish):
    names = ("PUBLISH_UNPUBLISH_VOLUME", "LIST_VOLUMES_PUBLISHED_NODES", "GET_NODE_INFO")
    capabilities = {
        "controller": dict.fromkeys(names, can_publish),
        "node": {"NODE_INFO_FROM_CONTROLLER": can_publish},
    }
    kubelet = Kubelet(tmp_path, capabilities=capabilities)
    kubelet.send("NodeStageVolume", "a")
    kubelet.control("Detach", instance="i-1", disk="a")

    assert kubelet.send("NodePublishVolume", "a") == "FAILED_PRECONDITION"
    assert kubelet.driver.journal.entries()[-1].message.endswith("call NodeStageVolume again")
    assert kubelet.send("NodeStageVolume", "a") == kubelet.send("NodePublishVolume", "a") == "OK"


@pytest.mark.parametrize("follows_timeout", [False, True])
def test_failed_stage_frees_its_slot(kubelet, follows_timeout):
    if follows_timeout:
        kubelet.control("SetTransitions", attach="held")
        kubelet.send("NodeStageVolume", "a", ImpatientPeer())
        kubelet.control("Release")
    (kubelet.directory / "a").rmdir()

    assert kubelet.send("NodeStageVolume", "a") == "FAILED_PRECONDITION"
    assert kubelet.listed() == []


@pytest.mark.parametrize(("rpc", "left"), [("NodeStageVolume", ["a"]), ("NodeUnstageVolume", [])])
def test_timed_out_stage_can_be_retried_or_undone(kubelet, rpc, left):
    kubelet.control("SetTransitions", attach="5s")
    assert kubelet.send("NodeStageVolume", "a", ImpatientPeer()) == "CANCELLED"

    assert kubelet.send(rpc, "a") == "OK"
    assert kubelet.listed() == left


def test_publish_takes_over_an_attachment_of_the_node(kubelet):
    kubelet.send("NodeStageVolume", "a")
    assert kubelet.publish("a").ok

    kubelet.send("NodeUnstageVolume", "a")

    assert leaks(kubelet) == [("attachment", "ControllerPublishVolume", "a")]


def test_attachment_of_an_abandoned_stage_is_a_leak(kubelet):
    kubelet.control("SetTransitions", attach="5s")

    kubelet.send("NodeStageVolume", "a", ImpatientPeer())

    assert leaks(kubelet) == [("attachment", "NodeStageVolume", "a")]


def test_attachment_of_a_failed_unstage_is_a_leak(kubelet):
    kubelet.send("NodeStageVolume", "a")
    kubelet.control("Faults.CreateFault", fault={"cloud_api": "detach", "code": "INTERNAL"})

    assert kubelet.send("NodeUnstageVolume", "a") == "INTERNAL"
    assert leaks(kubelet) == [("attachment", "NodeStageVolume", "a")]


def leaks(driver):
    return [
        (item.kind, item.rpc, item.id) for item in driver.control("Journal.ExpectNoLeaks").leaks
    ]


@pytest.mark.slow
@pytest.mark.usefixtures("forked_drivers")
def test_verdicts_survive_restarts_with_a_state_file(mockdriver_factory, tmp_path):
    scenario = {"driver": {"attach_on_stage": True}, "cloud": {"instances": {}, "disks": "a"}}
    driver = mockdriver_factory(scenario, serve_options=["--state", tmp_path / "db"], strict=True)
    fields = {"volume_id": "a", "staging_target_path": str(tmp_path)}
    driver.csi.node.NodeStageVolume(**fields, volume_capability=capability())
    driver.restart()
    driver.restart()
    assert [item.kind for item in driver.control.journal.ExpectNoLeaks().leaks] == [
        "attachment",
        "mount",
    ]

    driver.csi.node.NodeUnstageVolume(**fields)
    driver.csi.controller.DeleteVolume(volume_id="a")

    driver.verify_rules()
    driver.expect_no_leaks()


@pytest.mark.parametrize("attach_on_stage", [True, False])
def test_node_that_neither_stages_nor_attaches_needs_no_attachment(tmp_path, attach_on_stage):
    capabilities = {
        "controller": {"PUBLISH_UNPUBLISH_VOLUME": False},
        "node": {"STAGE_UNSTAGE_VOLUME": False},
    }
    kubelet = Kubelet(tmp_path, attach_on_stage=attach_on_stage, capabilities=capabilities)

    assert kubelet.send("NodePublishVolume", "a") == "OK"


def test_stage_succeeds_if_a_publish_overtakes_its_attach(kubelet, monkeypatch):
    api = kubelet.control_server.cloud.api

    def publish_first(*args, **kwargs):
        monkeypatch.undo()
        assert kubelet.publish("a").ok
        return api.attach(*args, **kwargs)

    monkeypatch.setattr(api, "attach", publish_first)

    assert kubelet.send("NodeStageVolume", "a") == kubelet.send("NodeUnstageVolume", "a") == "OK"
    assert kubelet.listed() == ["a"]


def test_stage_is_not_judged_as_an_attach_without_the_setting(tmp_path):
    kubelet = Kubelet(tmp_path, attach_on_stage=False)
    kubelet.control("AddInstance", id="i-2")
    kubelet.publish("a", "i-2")

    assert kubelet.send("NodeStageVolume", "a") == "FAILED_PRECONDITION"
    assert "second-node" not in str(kubelet.control("Journal.VerifyRules"))

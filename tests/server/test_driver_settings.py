"""Driver settings and `verify_rules`, tested through a real server."""

import pytest

from mockdriver.play.player import play
from mockdriver.story.load import loads
from mockdriver.testing import ControlError, CsiError, start

CAPABILITY = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
CLOUD = {"instances": [{"id": "i-1", "published": ["v"]}]}
LONG_ID = "/disks/" + "a" * 900


@pytest.fixture(scope="module")
def server():
    with start() as driver:
        yield driver


def load(server, cloud=CLOUD, **driver):
    server.load({"scenario": "s", "driver": driver, "cloud": cloud})


def attach(server, volume="v"):
    publish = server.csi.controller.ControllerPublishVolume
    publish(volume_id=volume, node_id="i-1", volume_capability=CAPABILITY)


def stage(server, path, volume="v"):
    fields = {
        "volume_id": volume,
        "staging_target_path": str(path),
        "volume_capability": CAPABILITY,
    }
    server.csi.node.NodeStageVolume(**fields)
    return fields


@pytest.mark.usefixtures("forked_drivers")
def test_error_for_a_long_volume_id_names_max_volume_id_bytes(server):
    load(server)
    for attempt in (
        lambda: attach(server, LONG_ID),
        lambda: server.cloud.AddDisk(id=LONG_ID),
    ):
        with pytest.raises((CsiError, ControlError), match=r"driver\.max_volume_id_bytes"):
            attempt()


@pytest.mark.parametrize("cloud", ["disks: [{id: ID}]", "instances: [{id: ID, published: 1}]"])
def test_scenario_with_a_long_volume_id_loads_with_a_notice(cloud):
    scenario = loads(f"scenario: ae3c9b1\ncloud:\n  {cloud.replace('ID', 'a' * 200)}")
    (notice,) = scenario.notices
    assert "exceeds 128 bytes" in str(notice)
    assert "driver.max_volume_id_bytes" in str(notice)


def test_long_volume_id_works_when_max_volume_id_bytes_is_raised(server, tmp_path):
    load(server, max_volume_id_bytes=1024)
    server.cloud.AddDisk(id=LONG_ID)
    attach(server, LONG_ID)
    target = tmp_path / "target"
    server.csi.node.NodePublishVolume(target_path=str(target), **stage(server, tmp_path, LONG_ID))
    assert target.is_dir()
    server.csi.node.NodeUnpublishVolume(volume_id=LONG_ID, target_path=str(target))
    assert not target.exists()
    server.verify_rules()


def test_node_without_credentials_never_calls_the_cloud(server, tmp_path):
    load(server, node_credentials=False, capabilities={"controller": {"EXPAND_VOLUME": False}})
    info = server.csi.node.NodeGetInfo()
    assert (info.max_volumes_per_node, len(info.accessible_topology.segments)) == (0, 2)
    stage(server, tmp_path)
    with pytest.raises(CsiError, match="node_credentials"):
        server.csi.node.NodeExpandVolume(
            volume_id="v", volume_path=str(tmp_path), capacity_range={"required_bytes": 2**40}
        )
    assert sum(api.calls for api in server.cloud.ListApis().apis) == 0


def test_verify_rules_remembers_calls_across_a_driver_restart_but_not_a_reset(server, tmp_path):
    load(server)
    server.fail("ControllerPublishVolume", reply={"publish_context": {"device": "sdb"}})
    attach(server)
    server.control.state.RestartDriver()
    stage(server, tmp_path)
    with pytest.raises(AssertionError, match=r"publish-context: .* 'device' is missing"):
        server.verify_rules()
    server.verify_rules(ignore=["publish-context"])
    with pytest.raises(ControlError, match="did you mean"):
        server.verify_rules(ignore=["publish-contxt"])
    server.reset()
    stage(server, tmp_path)
    server.verify_rules()


def test_verify_rules_step_fails_after_a_co_rule_violation():
    story = """
    scenario: s
    cloud: {instances: [{id: i-1, attached: [v]}]}
    story:
      - verify_rules:
      - unpublish: {node: i-1, volume: v}
      - verify_rules:
    """
    assert [result.passed for result in play(loads(story))] == [True, True, False]

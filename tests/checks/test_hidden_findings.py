"""A tolerance for one circumstance does not hide a finding in another."""

import pytest

from csi_spec import csi_pb2
from tests.driver.scenario_driver import ScenarioDriver
from tests.requests import CAPABILITY


@pytest.mark.parametrize("order", [list, reversed])
def test_limit_holds_for_a_node_that_used_both_flows(order):
    driver = ScenarioDriver(
        instance_types={"t": {"slots": 2}},
        instances=[{"id": "i-1", "type": "t", "zone": "a", "boot_disk": "boot"}],
    )
    for look_up in order([driver.node_info, driver.controller_info]):
        look_up("i-1")
    for _ in range(2):
        driver.publish(driver.new_volume("a"), "i-1")

    [warning] = driver.control("Journal.VerifyRules", enable=["over-limit"]).warnings
    assert warning.endswith("a limit of 1 (2 reported - 1 non-CSI)")


def test_preset_tolerates_a_delete_before_an_unstage_only_if_the_unstage_follows(tmp_path):
    driver = ScenarioDriver(
        text="""
        scenario: s
        driver: {capabilities: {controller: {PUBLISH_UNPUBLISH_VOLUME: false}}}
        cloud: {instances: [{id: i-1}], disks: [{id: v}]}
        faults: [{rpc: NodeStageVolume, code: DEADLINE_EXCEEDED}]
        """
    )
    mount = {"volume_id": "v", "staging_target_path": str(tmp_path)}
    stage = csi_pb2.NodeStageVolumeRequest(volume_capability=CAPABILITY, **mount)
    driver.call("NodeStageVolume", stage)
    driver.call("DeleteVolume", csi_pb2.DeleteVolumeRequest(volume_id="v"))

    for preset in "", "kubernetes":
        verdict = driver.control("Journal.VerifyRules", preset=preset)
        assert verdict.reported_warnings == {"delete-in-use": 1}

    driver.call("NodeUnstageVolume", csi_pb2.NodeUnstageVolumeRequest(**mount))
    assert not driver.control("Journal.VerifyRules", preset="kubernetes").warnings

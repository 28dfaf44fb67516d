"""A tolerance for one circumstance does not hide a finding in another."""

from collections import deque

import pytest

from csi_spec import csi_pb2
from tests.checks.orchestrator import Orchestrator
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


@pytest.mark.parametrize(("capacity", "listed"), [(10, [2, 3, 4]), (2, [3, 4])])
def test_verdict_after_a_mark_lists_each_later_finding_or_warns(capacity, listed):
    co = Orchestrator()
    co.control_server.server.state.journal.latest_findings = deque(maxlen=capacity)
    for number in range(1, 5):
        co.send("ListVolumes", max_entries=-number)

    verdict = co.control("Journal.VerifyRules", after=1)
    assert [item.sequence for item in verdict.occurrences] == listed
    assert verdict.violations == {"field-value": len(listed)}
    assert bool(verdict.warnings) == (capacity == 2)
    assert co.control("Journal.VerifyRules", after=4).met

"""NodeGetInfo with and without the `controller_get_node_info` flag."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import Disk, Instance
from mockdriver.driver.capabilities import NODE_INFO_FROM_CONTROLLER
from mockdriver.driver.context import NodeInfoReply
from mockdriver.driver.node import MISLEADING_LIMIT, MISLEADING_ZONE
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import SmallDriver, assert_ok, capability, topology
from tests.requests import volume_ids_in


def two_disks_out_of_band(
    node_info_reply: NodeInfoReply = NodeInfoReply.OMIT, *, has_capability: bool = True
) -> SmallDriver:
    """Return a driver whose node has 10 slots, 2 of them used by non-CSI disks."""
    region = SmallRegion()
    region.add_instance(slots=10, boot_disk="vol-boot")
    region.operator.attach(region.add_disk("vol-manual"), "i-1")
    switches = {NODE_INFO_FROM_CONTROLLER: has_capability}
    return SmallDriver(region, node_info_reply=node_info_reply, switches=switches)


# ------------------------------------------------------------------------------------ with the flag


def test_node_get_info_with_the_controller_flag_returns_only_the_node_id() -> None:
    driver = two_disks_out_of_band()
    assert driver.node_info(flagged=True) == csi_pb2.NodeGetInfoResponse(node_id="i-1")


def test_node_get_info_with_the_controller_flag_makes_no_cloud_calls() -> None:
    driver = two_disks_out_of_band()
    driver.node_info(flagged=True)
    assert driver.cloud_calls() == {}


def test_node_get_info_in_misleading_mode_returns_a_wrong_limit_and_topology() -> None:
    driver = two_disks_out_of_band(NodeInfoReply.MISLEADING)
    misleading, correct = driver.node_info(flagged=True), driver.controller_info()
    assert misleading.node_id == "i-1"
    assert misleading.max_volumes_per_node == MISLEADING_LIMIT
    assert misleading.max_volumes_per_node != correct.max_volumes_per_node
    assert misleading.accessible_topology == topology(MISLEADING_ZONE)
    assert misleading.accessible_topology != correct.accessible_topology


@pytest.mark.parametrize("reply", NodeInfoReply)
def test_node_info_reply_setting_is_ignored_without_the_controller_flag(
    reply: NodeInfoReply,
) -> None:
    expected = csi_pb2.NodeGetInfoResponse(
        node_id="i-1", max_volumes_per_node=8, accessible_topology=topology(ZONE)
    )
    assert two_disks_out_of_band(reply).node_info() == expected


@pytest.mark.parametrize("reply", NodeInfoReply)
def test_controller_get_node_info_flag_is_ignored_without_the_capability(
    reply: NodeInfoReply,
) -> None:
    driver = two_disks_out_of_band(reply, has_capability=False)
    assert driver.node_info(flagged=True) == driver.node_info()
    assert driver.node_info(flagged=True).max_volumes_per_node == 8


# --------------------------------------------------------------------------------- without the flag


def test_node_side_limit_ignores_volumes_published_by_the_co() -> None:
    driver = two_disks_out_of_band()
    limits = {driver.node_info().max_volumes_per_node}
    for volume in driver.publish_new(8):
        limits.add(driver.node_info().max_volumes_per_node)
        assert_ok(driver.unpublish(volume))
        limits.add(driver.node_info().max_volumes_per_node)
    assert limits == {8}


def test_node_side_limit_subtracts_out_of_band_attachments() -> None:
    driver = two_disks_out_of_band()
    driver.operator.attach(driver.region.add_disk("vol-another"), "i-1")
    assert driver.node_info().max_volumes_per_node == 7
    driver.operator.detach("vol-another", "i-1")
    driver.operator.detach("vol-manual", "i-1")
    assert driver.node_info().max_volumes_per_node == 9


# ------------------------------------------------------------------------------------- both flows


def test_both_node_info_rpcs_omit_an_empty_zone_from_the_topology() -> None:
    region = SmallRegion()
    region.operator.add_instance(Instance(id="i-1", zone=""))
    driver = SmallDriver(region)
    region_only = {"topology.mock.csi.example.com/region": "region-1"}
    assert dict(driver.node_info().accessible_topology.segments) == region_only
    assert dict(driver.controller_info().accessible_topology.segments) == region_only


def test_node_and_volume_ids_are_returned_unmodified() -> None:
    region = SmallRegion()
    node, disk = "i-Ünïcode/..%2F 01\n", "vol-Größe\t|\u2028"
    region.add_instance(node, slots=3)
    region.operator.add_disk(Disk(id=disk, zone=ZONE))
    driver = SmallDriver(region, node=node)
    assert_ok(driver.publish(disk, node))
    assert driver.node_info(node, flagged=True).node_id == node
    assert volume_ids_in(driver.controller_info(node)) == [disk]


# ------------------------------------------------------------------------------------------- errors


def test_node_get_info_fails_on_a_node_without_an_instance() -> None:
    result = SmallDriver(node=None).call("NodeGetInfo")
    assert result.code == "FAILED_PRECONDITION"
    assert "no instance for this Node service" in result.message


def test_node_is_unavailable_once_its_instance_stops(tmp_path, monkeypatch):
    driver = ScenarioDriver(instances={"published": ["v"]})
    # The instance stops after the driver has admitted the stage.
    monkeypatch.setattr(
        driver.checks, "starting", lambda *_: driver.control("StopInstance", id="i-1")
    )
    fields = {"staging_target_path": str(tmp_path), "volume_capability": capability()}
    assert driver.call_with_fields("NodeStageVolume", volume_id="v", **fields).code == "UNAVAILABLE"
    assert driver.call("NodeGetCapabilities").code == "UNAVAILABLE"

"""NodeGetInfo in both flows, and what a flagged one may answer."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import Disk, Instance
from mockdriver.driver.capabilities import NODE_INFO_FROM_CONTROLLER
from mockdriver.driver.context import NodeInfoReply
from mockdriver.driver.node import MISLEADING_LIMIT, MISLEADING_ZONE
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.small_driver import SmallDriver, assert_ok, topology
from tests.requests import ids_of


def two_disks_out_of_band(
    node_info_reply: NodeInfoReply = NodeInfoReply.OMIT, *, flag_is_known: bool = True
) -> SmallDriver:
    """Return a driver whose node has 10 slots, of which an operator uses 2."""
    region = SmallRegion()
    region.add_instance(slots=10, boot_disk="vol-boot")
    region.operator.attach(region.add_disk("vol-manual"), "i-1")
    switches = {NODE_INFO_FROM_CONTROLLER: flag_is_known}
    return SmallDriver(region, node_info_reply=node_info_reply, switches=switches)


# ---------------------------------------------------------------------------------------- flagged


def test_a_flagged_call_is_answered_with_the_node_id_alone() -> None:
    driver = two_disks_out_of_band()
    assert driver.node_info(flagged=True) == csi_pb2.NodeGetInfoResponse(node_id="i-1")


def test_a_flagged_call_asks_the_cloud_nothing() -> None:
    driver = two_disks_out_of_band()
    driver.node_info(flagged=True)
    assert driver.cloud_calls() == {}


def test_a_misleading_answer_is_wrong_in_all_but_the_node_id() -> None:
    driver = two_disks_out_of_band(NodeInfoReply.MISLEADING)
    misleading, truth = driver.node_info(flagged=True), driver.controller_info()
    assert misleading.node_id == "i-1"
    assert misleading.max_volumes_per_node == MISLEADING_LIMIT
    assert misleading.max_volumes_per_node != truth.max_volumes_per_node
    assert misleading.accessible_topology == topology(MISLEADING_ZONE)
    assert misleading.accessible_topology != truth.accessible_topology


@pytest.mark.parametrize("reply", NodeInfoReply)
def test_without_the_flag_the_answer_is_true_however_flagged_ones_are(reply: NodeInfoReply) -> None:
    expected = csi_pb2.NodeGetInfoResponse(
        node_id="i-1", max_volumes_per_node=8, accessible_topology=topology(ZONE)
    )
    assert two_disks_out_of_band(reply).node_info() == expected


@pytest.mark.parametrize("reply", NodeInfoReply)
def test_without_the_capability_the_flag_is_not_known(reply: NodeInfoReply) -> None:
    driver = two_disks_out_of_band(reply, flag_is_known=False)
    assert driver.node_info(flagged=True) == driver.node_info()
    assert driver.node_info(flagged=True).max_volumes_per_node == 8


# ----------------------------------------------------------------------------------------- plain


def test_the_plain_limit_is_not_changed_by_what_the_co_attaches() -> None:
    driver = two_disks_out_of_band()
    seen = {driver.node_info().max_volumes_per_node}
    for volume in driver.publish_new(8):
        seen.add(driver.node_info().max_volumes_per_node)
        assert_ok(driver.unpublish(volume))
        seen.add(driver.node_info().max_volumes_per_node)
    assert seen == {8}


def test_the_plain_limit_follows_what_happens_out_of_band() -> None:
    driver = two_disks_out_of_band()
    driver.operator.attach(driver.region.add_disk("vol-another"), "i-1")
    assert driver.node_info().max_volumes_per_node == 7
    driver.operator.detach("vol-another", "i-1")
    driver.operator.detach("vol-manual", "i-1")
    assert driver.node_info().max_volumes_per_node == 9


# ------------------------------------------------------------------------------------- both flows


def test_a_zone_without_a_name_is_left_out_of_both_flows() -> None:
    region = SmallRegion()
    region.operator.add_instance(Instance(id="i-1", zone=""))
    driver = SmallDriver(region)
    region_only = {"topology.mock.csi.example.com/region": "region-1"}
    assert dict(driver.node_info().accessible_topology.segments) == region_only
    assert dict(driver.controller_info().accessible_topology.segments) == region_only


def test_ids_are_those_of_the_cloud_byte_for_byte() -> None:
    region = SmallRegion()
    node, disk = "i-Ünïcode/..%2F 01\n", "vol-Größe\t|\u2028"
    region.add_instance(node, slots=3)
    region.operator.add_disk(Disk(id=disk, zone=ZONE))
    driver = SmallDriver(region, node=node)
    assert_ok(driver.publish(disk, node))
    assert driver.node_info(node, flagged=True).node_id == node
    assert ids_of(driver.controller_info(node)) == [disk]


# ---------------------------------------------------------------------------------------- failing


def test_a_machine_without_an_identity_says_so() -> None:
    answer = SmallDriver(node=None).call("NodeGetInfo")
    assert answer.code == "FAILED_PRECONDITION"
    assert "no instance for this Node service" in answer.message

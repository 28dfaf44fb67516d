"""ControllerGetNodeInfo: topology, limit and attached volumes of a node (KEP-6011)."""

from __future__ import annotations

import pytest

from mockdriver.cloud import Transition
from mockdriver.co.registration import effective_limit
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.small_driver import (
    SmallDriver,
    add_untyped_instance,
    assert_ok,
    topology,
    worked_example,
)
from tests.requests import volume_ids_in


def limit_for_co(driver: SmallDriver, *managed: str, node: str = "i-1") -> int | None:
    """Return the effective limit for a CO that published the `managed` volumes on the node."""
    info = driver.controller_info(node)
    return effective_limit(info.max_volumes_per_node, volume_ids_in(info), set(managed))


def listed_ids(driver: SmallDriver, node: str = "i-1") -> list[str]:
    return sorted(volume_ids_in(driver.controller_info(node)))


# -------------------------------------------------------------------------------- the KEP's example


def test_kep_example_reports_23_and_gives_an_effective_limit_of_21() -> None:
    driver = worked_example()
    csi = [f"csi-{n}" for n in range(1, 9)]
    info = driver.controller_info()
    assert info.max_volumes_per_node == 23
    assert sorted(volume_ids_in(info)) == sorted(["vol-boot", "vol-manual", *csi])
    assert info.accessible_topology == topology(ZONE)
    assert limit_for_co(driver, *csi) == 21


# -------------------------------------------------------------------------------- published volumes


def test_boot_disk_that_uses_no_slot_is_not_listed() -> None:
    region = SmallRegion()
    region.add_instance(slots=3, boot_uses_slot=False, boot_disk="vol-boot")
    driver = SmallDriver(region)
    assert listed_ids(driver) == []
    assert limit_for_co(driver) == 3
    assert len(driver.publish_new(3)) == 3
    assert driver.publish(driver.new_volume()).code == "RESOURCE_EXHAUSTED"


def test_unpublished_volume_is_not_listed_after_a_slow_detach() -> None:
    region = SmallRegion(detach=Transition(after_seconds=2))
    region.add_instance(slots=3)
    driver = SmallDriver(region)
    first, second = driver.publish_new(2)
    assert_ok(driver.unpublish(first))
    assert listed_ids(driver) == [second]


# ----------------------------------------------------------------------------------- the limit


def test_instance_whose_interfaces_use_all_slots_reports_a_volume_limit_of_one() -> None:
    region = SmallRegion()
    region.add_instance(slots=2, shared=True, interfaces=2)
    driver = SmallDriver(region)
    assert driver.controller_info().max_volumes_per_node == 1
    region.operator.add_network_interface("i-1")
    region.operator.add_network_interface("i-1")
    assert driver.controller_info().max_volumes_per_node == 1


def test_added_network_interface_lowers_the_volume_limit_by_one() -> None:
    region = SmallRegion()
    region.add_instance(slots=28, shared=True, interfaces=1, boot_disk="vol-boot")
    driver = SmallDriver(region)
    assert limit_for_co(driver) == 26
    region.operator.add_network_interface("i-1")
    assert limit_for_co(driver) == 25


def test_an_instance_without_a_type_has_no_limit_and_lists_its_disks() -> None:
    driver = SmallDriver()
    add_untyped_instance(driver.region, "i-untyped", boot_disk="vol-boot")
    info = driver.controller_info("i-untyped")
    assert info.max_volumes_per_node == 0
    assert volume_ids_in(info) == ["vol-boot"]
    assert limit_for_co(driver, node="i-untyped") is None


# ------------------------------------------------------------------------------------------- errors


@pytest.mark.parametrize("node", ["i-unknown", "I-1", "i-1 "])
def test_controller_get_node_info_returns_not_found_for_an_unknown_node(node: str) -> None:
    driver = SmallDriver()
    driver.region.add_instance(slots=5)
    result = driver.get_controller_info(node)
    assert result.code == "NOT_FOUND"
    assert repr(node) in result.message

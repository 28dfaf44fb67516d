"""Zone capacity: GetCapacity, and volume placement when a zone is full."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import (
    SINGLE_NODE_MULTI_WRITER,
)
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion
from tests.driver.small_driver import (
    GIB,
    Mode,
    SmallDriver,
    assert_ok,
    capability,
    in_zone,
    topology,
)

CAPACITY_GIB = 100
MULTI_WRITER = [capability(Mode.MULTI_NODE_MULTI_WRITER)]


def two_zones(capacity_gib: int = CAPACITY_GIB, **options: Any) -> SmallDriver:
    region = SmallRegion(capacity_gib=capacity_gib)
    region.add_instance("i-1", zone=ZONE)
    region.add_instance("i-2", zone=OTHER_ZONE)
    return SmallDriver(region, **options)


def get_capacity(driver: SmallDriver, **fields: Any) -> CallResult:
    return driver.call("GetCapacity", csi_pb2.GetCapacityRequest(**fields))


def available_gib(driver: SmallDriver, **fields: Any) -> float:
    return float(assert_ok(get_capacity(driver, **fields)).available_capacity / GIB)


def fill(driver: SmallDriver, zone: str, size_gib: int) -> None:
    id = f"vol-{zone}-{size_gib}"
    driver.operator.add_disk(Disk(id=id, zone=zone, size_gib=size_gib))


# ------------------------------------------------------------------------------------ GetCapacity


@pytest.mark.parametrize("zone", [ZONE, OTHER_ZONE])
def test_available_capacity_subtracts_the_disks_in_the_zone(zone: str) -> None:
    driver = two_zones()
    fill(driver, zone, 30)
    assert_ok(driver.create("pvc-1", accessibility_requirements=in_zone(zone)))
    assert available_gib(driver, accessible_topology=topology(zone)) == CAPACITY_GIB - 40
    other = OTHER_ZONE if zone == ZONE else ZONE
    assert available_gib(driver, accessible_topology=topology(other)) == CAPACITY_GIB
    assert available_gib(driver) == 2 * CAPACITY_GIB - 40


def test_get_capacity_reports_minimum_and_maximum_volume_size() -> None:
    response = assert_ok(get_capacity(two_zones()))
    assert response.maximum_volume_size.value == CAPACITY_GIB * GIB
    assert response.minimum_volume_size.value == GIB


@pytest.mark.parametrize(
    ("field", "fields"),
    [
        ("parameters[max_attachments]", {"parameters": {"max_attachments": "x"}}),
        (
            "parameters[max_attachments]",
            {"volume_capabilities": MULTI_WRITER, "parameters": {"max_attachments": "1"}},
        ),
        (
            "volume_capabilities.access_mode.mode",
            {"volume_capabilities": [capability(Mode.SINGLE_NODE_MULTI_WRITER)]},
        ),
    ],
)
def test_get_capacity_rejects_the_same_requests_as_create_volume(
    field: str, fields: dict[str, Any]
) -> None:
    driver = two_zones(switches={SINGLE_NODE_MULTI_WRITER: False})
    result = get_capacity(driver, **fields)
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.startswith(f"{field}: ")
    fields.setdefault("volume_capabilities", [capability()])
    assert driver.create("pvc-1", **fields) == result


# -------------------------------------------------------------------------------------- full zones


def test_create_volume_fails_once_the_zone_is_full() -> None:
    driver = two_zones()
    for number in range(10):
        assert_ok(driver.create(f"pvc-{number}", accessibility_requirements=in_zone(ZONE)))
    result = driver.create("pvc-10", accessibility_requirements=in_zone(ZONE))
    assert result.code == "RESOURCE_EXHAUSTED"
    assert result.message == f"zone '{ZONE}' has 0 GiB free, but 10 GiB is needed"


def test_create_volume_falls_back_when_the_preferred_zone_is_full() -> None:
    driver = two_zones()
    fill(driver, ZONE, CAPACITY_GIB)
    requirement = in_zone(ZONE, OTHER_ZONE)
    first = assert_ok(driver.create("pvc-1", accessibility_requirements=requirement)).volume
    assert list(first.accessible_topology) == [topology(OTHER_ZONE)]
    assert assert_ok(driver.create("pvc-1", accessibility_requirements=requirement)).volume == first


def test_get_capacity_treats_the_access_mode_unknown_as_no_constraint() -> None:
    unknown = [capability(Mode.UNKNOWN)]
    assert available_gib(two_zones(), volume_capabilities=unknown) == 2 * CAPACITY_GIB

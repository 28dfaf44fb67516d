"""CreateVolume and DeleteVolume."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import VOLUME_ACCESSIBILITY_CONSTRAINTS
from tests.cloud.small_region import OTHER_ZONE, ZONE
from tests.driver.small_driver import GIB, SmallDriver, assert_ok, capability, in_zone, topology


def two_zones(**options: Any) -> SmallDriver:
    """Return a driver over a region with an instance in each of two zones."""
    driver = SmallDriver(**options)
    driver.region.add_instance("i-1", slots=3, zone=ZONE)
    driver.region.add_instance("i-2", slots=3, zone=OTHER_ZONE)
    return driver


def capacity_range(required: int = 0, limit: int = 0) -> csi_pb2.CapacityRange:
    return csi_pb2.CapacityRange(required_bytes=required, limit_bytes=limit)


# -------------------------------------------------------------------------------------- creating


def test_create_volume_creates_a_cloud_disk() -> None:
    driver = two_zones()
    volume = assert_ok(driver.create("pvc-1", capacity_range=capacity_range(7 * GIB))).volume
    disk = driver.operator.disk(volume.volume_id)
    assert volume.capacity_bytes == 7 * GIB
    assert disk.size_gib == 7
    assert list(volume.accessible_topology) == [topology(disk.zone)]


def test_create_volume_is_idempotent_by_name() -> None:
    driver = two_zones()
    first = assert_ok(driver.create("pvc-1"))
    assert assert_ok(driver.create("pvc-1")) == first
    assert driver.cloud_calls()["create_disk"] == 1


@pytest.mark.parametrize(
    "banned",
    [*range(0x09), 0x0B, 0x0C, *range(0x0E, 0x20), *range(0x7F, 0xA0)],
    ids=lambda code: f"U+{code:04X}",
)
def test_name_with_a_control_character_is_rejected(banned: int) -> None:
    result = two_zones().create(f"pvc{chr(banned)}1")
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.startswith("name: must not contain control characters: ")
    assert chr(banned) not in result.message


# -------------------------------------------------------------------------------------- capacity


@pytest.mark.parametrize(
    ("required", "limit", "code"),
    [
        (GIB + 1, 2 * GIB - 1, "OUT_OF_RANGE"),
        (0, GIB - 1, "OUT_OF_RANGE"),
        (65_536 * GIB + 1, 0, "OUT_OF_RANGE"),
        (2**63 - 1, 0, "OUT_OF_RANGE"),
        (2**63 - 1, 2**63 - 1, "OUT_OF_RANGE"),
        (-1, 0, "INVALID_ARGUMENT"),
        (0, -(2**63), "INVALID_ARGUMENT"),
        (2, 1, "INVALID_ARGUMENT"),
    ],
)
def test_invalid_capacity_range_creates_no_disk(required: int, limit: int, code: str) -> None:
    driver = two_zones()
    result = driver.create("pvc-1", capacity_range=capacity_range(required, limit))
    assert result.code == code
    assert assert_ok(driver.create("pvc-1")).volume.volume_id == "vol-00000001"


@pytest.mark.parametrize(
    ("required", "limit", "code"),
    [
        (7 * GIB, 7 * GIB, "OK"),
        (7 * GIB - 5, 0, "OK"),
        (1, 0, "OK"),
        (0, 7 * GIB, "OK"),
        (7 * GIB + 1, 0, "ALREADY_EXISTS"),
        (0, 7 * GIB - 1, "ALREADY_EXISTS"),
        (-1, 0, "INVALID_ARGUMENT"),
    ],
)
def test_create_retry_requires_a_range_that_includes_the_existing_size(
    required: int, limit: int, code: str
) -> None:
    driver = two_zones()
    assert_ok(driver.create("pvc-1", capacity_range=capacity_range(7 * GIB)))
    result = driver.create("pvc-1", capacity_range=capacity_range(required, limit))
    assert result.code == code


# ----------------------------------------------------------------------------------------- zones


def test_unknown_zone_error_lists_the_existing_zones() -> None:
    result = two_zones().create("pvc-1", accessibility_requirements=in_zone("zone-x"))
    assert result.code == "RESOURCE_EXHAUSTED"
    assert result.message.startswith("accessibility_requirements: ")
    assert result.message.endswith(f"the zones are: {ZONE}, {OTHER_ZONE}")


def test_create_retry_for_a_different_zone_returns_already_exists() -> None:
    driver = two_zones()
    assert_ok(driver.create("pvc-1", accessibility_requirements=in_zone(ZONE)))
    for zone in (OTHER_ZONE, "zone-x"):
        result = driver.create("pvc-1", accessibility_requirements=in_zone(zone))
        assert result.code == "ALREADY_EXISTS"
        assert "accessibility_requirements" in result.message


@pytest.mark.parametrize(
    "fields",
    [
        {"volume_capabilities": [capability("MULTI_NODE_MULTI_WRITER")]},
        {"accessibility_requirements": {"preferred": [topology(OTHER_ZONE)]}},
    ],
)
def test_stricter_request_matches_only_a_volume_that_meets_it(fields: Any) -> None:
    driver = two_zones()
    assert_ok(driver.create("plain"))
    assert driver.create("plain", **fields).code == "ALREADY_EXISTS"
    assert assert_ok(driver.create("new", **fields)) == assert_ok(driver.create("new", **fields))


@pytest.mark.parametrize(
    "fields", [{"capacity_range": capacity_range(2, 1)}, {"volume_content_source": {"volume": {}}}]
)
def test_invalid_field_takes_precedence_over_an_existing_name(fields: Any) -> None:
    driver = two_zones()
    assert_ok(driver.create("pvc-1"))
    assert driver.create("pvc-1", **fields).code == "INVALID_ARGUMENT"


@pytest.mark.parametrize(
    ("requirement", "message"),
    [
        (
            csi_pb2.TopologyRequirement(
                requisite=[topology(ZONE)], preferred=[topology(OTHER_ZONE)]
            ),
            "accessibility_requirements.preferred: every preferred topology must also be requisite",
        ),
        (
            csi_pb2.TopologyRequirement(requisite=[csi_pb2.Topology(segments={"foo": ZONE})]),
            "accessibility_requirements: unknown topology key 'foo'; expected one of: topology.",
        ),
    ],
)
@pytest.mark.parametrize("exists", [False, True])
def test_invalid_topology_requirement_returns_invalid_argument(
    requirement: csi_pb2.TopologyRequirement, message: str, exists: bool
) -> None:
    driver = two_zones()
    if exists:
        assert_ok(driver.create("pvc-1"))
    result = driver.create("pvc-1", accessibility_requirements=requirement)
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.startswith(message)


def test_topology_is_ignored_and_omitted_without_the_capability() -> None:
    driver = two_zones(switches={VOLUME_ACCESSIBILITY_CONSTRAINTS: False})
    volume = assert_ok(driver.create("pvc-1", accessibility_requirements=in_zone("zone-x"))).volume
    assert list(volume.accessible_topology) == []
    assert driver.create("pvc-1", accessibility_requirements=in_zone(OTHER_ZONE)).ok


# -------------------------------------------------------------------------------------- deleting


def test_attached_volume_cannot_be_deleted() -> None:
    driver = two_zones()
    (volume,) = driver.publish_new(1)
    result = driver.delete(volume)
    assert result.code == "FAILED_PRECONDITION"
    assert "'i-1'" in result.message
    assert driver.operator.has_disk(volume)
    assert_ok(driver.unpublish(volume))
    assert driver.delete(volume).ok

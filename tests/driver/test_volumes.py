"""CreateVolume and DeleteVolume."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import VOLUME_ACCESSIBILITY_CONSTRAINTS
from tests.cloud.small_region import OTHER_ZONE, ZONE
from tests.driver.small_driver import GIB, SmallDriver, assert_ok, in_zone, topology


def two_zones(**options: Any) -> SmallDriver:
    """Return a driver over a region with an instance in each of two zones."""
    driver = SmallDriver(**options)
    driver.region.add_instance("i-1", slots=3, zone=ZONE)
    driver.region.add_instance("i-2", slots=3, zone=OTHER_ZONE)
    return driver


def capacity_range(required: int = 0, limit: int = 0) -> csi_pb2.CapacityRange:
    return csi_pb2.CapacityRange(required_bytes=required, limit_bytes=limit)


# -------------------------------------------------------------------------------------- creating


def test_a_volume_is_a_disk_of_the_cloud() -> None:
    driver = two_zones()
    volume = assert_ok(driver.create("pvc-1", capacity_range=capacity_range(7 * GIB))).volume
    disk = driver.operator.disk(volume.volume_id)
    assert volume.capacity_bytes == 7 * GIB
    assert disk.size_gib == 7
    assert list(volume.accessible_topology) == [topology(disk.zone)]


def test_the_same_name_gives_the_same_volume() -> None:
    driver = two_zones()
    first = assert_ok(driver.create("pvc-1"))
    assert assert_ok(driver.create("pvc-1")) == first
    assert driver.cloud_calls()["create_disk"] == 1


@pytest.mark.parametrize(
    "banned",
    [*range(0x09), 0x0B, 0x0C, *range(0x0E, 0x20), *range(0x7F, 0xA0)],
    ids=lambda code: f"U+{code:04X}",
)
def test_a_control_character_in_a_name_is_an_invalid_argument(banned: int) -> None:
    answer = two_zones().create(f"pvc{chr(banned)}1")
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message.startswith("name: must not contain control characters: ")
    assert chr(banned) not in answer.message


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
def test_a_size_that_cannot_be_had_makes_no_disk(required: int, limit: int, code: str) -> None:
    driver = two_zones()
    answer = driver.create("pvc-1", capacity_range=capacity_range(required, limit))
    assert answer.code == code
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
def test_a_repeat_is_judged_by_the_size_that_the_volume_has(
    required: int, limit: int, code: str
) -> None:
    driver = two_zones()
    assert_ok(driver.create("pvc-1", capacity_range=capacity_range(7 * GIB)))
    answer = driver.create("pvc-1", capacity_range=capacity_range(required, limit))
    assert answer.code == code


# ----------------------------------------------------------------------------------------- zones


def test_a_zone_that_does_not_exist_is_refused_with_those_that_do() -> None:
    answer = two_zones().create("pvc-1", accessibility_requirements=in_zone("zone-x"))
    assert answer.code == "RESOURCE_EXHAUSTED"
    assert answer.message.startswith("accessibility_requirements: ")
    assert answer.message.endswith(f"the zones are: {ZONE}, {OTHER_ZONE}")


def test_a_repeat_that_requires_another_zone_is_refused() -> None:
    driver = two_zones()
    assert_ok(driver.create("pvc-1", accessibility_requirements=in_zone(ZONE)))
    for zone in (OTHER_ZONE, "zone-x"):
        answer = driver.create("pvc-1", accessibility_requirements=in_zone(zone))
        assert answer.code == "ALREADY_EXISTS"
        assert "accessibility_requirements" in answer.message


@pytest.mark.parametrize(
    ("wanted", "problem"),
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
def test_requirements_that_break_a_rule_are_an_invalid_argument(
    wanted: csi_pb2.TopologyRequirement, problem: str, exists: bool
) -> None:
    driver = two_zones()
    if exists:
        assert_ok(driver.create("pvc-1"))
    answer = driver.create("pvc-1", accessibility_requirements=wanted)
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message.startswith(problem)


def test_without_topology_the_requirement_is_not_known_and_none_is_answered() -> None:
    driver = two_zones(switches={VOLUME_ACCESSIBILITY_CONSTRAINTS: False})
    volume = assert_ok(driver.create("pvc-1", accessibility_requirements=in_zone("zone-x"))).volume
    assert list(volume.accessible_topology) == []
    assert driver.create("pvc-1", accessibility_requirements=in_zone(OTHER_ZONE)).ok


# -------------------------------------------------------------------------------------- deleting


def test_an_attached_volume_cannot_be_deleted() -> None:
    driver = two_zones()
    (volume,) = driver.publish_new(1)
    answer = driver.delete(volume)
    assert answer.code == "FAILED_PRECONDITION"
    assert "'i-1'" in answer.message
    assert driver.operator.has_disk(volume)
    assert_ok(driver.unpublish(volume))
    assert driver.delete(volume).ok

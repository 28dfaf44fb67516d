"""Topology keys and zone selection."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.topology import TopologyKeys

KEYS = TopologyKeys.generic("mock.csi.example.com")
ZONE_KEY = "topology.mock.csi.example.com/zone"
REGION_KEY = "topology.mock.csi.example.com/region"
ZONES = ["zone-a", "zone-b", "zone-c"]


def zone(name: str) -> csi_pb2.Topology:
    return csi_pb2.Topology(segments={ZONE_KEY: name})


def choose(*, preferred: list[str] | None = None, requisite: list[str] | None = None) -> list[str]:
    """Return the order in which the three zones would be tried."""
    requirement = csi_pb2.TopologyRequirement(
        preferred=[zone(name) for name in preferred or []],
        requisite=[zone(name) for name in requisite or []],
    )
    return KEYS.zones_to_try(requirement, ZONES, "region-1")


# ------------------------------------------------------------------------------------------ keys


@pytest.mark.parametrize(
    ("zone_name", "region", "segments"),
    [
        ("zone-a", "", {ZONE_KEY: "zone-a"}),
        ("", "region-1", {REGION_KEY: "region-1"}),
        ("", "", {}),
    ],
)
def test_empty_topology_segments_are_omitted(
    zone_name: str, region: str, segments: dict[str, str]
) -> None:
    assert dict(KEYS.of_zone(zone_name, region).segments) == segments


# ----------------------------------------------------------------------------------- zone selection


def test_preferred_zones_are_tried_before_requisite_zones() -> None:
    everything = ["zone-b", "zone-a", "zone-c"]
    assert choose(preferred=["zone-c"], requisite=everything) == ["zone-c", "zone-b", "zone-a"]
    assert choose(preferred=["zone-c", "zone-a"], requisite=everything) == [
        *("zone-c", "zone-a", "zone-b")
    ]


@pytest.mark.parametrize(
    ("segments", "chosen"),
    [
        ({REGION_KEY: "region-1"}, ZONES),
        ({REGION_KEY: "region-1", ZONE_KEY: "zone-b"}, ["zone-b"]),
        ({}, ZONES),
    ],
)
def test_zone_matching_ignores_topology_keys_absent_from_the_requirement(
    segments: dict[str, str], chosen: list[str]
) -> None:
    requirement = csi_pb2.TopologyRequirement(requisite=[csi_pb2.Topology(segments=segments)])
    assert KEYS.zones_to_try(requirement, ZONES, "region-1") == chosen

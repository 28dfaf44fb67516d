"""Disk types, regional disks and extra topology keys."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import GIB, assert_ok, in_zone, topology

ZONE_KEY = "topology.mock.csi.example.com/zone"
NO_TOPOLOGY = {"capabilities": {"plugin": {"VOLUME_ACCESSIBILITY_CONSTRAINTS": False}}}


def three_zones(driver=None):
    return ScenarioDriver(
        driver,
        capacity_gib=30,
        disk_types={"hdd": {}, "ssd": {}, "mirror": {"replicas": 2}},
        instance_types={"t": {"disk_types": {"hdd": 2, "ssd": 1}}},
        instances=[{"id": z, "zone": z, "topology": {"example.com/Rack": f"r-{z}"}} for z in "abc"],
    )


def create(driver, name, type_, *zones):
    return driver.create(
        name, parameters={"type": type_}, accessibility_requirements=in_zone(*zones)
    )


def zones_of(result):
    return "".join(item.segments[ZONE_KEY] for item in assert_ok(result).volume.accessible_topology)


def test_type_parameter_is_not_interpreted_in_a_cloud_without_disk_types():
    assert create(ScenarioDriver(), "v", "anything").code == "OK"
    assert create(three_zones(), "v", "anything").code == "INVALID_ARGUMENT"
    assert (
        three_zones().call_with_fields("GetCapacity", parameters={"Type": "x"}).code
        == "INVALID_ARGUMENT"
    )


def test_each_disk_type_has_its_own_attachment_limit():
    driver = three_zones()
    driver.control("ChangeInstance", id="a", type="t")
    types = ["ssd", "ssd", "hdd"]
    ids = [
        assert_ok(create(driver, f"v{n}", type_)).volume.volume_id for n, type_ in enumerate(types)
    ]
    assert [driver.publish(id, "a").code for id in ids] == ["OK", "RESOURCE_EXHAUSTED", "OK"]
    driver.control("ChangeInstanceType", name="t", disk_types={"hdd": 2})
    assert driver.publish(ids[1], "a").code == "INVALID_ARGUMENT"
    driver.control("ChangeInstanceType", name="t", no_disk_types=True)
    assert driver.publish(ids[1], "a").code == "OK"


@pytest.mark.parametrize(("requested", "zones"), [("cba", "cb"), ("c", "ca"), ("", "ab")])
def test_regional_disk_attaches_in_each_of_its_zones(requested, zones):
    driver = three_zones()
    created = create(driver, "v", "mirror", *requested)
    assert zones_of(created) == zones == zones_of(create(driver, "v", "mirror", zones[1]))
    id = assert_ok(created).volume.volume_id
    for zone in "abc":
        free = assert_ok(
            driver.call_with_fields("GetCapacity", accessible_topology=topology(zone))
        ).available_capacity
        assert free == (20 if zone in zones else 30) * GIB
        assert driver.control("ListDisks", zone=zone).total == (zone in zones)
        assert driver.publish(id, zone).ok == (zone in zones)
        assert_ok(driver.unpublish(id, zone))


def test_regional_disk_replaces_a_full_zone_only_with_a_requisite_zone():
    driver = three_zones()
    driver.control("AddDisk", id="filler", zone="b", size_gib=30)
    assert create(driver, "v", "mirror", "a", "b").code == "RESOURCE_EXHAUSTED"
    assert zones_of(create(driver, "v", "mirror", "a", "b", "c")) == "ac"


def test_gcp_replication_type_parameter_selects_a_regional_disk():
    parameters = {"type": "pd-ssd", "replication-type": "regional-pd"}
    volume = assert_ok(ScenarioDriver(provider="gcp").create("v", parameters=parameters)).volume
    assert len(volume.accessible_topology) == 2
    assert "/regions/us-central1/" in volume.volume_id
    one_zone = ScenarioDriver(provider="gcp", zones=["a"])
    assert one_zone.create("v", parameters=parameters).code == "RESOURCE_EXHAUSTED"


def test_regional_disk_prefers_zones_with_instances_to_the_providers_default_zones():
    driver = ScenarioDriver(provider="azure", instances=[{"id": z, "zone": z} for z in "ab"])
    volume = assert_ok(driver.create("v", parameters={"skuname": "Premium_ZRS"})).volume
    assert driver.publish(volume.volume_id, "b").code == "OK"


def test_extra_topology_keys_are_reported_and_accepted():
    driver = three_zones()
    reported = driver.controller_info("b").accessible_topology
    assert reported == driver.node_info("b").accessible_topology
    assert reported.segments["example.com/Rack"] == "r-b"
    assert (
        assert_ok(
            driver.call_with_fields("GetCapacity", accessible_topology=reported)
        ).available_capacity
        == 30 * GIB
    )

    def require(name, segments):
        return driver.create(
            name, accessibility_requirements={"requisite": [{"segments": segments}]}
        )

    assert zones_of(require("v", dict(reported.segments))) == "b"
    assert zones_of(require("w", {"example.com/Rack": "r-c"})) == "c"
    assert require("x", {"example.com/Rack": "none"}).code == "RESOURCE_EXHAUSTED"
    assert require("x", {ZONE_KEY: "a", "example.com/row": "1"}).code == "INVALID_ARGUMENT"


def test_zones_are_ignored_without_the_topology_capability():
    driver = three_zones(NO_TOPOLOGY)
    driver.control("AddDiskSnapshot", id="s", disk="gone", size_gib=30, zones=["c"])
    # Each 30-GiB volume fills a zone, so the three volumes end up in three different zones.
    for name in "uvw":
        created = driver.create(name, volume_content_source={"snapshot": {"snapshot_id": "s"}})
        assert_ok(driver.publish(assert_ok(created).volume.volume_id, "b"))
    assert len(driver.listed("b")) == 3
    assert not driver.node_info("b").HasField("accessible_topology")


def test_topology_does_not_restrict_capacity_or_replicas_without_the_capability():
    driver = three_zones(NO_TOPOLOGY)
    capacity = driver.call_with_fields("GetCapacity", accessible_topology=topology("a"))
    assert assert_ok(capacity).available_capacity == 90 * GIB
    assert_ok(create(driver, "v", "mirror", "unknown"))


def test_requisite_zone_may_be_unknown_if_the_others_suffice():
    assert zones_of(create(three_zones(), "v", "mirror", "unknown", "b", "c")) == "bc"


def test_volume_reports_the_topology_of_its_disk_type():
    driver = ScenarioDriver(disk_types={"ssd": {"topology": {"tier": "fast"}}})
    (reported,) = assert_ok(create(driver, "v", "ssd")).volume.accessible_topology
    assert reported.segments["tier"] == "fast"


@pytest.mark.parametrize(
    ("segments", "gib"),
    [({ZONE_KEY: "a", "unknown": "1"}, 0), ({ZONE_KEY: "a", "example.com/Rack": "new"}, 30)],
)
def test_zone_matches_only_together_with_known_keys(segments, gib):
    result = three_zones().call_with_fields(
        "GetCapacity", accessible_topology={"segments": segments}
    )
    assert assert_ok(result).available_capacity == gib * GIB


@pytest.mark.parametrize("cloud", [{"instances": {"zone": "b"}}, {"default_zone": "b"}])
def test_volume_without_a_requirement_is_in_the_zone_of_the_first_instance(cloud):
    assert zones_of(ScenarioDriver(zones=["a", "b"], **cloud).create("v")) == "b"


def test_cloud_without_zones_has_no_capacity():
    driver = ScenarioDriver(zones=["a"])
    driver.control("RemoveZone", name="a")
    assert driver.create("v").code == "RESOURCE_EXHAUSTED"

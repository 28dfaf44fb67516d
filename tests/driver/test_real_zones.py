"""The zone of a new volume, compared with the choice of the providers' real drivers."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import GIB, assert_ok

KEY = "topology.kubernetes.io/zone"


def within(*zones, key=KEY):
    topologies = [{"segments": {key: zone}} for zone in zones]
    return {"accessibility_requirements": {"requisite": topologies, "preferred": topologies}}


def zone_of(driver, result):
    return driver.control("GetDisk", id=assert_ok(result).volume.volume_id).zone


@pytest.mark.parametrize(
    ("provider", "code"),
    [("aws", "ABORTED"), ("gcp", "UNAVAILABLE"), ("azure", "INTERNAL"), ("alibaba", "INTERNAL")],
)
@pytest.mark.parametrize("is_mapped", [True, False])
def test_a_full_zone_is_final_only_with_an_error_mapping(provider, code, is_mapped):
    settings = {"error_mapping": provider if is_mapped else "spec"}
    driver = ScenarioDriver(settings, provider=provider, capacity_gib=10, zones=["a", "b"])
    request = within("a", "b", key=driver.driver.topology.keys.zone)
    assert zone_of(driver, driver.create("first", **request)) == "a"
    assert driver.create("second", **request).code == (code if is_mapped else "OK")


def test_an_error_mapping_keeps_the_fallback_to_another_disk_type():
    driver = ScenarioDriver(
        {"error_mapping": "alibaba"},
        provider="alibaba",
        disk_types={"cloud_ssd": {"capacity_gib": 0}},
    )
    volume = assert_ok(driver.create("v", **within("cn-hangzhou-i", "cn-hangzhou-h"))).volume
    disk = driver.control("GetDisk", id=volume.volume_id)
    assert (disk.type, disk.zone) == ("cloud_efficiency", "cn-hangzhou-i")


@pytest.mark.parametrize(
    ("provider", "zone"),
    [
        ("aws", "us-east-1d"),
        ("aws", "us-east-1-bos-1a"),
        ("gcp", "us-central1-f"),
        ("azure", "eastus-4"),
        ("alibaba", "cn-hangzhou-a"),
    ],
)
def test_any_well_formed_zone_of_the_region_can_be_requested(provider, zone):
    driver = ScenarioDriver(provider=provider)
    key = driver.driver.topology.keys.zone
    capacity = driver.call_with_fields("GetCapacity", accessible_topology={"segments": {key: zone}})
    assert assert_ok(capacity).available_capacity > 0
    for _ in range(2):
        assert zone_of(driver, driver.create("v", **within(zone, key=key))) == zone

    exported = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    assert exported.driver.region.zones()[3:] == [zone]


@pytest.mark.parametrize(
    ("cloud", "zone"),
    [({}, "us-west-2a"), ({}, "us-east-1"), ({"zones": ["us-east-1a"]}, "us-east-1d")],
)
def test_a_zone_outside_the_region_or_the_listed_zones_is_rejected(cloud, zone):
    driver = ScenarioDriver(provider="aws", **cloud)
    assert driver.create("v", **within(zone)).code == "RESOURCE_EXHAUSTED"


def test_a_removed_default_zone_is_not_added_again():
    driver = ScenarioDriver(provider="aws")
    driver.control("RemoveZone", name="us-east-1b")
    assert driver.create("v", **within("us-east-1b")).code == "RESOURCE_EXHAUSTED"


def test_a_failed_request_adds_no_zone():
    driver = ScenarioDriver(provider="aws", capacity_gib=1)
    assert driver.create("v", **within("us-east-1d")).code == "RESOURCE_EXHAUSTED"
    assert "us-east-1d" not in driver.driver.region.zones()


@pytest.mark.parametrize(
    ("listed", "requested", "expected"),
    [
        ("a", "", "a"),
        ("ji", "", "i"),
        ("a", "hi", "a"),
        ("j", "h", "j"),
        ("ab", "hb", "b"),
        ("ji", "hij", "i"),
    ],
)
def test_a_volume_is_in_a_zone_that_its_storage_class_lists(listed, requested, expected):
    driver = ScenarioDriver(provider="alibaba")
    parameters = {"zoneId": ",".join(f"cn-hangzhou-{letter}" for letter in listed)}
    request = within(*(f"cn-hangzhou-{letter}" for letter in requested))
    for _ in range(2):
        result = driver.create("v", parameters=parameters, **request)
        assert zone_of(driver, result) == f"cn-hangzhou-{expected}"


def test_a_storage_class_with_no_usable_zone_names_the_settings():
    result = ScenarioDriver(provider="alibaba").create("v", parameters={"zoneId": "cn-beijing-a"})
    assert result.code == "RESOURCE_EXHAUSTED"
    assert "no zone 'cn-beijing-a'; set cloud.region or cloud.zones" in result.message


@pytest.mark.parametrize(
    ("provider", "types", "limits"),
    [
        ("gcp", "dynamic", {"hyperdisk-balanced": {"capacity_gib": 0}}),
        ("alibaba", "available", {"cloud_ssd": {"region_quota_gib": 0}}),
    ],
)
@pytest.mark.parametrize("is_mapped", [True, False])
def test_an_error_mapping_drops_fallbacks_that_the_real_driver_lacks(
    provider, types, limits, is_mapped
):
    settings = {"error_mapping": provider if is_mapped else "spec"}
    driver = ScenarioDriver(settings, provider=provider, disk_types=limits)
    assert driver.create("v", parameters={"type": types}).ok != is_mapped


def test_an_error_mapping_still_finds_the_zone_of_a_snapshot():
    driver = ScenarioDriver({"error_mapping": "aws"}, provider="aws", zones=["a", "b"])
    driver.control("AddDiskSnapshot", id="s", disk="gone", size_gib=1, zones=["b"])
    source = {"snapshot": {"snapshot_id": "s"}}
    result = driver.create("v", volume_content_source=source, **within("a", "b"))
    assert zone_of(driver, result) == "b"


def test_a_further_zone_counts_once_and_stays_removed_while_it_has_disks():
    driver = ScenarioDriver(provider="aws", capacity_gib=20)
    driver.control("AddZone", name="us-east-1d")
    capacity = driver.call_with_fields(
        "GetCapacity", accessible_topology={"segments": {KEY: "us-east-1d"}}
    )
    assert assert_ok(capacity).available_capacity == 20 * GIB
    assert_ok(driver.create("first", **within("us-east-1d")))
    driver.control("RemoveZone", name="us-east-1d", force=True)
    assert driver.create("second", **within("us-east-1d")).code == "RESOURCE_EXHAUSTED"


@pytest.mark.parametrize(
    ("reported", "requested"),
    [
        ({"pool": "db"}, {"pool": "db"}),
        ({KEY: "a"}, {KEY: "a"}),
        ({}, {KEY: "a", "topology.gke.io/zone": "b"}),
    ],
)
def test_a_key_that_a_node_reports_decides_the_zone(reported, requested):
    instance = {"zone": "b", "topology": reported}
    driver = ScenarioDriver(provider="gcp", zones=["a", "b"], instances=instance)
    result = driver.create("v", accessibility_requirements={"requisite": [{"segments": requested}]})
    assert zone_of(driver, result) == "b"


def test_only_a_clone_may_ignore_the_requirement_of_a_retry():
    driver = ScenarioDriver(provider="azure")
    assert_ok(driver.create("v", **within("eastus-1")))
    assert driver.create("v", **within("eastus-2")).code == "ALREADY_EXISTS"

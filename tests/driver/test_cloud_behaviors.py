"""Optional cloud behaviors, such as per-type capacity, that a scenario or its provider enables."""

import pytest

from mockdriver.cloud.resources import GIB
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok


def exported(driver):
    return ScenarioDriver(text=driver.control("State.ExportScenario").yaml)


def clone(driver, name, zones, field="requisite", **fields):
    topologies = [{"segments": driver.driver.topology_of_zone(zone)} for zone in zones]
    return driver.create(
        name,
        volume_content_source={"volume": {"volume_id": "source"}},
        accessibility_requirements={field: topologies},
        **fields,
    )


def zones_of(driver, result):
    disk = driver.control("GetDisk", id=assert_ok(result).volume.volume_id)
    return [disk.zone, *disk.replica_zones]


@pytest.mark.parametrize(
    ("mapping", "code"), [("spec", "RESOURCE_EXHAUSTED"), ("gcp", "INVALID_ARGUMENT")]
)
def test_a_clone_stays_in_the_zone_of_its_source(mapping, code):
    cloud = {"provider": "gcp", "zones": list("abc"), "disks": [{"id": "source", "zone": "c"}]}
    driver = ScenarioDriver({"error_mapping": mapping}, **cloud)
    assert zones_of(driver, clone(driver, "any", "abc")) == ["c"]
    for _ in range(2):
        assert zones_of(driver, clone(driver, "preferred", "a", "preferred")) == ["c"]
    regional = {"replication-type": "regional-pd"}
    assert zones_of(driver, clone(driver, "regional", "abc", parameters=regional)) == ["c", "a"]
    assert clone(driver, "elsewhere", "ab").code == code
    driver.control("ChangeCloudSettings", clones_stay_in_zone=False)
    driver = exported(driver)
    assert zones_of(driver, clone(driver, "elsewhere", "ab")) == ["a"]


def test_new_instance_is_not_found_until_the_read_lag_has_passed():
    cloud = {"instances": {"id": "i-1"}, "instance_template": {}, "disks": [{"id": "d"}]}
    driver = exported(ScenarioDriver(new_instance_lag="30s", **cloud))
    driver.control("AddInstance", id="added")
    driver.control_server.server.state.join("joined")

    def codes():
        return [driver.get_controller_info(node).code for node in ("i-1", "added", "joined")]

    assert codes() == ["OK", "NOT_FOUND", "NOT_FOUND"]
    assert driver.publish("d", "added").code == "NOT_FOUND"
    driver.control_server.runtime.advance(30)
    assert codes() == ["OK"] * 3
    assert_ok(driver.publish("d", "added"))


@pytest.mark.parametrize(("enabled", "code"), [(False, "OK"), (True, "ABORTED")])
@pytest.mark.parametrize("state", ["attaching", "detaching"])
def test_an_instance_can_allow_one_operation_at_a_time(state, enabled, code):
    driver = ScenarioDriver(
        one_operation_per_instance=enabled,
        instances=[{"id": "i-1", "published": ["old"]}, {"id": "i-2"}],
        disks=[{"id": "new"}, {"id": "other"}],
        attachments=[{"disk": "slow", "instance": "i-1", "state": state}],
    )
    driver = exported(driver)
    assert_ok(driver.publish("old"))
    assert_ok(driver.publish("other", "i-2"))
    assert (driver.publish("new").code, driver.unpublish("old").code) == (code, code)
    driver.control("Release")
    assert (driver.publish("new").code, driver.unpublish("old").code) == ("OK", "OK")


def test_a_disk_type_can_have_its_own_capacity():
    types = {"slow": {"capacity_gib": 15}, "fast": {}}
    driver = exported(ScenarioDriver(capacity_gib=100, disk_types=types))

    def free_gib(type_):
        response = assert_ok(driver.call_with_fields("GetCapacity", parameters={"type": type_}))
        assert response.maximum_volume_size.value == response.available_capacity
        return response.available_capacity / GIB

    volume = assert_ok(driver.create("a", parameters={"type": "slow"})).volume.volume_id
    assert (free_gib("slow"), free_gib("fast")) == (5, 90)
    assert driver.create("b", parameters={"type": "slow"}).code == "RESOURCE_EXHAUSTED"
    larger = {"volume_id": volume, "capacity_range": {"required_bytes": 16 * GIB}}
    assert driver.call_with_fields("ControllerExpandVolume", **larger).code == "RESOURCE_EXHAUSTED"
    driver.control("ChangeDiskType", name="slow", no_capacity_gib=True)
    assert free_gib("slow") == 90

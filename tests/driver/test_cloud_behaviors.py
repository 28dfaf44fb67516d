"""Optional cloud behaviors, such as per-type capacity, that a scenario or its provider enables."""

import pytest

from mockdriver.cloud.errors import DiskSnapshotInUse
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
    assert clone(driver, "any", "ab").code == "ALREADY_EXISTS"
    driver.control("ChangeCloudSettings", clones_stay_in_zone=False)
    driver = exported(driver)
    assert zones_of(driver, clone(driver, "elsewhere", "ab")) == ["a"]
    assert zones_of(driver, clone(driver, "first", "abc")) == ["a"]
    assert clone(driver, "preferred", "a", "preferred").code == "ALREADY_EXISTS"


@pytest.mark.parametrize(
    ("provider", "replicas", "requested", "parameters", "expected"),
    [
        ("gcp", ["b"], "bc", {}, "b"),
        ("gcp", [], "bc", {"replication-type": "regional-pd"}, "cb"),
        ("alibaba", [], "abc", {"zoneId": "b,c"}, "c"),
        ("azure", [], "x", {"skuName": "Premium_ZRS"}, "cab"),
    ],
)
def test_zones_of_a_clone(provider, replicas, requested, parameters, expected):
    source = {"id": "source", "zone": "c", "replica_zones": replicas}
    driver = ScenarioDriver(
        provider=provider, zones=list("abc"), clones_stay_in_zone=True, disks=[source]
    )
    assert zones_of(driver, clone(driver, "v", requested, parameters=parameters)) == list(expected)


def test_clone_fails_if_its_storage_class_excludes_the_zone_of_its_source():
    driver = ScenarioDriver(
        provider="alibaba", zones=list("ab"), clones_stay_in_zone=True, disks=["source"]
    )
    assert clone(driver, "v", "ab", parameters={"zoneId": "b"}).code == "RESOURCE_EXHAUSTED"


@pytest.mark.parametrize("has_topology", [True, False])
def test_clone_leaves_a_full_zone_only_without_topology(has_topology):
    settings = {"capabilities": {"plugin": {"VOLUME_ACCESSIBILITY_CONSTRAINTS": has_topology}}}
    driver = ScenarioDriver(
        settings, provider="gcp", zones=list("ab"), capacity_gib=10, disks=["source"]
    )
    assert clone(driver, "v", "ab").ok != has_topology
    calls = driver.driver.journal.entries()[-1].cloud_calls
    assert [call.error for call in calls if call.error] == ["ZoneFull"]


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


def restored_from(driver, snapshot_id):
    source = {"snapshot": {"snapshot_id": snapshot_id}}
    return assert_ok(driver.create("restored", volume_content_source=source)).volume.volume_id


def delete_snapshot(driver, id):
    return driver.call_with_fields("DeleteSnapshot", snapshot_id=id)


SNAPSHOTS = [{"id": "used", "size_gib": 1}, {"id": "unused", "size_gib": 1}]


def test_snapshot_with_a_dependent_stays_until_the_restored_volume_is_gone():
    original = ScenarioDriver(snapshots_have_dependents=True, snapshots=SNAPSHOTS)
    volume = restored_from(original, "used")
    driver = exported(original)
    assert_ok(delete_snapshot(driver, "unused"))
    refused = delete_snapshot(driver, "used")
    assert (refused.code, volume in refused.message) == ("FAILED_PRECONDITION", True)
    assert_ok(driver.delete(volume))
    assert_ok(delete_snapshot(driver, "used"))
    assert not driver.control("ListDiskSnapshots").snapshots


def test_administrator_needs_force_to_remove_a_snapshot_with_a_dependent():
    driver = ScenarioDriver(snapshots=SNAPSHOTS)
    restored_from(driver, "used")
    driver.control("ChangeCloudSettings", snapshots_have_dependents=True)
    with pytest.raises(DiskSnapshotInUse):
        driver.control("RemoveDiskSnapshot", id="used")
    driver.control("RemoveDiskSnapshot", id="used", force=True)
    assert_ok(delete_snapshot(driver, "used"))


def test_one_dependent_keeps_the_whole_group_snapshot():
    driver = ScenarioDriver(snapshots_have_dependents=True, disks=[{"id": "a"}, {"id": "b"}])
    group = assert_ok(
        driver.call_with_fields("CreateVolumeGroupSnapshot", name="g", source_volume_ids=["a", "b"])
    ).group_snapshot
    ids = [item.snapshot_id for item in group.snapshots]
    restored_from(driver, ids[-1])
    result = driver.call_with_fields(
        "DeleteVolumeGroupSnapshot", group_snapshot_id=group.group_snapshot_id, snapshot_ids=ids
    )
    assert result.code == "FAILED_PRECONDITION"
    assert [item.id for item in driver.control("ListDiskSnapshots").snapshots] == ids

"""Requests as Kubernetes' sidecars and Nomad send them."""

import pytest

from mockdriver.cloud import Disk
from mockdriver.driver import health
from mockdriver.driver.capabilities import ONLINE, PUBLISH_UNPUBLISH_VOLUME
from mockdriver.driver.topology import TopologyKeys
from tests.cloud.small_region import ZONE
from tests.driver.small_driver import GIB, assert_ok, capability, topology
from tests.driver.small_node import BLOCK, SmallNode


@pytest.fixture
def driver(tmp_path):
    return SmallNode(tmp_path).driver


def test_empty_topology_requirement_is_treated_as_unset(driver):
    volume = assert_ok(driver.create("v", accessibility_requirements={})).volume
    assert assert_ok(driver.create("v", accessibility_requirements={})).volume == volume
    fields = {"name": "s", "source_volume_id": volume.volume_id, "accessibility_requirements": {}}
    assert not assert_ok(
        driver.call_with_fields("CreateSnapshot", **fields)
    ).snapshot.accessible_topology


def test_topology_keys_are_case_insensitive(driver):
    requested = {"requisite": [{"segments": {"topology.Mock.csi.example.com/Zone": ZONE}}]}
    volume = assert_ok(driver.create("v", accessibility_requirements=requested)).volume
    assert volume.accessible_topology == [topology(ZONE)]


@pytest.mark.parametrize(
    ("name", "prefix"),
    [
        ("Mock.Example.com", "topology.mock.example.com"),
        ("a_b_..c", "topology.a-b.c"),
        ("a" * 54, "topology." + "a" * 54),
        ("a" * 63, "a" * 63),
    ],
)
def test_any_driver_name_gives_valid_topology_keys(name, prefix):
    assert TopologyKeys.generic(name).zone == f"{prefix}/zone"


@pytest.mark.parametrize("free_gib", [0, 5])
def test_maximum_volume_size_is_capped_by_free_capacity(driver, free_gib):
    def capacity():
        return assert_ok(driver.call_with_fields("GetCapacity", accessible_topology=topology(ZONE)))

    size_gib = capacity().available_capacity // GIB - free_gib
    driver.operator.add_disk(Disk(id="big", zone=ZONE, size_gib=size_gib))
    assert capacity().HasField("maximum_volume_size")
    assert capacity().maximum_volume_size.value == free_gib * GIB


def test_parameters_added_by_external_resizer_are_ignored(driver):
    parameters = {"iops": "9", "csi.storage.k8s.io/pvc/name": "data"}
    assert_ok(
        driver.call_with_fields(
            "ControllerModifyVolume", volume_id="vol-1", mutable_parameters=parameters
        )
    )
    tags = driver.region.cloud.inspect(lambda store: store.disks["vol-1"].tags)
    assert tags == {"csi-mutable-parameter/iops": "9"}


@pytest.mark.parametrize(("first", "second"), [(BLOCK, capability()), (capability(), BLOCK)])
def test_publishing_again_with_another_access_type_fails(driver, first, second):
    fields = {"volume_id": "vol-1", "node_id": "i-1"}
    for requested, code in (first, "OK"), (second, "ALREADY_EXISTS"), (first, "OK"):
        result = driver.call_with_fields(
            "ControllerPublishVolume", volume_capability=requested, **fields
        )
        assert result.code == code


def test_force_detached_volume_can_be_expanded_and_deleted(tmp_path):
    driver = SmallNode(tmp_path, switches={ONLINE: False}).stage_and_publish().driver
    assert_ok(driver.unpublish("vol-1"))
    size = {"required_bytes": 9 * GIB}
    assert_ok(
        driver.call_with_fields("ControllerExpandVolume", volume_id="vol-1", capacity_range=size)
    )
    assert_ok(driver.delete("vol-1"))


def test_mounted_volume_is_not_deleted_or_expanded_offline(tmp_path):
    node = SmallNode(
        tmp_path, switches={PUBLISH_UNPUBLISH_VOLUME: False, ONLINE: False}
    ).stage_and_publish()
    node.driver.operator.detach("vol-1", "i-1")
    grow = {"volume_id": "vol-1", "capacity_range": {"required_bytes": 9 * GIB}}
    for tear_down in node.unpublish, node.unstage:
        assert node.driver.delete("vol-1").code == "FAILED_PRECONDITION"
        assert (
            node.driver.call_with_fields("ControllerExpandVolume", **grow).code
            == "FAILED_PRECONDITION"
        )
        assert_ok(tear_down())
    assert_ok(node.driver.call_with_fields("ControllerExpandVolume", **grow))
    assert_ok(node.driver.delete("vol-1"))


def test_duplicate_disk_and_storage_health_conditions_are_merged():
    disk = Disk(id="v", zone=ZONE, health={"Slow": "DEGRADED"})
    [entry] = health.of_volume(disk, {"Slow": "STORAGE_DEGRADED: link"}).health_statuses
    assert (entry.reason, entry.message) == ("Slow", "link")
    disk = Disk(id="v", zone=ZONE, health={"Slow": "DEGRADED: worn"})
    [entry] = health.of_volume(disk, {"Slow": "STORAGE_DEGRADED: link"}).health_statuses
    assert entry.message == "worn"


def test_deleting_a_removed_disk_succeeds_although_it_is_mounted(tmp_path):
    node = SmallNode(tmp_path, switches={PUBLISH_UNPUBLISH_VOLUME: False}).stage_and_publish()
    node.driver.operator.remove_disk("vol-1", force=True)
    assert_ok(node.driver.delete("vol-1"))

"""Parameters of real StorageClasses and VolumeAttributesClasses, and their effect on the disk."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import GIB, Mode, assert_ok, capability

ALIBABA_ZONE = "topology.diskplugin.csi.alibabacloud.com/zone"


def create(driver, name="v", **fields):
    volume = assert_ok(driver.create(name, **fields)).volume
    return driver.control("GetDisk", id=volume.volume_id)


def modify(driver, id="d", **values):
    return driver.call_with_fields(
        "ControllerModifyVolume", volume_id=id, mutable_parameters=values
    )


@pytest.mark.parametrize(
    ("provider", "parameters", "mutable", "expected"),
    [
        ("aws", {"type": "gp3"}, {"type": "io2", "tagSpecification_1": "a="}, ("io2", 1, 1)),
        ("aws", {"Type": "gp2"}, {"volumeType": "io1"}, ("io1", 1, 1)),
        ("gcp", {"type": "PD-SSD", "replication-type": "Regional-PD"}, {}, ("pd-ssd", 2, 1)),
        ("gcp", {"type": "hyperdisk-ml"}, {"Throughput": "150Mi"}, ("hyperdisk-ml", 1, 1)),
        ("gcp", {"type": "dynamic", "disk-type-preference": "pd-type"}, {}, ("pd-balanced", 1, 1)),
        (
            "azure",
            {"storageAccountType": "Premium_ZRS", "maxShares": "2"},
            {},
            ("Premium_ZRS", 3, 2),
        ),
        ("azure", {"skuName": "Premium_ZRS"}, {"skuname": "Premium_LRS"}, ("Premium_LRS", 1, 1)),
        ("alibaba", {}, {}, ("cloud_ssd", 1, 1)),
        ("azure", {"maxShares": "2", "max_attachments": "3"}, {}, ("StandardSSD_LRS", 1, 3)),
        ("gcp", {"type": "dynamic", "hyperdisk-type": "hyperdisk-ml"}, {}, ("hyperdisk-ml", 1, 1)),
        ("alibaba", {"type": "available", "multiAttach": "true"}, {}, ("cloud_ssd", 1, 16)),
        ("alibaba", {"type": "cloud_auto,cloud"}, {"diskTags/a": "b"}, ("cloud_auto", 1, 1)),
    ],
)
def test_storage_class_parameters_select_disk_type_zones_and_max_attachments(
    provider, parameters, mutable, expected
):
    driver = ScenarioDriver({"reject_unknown_parameters": True}, provider=provider)
    disk = create(driver, parameters=parameters, mutable_parameters=mutable)
    assert (disk.type, 1 + len(disk.replica_zones), disk.max_attachments) == expected


def test_fallback_disk_type_is_tried_before_another_zone():
    driver = ScenarioDriver(provider="alibaba", disk_types={"cloud_essd": {"capacity_gib": 10}})
    zones = [{"segments": {ALIBABA_ZONE: f"cn-hangzhou-{letter}"}} for letter in "ih"]
    fields = {
        "parameters": {"type": "cloud_essd,cloud_ssd"},
        "accessibility_requirements": {"requisite": zones, "preferred": zones},
    }
    disks = [create(driver, name, **fields) for name in "ab"]
    assert [disk.type for disk in disks] == ["cloud_essd", "cloud_ssd"]
    assert {disk.zone for disk in disks} == {"cn-hangzhou-i"}


def test_disk_type_fallback_skips_types_that_the_preferred_node_cannot_attach():
    driver = ScenarioDriver(
        provider="alibaba",
        instance_types={"old": {"disk_types": {"cloud_ssd": 8}}},
        instances=[{"id": "i-1"}, {"id": "i-2", "type": "old"}],
    )
    for node, expected in (("i-1", "cloud_essd"), ("i-2", "cloud_ssd")):
        requirement = {"preferred": [driver.controller_info(node).accessible_topology]}
        parameters = {"type": "cloud_essd,cloud_ssd"}
        disk = create(driver, node, parameters=parameters, accessibility_requirements=requirement)
        assert disk.type == expected


@pytest.mark.parametrize(
    ("other_zone", "has_topology", "expected"),
    [("a", True, "cloud_essd"), ("b", True, "cloud_ssd"), ("b", False, "cloud_essd")],
)
def test_disk_type_fallback_considers_all_nodes_of_the_preferred_zone(
    other_zone, has_topology, expected
):
    driver = ScenarioDriver(
        {"capabilities": {"plugin": {"VOLUME_ACCESSIBILITY_CONSTRAINTS": has_topology}}},
        provider="alibaba",
        instance_types={"old": {"disk_types": {"cloud_ssd": 8}}},
        instances=[{"id": "i-1", "type": "old", "zone": "a"}, {"id": "i-2", "zone": other_zone}],
    )
    requirement = {"preferred": [{"segments": {ALIBABA_ZONE: "a"}}]}
    parameters = {"type": "cloud_essd,cloud_ssd"}
    disk = create(driver, parameters=parameters, accessibility_requirements=requirement)
    assert disk.type == expected


def test_fallback_disk_types_share_the_capacity_of_a_zone():
    driver = ScenarioDriver(provider="alibaba", zones=["a"], capacity_gib=10)
    result = driver.call_with_fields("GetCapacity", parameters={"type": "cloud_essd,cloud_ssd"})
    assert assert_ok(result).available_capacity == 10 * GIB


def test_the_zone_parameter_selects_a_zone():
    parameters = {"zoneId": "cn-beijing-a,cn-hangzhou-j"}
    assert create(ScenarioDriver(provider="alibaba"), parameters=parameters).zone == "cn-hangzhou-j"


@pytest.mark.parametrize(
    ("provider", "values"),
    [
        ("aws", {"type": "io3", "iops": "9000"}),
        ("aws", {"type": "io2", "iops": "banana"}),
        ("aws", {"tagSpecification_1": "no value"}),
        ("aws", {"IOPS": "3000"}),
        ("gcp", {"throughput": "150MB"}),
        ("azure", {"skuName": "premium_lrs"}),
        ("azure", {"DiskIOPSReadWrite": "1k"}),
        ("azure", {"iops": "banana"}),
        ("alibaba", {"performanceLevel": "PL9"}),
        ("alibaba", {"type": "cloud_essd,cloud_ssd"}),
    ],
)
def test_invalid_mutable_parameter_is_rejected_and_none_is_applied(provider, values):
    driver = ScenarioDriver(provider=provider, disks=[{"id": "d"}])
    before = driver.control("GetDisk", id="d")
    assert modify(driver, **values).code == "INVALID_ARGUMENT"
    assert driver.create("v", mutable_parameters=values).code == "INVALID_ARGUMENT"
    assert list(driver.control("ListDisks").disks) == [before]


def test_modifying_the_type_parameter_changes_the_disk_type():
    driver = ScenarioDriver(provider="azure", disks=[{"id": "d", "type": "Standard_LRS"}])
    assert_ok(modify(driver, skuName="Premium_ZRS"))
    disk = driver.control("GetDisk", id="d")
    assert (disk.type, disk.replica_zones) == ("Premium_ZRS", ["eastus-2", "eastus-3"])
    assert modify(driver, skuName="Premium_LRS").code == "INVALID_ARGUMENT"
    assert_ok(modify(driver, skuName="StandardSSD_ZRS"))


def test_modifying_a_volume_to_its_own_type_adds_no_replica():
    driver = ScenarioDriver(provider="azure", zones=["a", "b"])
    disk = create(driver, parameters={"skuName": "Premium_ZRS"})
    driver.control("AddZone", name="c")
    assert_ok(modify(driver, disk.id, skuName="Premium_ZRS"))
    assert driver.control("GetDisk", id=disk.id).replica_zones == ["b"]


@pytest.mark.parametrize(("value", "expected"), [("ssd", "ssd"), ("unknown", "")])
def test_generic_provider_converts_a_disk_only_to_a_type_that_exists(value, expected):
    driver = ScenarioDriver({"mutable_parameters": ["type"]}, disk_types={"ssd": {}}, disks=["d"])
    assert_ok(modify(driver, type=value))
    assert driver.control("GetDisk", id="d").type == expected


@pytest.mark.parametrize(
    ("disk", "values", "code"),
    [
        ({}, {}, "OK"),
        ({"type": "pd-ssd"}, {}, "INVALID_ARGUMENT"),
        ({"type": "pd-ssd"}, {"type": "hyperdisk-balanced"}, "OK"),
    ],
)
def test_iops_must_apply_to_the_type_that_the_disk_will_have(disk, values, code):
    settings = {"reject_unknown_parameters": True, "mutable_parameters": ["type", "iops"]}
    driver = ScenarioDriver(settings, provider="gcp", disks=[{"id": "d", **disk}])
    assert modify(driver, iops="3000", **values).code == code


@pytest.mark.parametrize(
    ("provider", "is_strict", "listed", "field", "key", "code"),
    [
        ("generic", True, None, "parameters", "iops", "OK"),
        ("generic", True, ["tier"], "parameters", "tier", "OK"),
        ("gcp", True, None, "parameters", "iops", "INVALID_ARGUMENT"),
        ("generic", True, None, "mutable_parameters", "iops", "OK"),
        ("azure", False, None, "mutable_parameters", "iops", "OK"),
        ("generic", False, ["tag[0]"], "mutable_parameters", "tag[0]", "OK"),
    ],
)
def test_mutable_keys_that_a_new_volume_accepts(provider, is_strict, listed, field, key, code):
    settings = {"reject_unknown_parameters": is_strict, "mutable_parameters": listed}
    assert (
        ScenarioDriver(settings, provider=provider).create("v", **{field: {key: "1"}}).code == code
    )


def test_error_says_that_no_mutable_key_is_supported():
    driver = ScenarioDriver({"mutable_parameters": []})
    assert modify(driver, iops="1").message.endswith("supported keys: none")


def test_names_in_the_scenario_override_those_of_the_provider():
    regional = {"replication-type": "mirrored"}
    driver = ScenarioDriver(
        {"reject_unknown_parameters": True},
        provider="gcp",
        regional_parameters=regional,
        disk_types={"dynamic": {}},
    )
    disk = create(driver, parameters={"type": "dynamic", **regional})
    assert (disk.type, len(disk.replica_zones)) == ("dynamic", 1)


def test_changing_the_disk_type_requires_instance_support_and_free_capacity():
    driver = ScenarioDriver(
        provider="aws",
        disk_types={"io1": {"capacity_gib": 9}},
        instance_types={"t": {"disk_types": {"gp3": 1, "io1": 1, "gp2": 1}}},
        instances={"type": "t", "published": ["d"]},
        disks=[{"id": "d", "type": "gp3"}],
    )
    codes = [modify(driver, type=name).code for name in ("io2", "io1", "gp2", "gp2")]
    assert codes == ["INVALID_ARGUMENT", "RESOURCE_EXHAUSTED", "OK", "OK"]


def test_configured_mutable_parameter_keys_replace_the_provider_defaults():
    settings = {"mutable_parameters": ["iops", "throughput"]}
    driver = ScenarioDriver(settings, provider="aws", disks=[{"id": "d"}])
    driver = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    assert modify(driver, type="io2").code == "INVALID_ARGUMENT"


@pytest.mark.parametrize(("enabled", "code"), [(False, "OK"), (True, "INVALID_ARGUMENT")])
def test_rejecting_unknown_parameters_and_multi_node_file_systems_is_opt_in(enabled, code):
    settings = {"reject_unknown_parameters": enabled, "reject_multi_node_file_systems": enabled}
    driver = ScenarioDriver(settings, provider="gcp")
    driver = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    assert driver.create("a", parameters={"typo": "x"}).code == code
    assert driver.call_with_fields("GetCapacity", parameters={"typo": "x"}).code == code
    assert driver.create("b", mutable_parameters={"iops": "3000"}).code == code
    many_writers = [capability(Mode.MULTI_NODE_MULTI_WRITER)]
    assert driver.create("c", volume_capabilities=many_writers).code == code
    readers = [capability(Mode.MULTI_NODE_READER_ONLY)]
    assert_ok(driver.create("d", volume_capabilities=readers, parameters={"type": "hyperdisk-ml"}))
    assert_ok(driver.create("e", parameters={"csi.storage.k8s.io/pv/name": "e", "Labels": "a=b"}))


@pytest.mark.parametrize(
    ("settings", "code"), [({}, "OK"), ({"max_volume_id_bytes": 128}, "INVALID_ARGUMENT")]
)
def test_azure_provider_accepts_volume_ids_longer_than_128_bytes_by_default(settings, code):
    driver = ScenarioDriver(settings, provider="azure")
    driver = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    assert driver.call_with_fields("DeleteVolume", volume_id="x" * 272).code == code

"""Providers, compared with the figures that their real CSI drivers report."""

import re

import pytest

from mockdriver.scenario.provider_model import provider
from mockdriver.scenario.providers import FILES
from mockdriver.validation.errors import ScenarioErrors
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok

# The limit that each provider's real driver reports in NodeGetInfo, by instance type, for a node
# with a boot disk. A tuple has the limits with 1, 2 and 3 network interfaces. A single number
# applies to all three cases.
REAL_LIMITS = {
    "aws": {
        "t3.medium": (26, 25, 24), "t3.2xlarge": (26, 25, 24), "m5.large": (26, 25, 24),
        "m7g.large": (26, 25, 24), "m5.metal": (30, 29, 28), "m5d.large": (25, 24, 23),
        "m5d.24xlarge": (22, 21, 20), "i3en.24xlarge": (18, 17, 16), "d3.8xlarge": (2, 1, 1),
        "g4dn.xlarge": (24, 23, 22), "g5.xlarge": (24, 23, 22), "g5.48xlarge": (8, 7, 6),
        "inf1.24xlarge": (10, 9, 8), "m4.large": 38, "m7i.large": 31, "i8g.large": 31,
        "m7i.16xlarge": 47, "m7i.48xlarge": 127, "p4d.24xlarge": 27, "p5.48xlarge": 63,
    },
    "alibaba": {"ecs.g7.xlarge": 16, "ecs.u1-c1m4.xlarge": 8},
    "gcp": {
        "e2-medium": 15, "n2-standard-4": 127, "n4-standard-4": 15, "n4-standard-8": 15,
        "n4-standard-16": 31, "n4d-standard-16": 31, "c4-standard-2": 7, "c4a-standard-8": 15,
        "c4d-standard-2": 3,
    },
    "azure": {
        "Standard_B1s": 2, "Standard_D2s_v3": 4, "Standard_DS2_v2": 8, "Standard_D4s_v6": 12,
        "Standard_L8s_v3": 16, "Standard_M128s": 64,
    },
}  # fmt: skip


@pytest.mark.parametrize("name", REAL_LIMITS)
def test_both_node_info_rpcs_report_the_real_drivers_volume_limit(name):
    driver = ScenarioDriver(provider=name)
    for type_ in provider(name).cloud.instance_types:
        real = REAL_LIMITS[name][type_]
        driver.control("AddInstance", id=type_, type=type_)
        for limit in real if isinstance(real, tuple) else [real] * 3:
            info = driver.controller_info(type_)
            assert driver.node_info(type_).max_volumes_per_node == limit, type_
            assert max(1, info.max_volumes_per_node - len(info.published_volumes)) == limit, type_
            driver.control("AddNetworkInterface", instance=type_)


@pytest.mark.parametrize("name", FILES)
def test_every_provider_supports_a_volume_and_snapshot_lifecycle(name):
    type_ = next(iter(provider(name).cloud.instance_types))
    driver = ScenarioDriver(
        {"error_mapping": name},
        provider=name,
        provider_rate_limits=True,
        instances=[{"type": type_}],
    )
    driver.control_server.cloud.core.run_id = "abcdef-"  # a real server adds such a prefix to ids
    (node,) = driver.control_server.loaded.instances
    requirement = {"requisite": [driver.controller_info(node).accessible_topology]}
    volume = assert_ok(driver.create("v", accessibility_requirements=requirement)).volume.volume_id
    assert_ok(driver.publish(volume, node))
    snapshot = assert_ok(
        driver.call_with_fields("CreateSnapshot", name="s", source_volume_id=volume)
    ).snapshot
    assert_ok(driver.call_with_fields("DeleteSnapshot", snapshot_id=snapshot.snapshot_id))
    assert volume in driver.listed(node)
    assert driver.control_server.loaded.warnings == ()


@pytest.mark.parametrize(
    ("name", "pattern", "key", "zone"),
    [
        ("aws", "vol-[0-9a-f]{17}", "topology.kubernetes.io/zone", "us-east-1a"),
        (
            "alibaba",
            "d-[0-9a-z]{20}",
            "topology.diskplugin.csi.alibabacloud.com/zone",
            "cn-hangzhou-h",
        ),
        (
            "gcp",
            "projects/.+/zones/us-central1-a/disks/.+",
            "topology.gke.io/zone",
            "us-central1-a",
        ),
        ("azure", "/subscriptions/.+/disks/.+", "topology.disk.csi.azure.com/zone", "eastus-1"),
    ],
)
def test_volume_ids_and_topology_use_the_provider_format(name, pattern, key, zone):
    volume = assert_ok(ScenarioDriver(provider=name).create("v")).volume
    assert re.fullmatch(pattern, volume.volume_id)
    assert volume.accessible_topology[0].segments[key] == zone


@pytest.mark.parametrize(
    ("instance", "type_", "limit"),
    [
        ({"type": "t3.2xlarge", "network_interfaces": 2, "attached": 1}, {}, 24),
        ({"type": "m5a.16xlarge", "network_interfaces": 3}, {"slots": 28}, 24),
        ({"type": "vt1.6xlarge"}, {"slots": 28, "gpus": 4}, 22),
    ],
    ids=["aws-ebs-csi-driver#2064", "kubernetes#115632", "aws-ebs-csi-driver#2105"],
)
def test_aws_volume_limits_match_figures_from_public_bug_reports(instance, type_, limit):
    driver = ScenarioDriver(
        provider="aws",
        instance_types={instance["type"]: type_},
        instances={"id": "i-1", **instance},
    )
    assert driver.node_info().max_volumes_per_node == limit
    volumes = [assert_ok(driver.create(f"v{n}")).volume.volume_id for n in range(limit + 1)]
    assert [driver.publish(id).code for id in volumes] == ["OK"] * limit + ["RESOURCE_EXHAUSTED"]


@pytest.mark.parametrize(
    ("mapping", "full", "throttled"),
    [
        ("spec", "RESOURCE_EXHAUSTED", "UNAVAILABLE"),
        ("aws", "RESOURCE_EXHAUSTED", "INTERNAL"),
        ("gcp", "INVALID_ARGUMENT", "RESOURCE_EXHAUSTED"),
        ("alibaba", "INTERNAL", "NOT_FOUND"),
    ],
)
def test_provider_error_codes_are_opt_in(mapping, full, throttled):
    driver = ScenarioDriver(
        {"error_mapping": mapping},
        provider="gcp",
        instances={"id": "i-1", "type": "c4d-standard-2", "attached": 3},
        disks=[{"id": "d"}],
        api={"describe_instances": {"burst": 0, "per_second": 0}},
    )
    assert (driver.publish("d").code, driver.get_controller_info().code) == (full, throttled)


@pytest.mark.parametrize("enabled", [False, True])
def test_azure_rate_limit_is_opt_in_and_per_instance(enabled):
    driver = ScenarioDriver(
        provider="azure", provider_rate_limits=enabled, instances={"id": "i-{n}", "count": 2}
    )
    for n in range(25):
        assert driver.control_server.runtime.now() == 0
        assert_ok(
            driver.publish(assert_ok(driver.create(f"v{n}")).volume.volume_id, f"i-{n % 2 + 1}")
        )
    assert (driver.control_server.runtime.now() >= 5) == enabled


@pytest.mark.parametrize(
    ("cloud", "message"),
    [
        ({"instances": [{"type": "m5.larg"}]}, r"instances\[0\].type: .*m5.large"),
        ({"default_disk_type": "gp9"}, "default_disk_type: unknown disk type"),
        ({"disks": [{"id": "d", "type": "gp9"}]}, r"disks\[0\].type: unknown disk type"),
        ({"instance_types": {"t": {"disk_types": {"gp9": 1}}}}, "t.disk_types: unknown disk type"),
        (
            {"zones": ["a"], "disks": [{"id": "d", "replica_zones": ["b"]}]},
            "replica_zones: unknown",
        ),
    ],
)
def test_unknown_name_in_provider_settings_is_reported_with_its_scenario_key(cloud, message):
    with pytest.raises(ScenarioErrors, match=message):
        ScenarioDriver(provider="aws", **cloud)


@pytest.mark.parametrize(
    ("name", "segment"),
    [
        ("aws", {"kubernetes.io/os": "linux"}),
        ("azure", {"topology.kubernetes.io/zone": "b"}),
        ("alibaba", {"alibabacloud.com/ecs-instance-id": "i-1"}),
    ],
)
def test_provider_topology_keys_are_reported_by_nodes_and_accepted_in_requests(name, segment):
    driver = ScenarioDriver(provider=name, zones=["a", "b"], instances={"id": "i-1", "zone": "b"})
    topology = driver.node_info().accessible_topology
    assert topology == driver.controller_info().accessible_topology
    assert segment.items() <= dict(topology.segments).items()
    requirement = {"requisite": [{"segments": segment}]}
    volume = assert_ok(driver.create("v", accessibility_requirements=requirement)).volume
    assert [list(item.segments.values()) for item in volume.accessible_topology] == [["b"]]


def test_an_alibaba_regional_volume_reports_only_its_region():
    parameters = {"type": "cloud_regional_disk_auto"}
    volume = assert_ok(ScenarioDriver(provider="alibaba").create("v", parameters=parameters)).volume
    (topology,) = volume.accessible_topology
    assert topology.segments == {"topology.kubernetes.io/region": "cn-hangzhou"}


@pytest.mark.parametrize(
    ("mapping", "create", "delete", "attached_elsewhere"),
    [
        ("spec", "UNAVAILABLE", "UNAVAILABLE", "FAILED_PRECONDITION"),
        ("aws", "ABORTED", "INTERNAL", "INTERNAL"),
        ("azure", "ABORTED", "UNKNOWN", "FAILED_PRECONDITION"),
        ("gcp", "RESOURCE_EXHAUSTED", "RESOURCE_EXHAUSTED", "INVALID_ARGUMENT"),
        ("alibaba", "INTERNAL", "INTERNAL", "ABORTED"),
    ],
)
def test_provider_error_codes_can_differ_by_rpc(mapping, create, delete, attached_elsewhere):
    driver = ScenarioDriver(
        {"error_mapping": mapping},
        instances=[{"id": "i-1"}, {"id": "i-2", "published": ["d"]}],
        api={api: {"burst": 0, "per_second": 0} for api in ("create_disk", "delete_disk")},
    )
    assert driver.create("v").code == create
    assert driver.call_with_fields("DeleteVolume", volume_id="d").code == delete
    assert driver.publish("d").code == attached_elsewhere


@pytest.mark.parametrize(
    ("zones", "disk_type", "expected"),
    [("a", "cloud_ssd", "a"), ("abcd", "cloud_regional_disk_auto", "abc")],
)
def test_an_alibaba_volume_reports_its_zones_unless_it_is_replicated_to_all(
    zones, disk_type, expected
):
    driver = ScenarioDriver(provider="alibaba", zones=list(zones))
    volume = assert_ok(driver.create("v", parameters={"type": disk_type})).volume
    key = "topology.diskplugin.csi.alibabacloud.com/zone"
    assert [item.segments for item in volume.accessible_topology] == [
        {key: zone} for zone in expected
    ]


def test_an_azure_regional_volume_reports_only_the_drivers_zone_key():
    result = ScenarioDriver(provider="azure").create("v", parameters={"skuName": "Premium_ZRS"})
    keys = [key for item in assert_ok(result).volume.accessible_topology for key in item.segments]
    assert keys == ["topology.disk.csi.azure.com/zone"] * 3


def test_a_node_does_not_report_an_id_that_is_no_valid_label():
    driver = ScenarioDriver(provider="alibaba", instances={"id": "pool/1"})
    assert "pool/1" not in driver.controller_info("pool/1").accessible_topology.segments.values()


def test_the_id_of_a_volume_is_known_before_and_after_its_creation():
    driver = ScenarioDriver(provider="gcp", zones=["a", "b"], instances={"id": "i-1", "zone": "b"})
    predicted = driver.driver.id_of_volume("v", "i-1")
    assert assert_ok(driver.create("v")).volume.volume_id == predicted
    assert driver.driver.id_of_volume("v", "i-1") == predicted

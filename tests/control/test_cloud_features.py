"""Power states, disk types and providers in the control API, exports and state files."""

import pytest

from mockdriver.cloud.errors import (
    CloudError,
    DiskTypeInUse,
    DiskTypeNotFound,
    InstanceNotRunning,
    ZoneFull,
)
from mockdriver.testing import start
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok, capability


@pytest.mark.parametrize("rpcs", [["RebootInstance"], ["StopInstance", "StartInstance"]])
def test_power_cycle_drops_mounts_and_keeps_attachments(tmp_path, rpcs):
    driver, target = ScenarioDriver(instances=[{"published": ["v"]}]), tmp_path / "target"
    stage = {
        "volume_id": "v",
        "staging_target_path": str(tmp_path),
        "volume_capability": capability(),
    }
    for _ in range(2):
        assert_ok(driver.call_with_fields("NodeStageVolume", **stage))
        assert_ok(driver.call_with_fields("NodePublishVolume", target_path=str(target), **stage))
        for rpc in rpcs:
            driver.control(rpc, id="i-1")
        assert not target.exists()
        assert driver.listed() == ["v"]
        unstaged = driver.call_with_fields("NodePublishVolume", target_path=str(target), **stage)
        assert unstaged.code == "FAILED_PRECONDITION"


def test_stopped_instance_has_no_node_plugin():
    driver = ScenarioDriver(instances=[{"state": "stopped"}], disks=[{"id": "v"}])
    assert driver.call_with_fields("NodeGetCapabilities").code == "UNAVAILABLE"
    assert driver.publish("v").code == "OK"
    with pytest.raises(InstanceNotRunning):
        driver.control("RebootInstance", id="i-1")


def test_disk_type_cannot_be_removed_while_in_use():
    driver = ScenarioDriver()
    driver.control("AddDiskType", name="ssd")
    driver.control("AddDisk", id="d", type="ssd")
    driver.control("ChangeCloudSettings", default_disk_type="ssd")
    driver.control("AddInstanceType", instance_type={"name": "t", "disk_types": {"ssd": 1}})
    with pytest.raises(DiskTypeInUse, match="'default_disk_type', 't', 'd'"):
        driver.control("RemoveDiskType", name="ssd")
    driver.control("RemoveInstanceType", name="t")
    driver.control("ChangeDisk", id="d", type="")
    driver.control("ChangeCloudSettings", default_disk_type="")
    driver.control("RemoveDiskType", name="ssd")
    with pytest.raises(DiskTypeNotFound):
        driver.control("ChangeDisk", id="d", type="ssd")


def test_export_merges_identical_provider_instances_into_one_entry():
    driver = ScenarioDriver(provider="aws", instances={"count": 50, "type": "m5.large"})
    exported = driver.control("State.ExportScenario").yaml
    assert exported.count("m5.large") == 1
    assert (
        ScenarioDriver(text=exported).control_server.loaded.instances
        == driver.control_server.loaded.instances
    )


def observable_state(mock):
    lists = ("Zones", "InstanceTypes", "DiskTypes", "Instances", "DiskSnapshots")
    responses = [getattr(mock.cloud, f"List{name}")() for name in lists]
    for instance in responses[3].instances:
        for attachment in instance.attachments:
            attachment.ClearField("number")
    return (
        responses,
        {disk.id: disk for disk in mock.cloud.ListDisks().disks},
        [api.quota for api in mock.cloud.ListApis().apis],
        mock.cloud.GetCloud(),
        mock.cloud.GetCloudSettings(),
        mock.csi.controller.GetCapacity(),
    )


@pytest.mark.extended_except(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("provider", ["gcp", "azure"])
@pytest.mark.usefixtures("forked_drivers")
def test_provider_and_cloud_settings_survive_a_restart_and_an_export(tmp_path, provider):
    scenario = {
        "scenario": "features",
        "driver": {"size_unit_bytes": 1, "error_mapping": provider},
        "cloud": {
            "provider": provider,
            "provider_rate_limits": True,
            "instances": [{"count": 3}, {"id": "bare", "boot_disk": None}],
        },
    }
    with start(scenario, serve_options=["--state", str(tmp_path / "state.db")]) as mock:
        cloud = mock.cloud
        type_ = cloud.ListInstanceTypes().instance_types[0].name
        cloud.AddDiskType(name="new", topology={"fast": "true"})
        cloud.ChangeDiskType(name="new", replicas=2)
        cloud.ChangeInstanceType(name=type_, no_slots=True, gpus=1, disk_types={"new": 1})
        cloud.ChangeCloudSettings(read_lag="3s", default_disk_type="", no_regional_parameters=True)
        cloud.AddDisk(id="d", type="new", size_bytes=7, replica_zones=["far"])
        cloud.AddDiskSnapshot(id="s", disk="d")
        cloud.AddInstance(id="n", type=type_, zone="far", topology={"rack": "1"}, published=["d"])
        cloud.StopInstance(id="n")
        before = observable_state(mock)
        mock.restart()
        assert observable_state(mock) == before
        mock.control.state.LoadScenario(yaml=mock.control.state.ExportScenario().yaml)
        assert observable_state(mock) == before


def test_capacity_error_names_the_disk_type_only_if_the_type_is_the_limit():
    driver = ScenarioDriver(capacity_gib=20, disk_types={"slow": {"capacity_gib": 5}})
    with pytest.raises(ZoneFull, match="5 GiB free for disk type 'slow', but 6 GiB is") as error:
        driver.control("AddDisk", id="d", type="slow", size_gib=6, zone="z")
    # CreateVolume needs to know which zone is full, so that it can try another one.
    assert error.value.zone == "z"
    with pytest.raises(ZoneFull, match=r"has 20 GiB free, but 21 GiB is needed"):
        driver.control("AddDisk", id="d", type="slow", size_gib=21)


@pytest.mark.parametrize(
    ("limits", "change", "largest_gib", "needed_gib"),
    [
        ({}, {}, 20, 17),
        ({}, {"replica_zones": ["c"]}, 5, 6),
        ({"capacity_gib": 10}, {}, 10, 7),
        ({"capacity_gib": 10}, {"type": "new"}, 10, 11),
        ({"region_quota_gib": 20}, {}, 10, 14),
        ({"region_quota_gib": 20}, {"type": "new"}, 10, 22),
    ],
)
def test_changed_disk_is_credited_with_what_each_replica_already_uses(
    limits, change, largest_gib, needed_gib
):
    driver = ScenarioDriver(
        capacity_gib=20,
        disk_types={name: {"replicas": 2, **limits} for name in ("old", "new")},
        disks=[
            {"id": "d", "type": "old", "size_gib": 4, "zone": "a", "replica_zones": ["b"]},
            {"id": "other", "size_gib": 15, "zone": "c"},
        ],
    )
    with pytest.raises(CloudError, match=f"but {needed_gib} GiB is needed"):
        driver.control("ChangeDisk", id="d", size_gib=largest_gib + 1, **change)
    changed = driver.control("ChangeDisk", id="d", size_gib=largest_gib, **change)
    assert changed.size_gib == largest_gib


@pytest.mark.parametrize(("given", "expected"), [([], ["b"]), (["c"], ["c"])])
def test_regional_disk_gets_a_replica_zone_unless_it_names_one(given, expected):
    driver = ScenarioDriver(zones=["a", "b", "c"], disk_types={"regional": {"replicas": 2}})
    disk = driver.control("AddDisk", id="d", type="regional", zone="a", replica_zones=given)
    assert disk.replica_zones == expected


@pytest.mark.parametrize("rpc", ["AddInstance", "Attach"])
@pytest.mark.parametrize(
    ("accepted", "type_"), [({}, "ssd"), ({"ssd": 1}, "ssd"), ({"hdd": 1}, "")]
)
def test_only_a_new_published_disk_gets_the_default_type(rpc, accepted, type_):
    driver = ScenarioDriver(
        disk_types={"ssd": {}, "hdd": {}},
        default_disk_type="ssd",
        instance_types={"t": {"disk_types": accepted}},
        disks=["old"],
    )
    if rpc == "AddInstance":
        driver.control(rpc, id="n", type="t", published=["old", "new"], attached=["manual"])
    else:
        driver.control("AddInstance", id="n", type="t")
        for id in ("old", "new", "manual"):
            driver.control(rpc, instance="n", disk=id, published=id != "manual")
    types = {disk.id: disk.type for disk in driver.control("ListDisks").disks}
    assert types == {"old": "", "new": type_, "manual": ""}


@pytest.mark.parametrize(("zones", "location"), [(["a"], "/zones/a/"), (["a", "b"], "/regions/")])
def test_id_of_a_gcp_disk_names_its_zone_or_region(zones, location):
    assert location in ScenarioDriver(provider="gcp").control_server.cloud.fresh_id("vol", zones)


@pytest.mark.parametrize("types", ["instance_types", "disk_types"])
def test_topology_key_of_a_type_is_known_in_any_case(types):
    region = ScenarioDriver(**{types: {"t": {"topology": {"Rack": "1"}}}}).driver.region
    assert [region.has_topology_keys([key]) for key in ("rack", "row")] == [True, False]

"""The settings that make the driver as strict, and as limited, as a provider's real driver."""

import pytest

from mockdriver.scenario.capability_names import NAMES
from mockdriver.scenario.loader import loads
from mockdriver.scenario.provider_model import provider
from mockdriver.scenario.providers import FILES
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok, capability

STRICT = {"reject_unknown_parameters": True, "reject_multi_node_file_systems": True}


def block(mode):
    return {"volume_capabilities": [{"block": {}, "access_mode": {"mode": mode}}]}


def parameters(**values):
    return {"parameters": {key.replace("_", "-"): value for key, value in values.items()}}


SHARED, READ_ONLY = block("MULTI_NODE_MULTI_WRITER"), block("MULTI_NODE_READER_ONLY")


@pytest.mark.parametrize(
    ("name", "fields", "message"),
    [
        ("aws", SHARED, "requires the type io2"),
        ("aws", READ_ONLY | parameters(type="io2"), "read-only access modes"),
        ("aws", parameters(iops="3k"), "parameters[iops]: must be an integer"),
        ("aws", parameters(blockSize="4 k"), "letters and digits"),
        ("aws", parameters(ext4ClusterSize="16384"), "requires ext4BigAlloc"),
        ("aws", {"mutable_parameters": {"iopspergb": "3"}}, "not in CreateVolume"),
        ("aws", {"mutable_parameters": {"tagDeletion_1": "a"}}, "not in CreateVolume"),
        ("gcp", READ_ONLY, "requires a volume_content_source"),
        ("gcp", SHARED | parameters(type="hyperdisk-extreme"), "only single-node"),
        ("gcp", parameters(replication_type="regional"), "none or regional-pd"),
        ("gcp", parameters(labels="Team=db"), "lowercase labels"),
        ("gcp", parameters(pd_type="pd-ssd"), "require the type dynamic"),
        ("gcp", parameters(availability_class="regional-hard-failover"), "a regional disk"),
        ("azure", SHARED, "requires maxShares"),
        ("azure", parameters(perfProfile="fast"), "none, basic or advanced"),
        ("azure", {"mutable_parameters": {"perfProfile": "fast"}}, "none, basic or advanced"),
        ("azure", parameters(skuName="PremiumV2_LRS", cachingMode="ReadOnly"), "cachingMode None"),
        ("azure", parameters(tags="a=b,c"), "key1=value1"),
        ("alibaba", SHARED, "requires multiAttach"),
        ("alibaba", parameters(performanceLevel="PL1,PL4"), "PL0, PL1, PL2 and PL3"),
    ],
)
def test_only_the_reject_settings_reject_what_the_real_driver_does(name, fields, message):
    result = ScenarioDriver(STRICT, provider=name).create("v", **fields)
    assert result.code == "INVALID_ARGUMENT"
    assert message in result.message
    assert_ok(ScenarioDriver(provider=name).create("v", **fields))


@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("aws", SHARED | parameters(type="io2", iops="3000")),
        ("aws", parameters(ext4BigAlloc="true", ext4ClusterSize="16384")),
        ("gcp", READ_ONLY | parameters(type="hyperdisk-ml")),
        ("gcp", READ_ONLY | {"volume_content_source": {"snapshot": {"snapshot_id": "s"}}}),
        ("gcp", parameters(replication_type="None", labels="team=db, tier=")),
        ("azure", SHARED | parameters(maxShares="2", perfProfile="Basic", tags="a=b,c=d=e")),
        ("azure", SHARED | {"mutable_parameters": {"maxShares": "2"}}),
        ("azure", parameters(tags="a=b,c;d=e", tagValueDelimiter=";")),
        ("alibaba", SHARED | parameters(multiAttach="Enabled", performanceLevel="PL2,PL1")),
    ],
)
def test_the_reject_settings_accept_what_the_real_driver_does(name, fields):
    driver = ScenarioDriver(STRICT, provider=name, snapshots=[{"id": "s", "size_gib": 1}])
    assert_ok(driver.create("v", **fields))


@pytest.mark.parametrize(
    ("name", "values", "code"),
    [("azure", {"maxShares": "0"}, "INVALID_ARGUMENT"), ("aws", {"iopspergb": "3"}, "OK")],
)
def test_modifying_a_volume_has_its_own_rules(name, values, code):
    driver = ScenarioDriver(STRICT, provider=name, disks=[{"id": "d"}])
    rpc = "ControllerModifyVolume"
    assert driver.call_with_fields(rpc, volume_id="d", mutable_parameters=values).code == code


def test_provider_capabilities_are_overridden_and_exported():
    settings = {"provider_capabilities": True, "capabilities": {"controller": {"GET_VOLUME": True}}}
    driver = ScenarioDriver(settings, provider="aws")
    exported = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    for item in (driver, exported):
        assert {c.name for c in item.driver.config.capabilities if c.service == "controller"} == {
            *("CREATE_DELETE_VOLUME", "PUBLISH_UNPUBLISH_VOLUME", "CREATE_DELETE_SNAPSHOT"),
            *("LIST_SNAPSHOTS", "CLONE_VOLUME", "EXPAND_VOLUME", "MODIFY_VOLUME"),
            *("GET_NODE_INFO", "GET_VOLUME"),
        }
        assert item.call("ListVolumes").code == "UNIMPLEMENTED"


@pytest.mark.parametrize("name", FILES)
def test_each_provider_lists_consistent_capabilities(name):
    for service, listed in provider(name).capabilities.items():
        assert set(listed) <= NAMES[service].keys()
    driver = ScenarioDriver({"provider_capabilities": True}, provider=name).driver
    assert list(driver.config.capabilities.broken_invariants()) == []


def test_provider_capabilities_without_a_provider_get_a_warning():
    (warning,) = loads("{scenario: s, driver: {provider_capabilities: true}}").warnings
    assert warning.text == "has no effect without cloud.provider"


def second_target(driver, tmp_path, mode="SINGLE_NODE_WRITER"):
    """Publish a ReadWriteOnce volume to two pods, as the kubelet does, and return the last code."""
    volume = assert_ok(driver.create("v")).volume.volume_id
    assert_ok(driver.publish(volume))
    fields = {
        "volume_id": volume,
        "staging_target_path": str(tmp_path),
        "volume_capability": capability(mode),
    }
    assert_ok(driver.call_with_fields("NodeStageVolume", **fields))
    assert_ok(driver.call_with_fields("NodePublishVolume", target_path=f"{tmp_path}/1", **fields))
    return driver.call_with_fields("NodePublishVolume", target_path=f"{tmp_path}/2", **fields).code


@pytest.mark.parametrize(
    ("name", "is_on", "switches", "code"),
    [
        ("aws", True, {}, "OK"),
        ("gcp", True, {}, "OK"),
        ("alibaba", True, {}, "OK"),
        ("azure", True, {}, "FAILED_PRECONDITION"),
        ("azure", True, {"SINGLE_NODE_MULTI_WRITER": False}, "FAILED_PRECONDITION"),
        ("aws", True, {"SINGLE_NODE_MULTI_WRITER": True}, "FAILED_PRECONDITION"),
        ("aws", False, {"SINGLE_NODE_MULTI_WRITER": False}, "FAILED_PRECONDITION"),
        ("generic", True, {"SINGLE_NODE_MULTI_WRITER": False}, "FAILED_PRECONDITION"),
    ],
)
def test_two_pods_share_a_volume_as_with_the_real_driver(tmp_path, name, is_on, switches, code):
    settings = {"provider_capabilities": is_on, "capabilities": {"node": switches}}
    original = ScenarioDriver(settings, provider=name, instances={"id": "i-1"})
    driver = ScenarioDriver(text=original.control("State.ExportScenario").yaml)
    assert second_target(driver, tmp_path) == code
    assert "second-target" in str(driver.control("Journal.VerifyRules").warnings)


def test_two_pods_cannot_share_a_volume_in_another_single_node_mode(tmp_path):
    driver = ScenarioDriver(
        {"provider_capabilities": True}, provider="aws", instances={"id": "i-1"}
    )
    assert second_target(driver, tmp_path, "SINGLE_NODE_READER_ONLY") == "FAILED_PRECONDITION"


@pytest.mark.parametrize(
    ("setting", "fields", "field"),
    [
        ("reject_unknown_parameters", parameters(pd_type="pd-ssd"), "parameters"),
        ("reject_multi_node_file_systems", READ_ONLY, "volume_capabilities"),
    ],
)
def test_each_reject_setting_works_alone(setting, fields, field):
    result = ScenarioDriver({setting: True}, provider="gcp").create("v", **fields)
    assert result.message.startswith(f"{field}: ")
    assert result.message.endswith(f"(driver.{setting})")

"""A setting without effect gets a warning, and a documented trap gets a notice."""

import json

import pytest

from mockdriver.cli.ctl.request_warnings import before_call
from mockdriver.cli.ctl.requests import dropped
from mockdriver.client import StrictModeError
from mockdriver.control.v1 import cloud_pb2
from mockdriver.scenario.flags import Flags
from mockdriver.scenario.loader import loads
from mockdriver.story import load as stories
from mockdriver.testing import start
from tests.settings.interfaces import ctl, scenario, send, server_with
from tests.settings.table import AWS, BUCKET, FAULT, GROUP, JOINS, KEYS, RACK

pytestmark = pytest.mark.usefixtures("forked_drivers")

EBS = AWS | {"driver.provider_capabilities": True}
ZONE_KEY = "topology.mock.csi.example.com/zone"
FIRST = {"rpc": "Probe", "code": "INTERNAL", "calls": "1"}
SECOND = FIRST | {"calls": "2"}
ONE_SSD = {"cloud.instance_types.t.disk_types": {"ssd": 1}, "cloud.disks.0.type": "ssd"}
LOWERCASE_TYPE = {"cloud.provider": "azure", "cloud.instances.0.type": "standard_e48s_v3"}
OVERRIDE = {"cloud.instance_types.Standard_E48s_v3": {"slots": 1}}
NO_TOPOLOGY = {"driver.capabilities.plugin.VOLUME_ACCESSIBILITY_CONSTRAINTS": False}


def messages_of(settings):
    """Return the warnings and the notices that a test gets, by any way to load a scenario."""
    reused = server_with()
    reused.call("State.Reset", next_test={"scenario": {"yaml": json.dumps(scenario(settings))}})
    response = server_with(settings).call("State.GetServer")
    assert reused.call("State.GetServer") == response
    loaded = reused.call("State.LoadScenario", yaml=json.dumps(scenario(settings)))
    assert (loaded.warnings, loaded.notices) == (
        response.scenario_warnings,
        response.scenario_notices,
    )
    return list(response.scenario_warnings), list(response.scenario_notices)


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"cloud.provider_rate_limits": True}, "provider_rate_limits: has no effect without"),
        (NO_TOPOLOGY | {"cloud.instances.1.topology": RACK}, "[1].topology: has no effect"),
        (EBS | {"cloud.disks.0.health": {"Slow": "DEGRADED"}}, "health: has no effect"),
        (
            EBS | {"driver.capabilities.controller.LIST_VOLUMES_PUBLISHED_NODES": True},
            "without controller.LIST_VOLUMES",
        ),
        (
            KEYS | {"driver.topology_keys.instance": "x.io/n", "cloud.instances.0.id": "a/b"},
            "driver.topology_keys.instance",
        ),
        ({"cloud.instances.0.topology": {ZONE_KEY: "z2"}}, '"z2" is ignored'),
        (GROUP | {"cloud.instances.0.topology": {"rack": "r{n}"}}, "{n} is not replaced"),
        ({"cloud.instances.0.boot_disk": "{node}-boot"}, "{node} is not replaced"),
        ({"cloud.instance_template.topology": {"host": "{node}"}}, "{node} is not replaced"),
        ({"cloud.disks.0.replica_zones": ["z1"]}, "the disk is zonal"),
        ({"cloud.instance_types.t": {"gpus": 1}}, "gpus: has no effect without slots"),
        ({"cloud.disks.0.boot": True, "cloud.disks.0.max_attachments": 2}, "on a boot disk"),
        (LOWERCASE_TYPE | OVERRIDE, 'does not change "standard_e48s_v3"'),
        ({"cloud.instance_types.t.first_interface_uses_slot": False}, "without network_interfaces"),
        (FAULT | {"faults.0.seed": 1}, "seed: has no effect"),
        (FAULT | {"faults.0.node_id": ""}, "node_id: is blank"),
    ],
)
def test_unused_setting_warns(settings, text):
    [warning], _ = messages_of(settings)
    assert text in warning


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"cloud.instances.0.id": "p/zones/z2/instances/a"}, 'names the zone "z2"'),
        (AWS | {"cloud.region": "us-east-1", "cloud.disks.0.zone": "eu-west-2a"}, "not in the"),
        ({"cloud.instances.0.published": "p/zones/z2/disks/d"}, 'names the zone "z2"'),
        ({"cloud.provider": "azure", "cloud.instances.0.zone": "usgovvirginia-1"}, "cloud.region"),
        (
            AWS
            | {"cloud.instances.0.type": "m5.large", "cloud.instance_types.m5-large": {"slots": 3}},
            'does not change "m5.large"',
        ),
        (AWS | {"cloud.instance_types.U": {}, "cloud.instance_types.u": {}}, 'does not change "u"'),
        (
            LOWERCASE_TYPE | OVERRIDE | {"cloud.instance_template.type": "Standard_E48s_v3"},
            "does not change",
        ),
        (AWS | {"cloud.disk_types.GP3": {"capacity_gib": 0}}, 'does not change "gp3"'),
        (ONE_SSD | {"cloud.instances.0.attached": ["v", "w"]}, "but its limit is 1"),
        (
            ONE_SSD | {"cloud.attachments": [{"instance": "a", "disk": id} for id in "vw"]},
            "but its limit is 1",
        ),
        ({"driver.capabilities.plugin.OFFLINE": True}, "unless ONLINE is off"),
        ({"cloud.one_operation_per_instance": True}, "until transitions"),
        ({"cloud.default_disk_type": "ssd"}, "does not apply to a listed or added disk"),
        ({"cloud": {"disk_type_parameter": "sku"}}, "without disk_types"),
        (
            {"cloud": {"provider": "aws", "instance_types": {"m7i.xlarge": {"slots": 8}}}},
            "share_slots: defaults to true",
        ),
        ({"cloud.instance_types.t.gpus": 10, "cloud.instances.1.type": None}, "10 of 9 slots"),
        (GROUP | {"cloud.instances.0.zones": ["z1", "z2", "z3"]}, 'too low to reach "z3"'),
        ({"cloud.snapshots.0.zones": ["z9"]}, 'unknown zone "z9"'),
        ({"cloud.disks.0.type": "wide", "cloud.instances.1.zone": "z1"}, "only one zone"),
        ({"faults": [FIRST, SECOND]}, "faults[1].calls: does not count"),
        ({"cloud.instance_template.topology": {ZONE_KEY: "z1"}}, '"z1" is ignored'),
        (FAULT | {"faults.0.node_id": "later"}, 'unknown node "later"'),
    ],
)
def test_setting_that_works_as_documented_gets_only_a_notice(settings, text):
    warnings, notices = messages_of(settings)
    assert warnings == []
    assert any(text in notice for notice in notices)


@pytest.mark.parametrize(
    "settings",
    [
        {"faults": [SECOND, FIRST]},
        {"faults": [FIRST | {"rpc": "NodeGetInfo"}, SECOND]},
        {"cloud.instances.0.topology": {ZONE_KEY: "z1"}},
        {"driver.capabilities.controller.LIST_VOLUMES": False},
        {"driver.capabilities.plugin": {"OFFLINE": True, "ONLINE": False}},
        {"driver.provider_capabilities": True, "cloud": {"provider": "azure"}},
    ],
)
def test_consistent_settings_get_no_message(settings):
    assert messages_of(settings) == ([], [])


@pytest.mark.parametrize(("settings", "is_on"), [(KEYS | NO_TOPOLOGY, True), (KEYS, False)])
def test_flag_overrides_a_capability_without_a_warning(settings, is_on):
    flags = Flags(capabilities=(("plugin.VOLUME_ACCESSIBILITY_CONSTRAINTS", is_on),))
    assert loads(json.dumps(scenario(settings)), flags=flags).warnings == ()


@pytest.mark.parametrize(
    ("given", "rpc", "fields", "kind", "text"),
    [
        ({}, "ChangeInstance", {"id": "a", "topology": {ZONE_KEY: "z2"}}, "warnings", "is ignored"),
        ({}, "AddDiskSnapshot", {"id": "x", "disk": "v", "zones": "z9"}, "notices", '"z9"'),
        ({"faults": [FIRST]}, "CreateFault", SECOND, "notices", "fault.calls"),
        ({"cloud.default_disk_type": "ssd"}, "AddDisk", {"id": "x"}, "notices", "added disk"),
        (EBS, "ChangeDisk", {"id": "v", "health.Slow": "DEGRADED"}, "warnings", "has no effect"),
        ({}, "ChangeInstance", {"id": "a", "type": None}, "notices", "type: the value was removed"),
        ({}, "ChangeInstance", {"id": "a", "attached": []}, "notices", "removes no devices"),
        ({}, "ChangeInstance", {"id": "a", "boot_disk": None}, "notices", "removes no devices"),
        ({}, "ChangeDisk", {"id": "w", "type": None, "tags": None}, "notices", "type: the value"),
        ({}, "ChangeInstanceType", {"name": "t", "slots": None}, "notices", "slots: the value"),
        (
            {"cloud.read_lag": "1s"},
            "ChangeCloudSettings",
            {"read_lag": None},
            "notices",
            "read_lag",
        ),
        (JOINS, "AddInstance", {"id": "n", "type": None}, "notices", "type: the value"),
        (AWS, "AddInstance", {"id": "n", "boot_disk": None}, "notices", "boot_disk: "),
        (
            {"cloud.provider": "gcp"},
            "ChangeInstanceType",
            {"name": "c3-standard-4", "slots": 127},
            "notices",
            "hyperdisk-balanced to 15",
        ),
        (BUCKET, "SetQuota", {"api": "attach", "delay": "1s"}, "notices", "removed burst"),
        (AWS, "AddInstanceType", {"name": "m7i.xlarge", "slots": 8}, "notices", "share_slots"),
        (
            LOWERCASE_TYPE,
            "AddInstanceType",
            {"name": "Standard_E48s_v3", "slots": 1},
            "notices",
            "does not change",
        ),
        ({"cloud.default_zone": "z3"}, "AddDisk", {"id": "x"}, "notices", "there is no instance"),
        ({}, "Attach", {"instance": "a", "disk": "p/zones/z2/d"}, "notices", 'is in "z1"'),
        ({"cloud.provider": "azure"}, "AddDiskType", {"name": "Premium_ZRS"}, "notices", "had 3"),
        ({}, "ChangeCloudSettings", {"one_operation_per_instance": 1}, "notices", "transitions"),
        (
            AWS | {"cloud.instance_template.zones": ["us-east-1d"]},
            "RemoveZone",
            {"name": "us-east-1d"},
            "notices",
            "adds this zone again",
        ),
    ],
)
def test_request_gets_a_message(given, rpc, fields, kind, text):
    [response] = send(server_with(given), ctl, rpc, fields)
    [message] = getattr(response, kind)
    assert text in message
    assert not getattr(response, "notices" if kind == "warnings" else "warnings", ())


def test_ctl_lists_numeric_ids_without_a_warning():
    assert dropped(cloud_pb2.Instance.DESCRIPTOR, ["n", "attached=100", "attached=101"]) == []
    [request] = ctl("AddInstance", {"id": "n", "attached": "10234567"})
    assert request.attached == ["10234567"]


def test_ctl_points_out_a_null_that_clears_nothing(capsys):
    before_call("ChangeInstanceType", {"name": "t", "gpus": None, "slots": None})
    assert capsys.readouterr().err == "notice: gpus: cannot be cleared, so null keeps its value\n"


def test_ctl_explains_a_zero_limit_and_a_comma(capsys):
    assert before_call("CreateFault", {"fault": {"times": "0"}}) == []
    assert "notice: fault.times: 0 means no limit" in capsys.readouterr().err
    assert before_call("AddInstance", {"attached": ["a,b"]}) == []
    assert '"a,b" is read as one name' in capsys.readouterr().err


@pytest.mark.parametrize(
    ("key", "value"),
    [("published", ["false"]), ("boot_disk", "None"), ("topology", {"rack": "null"})],
)
def test_ctl_points_out_a_keyword_that_becomes_a_name(key, value, capsys):
    assert before_call("AddInstance", {"id": "none", key: value}) == []
    assert capsys.readouterr().err.startswith(f"notice: {key}: ")


@pytest.mark.slow
@pytest.mark.mockdriver(strict=True)
def test_ignored_field_of_a_cloud_request_fails_a_strict_python_test(mockdriver):
    with pytest.raises(StrictModeError, match="gpus: has no effect without slots"):
        mockdriver.cloud.AddInstanceType(instance_type={"name": "free", "gpus": 1})


@pytest.mark.slow
def test_option_without_its_capability_gets_a_notice(mockdriver_factory):
    switches = {"NODE_INFO_FROM_CONTROLLER": False}
    driver = mockdriver_factory(node_info_reply="full", capabilities=switches, strict=True)
    [notice] = driver.control.state.GetServer().scenario_notices
    assert notice.startswith("--node-info-reply has no effect")


def test_check_points_out_an_instance_that_omits_its_type():
    text = "cloud: {instance_types: {t: {slots: 1}}, instances: [{id: a}, {id: b, type: null}]}"
    assert [notice.path for notice in stories.loads(text).notices] == ["cloud.instances[0]"]


def test_state_file_that_overrides_an_edit_gets_a_notice(tmp_path):
    file = tmp_path / "scenario.yaml"
    file.write_text("cloud: {instance_types: {t: {slots: 1}}}")
    with start(file, serve_options=["--state", tmp_path / "state"], strict=True) as driver:
        file.write_text("cloud: {instance_types: {t: {slots: 2}}}")
        driver.restart()
        assert "overrides cloud.instance_types; --reset-state" in driver.log


def test_state_file_that_overrides_the_attach_limit_gets_a_notice(tmp_path):
    flags = ["--state", tmp_path / "state"]
    start("empty-nodes", serve_options=flags).stop()
    with start(serve_options=flags, attach_limit=3, strict=True) as driver:
        assert "other limits than --attach-limit 3" in driver.log
        driver.cloud.AddInstance(id="new")
        driver.restart()
        assert driver.cloud.GetInstance(id="new").slots == 3

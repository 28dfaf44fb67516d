"""Nodes that join at their first call, through `instance_template.auto_join`."""

import json

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud.errors import InstanceNotFound
from mockdriver.scenario.build import build
from mockdriver.scenario.joining import AutoJoin, ensure_instance
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import ScenarioErrors
from tests.control.persisted_server import PersistedServer
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import Aborted, Peer, assert_ok, in_zone
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

ZONE_KEY = "topology.mock.csi.example.com/zone"
TEMPLATE = {"type": "t", "zones": ["z-a", "z-b", "z-c"], "auto_join": "kwok-*"}


def scenario(template=None, faults=(), **cloud):
    cloud |= {
        "instance_types": {"t": {"slots": 2}},
        "instance_template": TEMPLATE | (template or {}),
    }
    return json.dumps({"scenario": "s", "cloud": cloud, "faults": faults})


def autoscaled(template=None, **cloud):
    return ScenarioDriver(text=scenario(template, **cloud))


def instances(driver):
    return [item.id for item in driver.control("ListInstances").instances]


def zone_of(driver, node):
    return driver.controller_info(node).accessible_topology.segments[ZONE_KEY]


def test_node_joins_at_its_first_publish_and_has_the_limit_of_the_template():
    driver = autoscaled()
    codes = [driver.publish(driver.new_volume("z-a"), "kwok-0").code for _ in range(3)]
    assert codes == ["OK", "OK", "RESOURCE_EXHAUSTED"]


def test_node_joins_at_a_lookup_on_either_side():
    driver = autoscaled()
    assert driver.controller_info("kwok-0").max_volumes_per_node == 2
    assert driver.node_info("kwok-1").max_volumes_per_node == 2
    assert instances(driver) == ["kwok-0", "kwok-1"]


@pytest.mark.parametrize("node", ["kwko-0", "KWOK-0", "kwok-\n"])
def test_name_that_is_invalid_or_outside_the_patterns_is_not_found(node):
    driver = autoscaled()
    assert driver.get_controller_info(node).code == "NOT_FOUND"
    assert driver.publish(driver.new_volume("z-a"), node).code == "NOT_FOUND"
    assert instances(driver) == []


def test_no_node_joins_without_the_setting_or_at_an_unpublish():
    assert autoscaled({"auto_join": None}).get_controller_info("kwok-0").code == "NOT_FOUND"
    driver = autoscaled()
    assert_ok(driver.unpublish("vol", "kwok-0"))
    assert instances(driver) == []


@pytest.mark.parametrize("value", [True, "false", {"a": "b"}])
def test_setting_requires_patterns(value):
    with pytest.raises(ScenarioErrors, match=r"auto_join: .* expected a pattern such as"):
        loads(scenario({"auto_join": value}))


@pytest.mark.parametrize("order", [list, reversed])
def test_zone_depends_only_on_the_name(order):
    expected = {
        "kwok-0": "z-a",
        "kwok-1": "z-b",
        "kwok-007": "z-b",
        "kwok-5": "z-c",
        "kwok-z-c-0": "z-c",
        "kwok-zones/z-b/0": "z-b",
        "kwok-xz-c-0": "z-a",
    }
    driver = autoscaled()
    assert {node: zone_of(driver, node) for node in order(expected)} == expected


def test_zone_is_the_same_if_an_agent_brings_the_node():
    driver = autoscaled()
    for number in range(6):
        driver.control_server.server.state.join(f"kwok-{number}", has_agent=True)
    assert [zone_of(driver, f"kwok-{n}") for n in range(6)] == TEMPLATE["zones"] * 2


@pytest.mark.parametrize(
    ("template", "zones"),
    [({}, ["z-a", "z-b", "z-c"]), ({"auto_join": None}, ["z-a", "z-b", "z-c"])],
)
def test_zones_of_the_template_exist_before_any_node(template, zones):
    driver = autoscaled(template)
    assert list(driver.control("GetCloud").zones) == zones
    assert_ok(driver.create("v", accessibility_requirements=in_zone("z-c")))


def test_volume_without_a_requirement_is_in_a_zone_of_the_template():
    driver = autoscaled(zones=["other", "z-a", "z-b", "z-c"])
    assert_ok(driver.publish(assert_ok(driver.create("v")).volume.volume_id, "kwok-0"))


@pytest.mark.parametrize(("zones", "expected"), [(["z-b"], "z-b"), ([], "z-a")])
def test_topology_of_the_template_is_known_before_any_node(zones, expected):
    driver = autoscaled({"topology": {"pool": "db"}, "zones": zones}, zones=["z-a", "z-b"])
    requirement = {"requisite": [{"segments": {"pool": "db"}}]}
    volume = assert_ok(driver.create("v", accessibility_requirements=requirement)).volume
    assert volume.accessible_topology[0].segments[ZONE_KEY] == expected


def test_topology_of_the_template_is_unknown_without_the_setting():
    driver = ScenarioDriver(instance_template={"topology": {"pool": "db"}})
    requirement = {"requisite": [{"segments": {"pool": "db"}}]}

    assert driver.create("v", accessibility_requirements=requirement).code == "INVALID_ARGUMENT"


def test_removed_node_stays_removed_until_it_is_added():
    driver = autoscaled()
    driver.controller_info("kwok-0")
    for node in ("kwok-0", "kwok-1"):
        driver.control("RemoveInstance", id=node)
    driver.control("State.RestartDriver")
    assert driver.get_controller_info("kwok-0").code == "NOT_FOUND"
    assert driver.publish(driver.new_volume("z-b"), "kwok-1").code == "NOT_FOUND"
    driver.control("AddInstance", id="kwok-0", zone="z-a")
    driver.controller_info("kwok-0")
    assert loads(driver.control("State.ExportScenario").yaml).instance_template.removed == (
        "kwok-1",
    )


@pytest.mark.parametrize("way", ["first call", "agent", "flag"])
def test_node_that_is_added_again_has_the_instance_of_the_template(way):
    template = {"boot_disk": True, "attached": 1, "topology": {"pool": "db"}}
    driver = autoscaled(template if way == "first call" else template | {"auto_join": None})
    if way != "first call":
        driver.control_server.server.state.join("kwok-1", has_agent=way == "agent")
    before = driver.controller_info("kwok-1")

    driver.control("RemoveInstance", id="kwok-1")
    driver.control("AddInstance", id="kwok-1")

    assert driver.controller_info("kwok-1") == before


def test_template_fills_only_the_omitted_fields_of_a_node_that_may_join():
    driver = autoscaled()
    added = driver.control("AddInstance", id="kwok-1", zone="z-c")
    assert (added.type, added.zone) == ("t", "z-c")
    assert driver.control("AddInstance", id="other", zone="z-c").type == ""


@pytest.mark.parametrize("auto_join", ["projects/*", None])
@pytest.mark.parametrize(
    ("zones", "named", "expected"),
    [
        ([], "us-central1-c", "us-central1-c"),
        ([], "us-central1-f", "us-central1-f"),
        ([], "europe-west1-b", "europe-west1-b"),
        ([], "nowhere", "us-central1-a"),
        (["us-central1-b"], "us-central1-c", "us-central1-b"),
    ],
)
def test_node_is_in_the_zone_of_its_id_or_warns(auto_join, zones, named, expected, caplog):
    driver = autoscaled({"zones": zones, "auto_join": auto_join}, provider="gcp")
    node = f"projects/p/zones/{named}/instances/node-1"
    driver.control_server.server.state.join(node)
    assert driver.control("GetInstance", id=node).zone == expected
    assert ("does not allow the zone" in caplog.text) == (named != expected)


@pytest.mark.parametrize("pattern", ["n-.*", ".*", "n-[0-9]*", "n-{n}", "a*,b*", r"n\d+", "^n*"])
def test_pattern_in_another_syntax_gets_a_warning(pattern):
    [warning] = loads(scenario({"auto_join": pattern})).warnings
    assert "only * and ? are special" in str(warning)


def test_pattern_for_host_names_gets_no_warning():
    assert not loads(scenario({"auto_join": ["ip-10.*", "node-*.*", "*.example.com"]})).warnings


def test_node_that_never_joined_is_unknown_except_to_a_fault():
    driver = autoscaled()
    fault = {"rpc": "NodeGetInfo", "node_id": "kwok-1", "code": "INTERNAL"}
    assert not driver.control("Faults.CreateFault", fault=fault).warnings
    assert driver.control("Journal.CountCalls", filter={"node_id": "kwok-1"}).unknown_names
    driver.unpublish(driver.new_volume("z-a"), "kwok-1")
    assert driver.control("Journal.VerifyRules").reported_warnings == {"unknown-node": 1}


@pytest.mark.parametrize("joins", [True, False])
@pytest.mark.parametrize("is_reset", [True, False])
def test_filter_warns_at_the_end_of_the_test_unless_its_node_has_joined(joins, is_reset):
    driver = autoscaled()
    for node in "kwok-1", "kwok-1*":
        early = driver.control("Journal.ExpectCalls", filter={"node_id": node}, never=True)
        assert (early.met, early.warnings) == (True, [])
    driver.controller_info("kwok-1" if joins else "kwok-2")
    if is_reset:
        driver.control("State.Reset")

    warnings = driver.control("Faults.CheckFaults", forget=True).warnings
    assert ["never joined" in text for text in warnings] == ([] if joins else [True, True])
    assert not driver.control("Faults.CheckFaults").warnings


def test_node_that_never_joined_does_not_affect_the_next_test():
    driver = autoscaled()
    driver.control("Journal.CountCalls", filter={"node_id": "kwok-1"})
    driver.control("State.Reset", next_test={"last_sequence": -1})
    assert not driver.control("Faults.CheckFaults").warnings


def test_export_keeps_the_joined_nodes_and_the_removed_ones():
    driver = autoscaled()
    for number in range(4):
        driver.controller_info(f"kwok-{number}")
    driver.control("RemoveInstance", id="kwok-3")
    copy = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    assert instances(copy) == ["kwok-0", "kwok-1", "kwok-2"]
    assert copy.get_controller_info("kwok-3").code == "NOT_FOUND"
    assert zone_of(copy, "kwok-4") == "z-b"


def test_saved_state_keeps_a_removal_and_a_reset_forgets_it():
    driver = autoscaled()
    driver.control("RemoveInstance", id="kwok-0")
    driver.control("State.SaveSnapshot", name="removed")
    driver.control("State.Reset")
    driver.controller_info("kwok-0")
    driver.control("State.RestoreSnapshot", name="removed")
    assert driver.get_controller_info("kwok-0").code == "NOT_FOUND"


def test_node_past_max_instances_is_not_found_until_there_is_room():
    driver = autoscaled({"max_instances": 1})
    driver.controller_info("kwok-0")
    refused = driver.get_controller_info("kwok-1")
    assert (refused.code, "max_instances (1)" in refused.message) == ("NOT_FOUND", True)
    driver.control("RemoveInstance", id="kwok-0")
    driver.controller_info("kwok-1")


def test_administrator_can_prepare_a_node_before_its_first_call():
    driver = autoscaled()
    with pytest.raises(InstanceNotFound):
        driver.control("GetInstance", id="kwok-0")
    driver.control("Attach", instance="kwok-0", disk="manual")
    assert driver.listed("kwok-0") == ["manual"]
    assert driver.control("GetNodeInfo", node_id="kwok-1").accessible_topology[ZONE_KEY] == "z-b"


def test_node_joins_even_if_a_fault_fails_its_first_call():
    fault = {"rpc": "ControllerGetNodeInfo", "node_id": "kwok-0", "times": 1, "code": "INTERNAL"}
    driver = autoscaled(faults=[fault])
    assert driver.get_controller_info("kwok-0").code == "INTERNAL"
    assert instances(driver) == ["kwok-0"]


def test_new_instance_lag_starts_at_the_first_call():
    driver = autoscaled(new_instance_lag="30s")
    assert driver.get_controller_info("kwok-0").code == "NOT_FOUND"
    driver.control("Clock.AdvanceClock", by="30s")
    driver.controller_info("kwok-0")


def test_batched_stale_lookup_shows_the_disks_of_a_new_node():
    api = {"describe_instances": {"burst": 10, "per_second": 10}}
    driver = autoscaled({"boot_disk": True}, read_lag="30s", api=api)
    assert driver.listed("kwok-0") == ["kwok-0-boot"]


@pytest.mark.parametrize(
    ("node", "warns"),
    [
        ("kwok-7", False),
        ("kwok-1?", False),
        ("*-7", False),
        ("k*", False),
        ("kwko-7", True),
        ("i-*", True),
    ],
)
def test_fault_may_name_a_node_that_has_not_joined(node, warns):
    loaded = loads(scenario(faults=[{"rpc": "*", "node_id": node, "code": "INTERNAL"}]))
    assert bool(loaded.notices) is warns


@pytest.mark.parametrize("seed", seeds(20))
def test_concurrent_first_calls_create_each_instance_once_within_the_limit(seed):
    loaded, runtime = loads(scenario({"max_instances": 2})), SeededRuntime(seed)
    cloud, refused = build(loaded, runtime), set()
    joining = AutoJoin(cloud, loaded.instance_template)
    ensure_instance(cloud, loaded.instance_template, "agent")

    def first_call(node):
        try:
            joining.admit(node)
        except InstanceNotFound:
            refused.add(node)

    runtime.run(*(lambda node=node: first_call(node) for node in ["kwok-0", "kwok-1"] * 3))
    (joined,) = {item.id for item in cloud.core.store.instances} - {"agent"}
    assert refused == {"kwok-0", "kwok-1"} - {joined}


def test_socket_of_an_empty_cloud_serves_the_first_instance_that_is_added():
    driver = ScenarioDriver()
    node_get_info = driver.driver.handlers(None)["Node"]["NodeGetInfo"]
    with pytest.raises(Aborted, match="no instance"):
        node_get_info(b"", Peer())
    for node in ("late-1", "late-2"):
        driver.control("AddInstance", id=node)
    assert csi_pb2.NodeGetInfoResponse.FromString(node_get_info(b"", Peer())).node_id == "late-1"


def test_joined_and_removed_nodes_survive_several_restarts(tmp_path):
    server = PersistedServer(tmp_path / "state.db", scenario())
    server.call("Cloud.GetNodeInfo", node_id="kwok-0")
    server.call("Cloud.RemoveInstance", id="kwok-1")
    for _ in range(2):
        server.state.close()
        server = PersistedServer(server.path, scenario())
        assert [item.id for item in server.call("Cloud.ListInstances").instances] == ["kwok-0"]
        with pytest.raises(InstanceNotFound):
            server.call("Cloud.GetNodeInfo", node_id="kwok-1")

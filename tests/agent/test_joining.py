"""A node that the scenario does not list gets an instance from the scenario's instance template."""

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.joining import CannotJoin, ensure_instance
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import ScenarioErrors
from tests.agent.cluster import SCENARIO, kill, rpc_error
from tests.requests import call_ok, publish, published_ids
from tests.waiting import wait_until

NO_TEMPLATE = "{scenario: fixed, cloud: {instances: [{id: known}]}}"


def store_after_joining(template, *nodes):
    loaded = loads(
        "scenario: s\ncloud:\n  zones: [x, y, z]\n  instance_types: {small: {slots: 4}}\n"
        f"  instance_template: {template}"
    )
    cloud = build(loaded, VirtualRuntime())
    for node in nodes:
        ensure_instance(cloud, loaded.instance_template, node)
    return cloud.core.store


def test_zone_of_a_joining_node_depends_only_on_its_name():
    names = [f"node-{n}" for n in range(20)]
    first, second = (
        {item.id: item.zone for item in store_after_joining("{zones: [y, z]}", *order).instances}
        for order in (names, reversed(names))
    )

    assert first == second
    assert set(first.values()) == {"y", "z"}
    assert {item.zone for item in store_after_joining("{}", *names).instances} == {"x"}


def test_longest_kubernetes_node_name_gets_valid_disk_ids():
    store = store_after_joining("{boot_disk: '{node}-boot', attached: 1}", "n" * 253)

    assert [len(disk.id) <= 128 for disk in store.disks] == [True, True]


@pytest.mark.parametrize(
    ("nodes", "message"), [("aabc", "max_instances"), ([""], "node: "), (["a\nb"], "node: ")]
)
def test_node_that_cannot_get_an_instance_is_refused_at_join(nodes, message):
    with pytest.raises(CannotJoin, match=message):
        store_after_joining("{max_instances: 2}", *nodes)


@pytest.mark.parametrize(
    ("template", "message"),
    [
        ("{type: smal}", 'instance_template.type: .*"small"'),
        ("{zones: [w]}", r"instance_template.zones\[0\]"),
        ("{boot_disk: boot}", "must contain {node}"),
        ("{type: small, attached: 5}", "instance_template: .*slot"),
    ],
)
def test_invalid_template_is_reported_at_load_time(template, message):
    with pytest.raises(ScenarioErrors, match=message):
        store_after_joining(template)


def test_lookups_and_publishes_do_not_create_instances(cluster):
    cluster.start()
    attach = cluster.controller.ControllerPublishVolume

    assert rpc_error(published_ids, cluster, "a").code() is grpc.StatusCode.NOT_FOUND
    assert rpc_error(attach, publish(cluster.create(), "a")).code() is grpc.StatusCode.NOT_FOUND
    assert cluster.instances() == []


def test_only_listed_nodes_can_join_without_a_template(cluster):
    cluster.start(scenario=NO_TEMPLATE)
    unknown = cluster.agent("unknown", ready=False).server

    assert unknown.exit_code() == 1
    assert "no cloud.instance_template" in unknown.log()
    assert cluster.agent("known").call("NodeGetInfo").node_id == "known"


def test_joined_nodes_survive_reset_load_and_restore(cluster):
    cluster.start()
    state = cluster.control.state
    state.SaveSnapshot(name="empty")
    node = cluster.agent("a")

    state.RestoreSnapshot(name="empty")
    assert cluster.instances() == ["a"]
    state.Reset()
    assert node.call("NodeGetInfo").max_volumes_per_node == 3
    assert not state.LoadScenario(yaml=SCENARIO.replace("4", "9")).warnings
    assert node.call("NodeGetInfo").max_volumes_per_node == 8
    assert loads(state.ExportScenario().yaml).instance_template.type == "small"
    assert "'a'" in state.LoadScenario(yaml=NO_TEMPLATE).warnings[0]


@pytest.mark.parametrize("verbosity", [["-v=5"], ["--v=5"], ["-v", "5"]])
def test_serve_accepts_any_node_and_the_flags_of_csi_manifests(serve, verbosity):
    server = serve("--nodeid=kind-worker", "--drivername=other.example.com", *verbosity)

    with server.connect() as csi, ControlClient(server.path) as control:
        control.state.Reset()
        info = call_ok(csi.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
        assert (info.node_id, info.max_volumes_per_node) == ("kind-worker", 23)
        assert control.state.GetServer().driver_name == "other.example.com"


def test_removed_node_does_not_displace_a_running_node_after_a_reset(cluster):
    cluster.start(scenario="{scenario: s, cloud: {instance_template: {max_instances: 1}}}")
    kill(cluster.agent("gone").server)
    cluster.control.cloud.RemoveInstance(id="gone")
    cluster.agent("live")

    cluster.control.state.Reset()

    assert cluster.instances() == ["live"]


def test_two_agents_with_one_name_cause_a_warning(cluster):
    cluster.start()
    agents = [cluster.agent("a").server, cluster.agent("a").server]

    for process in (cluster.server, *agents):
        wait_until(lambda p=process: "two agents use the node name 'a'" in p.log(), "it warns")

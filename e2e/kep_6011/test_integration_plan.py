"""The "Integration tests" of KEP-6011's test plan. Any KEP-6011 attacher must pass them."""

import pytest

from e2e.cluster.waiting import wait_until
from e2e.objects.kinds import CSI_NODE, NODE

LOOKUP = "ControllerGetNodeInfo"


def test_node_registers_through_the_controller(set_up, environment):
    kep = set_up(environment, "--node-info-reply=misleading")
    environment.start_node_info()

    node = kep.node()

    assert node.registration(kep.name) == {"name": kep.name, "nodeID": "i-1"}
    assert node.registered(kep.name) == {
        "name": kep.name,
        "nodeID": "i-1",
        "topologyKeys": [f"topology.{kep.name}/region", kep.zone_key],
        "allocatable": {"count": 3},
    }
    assert node.labels()[kep.zone_key] == "a"
    assert kep.driver.calls.wait_for("NodeGetInfo")[0].request == {"controller_get_node_info": True}
    assert kep.wait_for_event(node, "CSINodeInfoUpdated", "CSINodeRegistered")["type"] == "Normal"


def test_toggling_the_kubelet_gate_keeps_the_csinode_entry_without_a_controller_call(
    kep, environment
):
    environment.start_node_info()
    environment.gate = False
    node = kep.node()
    entry = node.registered(kep.name)

    for restarts, gate in enumerate((True, True, False), start=1):
        with kep.driver.calls.registering_again():
            node.restart(gate=gate)
        kep.driver.calls.wait_for("NodeGetInfo", more_than=restarts)
        kep.wait_for_flow(node, controller_side=gate)
        assert node.registered(kep.name) == entry

    environment.gate = True
    # Once a second node has registered, the attacher has also seen the earlier changes to the first
    # node's CSINode.
    kep.node("i-2")
    assert kep.lookups(node_id="i-1").count == 0


@pytest.mark.parametrize("gate", [True, False])
def test_registration_with_a_changed_node_id_fails_once_and_succeeds_on_retry(
    kep, environment, gate
):
    environment.start_node_info()
    environment.gate = gate
    node = kep.node()
    kep.cloud.AddInstance(id="i-new", type="t", zone="a")
    kep.faults.add("NodeGetInfo", calls="1", reply={"node_id": "i-new"})

    with kep.faults.hold("NodeGetInfo", reply={"node_id": "i-new"}) as retry:
        node.restart(gate=gate)
        retry.wait_for(timeout_seconds=120)
        node.process.wait_for_log("Invalid value")
        assert (node.registration(kep.name), node.registered(kep.name)) == (None, None)
        retry.release()
        assert node.wait_until_registered(kep.name)["nodeID"] == "i-new"


def test_attacher_startup_processes_only_pending_node_registrations(kep, environment):
    sidecar = environment.start_node_info()
    completed = kep.node()
    sidecar.kill()
    kep.fill()
    lookups = kep.lookups(node_id="i-1").count
    pending = kep.pending_node("i-2")

    sidecar.start()

    pending.wait_for_count(kep.name, 3)
    assert completed.allocatable_count(kep.name) == 3
    assert kep.lookups(node_id="i-1").count == lookups


def test_node_info_is_discarded_if_the_driver_unregisters_during_the_call(kep, environment):
    environment.start_node_info(["--timeout=2m"])
    with kep.faults.hold(LOOKUP, when="after") as lookup:
        node = kep.pending_node()
        lookup.wait_for(timeout_seconds=120)
        kep.faults.add("NodeGetInfo", code="INTERNAL", node_id="i-1")
        node.restart(gate=True)  # a failed registration unregisters the driver
        kep.wait_for_flow(node, controller_side=False)

    kep.node("i-2")
    assert kep.lookups(node_id="i-1", code="OK").count == 1
    assert node.registered(kep.name) is None


def test_node_info_is_discarded_if_the_kubelet_rolls_back_during_the_call(kep, environment):
    environment.start_node_info(["--timeout=2m"])
    with kep.faults.hold(LOOKUP, when="after") as lookup:
        node = kep.pending_node()
        lookup.wait_for(timeout_seconds=120)
        kep.cloud.attach("i-1", "manual")
        node.restart(gate=False)
        node.wait_for_count(kep.name, 2)

    kep.node("i-2")
    assert kep.lookups(node_id="i-1", code="OK").count == 1
    assert node.allocatable_count(kep.name) == 2


def test_failed_node_label_patch_keeps_the_driver_out_of_csinode(kep, environment):
    environment.start_node_info()
    topology = {"segments": {kep.zone_key: "not a label value"}}
    with kep.faults.add(LOOKUP, reply={"accessible_topology": topology}):
        node = kep.pending_node()
        kep.wait_for_warning(node, "not a label value")
        assert node.registered(kep.name) is None

    node.wait_for_count(kep.name, 3)


def test_topology_label_collision_keeps_the_driver_out_of_csinode(kep, environment, cluster):
    node = kep.pending_node()
    cluster.api.patch(NODE, node.name, {"metadata": {"labels": {kep.zone_key: "elsewhere"}}})

    environment.start_node_info()

    kep.wait_for_warning(node, "collision")
    assert node.registered(kep.name) is None
    assert node.labels()[kep.zone_key] == "elsewhere"
    cluster.api.patch(NODE, node.name, {"metadata": {"labels": {kep.zone_key: None}}})
    node.wait_for_count(kep.name, 3)


@pytest.mark.parametrize("fault", [{"code": "UNAVAILABLE"}, {"reply": {"node_id": ""}}])
def test_node_get_info_failure_blocks_registration(kep, environment, fault):
    environment.start_node_info()
    with kep.faults.add("NodeGetInfo", **fault) as failing:
        (node,) = environment.start_nodes(["i-1"], registered=False)
        wait_until(lambda: failing.acted >= 2, "the kubelet retries")
        assert (node.registration(kep.name), node.registered(kep.name)) == (None, None)
        assert kep.lookups().count == 0

    node.wait_for_count(kep.name, 3)


def test_csinode_count_is_updated_before_resource_exhausted_is_reported(kep, namespace):
    kep.enable_refresh()
    kep.start_sidecars()
    node = kep.node()
    kep.fill()
    kep.faults.add(LOOKUP, delay="1s")

    namespace.attach("vol-1", node.name)

    attachment = namespace.wait_for_attach_error("vol-1")
    csinode = namespace.get(CSI_NODE, node.name)
    assert attachment["status"]["attachError"]["errorCode"] == 8
    assert csinode["spec"]["drivers"][0]["allocatable"] == {"count": 0}
    # Both objects are in one etcd, so their revisions show the order of the writes.
    assert int(csinode["metadata"]["resourceVersion"]) < int(
        attachment["metadata"]["resourceVersion"]
    )


def test_csinode_count_equals_the_reported_limit_if_published_volumes_is_empty(kep, environment):
    kep.faults.add(LOOKUP, reply={"published_volumes": []})
    environment.start_node_info()

    assert kep.node().allocatable_count(kep.name) == 4

"""The kubelet's part of KEP-6011's "Integration tests". The attacher suite has the rest."""

import pytest

from cluster.waiting import wait_until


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


@pytest.mark.parametrize("fault", [{"code": "UNAVAILABLE"}, {"reply": {"node_id": ""}}])
def test_node_get_info_failure_blocks_registration(kep, environment, fault):
    environment.start_node_info()
    with kep.faults.add("NodeGetInfo", **fault) as failing:
        (node,) = environment.start_nodes(["i-1"], registered=False)
        wait_until(lambda: failing.acted >= 2, "the kubelet retries")
        assert (node.registration(kep.name), node.registered(kep.name)) == (None, None)
        assert kep.lookups().count == 0

    node.wait_for_count(kep.name, 3)

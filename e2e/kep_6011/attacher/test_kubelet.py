"""With a kubelet"""

from cluster.objects.kinds import CSI_DRIVER
from cluster.objects.volumes import csi_driver
from e2e.kep_6011.attacher.harness import LOOKUP, PERIOD


def wait_for_count(kep, node, count):
    kep.wait(f"the count {count}", lambda: node.allocatable_count(kep.name), lambda n: n == count)


def test_workflow(kep, environment):
    """A kubelet's registration is completed and refreshed from the controller side alone."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()

    (node,) = environment.start_nodes(["i-1"], registered=False)

    wait_for_count(kep, node, 3)
    assert node.registration(kep.name) == {"name": kep.name, "nodeID": "i-1"}
    assert node.labels().get(kep.zone_key) == "a"
    node_calls = kep.calls("NodeGetInfo").list()
    assert all(call.request == {"controller_get_node_info": True} for call in node_calls)
    kep.cloud.attach("i-1", "manual")
    wait_for_count(kep, node, 2)
    assert kep.calls("NodeGetInfo").count == len(node_calls)


def test_recreated_without_attach(kep, environment, namespace):
    """A CSIDriver that is recreated without attach returns the node to the kubelet."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    (node,) = environment.start_nodes(["i-1"], registered=False)
    wait_for_count(kep, node, 3)
    kep.faults.add("NodeGetInfo", reply={"max_volumes_per_node": 7})

    namespace.delete(CSI_DRIVER, kep.name)
    spec = {"attachRequired": False, "nodeAllocatableUpdatePeriodSeconds": PERIOD}
    namespace.create(csi_driver(kep.name, **spec))

    kep.wait("the switch", lambda: node.registration(kep.name), lambda entry: entry is None)
    kep.pause()
    before = kep.calls(LOOKUP).count
    kep.pause(intervals=1)
    assert kep.calls(LOOKUP).count == before
    assert node.allocatable_count(kep.name) == 7

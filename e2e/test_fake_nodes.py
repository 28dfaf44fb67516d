"""Nodes without kubelets, as kwok creates them, join the cloud at their first lookup."""

import pytest

from cluster.namespace import ENVIRONMENT_LABEL
from cluster.objects.kinds import CSI_NODE, NODE
from cluster.objects.volumes import claim_of_class, storage_class
from cluster.waiting import wait_until

SCENARIO = """
scenario: fake-nodes
cloud:
  instance_types: {t: {slots: 2}}
  instance_template: {type: t, zones: [zone-a, zone-b], auto_join: "kwok-node-*"}
  instances: [{id: unused, zone: zone-a}]  # The harness needs one node to offer to kubelets.
"""

TOLERATE_ALL = [{"operator": "Exists"}]
"""Nothing renews the leases of these nodes, so Kubernetes taints them sooner or later."""


def add_fake_node(namespace, name, zone):
    """Create the objects that a kubelet would, and return the driver's entry in the CSINode."""
    node = NODE.manifest(name, status={"allocatable": {"pods": "10"}, "capacity": {"pods": "10"}})
    # The sidecar refuses to register a node whose label differs from the driver's zone.
    zone_label = {f"topology.{namespace.driver}/zone": zone}
    node["metadata"]["labels"] = {ENVIRONMENT_LABEL: namespace.name, "name": name, **zone_label}
    node["metadata"]["annotations"] = {
        "volumes.kubernetes.io/controller-managed-attach-detach": "true"
    }
    namespace.create(node)
    registration = {"name": namespace.driver, "nodeID": name}
    namespace.create(
        CSI_NODE.manifest(name, spec={"drivers": [], "driverRegistrations": [registration]})
    )
    (entry,) = wait_until(
        lambda: namespace.get(CSI_NODE, name)["spec"].get("drivers"), f"{name} is registered"
    )
    return entry


def attachment_states(namespace, node):
    return [
        item.get("status", {})
        for item in namespace.attachments()
        if item["spec"]["nodeName"] == node
    ]


@pytest.mark.scenario(SCENARIO)
def test_fake_node_takes_volumes_up_to_its_limit(driver, attacher, provisioner, namespace):
    for name, zone in (("kwok-node-0", "zone-a"), ("kwok-node-1", "zone-b")):
        assert add_fake_node(namespace, name, zone)["allocatable"] == {"count": 2}
    node = "kwok-node-1"
    namespace.create(storage_class(namespace.name, driver=driver.name))

    for name in ("first", "second", "third"):
        namespace.create(claim_of_class(name, namespace.name))
    on_node = {"nodeSelector": {"name": node}, "tolerations": TOLERATE_ALL}
    namespace.start_pod("fits", claims=["first", "second"], **on_node)
    wait_until(
        lambda: [item.get("attached") for item in attachment_states(namespace, node)] == [True] * 2,
        "two volumes are attached",
    )
    namespace.start_pod("waits", claims=["third"], **on_node)
    namespace.wait_until_unschedulable("waits", "exceed max volume count")

    # A pod that names its node bypasses the scheduler, so the driver has to refuse its volume.
    claim = claim_of_class("forced", namespace.name)
    claim["metadata"]["annotations"] = {"volume.kubernetes.io/selected-node": node}
    namespace.create(claim)
    namespace.start_pod("forced", claims=["forced"], nodeName=node, **on_node)
    wait_until(
        lambda: "ResourceExhausted" in str(attachment_states(namespace, node)),
        "the third attachment fails",
    )

    instance = driver.control.cloud.GetInstance(id=node)
    assert (instance.zone, len(instance.attachments)) == ("zone-b", 2)
    driver.control.journal.VerifyRules(preset="kubernetes")

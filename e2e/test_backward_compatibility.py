"""A driver with KEP-6011 works with a kubelet, attacher and provisioner that predate it.

The KEP's "Version Skew Strategy" requires this: a driver may advertise GET_NODE_INFO and
NODE_INFO_FROM_CONTROLLER before any CO supports them.
"""

from __future__ import annotations

import pytest

from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.node import Node
from cluster.objects.kinds import CLAIM, POD, VOLUME
from cluster.objects.volumes import claim_of_class, storage_class
from cluster.sidecars import Sidecar
from cluster.waiting import wait_until
from e2e.fixtures import StartNode

SCENARIO = """
scenario: one-node
cloud:
  instance_types: {t: {slots: 25, network_interfaces_share_slots: true}}
  instances:
    - {id: i-1, type: t, network_interfaces: 2, boot_disk: vol-boot, attached: 1, published: 8}
"""

pytestmark = pytest.mark.gate_off

WITHOUT_KEP = ("--capability=GET_NODE_INFO=off", "--capability=NODE_INFO_FROM_CONTROLLER=off")
MISLEADING = ("--node-info-reply=misleading",)


def advertised(driver: MockDriver, rpc: str) -> set[str]:
    """Return the names of the capabilities that a client got from this RPC."""
    response = driver.calls.matching(rpc, code="OK")[0].response
    return {item["rpc"]["type"] for item in response["capabilities"]}


def run_pod_lifecycle(driver: MockDriver, worker: Node, namespace: Namespace) -> list[str]:
    """Create and delete a pod with a new volume, and return the RPCs called for that volume."""
    namespace.create(storage_class(namespace.name, driver=driver.name))
    namespace.create(claim_of_class("claim", namespace.name))
    namespace.start_pod("pod", claims=["claim"])
    namespace.wait_until_ready("pod")
    volume = namespace.get(CLAIM, "claim")["spec"]["volumeName"]
    disk = namespace.get(VOLUME, volume)["spec"]["csi"]["volumeHandle"]
    namespace.delete_and_wait(POD, "pod")
    namespace.delete(CLAIM, "claim")
    wait_until(lambda: namespace.find(VOLUME, volume) is None, "the volume is gone")
    # 21 = 25 slots - 2 network interfaces - 1 boot disk - 1 out-of-band disk
    assert worker.allocatable_count(driver.name) == 21
    return driver.calls.order(disk, until="DeleteVolume")


@pytest.mark.parametrize(
    "options",
    [
        pytest.param((), marks=pytest.mark.scenario(SCENARIO), id="with-the-kep"),
        pytest.param(
            WITHOUT_KEP, marks=pytest.mark.scenario(SCENARIO, *WITHOUT_KEP), id="without-the-kep"
        ),
        # With this option, NodeGetInfo returns a wrong limit and zone, but only if the request sets
        # controller_get_node_info. Old kubelets never set it.
        pytest.param(
            MISLEADING, marks=pytest.mark.scenario(SCENARIO, *MISLEADING), id="misleading"
        ),
    ],
)
def test_pod_lifecycle_is_the_same_with_and_without_kep_capabilities(
    driver: MockDriver,
    attacher: Sidecar,
    provisioner: Sidecar,
    node: StartNode,
    namespace: Namespace,
    options: tuple[str, ...],
) -> None:
    worker = node("i-1")

    rpcs = run_pod_lifecycle(driver, worker, namespace)

    assert rpcs == [
        "CreateVolume",
        "ControllerPublishVolume",
        "NodeStageVolume",
        "NodePublishVolume",
        "NodeUnpublishVolume",
        "NodeUnstageVolume",
        "ControllerUnpublishVolume",
        "DeleteVolume",
    ]
    kep_enabled = options is not WITHOUT_KEP
    assert ("GET_NODE_INFO" in advertised(driver, "ControllerGetCapabilities")) is kep_enabled
    assert ("NODE_INFO_FROM_CONTROLLER" in advertised(driver, "NodeGetCapabilities")) is kep_enabled
    assert driver.calls.matching("ControllerGetNodeInfo") == []
    node_info_calls = driver.calls.matching("NodeGetInfo")
    assert node_info_calls
    assert [call.request for call in node_info_calls] == [{}] * len(node_info_calls)
    assert {entry.code for entry in driver.calls.all()} == {"OK"}

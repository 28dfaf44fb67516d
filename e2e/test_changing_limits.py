"""When a node's volume limit changes, the CSINode is updated and pods over the limit fail."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.kinds import POD, Json
from cluster.objects.volumes import csi_driver
from cluster.waiting import wait_until
from e2e.fixtures import StartNodes

THREE_NODES = """
scenario: three-machines
cloud:
  instance_types: {t: {slots: 5, network_interfaces_share_slots: true}}
  instances:
    - {id: i-net, type: t, network_interfaces: 1}
    - {id: i-disk, type: t, network_interfaces: 1}
    - {id: i-less, type: t, network_interfaces: 1, attached: [vol-by-hand]}
"""

TWO_SLOTS = """
scenario: two-slots
cloud:
  instance_types: {t: {slots: 2}}
  instances: [{id: i-1, type: t}]
  disks: [{id: vol-held}, {id: vol-late}]
"""

SHORT_PERIOD_SECONDS = 10
"""The shortest period that the API server allows."""

LONG_PERIOD_SECONDS = 600

POD_FAILURE_TIMEOUT_SECONDS = 200.0
"""Exceeds the kubelet's hard-coded volume timeout of 2 minutes and 3 seconds."""


@pytest.mark.gate_off
@pytest.mark.scenario(THREE_NODES)
def test_csinode_count_tracks_out_of_band_interfaces_and_disks(
    driver: MockDriver, nodes: StartNodes, namespace: Namespace
) -> None:
    namespace.create(
        csi_driver(driver.name, nodeAllocatableUpdatePeriodSeconds=SHORT_PERIOD_SECONDS)
    )
    workers = nodes("i-net", "i-disk", "i-less")
    assert [worker.allocatable_count(driver.name) for worker in workers] == [4, 4, 3]

    driver.control.cloud.AddNetworkInterface(instance="i-net")
    driver.control.cloud.attach("i-disk", "vol-surprise")
    driver.control.cloud.detach("i-less", "vol-by-hand")
    newest = driver.control.calls().last().sequence

    for worker, count in zip(workers, [3, 3, 4], strict=True):
        worker.wait_for_count(driver.name, count)
        # The first refresh after the change already returned the new count.
        refreshes = driver.control.calls(
            "NodeGetInfo", node_id=worker.instance, after=newest
        ).list()
        assert refreshes[0].response["max_volumes_per_node"] == count


class FullNode:
    """A full node with a stale CSINode count, and a pod that needs one more disk on it.

    The kubelet takes two minutes to time out, so other tests run in the meantime.
    """

    def __init__(self, environment: DriverEnvironment) -> None:
        self.driver = environment.driver
        self.namespace = environment.namespace
        self.namespace.create(
            csi_driver(self.driver.name, nodeAllocatableUpdatePeriodSeconds=LONG_PERIOD_SECONDS)
        )
        environment.start_sidecar("csi-attacher")
        (self.worker,) = environment.start_nodes(["i-1"])
        for disk in ("vol-held", "vol-late"):
            self.namespace.claim_disk(disk)
        self.namespace.start_pod("held", claims=["vol-held"])
        self.namespace.wait_until_ready("held")
        self.driver.control.cloud.attach("i-1", "vol-by-hand")
        self.namespace.start_pod("late", claims=["vol-late"])


@pytest.fixture(scope="session")
def full_node_environment(cluster: Cluster) -> Iterator[DriverEnvironment]:
    """A session-scoped environment whose instance has two slots."""
    with cluster.driver_environment() as environment:
        environment.gate = False
        file = environment.directory / "scenario.yaml"
        file.write_text(TWO_SLOTS, encoding="utf-8")
        environment.start_driver(file)
        yield environment


@pytest.fixture(scope="session")
def full_node(full_node_environment: DriverEnvironment) -> FullNode:
    """The full node that the next two tests share. They do not modify it."""
    return FullNode(full_node_environment)


@pytest.mark.early
def test_attach_to_full_node_reports_resource_exhausted(full_node: FullNode) -> None:
    error = full_node.namespace.wait_for_attach_error("vol-late")["status"]["attachError"]

    assert error["errorCode"] == 8, error  # RESOURCE_EXHAUSTED
    rejected = full_node.driver.control.calls(
        "ControllerPublishVolume", code="RESOURCE_EXHAUSTED"
    ).list()
    assert rejected[0].request["volume_id"] == "vol-late"
    assert rejected[0].message in error["message"]
    assert not full_node.namespace.is_ready("late")


@pytest.mark.slow
def test_kubelet_refreshes_limit_and_fails_pod_after_attach_timeout(
    full_node: FullNode,
) -> None:
    driver, namespace = full_node.driver, full_node.namespace
    namespace.wait_for_attach_error("vol-late")

    pod = wait_until(
        lambda: failed_status(namespace, "late"), "pod late has failed", POD_FAILURE_TIMEOUT_SECONDS
    )

    assert pod["reason"] == "VolumeAttachmentLimitExceeded"
    assert full_node.worker.allocatable_count(driver.name) == 1
    driver.control.calls().expect(
        in_this_order=[
            {"rpc": "NodeGetInfo", "response": {"max_volumes_per_node": 2}},
            {"rpc": "ControllerPublishVolume", "code": "RESOURCE_EXHAUSTED"},
            {"rpc": "NodeGetInfo", "response": {"max_volumes_per_node": 1}},
        ]
    )
    assert namespace.is_ready("held")
    assert [a.disk for a in driver.control.cloud.ListAttachments().attachments] == [
        "vol-held",
        "vol-by-hand",
    ]


def failed_status(namespace: Namespace, pod: str) -> Json | None:
    """Return the status of a pod once it has failed."""
    status: Json = namespace.get(POD, pod)["status"]
    return status if status.get("phase") == "Failed" else None

"""Pods that run containers on real nodes and write files to their volumes."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator

import pytest

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.linux import network_of
from cluster.mock_driver import MockDriver
from cluster.namespace import ENVIRONMENT_LABEL, Namespace
from cluster.objects.kinds import POD, REPLICA_SET, Json
from cluster.objects.pods import pod
from cluster.objects.volumes import csi_driver
from cluster.sidecars import Sidecar
from cluster.waiting import wait_until

SCENARIO = """
scenario: two-machines
cloud:
  instance_types: {t: {slots: 4}}
  instances: [{id: i-1, type: t}, {id: i-2, type: t}]
  disks: [{id: vol-1}]
"""

COUNT = """
number=0
while :; do number=$((number + 1)); echo $number >>/volumes/vol-1/numbers; sleep 0.02; done
"""
KEEPS_COUNTING = """
cd /volumes/vol-1
before=$(wc -l <numbers)
seq "$before" >/tmp/expected
head -n "$before" numbers | cmp - /tmp/expected || exit
until [ "$(wc -l <numbers)" -gt "$((before + 50))" ]; do sleep 0.1; done
"""

FULL = """
scenario: full-machine
about: The first instance has two slots, and out-of-band disks use both.
cloud:
  instance_types: {t: {slots: 2}}
  instances: [{id: i-full, type: t}, {id: i-free, type: t}]
  disks: [{id: vol-1}]
"""
LONG_PERIOD_SECONDS = 1_000_000
POD_FAILURE_TIMEOUT_SECONDS = 240.0
"""Exceeds the kubelet's hard-coded volume timeout of 2 minutes and 3 seconds."""


def wait_until_succeeded(namespace: Namespace, name: str) -> None:
    """Wait until a pod terminates, and assert that it succeeded."""

    def phase() -> str | None:
        current: str = namespace.get(POD, name)["status"].get("phase", "")
        return current if current in {"Succeeded", "Failed"} else None

    assert wait_until(phase, f"{name} has terminated") == "Succeeded"


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_starting_a_node_keeps_the_mounts_of_other_nodes(
    cluster: Cluster, environment: DriverEnvironment, driver: MockDriver
) -> None:
    target = environment.nodes[0].directory / "volume"
    target.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", target], check=True)

    with cluster.driver_environment() as other:
        other.start_real_nodes(["i-2"])

    assert target.is_mount()


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_pods_on_one_node_share_files_that_outlive_them(
    driver: MockDriver, attacher: Sidecar, namespace: Namespace
) -> None:
    namespace.claim_disk("vol-1")
    file = "/volumes/vol-1/file"
    namespace.start_pod(
        "reader", claims=["vol-1"], script=f"until grep hello {file}; do sleep 0.1; done"
    )
    namespace.start_pod("writer", claims=["vol-1"], script=f"echo hello >{file}")
    wait_until_succeeded(namespace, "reader")
    for name in ("writer", "reader"):
        namespace.delete_and_wait(POD, name)
    namespace.wait_until_nothing_is_attached()

    namespace.start_pod("later", claims=["vol-1"], script=f"grep hello {file}")

    wait_until_succeeded(namespace, "later")


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
@pytest.mark.usefixtures("driver")
def test_pod_bridge_does_not_borrow_a_pod_mac_address(
    environment: DriverEnvironment,
) -> None:
    environment.namespace.start_pod("pod", claims=[])
    environment.namespace.wait_until_ready("pod")
    with network_of(environment.nodes[0].process.pid):
        interfaces = json.loads(subprocess.check_output(["ip", "-json", "link"]))

    addresses = [interface["address"] for interface in interfaces]
    assert len(addresses) > 3  # loopback, bridge, uplink and the pod
    assert len(set(addresses)) == len(addresses)


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_killing_the_driver_during_writes_loses_no_data(
    environment: DriverEnvironment, driver: MockDriver, attacher: Sidecar, namespace: Namespace
) -> None:
    namespace.claim_disk("vol-1")
    namespace.start_pod("writer", claims=["vol-1"], script=COUNT)
    namespace.wait_until_ready("writer")

    driver.kill()
    driver.start()
    environment.start_sidecar("csi-attacher")

    attached = driver.control.cloud.ListAttachments().attachments
    assert [(item.instance, item.disk) for item in attached] == [("i-1", "vol-1")]
    # A new pod gets the same volume, which the first pod is still writing to.
    namespace.start_pod("reader", claims=["vol-1"], script=KEEPS_COUNTING)
    wait_until_succeeded(namespace, "reader")
    for name in ("reader", "writer"):
        namespace.delete_and_wait(POD, name)
    namespace.wait_until_nothing_is_attached()


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_containers_survive_kubelet_and_containerd_restarts(
    environment: DriverEnvironment, driver: MockDriver, attacher: Sidecar, namespace: Namespace
) -> None:
    namespace.claim_disk("vol-1")
    namespace.start_pod("writer", claims=["vol-1"], script=COUNT)
    namespace.wait_until_ready("writer")

    # A restarted kubelet exits repeatedly until containerd is ready. The node must restart the
    # kubelet each time.
    for program in ("kubelet", "containerd") * 3:
        environment.real.kill_service(environment.nodes[0], program)

    namespace.start_pod("reader", claims=["vol-1"], script=KEEPS_COUNTING)
    wait_until_succeeded(namespace, "reader")


@pytest.fixture(scope="session")
def full_node(containers: None, cluster: Cluster) -> Iterator[DriverEnvironment]:
    """Two real nodes, of which the first is full, and a ReplicaSet whose pod prefers it."""
    with cluster.driver_environment() as environment:
        scenario = environment.directory / "scenario.yaml"
        scenario.write_text(FULL, encoding="utf-8")
        full, _ = environment.start_real_nodes(["i-full", "i-free"])
        driver = environment.start_driver(scenario)
        environment.start_sidecar("csi-attacher")
        for disk in ("by-hand-1", "by-hand-2"):
            driver.control.cloud.attach("i-full", disk)
        environment.namespace.create(
            csi_driver(driver.name, nodeAllocatableUpdatePeriodSeconds=LONG_PERIOD_SECONDS)
        )
        environment.namespace.claim_disk("vol-1")
        environment.namespace.create(replica_set(environment, preferred_node=full.name))
        yield environment


def replica_set(environment: DriverEnvironment, preferred_node: str) -> Json:
    """Return a ReplicaSet with one pod that writes to vol-1 and prefers the given node."""
    name = {"key": "metadata.name", "operator": "In", "values": [preferred_node]}
    preference = {"weight": 100, "preference": {"matchFields": [name]}}
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [preference]}}
    template = pod(
        "any",
        claims=["vol-1"],
        node_selector={ENVIRONMENT_LABEL: environment.name},
        script="date >/volumes/vol-1/began && exec sleep infinity",
        affinity=affinity,
        restartPolicy="Always",
    )
    labels = {"matchLabels": {"app": "writer"}}
    template["metadata"] = {"labels": labels["matchLabels"]}
    return REPLICA_SET.manifest(
        "writer", spec={"replicas": 1, "selector": labels, "template": template}
    )


def pods_on(environment: DriverEnvironment, instance: str) -> list[Json]:
    """Return the status of each pod of the ReplicaSet on a node."""
    (node,) = (node.name for node in environment.nodes if node.instance == instance)
    pods = environment.namespace.api.all(POD, environment.namespace.name)
    return [item["status"] for item in pods if item["spec"].get("nodeName") == node]


@pytest.mark.early
def test_pod_is_scheduled_to_full_node_when_csinode_is_stale(
    full_node: DriverEnvironment,
) -> None:
    wait_until(lambda: pods_on(full_node, "i-full"), "the pod is on the full node")

    full_node.driver.calls.wait_for("ControllerPublishVolume", code="RESOURCE_EXHAUSTED")


@pytest.mark.slow
def test_pod_fails_on_full_node_and_replacement_runs_elsewhere(
    full_node: DriverEnvironment,
) -> None:
    def has_failed() -> bool:
        return any(
            status.get("reason") == "VolumeAttachmentLimitExceeded"
            for status in pods_on(full_node, "i-full")
        )

    wait_until(has_failed, "the pod has failed", POD_FAILURE_TIMEOUT_SECONDS)
    wait_until(
        lambda: [item for item in pods_on(full_node, "i-free") if item["phase"] == "Running"],
        "the replacement pod is running",
    )
    attached = full_node.driver.control.cloud.ListAttachments(instance="i-free").attachments
    assert [item.disk for item in attached] == ["vol-1"]

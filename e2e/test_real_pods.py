"""Pods whose containers run, with files in their volumes, on real nodes."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator

import pytest

from e2e.cluster.cluster import Cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.cluster.linux import network_of
from e2e.cluster.mock_driver import MockDriver
from e2e.cluster.namespace import BENCH_LABEL, Namespace
from e2e.cluster.sidecars import Sidecar
from e2e.cluster.waiting import wait_until
from e2e.objects.kinds import POD, REPLICA_SET, Json
from e2e.objects.pods import pod
from e2e.objects.volumes import csi_driver
from tools.real_node import what_is_missing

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
about: The first machine has a limit of 2, and is full by disks that Kubernetes does not know of.
cloud:
  instance_types: {t: {slots: 2}}
  instances: [{id: i-full, type: t}, {id: i-free, type: t}]
  disks: [{id: vol-1}]
"""
NOT_IN_THIS_TEST_SECONDS = 1_000_000
KUBELET_GIVES_UP_SECONDS = 240.0
"""Longer than a kubelet waits for a volume: 2 minutes and 3 seconds, a constant in its code."""


def wait_until_succeeded(namespace: Namespace, name: str) -> None:
    """Return when the script of a pod has ended well; fails if it has not."""

    def phase() -> str | None:
        found: str = namespace.get(POD, name)["status"].get("phase", "")
        return found if found in {"Succeeded", "Failed"} else None

    assert wait_until(phase, f"{name} has ended") == "Succeeded"


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_two_pods_of_one_node_see_the_same_file_and_a_third_finds_it_later(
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
def test_the_network_of_a_nodes_pods_has_an_address_that_does_not_go_with_one_of_them(
    bench: DriverEnvironment,
) -> None:
    bench.namespace.start_pod("pod", claims=[])
    bench.namespace.wait_until_ready("pod")
    with network_of(bench.nodes[0].process.pid):
        interfaces = json.loads(subprocess.check_output(["ip", "-json", "link"]))

    addresses = [interface["address"] for interface in interfaces]
    assert len(addresses) > 3  # loopback, bridge, uplink and the pod
    assert len(set(addresses)) == len(addresses)


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_a_driver_that_is_killed_while_a_pod_writes_comes_back_and_nothing_is_lost(
    bench: DriverEnvironment, driver: MockDriver, attacher: Sidecar, namespace: Namespace
) -> None:
    namespace.claim_disk("vol-1")
    namespace.start_pod("writer", claims=["vol-1"], script=COUNT)
    namespace.wait_until_ready("writer")

    driver.kill()
    driver.start()
    bench.start_sidecar("csi-attacher")

    attached = driver.control.cloud.ListAttachments().attachments
    assert [(each.instance, each.disk) for each in attached] == [("i-1", "vol-1")]
    # A pod that comes now gets the same volume, in which the other still writes.
    namespace.start_pod("reader", claims=["vol-1"], script=KEEPS_COUNTING)
    wait_until_succeeded(namespace, "reader")
    for name in ("reader", "writer"):
        namespace.delete_and_wait(POD, name)
    namespace.wait_until_nothing_is_attached()


@pytest.mark.scenario(SCENARIO)
@pytest.mark.real("i-1")
def test_containers_outlive_their_kubelet_and_containerd_and_both_come_back(
    bench: DriverEnvironment, driver: MockDriver, attacher: Sidecar, namespace: Namespace
) -> None:
    namespace.claim_disk("vol-1")
    namespace.start_pod("writer", claims=["vol-1"], script=COUNT)
    namespace.wait_until_ready("writer")

    for program in ("kubelet", "containerd") * 3:  # no kubelet starts until containerd is ready
        bench.real.kill_service(bench.nodes[0], program)

    namespace.start_pod("reader", claims=["vol-1"], script=KEEPS_COUNTING)
    wait_until_succeeded(namespace, "reader")


@pytest.fixture(scope="session")
def full_node(cluster: Cluster) -> Iterator[DriverEnvironment]:
    """Two real nodes, of which the first is full, and a ReplicaSet whose pod prefers it."""
    missing = what_is_missing()
    if missing is not None:
        pytest.skip(f"no real node: {missing}")
    with cluster.bench() as bench:
        scenario = bench.folder / "scenario.yaml"
        scenario.write_text(FULL, encoding="utf-8")
        full, _ = bench.start_real_nodes(["i-full", "i-free"])
        driver = bench.start_driver(scenario)
        bench.start_sidecar("csi-attacher")
        for disk in ("by-hand-1", "by-hand-2"):
            driver.control.cloud.attach("i-full", disk)
        bench.namespace.create(
            csi_driver(driver.name, nodeAllocatableUpdatePeriodSeconds=NOT_IN_THIS_TEST_SECONDS)
        )
        bench.namespace.claim_disk("vol-1")
        bench.namespace.create(replica_set(bench, prefers=full.name))
        yield bench


def replica_set(bench: DriverEnvironment, prefers: str) -> Json:
    """Return a ReplicaSet of one pod that writes into vol-1, on a certain node if possible."""
    name = {"key": "metadata.name", "operator": "In", "values": [prefers]}
    preference = {"weight": 100, "preference": {"matchFields": [name]}}
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [preference]}}
    template = pod(
        "any",
        claims=["vol-1"],
        node_selector={BENCH_LABEL: bench.name},
        script="date >/volumes/vol-1/began && exec sleep infinity",
        affinity=affinity,
        restartPolicy="Always",
    )
    labels = {"matchLabels": {"app": "writer"}}
    template["metadata"] = {"labels": labels["matchLabels"]}
    return REPLICA_SET.manifest(
        "writer", spec={"replicas": 1, "selector": labels, "template": template}
    )


def pods_on(bench: DriverEnvironment, instance: str) -> list[Json]:
    """Return the status of each pod of the ReplicaSet on a node."""
    (node,) = (node.name for node in bench.nodes if node.instance == instance)
    pods = bench.namespace.api.all(POD, bench.namespace.name)
    return [item["status"] for item in pods if item["spec"].get("nodeName") == node]


@pytest.mark.early
def test_a_pod_waits_on_a_node_that_is_full_although_csinode_has_room(
    full_node: DriverEnvironment,
) -> None:
    wait_until(lambda: pods_on(full_node, "i-full"), "the pod is on the full node")

    full_node.driver.calls.wait_for("ControllerPublishVolume", code="RESOURCE_EXHAUSTED")


@pytest.mark.slow
def test_a_pod_that_finds_no_slot_fails_and_its_successor_runs_on_another_node(
    full_node: DriverEnvironment,
) -> None:
    def has_failed() -> bool:
        return any(
            status.get("reason") == "VolumeAttachmentLimitExceeded"
            for status in pods_on(full_node, "i-full")
        )

    wait_until(has_failed, "the pod has failed", KUBELET_GIVES_UP_SECONDS)
    wait_until(
        lambda: [each for each in pods_on(full_node, "i-free") if each["phase"] == "Running"],
        "its successor runs",
    )
    attached = full_node.driver.control.cloud.ListAttachments(instance="i-free").attachments
    assert [each.disk for each in attached] == ["vol-1"]

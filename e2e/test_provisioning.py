"""Dynamic provisioning with csi-provisioner."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.kinds import CLAIM, POD, VOLUME, Json
from cluster.objects.volumes import claim_of_class, storage_class
from cluster.sidecars import Sidecar
from cluster.waiting import wait_until
from e2e.fixtures import StartNodes

SCENARIO = """
scenario: two-zones
cloud:
  region: eu-1
  zones: [eu-1a, eu-1b]
  instance_types: {t: {slots: 4}}
  instances:
    - {id: i-a, type: t, zone: eu-1a}
    - {id: i-b, type: t, zone: eu-1b}
"""

pytestmark = pytest.mark.scenario(SCENARIO)


def volume_of(namespace: Namespace, claim: str) -> Json:
    """Return the volume that a claim is bound to."""
    name = namespace.get(CLAIM, claim)["spec"]["volumeName"]
    return namespace.get(VOLUME, name)


def test_wait_for_first_consumer_provisions_in_the_pod_zone(
    driver: MockDriver,
    attacher: Sidecar,
    provisioner: Sidecar,
    nodes: StartNodes,
    namespace: Namespace,
) -> None:
    zone_key = f"topology.{driver.name}/zone"
    _, in_b = nodes("i-a", "i-b")
    namespace.create(storage_class(namespace.name, driver=driver.name))
    namespace.create(claim_of_class("claim", namespace.name))
    namespace.start_pod("pod", claims=["claim"], nodeSelector={zone_key: "eu-1b"})
    namespace.wait_until_ready("pod")

    assert namespace.node_of("pod") == in_b.name
    volume = volume_of(namespace, "claim")
    (term,) = volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
    assert {
        "key": zone_key,
        "operator": "In",
        "values": ["eu-1b"],
    } in term["matchExpressions"]
    created, *repeats = driver.calls.wait_for("CreateVolume")
    assert all(call.response == created.response for call in repeats)
    topology = created.response["volume"]["accessible_topology"]
    assert topology[0]["segments"][zone_key] == "eu-1b"


def test_deleting_pod_and_claim_deletes_the_volume(
    driver: MockDriver,
    attacher: Sidecar,
    provisioner: Sidecar,
    nodes: StartNodes,
    namespace: Namespace,
) -> None:
    nodes("i-a")
    namespace.create(storage_class(namespace.name, driver=driver.name))
    namespace.create(claim_of_class("claim", namespace.name))
    namespace.start_pod("pod", claims=["claim"])
    namespace.wait_until_ready("pod")
    volume = volume_of(namespace, "claim")
    disk = volume["spec"]["csi"]["volumeHandle"]

    namespace.delete(POD, "pod")
    namespace.delete(CLAIM, "claim")

    wait_until(
        lambda: namespace.find(VOLUME, volume["metadata"]["name"]) is None, "the volume is gone"
    )
    assert driver.calls.order(disk, until="DeleteVolume") == [
        "CreateVolume",
        "ControllerPublishVolume",
        "NodeStageVolume",
        "NodePublishVolume",
        "NodeUnpublishVolume",
        "NodeUnstageVolume",
        "ControllerUnpublishVolume",
        "DeleteVolume",
    ]
    assert namespace.attachments() == []


def test_immediate_binding_provisions_without_a_pod(
    driver: MockDriver, provisioner: Sidecar, nodes: StartNodes, namespace: Namespace
) -> None:
    nodes("i-a", "i-b")
    namespace.create(storage_class(namespace.name, driver=driver.name, wait=False))
    namespace.create(claim_of_class("claim", namespace.name))

    wait_until(
        lambda: namespace.get(CLAIM, "claim")["status"].get("phase") == "Bound",
        "the claim is bound",
    )
    assert driver.calls.matching("ControllerPublishVolume") == []


def test_provisioner_ignores_the_users_kubeconfig(
    cluster: Cluster,
    environment: DriverEnvironment,
    nodes: StartNodes,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    """The user's file names this cluster too, but with a token that cannot provision anything."""
    config = json.loads(cluster.kubeconfig.read_text())
    config["users"][0]["user"] = {"token": "invalid"}
    (tmp_path / "config").write_text(json.dumps(config))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    namespace = environment.namespace
    nodes("i-a")

    environment.start_sidecar("csi-provisioner")
    namespace.create(storage_class(namespace.name, driver=environment.driver_name, wait=False))
    namespace.create(claim_of_class("claim", namespace.name))

    wait_until(lambda: namespace.get(CLAIM, "claim")["spec"].get("volumeName"), "it is bound")

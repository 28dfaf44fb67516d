"""How the fields of the CSIDriver object affect the kubelet and the controllers."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.kinds import POD
from cluster.objects.volumes import csi_driver
from cluster.sidecars import Sidecar
from e2e.fixtures import StartNode

SCENARIO = """
scenario: one-node
cloud:
  instance_types: {t: {slots: 4}}
  instances: [{id: i-1, type: t}]
  disks: [{id: vol-1}]
"""

NO_ATTACHING = "--capability=PUBLISH_UNPUBLISH_VOLUME=off"


@pytest.mark.scenario(SCENARIO, NO_ATTACHING)
def test_attach_not_required_runs_pod_without_volume_attachment(
    driver: MockDriver, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, attachRequired=False))
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")

    assert namespace.attachments() == []
    namespace.delete(POD, "pod")
    assert driver.calls.order("vol-1", until="NodeUnstageVolume") == [
        "NodeStageVolume",
        "NodePublishVolume",
        "NodeUnpublishVolume",
        "NodeUnstageVolume",
    ]


@pytest.mark.scenario(SCENARIO)
def test_pod_info_on_mount_adds_pod_to_volume_context(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, podInfoOnMount=True))
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")

    (published, *_) = driver.calls.wait_for("NodePublishVolume")
    assert published.request["volume_context"] == {
        "csi.storage.k8s.io/pod.name": "pod",
        "csi.storage.k8s.io/pod.namespace": namespace.name,
        "csi.storage.k8s.io/pod.uid": namespace.get(POD, "pod")["metadata"]["uid"],
        "csi.storage.k8s.io/serviceAccount.name": "default",
        "csi.storage.k8s.io/ephemeral": "false",
    }


GROUP = 4711 if os.geteuid() == 0 else os.getgid()
"""The fsGroup for the test pods. A non-root user can assign files only to its own groups."""


@pytest.mark.scenario(SCENARIO)
def test_driver_with_volume_mount_group_receives_fs_group(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, fsGroupPolicy="File"))
    worker = node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"], securityContext={"fsGroup": GROUP})
    namespace.wait_until_ready("pod")

    for rpc in ("NodeStageVolume", "NodePublishVolume"):
        (call, *_) = driver.calls.wait_for(rpc, volume_id="vol-1")
        assert call.request["volume_capability"]["mount"]["volume_mount_group"] == str(GROUP)
    target = Path(driver.calls.matching("NodePublishVolume")[0].request["target_path"])
    assert target.is_relative_to(worker.directory)
    assert target.stat().st_gid == GROUP


@pytest.mark.scenario(SCENARIO, "--capability=VOLUME_MOUNT_GROUP=off")
def test_kubelet_applies_fs_group_without_volume_mount_group(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, fsGroupPolicy="File"))
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"], securityContext={"fsGroup": GROUP})
    namespace.wait_until_ready("pod")

    (published, *_) = driver.calls.wait_for("NodePublishVolume", volume_id="vol-1")
    assert "volume_mount_group" not in published.request["volume_capability"].get("mount", {})
    assert Path(published.request["target_path"]).stat().st_gid == GROUP


@pytest.mark.scenario(SCENARIO)
def test_volume_mount_group_overrides_fs_group_policy_none(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, fsGroupPolicy="None"))
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"], securityContext={"fsGroup": GROUP})
    namespace.wait_until_ready("pod")

    for rpc in ("NodeStageVolume", "NodePublishVolume"):
        driver.control.calls(
            rpc, request={"volume_capability.mount.volume_mount_group": GROUP}
        ).expect(at_least=1)


@pytest.mark.scenario(SCENARIO, "--capability=VOLUME_MOUNT_GROUP=off")
def test_fs_group_policy_none_leaves_the_group_unchanged(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, fsGroupPolicy="None"))
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"], securityContext={"fsGroup": os.getgid() + 4711})
    namespace.wait_until_ready("pod")

    (published, *_) = driver.control.calls("NodePublishVolume", code="OK").list()
    assert "volume_mount_group" not in published.request["volume_capability"].get("mount", {})
    assert Path(published.request["target_path"]).stat().st_gid == os.getgid()

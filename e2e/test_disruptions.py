"""Volume operations when the driver, the kubelet or the node is killed or removed."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.kinds import NODE, POD
from cluster.sidecars import Sidecar
from cluster.waiting import wait_until
from e2e.fixtures import StartNode

SCENARIO = """
scenario: one-node
cloud:
  instance_types: {t: {slots: 4}}
  instances: [{id: i-1, type: t}]
  disks: [{id: vol-1}]
"""

HELD_ATTACH = SCENARIO + "  transitions: {attach: held}\n"

OUT_OF_SERVICE = {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}


@pytest.mark.scenario(SCENARIO)
def test_volume_is_detached_after_its_node_is_deleted(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    worker = node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")
    attacher.stop()
    namespace.delete(POD, "pod")
    wait_until(lambda: _is_being_deleted(namespace, "vol-1"), "the detach is requested")

    worker.kill()
    namespace.delete(NODE, worker.name)
    wait_until(lambda: worker.registered(driver.name) is None, "the CSINode is deleted")
    assert driver.calls.matching("ControllerUnpublishVolume") == []
    attacher.start()

    namespace.wait_until_nothing_is_attached()
    (unpublished, *_) = driver.calls.wait_for("ControllerUnpublishVolume")
    assert unpublished.request == {"volume_id": "vol-1", "node_id": "i-1"}


@pytest.mark.scenario(SCENARIO)
def test_out_of_service_taint_detaches_without_unstaging(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    worker = node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")

    worker.kill()
    namespace.api.patch(NODE, worker.name, {"spec": {"taints": [OUT_OF_SERVICE]}})
    namespace.api.delete(POD, "pod", namespace.name, force=True)

    namespace.wait_until_nothing_is_attached()
    assert driver.calls.matching("NodeUnstageVolume") == []
    assert driver.calls.wait_for("ControllerUnpublishVolume", volume_id="vol-1")


@pytest.mark.scenario(SCENARIO)
def test_restarted_kubelet_tears_down_previously_published_volume(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    worker = node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")

    with driver.calls.registering_again():
        worker.kill()
        worker.start()
    namespace.delete(POD, "pod")

    namespace.wait_until_nothing_is_attached()
    assert driver.calls.wait_for("NodeUnpublishVolume")
    assert driver.calls.wait_for("NodeUnstageVolume")


@pytest.mark.scenario(HELD_ATTACH)
def test_attach_completes_after_driver_is_killed_and_restarted(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    wait_until(lambda: driver.control.cloud.GetCloud().attachments, "the cloud is attaching vol-1")

    driver.kill()
    attacher.restart_after_exit()
    assert driver.calls.matching("ControllerPublishVolume") == []
    driver.start()
    (attachment,) = driver.control.cloud.ListAttachments().attachments
    assert attachment.disk == "vol-1"
    driver.control.cloud.Release()

    namespace.wait_until_ready("pod")
    namespace.delete(POD, "pod")
    namespace.wait_until_nothing_is_attached()
    assert driver.calls.wait_for("ControllerUnpublishVolume")
    assert {call.code for call in driver.calls.matching("ControllerPublishVolume")} == {"OK"}


@pytest.mark.scenario(SCENARIO)
def test_volume_in_use_is_torn_down_after_driver_restart(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")
    (published, *_) = driver.calls.wait_for("NodePublishVolume")

    driver.kill()
    driver.start()
    namespace.delete(POD, "pod")
    # The attacher notices the lost connection, and exits, only when it sends its next call,
    # ControllerUnpublishVolume.
    attacher.restart_after_exit()

    namespace.wait_until_nothing_is_attached()
    for rpc in ("NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume"):
        assert driver.calls.wait_for(rpc)
    assert not Path(published.request["target_path"]).exists()


def _is_being_deleted(namespace: Namespace, disk: str) -> bool:
    attachment = namespace.attachment_of(disk)
    return attachment is not None and "deletionTimestamp" in attachment["metadata"]

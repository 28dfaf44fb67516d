"""CSI calls that fail, lose their response or hang cause no duplicate or leaked resources.

The driver has its default KEP-6011 capabilities. The first test also runs without them.
"""

from __future__ import annotations

import pytest

from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.kinds import CLAIM, POD, VOLUME
from cluster.objects.volumes import claim_of_class, storage_class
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

WITHOUT_KEP = ("--capability=GET_NODE_INFO=off", "--capability=NODE_INFO_FROM_CONTROLLER=off")

pytestmark = pytest.mark.scenario(SCENARIO)


def attached_disks(driver: MockDriver) -> list[str]:
    """Return the ids of the disks that are attached in the cloud."""
    return [attachment.disk for attachment in driver.control.cloud.ListAttachments().attachments]


def disks(driver: MockDriver) -> list[str]:
    """Return the ids of the cloud's disks, except the one that the scenario defines."""
    return [disk.id for disk in driver.control.cloud.ListDisks().disks if disk.id != "vol-1"]


def total_attachments(driver: MockDriver) -> int:
    """Return how many attachments the cloud had ever created before this call.

    The cloud numbers attachments sequentially, so this attaches an extra disk and reads its number.
    Counting attach API calls would not work, because the driver may repeat them and they are
    idempotent.
    """
    return driver.control.cloud.attach("i-1", "vol-to-count").number - 1


@pytest.mark.parametrize(
    "kep",
    [
        pytest.param(True, marks=pytest.mark.scenario(SCENARIO), id="with-the-kep"),
        pytest.param(
            False, marks=pytest.mark.scenario(SCENARIO, *WITHOUT_KEP), id="without-the-kep"
        ),
    ],
)
def test_attach_succeeds_after_two_failures(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace, kep: bool
) -> None:
    driver.control.faults.add(
        name="twice", rpc="ControllerPublishVolume", times=2, code="INTERNAL", message="no luck"
    )
    gate = node("i-1").gate
    namespace.claim_disk("vol-1")
    with driver.control.faults.hold("ControllerPublishVolume"):  # Success would clear the error.
        namespace.start_pod("pod", claims=["vol-1"])
        namespace.wait_for_attach_error("vol-1", "no luck")
    namespace.wait_until_ready("pod")

    driver.control.calls("ControllerPublishVolume", fault="twice").expect(exactly=2)
    assert attached_disks(driver) == ["vol-1"]
    assert "attachError" not in namespace.wait_for_attachment("vol-1")["status"]
    namespace.delete(POD, "pod")
    namespace.wait_until_nothing_is_attached()
    assert attached_disks(driver) == []
    assert total_attachments(driver) == 1
    assert has_get_node_info(driver) is kep
    assert bool(driver.control.calls("ControllerGetNodeInfo").count) == (kep and gate)


def test_lost_attach_response_creates_only_one_attachment(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    driver.control.faults.add(
        name="lost", rpc="ControllerPublishVolume", when="after", times=1, code="UNAVAILABLE"
    )
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    namespace.wait_until_ready("pod")

    driver.control.calls().expect(
        in_this_order=[
            {"rpc": "ControllerPublishVolume", "code": "UNAVAILABLE", "fault": "lost"},
            {"rpc": "ControllerPublishVolume", "code": "OK"},
            "NodeStageVolume",
        ]
    )
    assert attached_disks(driver) == ["vol-1"]
    namespace.delete(POD, "pod")
    namespace.wait_until_nothing_is_attached()
    assert attached_disks(driver) == []
    assert total_attachments(driver) == 1


def test_lost_create_volume_response_creates_only_one_disk(
    driver: MockDriver,
    attacher: Sidecar,
    provisioner: Sidecar,
    node: StartNode,
    namespace: Namespace,
) -> None:
    driver.control.faults.add(
        name="lost", rpc="CreateVolume", when="after", times=1, code="UNAVAILABLE"
    )
    node("i-1")
    namespace.create(storage_class(namespace.name, driver=driver.name))
    namespace.create(claim_of_class("claim", namespace.name))
    namespace.start_pod("pod", claims=["claim"])
    namespace.wait_until_ready("pod")

    driver.control.calls("CreateVolume", fault="lost").expect(exactly=1)
    (disk,) = disks(driver)
    volume = namespace.get(CLAIM, "claim")["spec"]["volumeName"]
    assert namespace.get(VOLUME, volume)["spec"]["csi"]["volumeHandle"] == disk
    namespace.delete(POD, "pod")
    namespace.delete(CLAIM, "claim")
    wait_until(lambda: namespace.find(VOLUME, volume) is None, "the volume is gone")
    assert disks(driver) == []


def test_claim_deleted_after_create_volume_timeout_leaks_no_disk(
    driver: MockDriver, provisioner: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    lost = driver.control.faults.add(
        name="lost", rpc="CreateVolume", when="after", code="DEADLINE_EXCEEDED"
    )
    node("i-1")
    namespace.create(storage_class(namespace.name, driver=driver.name, wait=False))
    namespace.create(claim_of_class("claim", namespace.name))
    driver.control.calls("CreateVolume", fault="lost").wait(timeout_seconds=60)
    assert len(disks(driver)) == 1

    namespace.delete_and_wait(CLAIM, "claim")
    lost.remove()

    wait_until(lambda: not disks(driver), "no disk is left")
    driver.control.calls().expect(in_this_order=["CreateVolume", "CreateVolume", "DeleteVolume"])


def test_hung_attach_is_undone_after_pod_and_claim_deletion(
    driver: MockDriver,
    attacher: Sidecar,
    provisioner: Sidecar,
    node: StartNode,
    namespace: Namespace,
) -> None:
    driver.control.faults.add(rpc="ControllerPublishVolume", when="after", hold="attaching")
    worker = node("i-1")
    namespace.create(storage_class(namespace.name, driver=driver.name))
    namespace.create(claim_of_class("claim", namespace.name))
    namespace.start_pod("pod", claims=["claim"])
    driver.control.faults.WaitForHeld(barrier="attaching", timeout="60s")
    volume = namespace.get(CLAIM, "claim")["spec"]["volumeName"]
    wait_until(worker.volumes_in_use, "the kubelet waits for the volume")

    namespace.delete(CLAIM, "claim")
    namespace.delete_and_wait(POD, "pod")
    wait_until(lambda: not worker.volumes_in_use(), "the kubelet no longer needs the volume")
    driver.control.faults.ClearFaults()

    namespace.wait_until_nothing_is_attached()
    wait_until(lambda: namespace.find(VOLUME, volume) is None, "the volume is gone")
    assert attached_disks(driver) == []
    assert disks(driver) == []
    assert total_attachments(driver) == 1
    driver.control.calls().expect(
        in_this_order=[
            "ControllerPublishVolume",
            {"rpc": "ControllerUnpublishVolume", "code": "OK"},
            {"rpc": "DeleteVolume", "code": "OK"},
        ]
    )
    driver.control.calls("NodeStageVolume").expect(never=True)


def test_attach_resumes_after_driver_restart(
    driver: MockDriver, attacher: Sidecar, node: StartNode, namespace: Namespace
) -> None:
    driver.control.cloud.SetTransitions(attach="held")
    node("i-1")
    namespace.claim_disk("vol-1")
    namespace.start_pod("pod", claims=["vol-1"])
    wait_until(lambda: attached_disks(driver) == ["vol-1"], "the cloud is attaching vol-1")

    driver.control.state.RestartDriver()
    driver.control.calls("ControllerPublishVolume", code="RUNNING").wait(timeout_seconds=60)
    driver.control.cloud.Release()

    namespace.wait_until_ready("pod")
    driver.control.calls().expect(
        in_this_order=[
            {"rpc": "ControllerPublishVolume", "code": "UNAVAILABLE"},
            {"rpc": "ControllerPublishVolume", "code": "OK"},
        ]
    )
    namespace.delete(POD, "pod")
    namespace.wait_until_nothing_is_attached()
    assert attached_disks(driver) == []
    driver.control.cloud.SetTransitions(attach="immediately")
    assert total_attachments(driver) == 1


def has_get_node_info(driver: MockDriver) -> bool:
    """Return whether the driver advertised GET_NODE_INFO to its sidecars."""
    (call, *_) = driver.control.calls("ControllerGetCapabilities", code="OK").list()
    return "GET_NODE_INFO" in {item["rpc"]["type"] for item in call.response["capabilities"]}

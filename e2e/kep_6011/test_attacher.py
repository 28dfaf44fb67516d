"""Tests for KEP-6011's sections "external-attacher Changes" and "Race Condition Mitigation".

Any attacher that implements the KEP must pass them.
"""

from dataclasses import replace

import grpc
import pytest

from csi_spec import csi_pb2, csi_pb2_grpc
from e2e.cluster.waiting import wait_until
from e2e.objects.kinds import ATTACHMENT, VOLUME
from e2e.objects.volumes import csi_driver

LOOKUP = "ControllerGetNodeInfo"


def test_periodic_refresh_subtracts_only_non_csi_volumes(kep, namespace):
    sidecar = kep.start_sidecars()
    node = kep.node()
    namespace.attach("vol-1", node.name)
    namespace.wait_for_attachment("vol-1")
    sidecar.kill()
    sidecar.start()
    kep.cloud.attach("i-1", "manual")

    kep.enable_refresh(10)

    node.wait_for_count(kep.name, 2)
    assert kep.driver.control.calls("NodeGetInfo").count == 1


def test_volume_attached_and_detached_during_get_node_info_counts_as_csi_managed(
    kep, environment, namespace
):
    environment.start_node_info(["--timeout=2m"])
    environment.start_sidecar("csi-attacher", ["--timeout=2m"])
    node = kep.node()
    listed = [{"volume_id": id} for id in ("boot-1", "manual", "vol-1")]
    lookup = kep.faults.hold(LOOKUP, reply={"published_volumes": listed})
    kep.enable_refresh(10)
    lookup.wait_for(timeout_seconds=120)

    attachment = namespace.attach("vol-1", node.name)
    namespace.wait_for_attachment("vol-1")
    namespace.delete_and_wait(ATTACHMENT, attachment)
    namespace.delete_and_wait(VOLUME, namespace.volume_name("vol-1"))
    lookup.release()

    # 4 slots - 2 non-CSI volumes (boot-1 and manual). The count would be 1 if vol-1 were also
    # treated as a non-CSI volume.
    node.wait_for_count(kep.name, 2)


def test_resource_exhausted_does_not_refresh_the_limit_without_an_update_period(kep, namespace):
    kep.start_sidecars()
    node = kep.node()
    kep.fill()

    namespace.attach("vol-1", node.name)

    namespace.wait_for_attach_error("vol-1", "ResourceExhausted")
    assert node.allocatable_count(kep.name) == 3


@pytest.mark.parametrize("fault", [{"code": "INTERNAL"}, {"hold": "forever"}])
def test_failed_or_slow_refresh_does_not_hide_resource_exhausted(kep, namespace, fault):
    kep.enable_refresh()
    kep.start_sidecars("--timeout=8s")
    node = kep.node()
    kep.fill()
    failing = kep.faults.add(LOOKUP, **fault)

    namespace.attach("vol-1", node.name)

    attachment = namespace.wait_for_attach_error("vol-1")
    assert attachment["status"]["attachError"]["errorCode"] == 8
    wait_until(lambda: failing.acted, "the refresh reaches the driver")
    assert node.allocatable_count(kep.name) == 3


def test_failed_registration_is_reported_and_retried(kep, environment):
    kep.faults.add(LOOKUP, code="UNAVAILABLE", message="cloud is down", times=2)
    environment.start_node_info()

    node = kep.node()

    assert node.allocatable_count(kep.name) == 3
    kep.wait_for_warning(node, "cloud is down")


@pytest.mark.parametrize("capability", ["GET_NODE_INFO", "PUBLISH_UNPUBLISH_VOLUME"])
def test_missing_controller_capability_is_reported(kep, environment, capability):
    (other,) = {"GET_NODE_INFO", "PUBLISH_UNPUBLISH_VOLUME"} - {capability}
    kep.faults.add("ControllerGetCapabilities", reply={"capabilities": [{"rpc": {"type": other}}]})
    environment.start_node_info()

    node = kep.pending_node()

    kep.wait_for_warning(node, capability)
    assert node.registered(kep.name) is None


@pytest.mark.parametrize(
    ("reply", "count"),
    [
        ({"max_volumes_per_node": 0, "accessible_topology": {}}, None),
        ({"published_volumes": [{"volume_id": "twice"}] * 2}, 3),
        ({"max_volumes_per_node": 2**32 + 5}, 2**31 - 1),
    ],
)
def test_csinode_count_handles_zero_limit_huge_limit_and_duplicate_volumes(
    kep, environment, reply, count
):
    kep.faults.add(LOOKUP, reply=reply)
    environment.start_node_info()

    assert kep.node().allocatable_count(kep.name) == count


@pytest.mark.parametrize("victim", ["node-info", "attacher", "kubelet", "driver"])
def test_node_registers_after_a_component_is_killed_during_controller_get_node_info(
    kep, environment, namespace, victim
):
    sidecar = kep.start_sidecars()
    lookup = kep.faults.hold(LOOKUP, times=1)
    node = kep.pending_node()
    lookup.wait_for(timeout_seconds=120)
    components = {"node-info": sidecar, "attacher": environment.sidecars[-1], "kubelet": node}

    component = components.get(victim, kep.driver)
    component.kill()
    component.start()
    if victim != "driver":
        lookup.remove()
    elif sidecar.name == "csi-attacher":
        sidecar.restart_after_exit()

    node.wait_for_count(kep.name, 3)
    namespace.attach("vol-1", node.name)
    wait_until(  # restart_exited() restarts csi-attacher, which exits when it loses its connection
        lambda: (
            environment.restart_exited() or namespace.attachment_of("vol-1")["status"]["attached"]
        ),
        "the volume is attached",
    )


def test_new_kubelet_stays_pending_until_the_attacher_is_upgraded(set_up, cluster):
    released = replace(cluster.programs, attacher=None)
    with cluster.driver_environment(programs=released) as old, cluster.driver_environment() as new:
        kep = set_up(old)
        old_attacher = old.start_sidecar("csi-attacher")
        node = kep.pending_node()
        old.namespace.attach("vol-1", node.name)
        old.namespace.wait_for_attach_error("vol-1", "does not contain driver")
        assert kep.zone_key not in node.labels()

        old_attacher.stop()
        new.socket = old.socket
        new.start_node_info()
        new.start_sidecar("csi-attacher")

        old.namespace.wait_for_attachment("vol-1")
        assert node.allocatable_count(kep.name) == 3


def test_attacher_works_with_the_mock_driver_from_kubernetes(
    set_up, environment, cluster, namespace
):
    name = environment.driver_name
    namespace.create(csi_driver(name, nodeAllocatableUpdatePeriodSeconds=10_000_000))
    (node,) = environment.start_nodes(["i-1"], registered=False)
    environment.socket = node.directory / "plugins_registry" / "mock.sock"
    flags = (f"-name={name}", f"-socket={environment.socket}", "-attach-limit=2")
    environment.processes.start("upstreammock", cluster.programs.command("upstreammock", *flags))
    environment.start_node_info()
    environment.start_sidecar("csi-attacher")
    node.wait_for_count(name, 2)
    assert node.labels()["io.kubernetes.storage.mock/node"] == "some-mock-node"

    # The Kubernetes mock driver starts with the volumes 1, 2 and 3.
    namespace.attach("1", node.name)
    namespace.wait_for_attachment("1")
    with grpc.insecure_channel(f"unix://{environment.socket}") as channel:
        request = {"volume_id": "2", "node_id": name, "volume_capability": {"block": {}}}
        out_of_band = csi_pb2.ControllerPublishVolumeRequest(**request)
        csi_pb2_grpc.ControllerStub(channel).ControllerPublishVolume(out_of_band, timeout=60)
    namespace.attach("3", node.name)

    namespace.wait_for_attach_error("3", "ResourceExhausted")
    assert node.allocatable_count(name) == 1

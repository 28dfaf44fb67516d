"""Restarts, upgrades and another driver. Any attacher that implements KEP-6011 must pass."""

from dataclasses import replace

import grpc
import pytest

from cluster.objects.volumes import csi_driver
from cluster.waiting import wait_until
from csi_spec import csi_pb2, csi_pb2_grpc

LOOKUP = "ControllerGetNodeInfo"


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

"""Upgrade, rollback and version skew. These tests restart the API server of their own cluster."""

from dataclasses import replace

import pytest

from e2e.cluster.cluster import running_cluster
from e2e.cluster.programs import Programs
from e2e.cluster.run_folder import run_folder
from e2e.cluster.users import NODE_INFO_SIDECAR


@pytest.fixture
def cluster():
    with run_folder() as folder, running_cluster(folder, Programs.from_environment()) as cluster:
        yield cluster


def test_upgrade_rollback_and_upgrade_again(kep, bench, cluster, namespace):
    kep.enable_refresh(10)
    cluster.restart_api_server(gate=False)
    bench.gate = False
    kep.start_sidecars()
    node = kep.node()
    namespace.attach("vol-1", node.name)
    namespace.wait_for_attachment("vol-1")

    cluster.restart_api_server(gate=True)
    node.restart(gate=True)
    kep.wait_for_flow(node, controller_side=True)
    kep.cloud.attach("i-1", "manual")
    node.wait_for_count(kep.name, 2)
    assert kep.lookups(code="OK").count >= 1

    node.restart(gate=False)
    kep.wait_for_flow(node, controller_side=False)
    cluster.restart_api_server(gate=False)
    assert node.allocatable_count(kep.name) == 2

    cluster.restart_api_server(gate=True)
    node.restart(gate=True)
    kep.wait_for_flow(node, controller_side=True)
    kep.cloud.detach("i-1", "manual")
    node.wait_for_count(kep.name, 3)
    assert namespace.attachment_of("vol-1")["status"]["attached"]


def test_dropped_registration_input_blocks_registration(kep, bench, cluster):
    cluster.restart_api_server(gate=False)
    sidecar = bench.start_node_info()

    (node,) = bench.start_nodes(["i-1"], registered=False)

    kep.driver.calls.wait_for("NodeGetInfo", more_than=1)
    assert (node.registration(kep.name), node.registered(kep.name)) == (None, None)
    if sidecar.name == NODE_INFO_SIDECAR:
        sidecar.process.wait_for_words("Enable the feature gate CSIControllerGetNodeInfo")


def test_new_kubelet_stays_pending_until_the_attacher_is_upgraded(set_up, cluster):
    released = replace(cluster.programs, attacher=None)
    with cluster.bench(programs=released) as old, cluster.bench() as new:
        kep = set_up(old)
        old_attacher = old.start_sidecar("csi-attacher")
        node = kep.pending_node()
        old.namespace.attach("vol-1", node.name)
        attachment = old.namespace.wait_for_attachment("vol-1", "attachError")
        assert "does not contain driver" in attachment["status"]["attachError"]["message"]
        assert kep.zone_key not in node.labels()

        old_attacher.stop()
        new.socket = old.socket
        new.start_node_info()
        new.start_sidecar("csi-attacher")

        old.namespace.wait_for_attachment("vol-1")
        assert node.allocatable_count(kep.name) == 3

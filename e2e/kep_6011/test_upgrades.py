"""Tests that switch the feature gate of the API server. They use their own cluster."""

import pytest

from cluster.cluster import running_cluster
from cluster.programs import Programs
from cluster.run_directory import run_directory
from cluster.users import NODE_INFO_SIDECAR


@pytest.fixture(scope="module")
def cluster():
    with (
        run_directory() as directory,
        running_cluster(directory, Programs.from_environment()) as cluster,
    ):
        yield cluster


def test_kep_6011_feature_gate_can_be_enabled_disabled_and_enabled_again(
    kep, environment, cluster, namespace
):
    kep.enable_refresh(10)
    cluster.restart_api_server(gate=False)
    environment.gate = False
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

    with kep.driver.calls.registering_again():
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


def test_node_does_not_register_while_the_api_server_gate_is_off(kep, environment, cluster):
    cluster.restart_api_server(gate=False)
    sidecar = environment.start_node_info()

    (node,) = environment.start_nodes(["i-1"], registered=False)

    kep.driver.calls.wait_for("NodeGetInfo", more_than=1)
    assert (node.registration(kep.name), node.registered(kep.name)) == (None, None)
    if sidecar.name == NODE_INFO_SIDECAR:
        sidecar.process.wait_for_log("Enable the feature gate CSIControllerGetNodeInfo")

"""grpcurl discovers the CSI services through server reflection."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from csi_spec import csi_pb2
from mockdriver.scenario.capability_names import NAMES
from tests.go.go_client import GoClient
from tests.serving import serving

pytestmark = pytest.mark.go

HEALTH = "grpc.health.v1.Health"
SERVICES = {*(f"csi.v1.{name}" for name in csi_pb2.DESCRIPTOR.services_by_name), HEALTH}
CONTROLLER_TYPE = "csi.v1.ControllerServiceCapability.RPC.Type"
NODE_TYPE = "csi.v1.NodeServiceCapability.RPC.Type"


@pytest.fixture(scope="module")
def client(grpcurl: Path) -> Iterator[GoClient]:
    with serving() as server:
        yield GoClient(grpcurl, server.path)


def test_services_are_listed(client: GoClient) -> None:
    listed = client.output("list").split()

    # The control API is covered by test_control_api.py.
    others = ("grpc.reflection", "mockdriver.control")
    assert {name for name in listed if not name.startswith(others)} == SERVICES


def test_rpcs_of_a_service_are_listed(client: GoClient) -> None:
    assert client.output("list", "csi.v1.Node").split() == [
        "csi.v1.Node.NodeExpandVolume",
        "csi.v1.Node.NodeGetCapabilities",
        "csi.v1.Node.NodeGetInfo",
        "csi.v1.Node.NodeGetStorageHealth",
        "csi.v1.Node.NodeGetVolumeHealth",
        "csi.v1.Node.NodeGetVolumeStats",
        "csi.v1.Node.NodePublishVolume",
        "csi.v1.Node.NodeStageVolume",
        "csi.v1.Node.NodeUnpublishVolume",
        "csi.v1.Node.NodeUnstageVolume",
    ]


def test_controller_get_node_info_is_described(client: GoClient) -> None:
    described = client.output("describe", "csi.v1.Controller.ControllerGetNodeInfo")

    assert "csi.v1.Controller.ControllerGetNodeInfo is a method:" in described
    assert (
        "rpc ControllerGetNodeInfo ( .csi.v1.ControllerGetNodeInfoRequest ) "
        "returns ( .csi.v1.ControllerGetNodeInfoResponse )" in described
    )
    assert "alpha_method" in described


def test_kep_6011_messages_are_described(client: GoClient) -> None:
    response = client.output("describe", "csi.v1.ControllerGetNodeInfoResponse")
    assert "int64 max_volumes_per_node = 1;" in response
    assert ".csi.v1.Topology accessible_topology = 2;" in response
    volume = ".csi.v1.ControllerGetNodeInfoResponse.PublishedVolume"
    assert f"repeated {volume} published_volumes = 3;" in response
    assert "option (.csi.v1.alpha_message) = true;" in response

    request = client.output("describe", "csi.v1.NodeGetInfoRequest")
    assert "bool controller_get_node_info = 1" in request


def test_unknown_symbol_is_not_found(client: GoClient) -> None:
    for symbol in ("csi.v1.Controller.NoSuchMethod", "csi.v1.NoSuchService.Probe", "Probe", "x.y"):
        result = client.run("describe", symbol)

        assert result.returncode != 0
        assert "Symbol not found" in result.stderr


def test_capabilities_are_shown_by_name(client: GoClient) -> None:
    response = client.call("Controller/ControllerGetCapabilities", {})

    assert [item["rpc"]["type"] for item in response["capabilities"]] == [*NAMES["controller"]]

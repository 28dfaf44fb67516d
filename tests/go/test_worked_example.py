"""grpcurl reproduces the numbers of KEP-6011's worked example."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.conftest import Serve
from tests.go.go_client import MOUNT, GoClient, publish

pytestmark = pytest.mark.go

NODE = "i-worker-1"
RESOURCE_EXHAUSTED = 8


@pytest.fixture
def client(grpcurl: Path, serve: Serve) -> GoClient:
    """A client for a server with the default scenario and options."""
    return GoClient(grpcurl, serve().path)


def node_info(client: GoClient) -> tuple[int, int]:
    """Return the limit and the number of volumes that ControllerGetNodeInfo reports."""
    response = client.call("Controller/ControllerGetNodeInfo", {"node_id": NODE})
    ids = [volume["volumeId"] for volume in response["publishedVolumes"]]
    assert len(ids) == len(set(ids))
    return int(response["maxVolumesPerNode"]), len(ids)


@pytest.mark.slow
def test_worked_example_gives_the_numbers_in_the_kep(client: GoClient) -> None:
    flagged = client.call("Node/NodeGetInfo", {"controller_get_node_info": True})
    assert flagged == {"nodeId": NODE}, "node_id and nothing else"

    assert node_info(client) == (23, 10)

    volumes = [client.create(f"pvc-{n}") for n in range(14)]
    for volume in volumes[:13]:
        assert client.call("Controller/ControllerPublishVolume", publish(volume, NODE)) == {}

    failure = client.fail("Controller/ControllerPublishVolume", publish(volumes[13], NODE))
    assert failure.code == RESOURCE_EXHAUSTED
    assert "25 of 25 in use" in failure.message
    assert node_info(client) == (23, 23)

    repeated = client.call("Controller/ControllerPublishVolume", publish(volumes[0], NODE))
    assert repeated == {}, "a repeat of an earlier publish is OK on a full node"
    already_published = publish("i-worker-1-published-1", NODE)
    assert client.call("Controller/ControllerPublishVolume", already_published) == {}

    unpublish = {"volume_id": volumes[0], "node_id": NODE}
    assert client.call("Controller/ControllerUnpublishVolume", unpublish) == {}
    assert client.call("Controller/ControllerPublishVolume", publish(volumes[13], NODE)) == {}


def test_controller_get_node_info_lists_csi_and_out_of_band_volumes(client: GoClient) -> None:
    response = client.call("Controller/ControllerGetNodeInfo", {"node_id": NODE})

    assert {volume["volumeId"] for volume in response["publishedVolumes"]} == {
        "vol-boot",
        "vol-manual",
        *(f"{NODE}-published-{n}" for n in range(1, 9)),
    }


def test_topology_is_the_same_in_both_flows(client: GoClient) -> None:
    from_node = client.call("Node/NodeGetInfo", {})
    from_controller = client.call("Controller/ControllerGetNodeInfo", {"node_id": NODE})

    assert from_node["accessibleTopology"] == from_controller["accessibleTopology"]
    assert from_node["accessibleTopology"]["segments"] == {
        "topology.mock.csi.example.com/zone": "region-1a",
        "topology.mock.csi.example.com/region": "region-1",
    }
    # 21 = the node's limit of 23 - 2 non-CSI disks (vol-boot and vol-manual).
    assert from_node["maxVolumesPerNode"] == "21"


def test_created_volume_has_the_requested_size(client: GoClient) -> None:
    request = {
        "name": "pvc-sized",
        "capacity_range": {"required_bytes": 5 * 1024**3},
        "volume_capabilities": [MOUNT],
    }

    volume = client.call("Controller/CreateVolume", request)["volume"]

    assert volume["capacityBytes"] == str(5 * 1024**3)
    assert volume["volumeId"] == client.create("pvc-sized")

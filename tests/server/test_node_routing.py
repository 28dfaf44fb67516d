"""Request metadata can route a Node RPC to any node, whichever socket receives it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.co.csi_client import CsiClient
from mockdriver.server.router import NODE_KEY
from tests.server.in_process import make

SCENARIO = """
scenario: fleet
cloud:
  instance_types: {t: {slots: 4}}
  instances: [{id: i-1, type: t}, {id: i-2, type: t, attached: 1}, {id: "knoten ä%"}]
"""


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Any]:
    server = make(SCENARIO)
    server.listen(tmp_path / "csi.sock", "i-1")
    yield server
    server.stop(0)


@pytest.fixture
def client(server: Any, tmp_path: Path) -> Iterator[CsiClient]:
    with CsiClient(tmp_path / "csi.sock") as client:
        yield client


def node_get_info(client: CsiClient, node: str | None) -> Any:
    """Call NodeGetInfo on `node`, or on the socket's default node if it is None."""
    metadata = () if node is None else ((NODE_KEY, quote(node)),)
    return client.node.NodeGetInfo(csi_pb2.NodeGetInfoRequest(), timeout=60, metadata=metadata)


@pytest.mark.parametrize("node", ["i-1", "i-2", "knoten ä%"])
def test_metadata_routes_the_call_to_the_named_node(client: CsiClient, node: str) -> None:
    assert node_get_info(client, node).node_id == node


def test_call_without_metadata_uses_the_default_node(client: CsiClient) -> None:
    node_get_info(client, "i-2")

    assert node_get_info(client, None).node_id == "i-1"


def test_newly_added_node_is_routable(client: CsiClient, tmp_path: Path) -> None:
    with ControlClient(tmp_path / "csi.sock") as control:
        control.cloud.AddInstance(id="i-3", type="t")
        control.state.RestartDriver()

        assert node_get_info(client, "i-3").max_volumes_per_node == 4


def test_unknown_node_returns_not_found_and_is_not_cached(server: Any, client: CsiClient) -> None:
    node_cache = server.state.driver._nodes
    before = len(node_cache)
    for number in range(20):
        with pytest.raises(grpc.RpcError) as caught:
            node_get_info(client, f"i-none-{number}")
        assert caught.value.code() is grpc.StatusCode.NOT_FOUND

    assert len(node_cache) == before


def test_journal_records_the_routed_node(client: CsiClient, tmp_path: Path) -> None:
    node_get_info(client, "i-2")

    with ControlClient(tmp_path / "csi.sock") as control:
        [call] = control.calls("NodeGetInfo").list()
    assert call.node_id == "i-2"

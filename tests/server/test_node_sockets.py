"""--node-socket-dir: many nodes of a scenario in one process, and the index that names them."""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import MAX_PATH_BYTES
from mockdriver.server.listening import (
    MAX_NODES,
    choose_nodes,
)
from tests.conftest import Serve
from tests.requests import CAPABILITY, call_ok, is_ready
from tests.serving import Serving

LONG = "i" * 256
IDS = ["i-1", "i-2", "rack/7/../node", "../../etc/passwd", "größe 体积", "{n}*?[x]", LONG]
SCENARIO = json.dumps({"scenario": "many", "cloud": {"instances": [{"id": id} for id in IDS]}})


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder whose name leaves room for a socket's."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        yield Path(name)


def index_in(folder: Path) -> dict[str, Path]:
    text = (folder / "index.json").read_text(encoding="utf-8")
    return {id: Path(path) for id, path in json.loads(text).items()}


def node_id_at(path: Path) -> str:
    """Return the id that the node on a socket has of itself."""
    with CsiClient(path) as client:
        info = call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
    return str(info.node_id)


def names_in(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def refused(serve: Serve, *flags: Any, scenario: str = SCENARIO) -> str:
    """Start a server that must not start; return its one line."""
    server: Serving = serve(*flags, scenario=scenario, ready=False)
    assert server.exit_code() == 1
    assert "Traceback" not in server.log()
    return server.log().splitlines()[-1]


# ------------------------------------------------------------------------------------- the sockets


def test_each_node_has_a_socket_and_the_index_tells_which(serve: Serve, folder: Path) -> None:
    server = serve("--node-socket-dir", folder, scenario=SCENARIO)
    index = index_in(folder)
    assert list(index) == IDS
    assert [path.name for path in index.values()] == [f"{n}.sock" for n in range(len(IDS))]
    assert {path.parent for path in index.values()} == {folder}
    assert [node_id_at(path) for path in index.values()] == IDS
    assert f"{len(IDS)} nodes in {folder}, see index.json" in server.stdout().splitlines()[0]

    assert server.stop() == 0
    assert names_in(folder) == []


def test_a_socket_of_a_node_has_no_controller(serve: Serve, folder: Path) -> None:
    server = serve("--node-socket-dir", folder, "--role", "controller", scenario=SCENARIO)
    with CsiClient(index_in(folder)["i-2"]) as client:
        assert is_ready(client)
        request = csi_pb2.ControllerGetCapabilitiesRequest()
        assert call(client.controller.ControllerGetCapabilities, request).code == "UNIMPLEMENTED"
    with server.connect() as client:
        call_ok(client.controller.ControllerGetCapabilities, request)
        assert call(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()).code == "UNIMPLEMENTED"


def test_nodes_share_the_cloud_and_have_their_own_volumes(serve: Serve, folder: Path) -> None:
    scenario = """
scenario: two
cloud:
  instances: [{id: i-1, attached: [vol-1]}, {id: i-2, attached: [vol-2]}]
"""
    serve("--node-socket-dir", folder, scenario=scenario)
    staging = folder / "staging"
    staging.mkdir()
    codes = {}
    for id, path in index_in(folder).items():
        with CsiClient(path) as client:
            request = csi_pb2.NodeStageVolumeRequest(
                volume_id="vol-1", staging_target_path=str(staging), volume_capability=CAPABILITY
            )
            codes[id] = call(client.node.NodeStageVolume, request).code
    assert codes == {"i-1": "OK", "i-2": "FAILED_PRECONDITION"}


def test_nodes_alone_have_no_other_endpoint(serve: Serve, folder: Path) -> None:
    server = serve(
        *("--node-socket-dir", "nodes", "--role", "node"), scenario=SCENARIO, told_where=False
    )
    printed = server.stdout().splitlines()
    assert len(printed) == 1
    assert "listening on" not in printed[0]
    assert node_id_at(index_in(server.folder / "nodes")["i-2"]) == "i-2"


@pytest.mark.slow
def test_as_many_nodes_as_are_allowed_are_served(serve: Serve, folder: Path) -> None:
    scenario = f"{{scenario: x, cloud: {{instances: {{count: {MAX_NODES}, id: 'i-{{n}}'}}}}}}"
    server = serve("--node-socket-dir", folder, scenario=scenario)
    index = index_in(folder)
    assert len(index) == MAX_NODES
    for number in (1, 100, MAX_NODES):
        assert node_id_at(index[f"i-{number}"]) == f"i-{number}"
    assert server.stop() == 0
    assert names_in(folder) == []


# ------------------------------------------------------------------------------------ which nodes


@pytest.mark.parametrize(
    ("patterns", "chosen"),
    [
        ([], IDS),
        (["*"], IDS),
        (["i-2"], ["i-2"]),
        (["i-2", "i-1", "i-2"], ["i-1", "i-2"]),
        (["i-?"], ["i-1", "i-2"]),
        (["*/*"], ["rack/7/../node", "../../etc/passwd"]),
        (["i-[!1]"], ["i-2"]),
        (["{n}*?[x]"], ["{n}*?[x]"]),
        (["iiii*"], [LONG]),
    ],
)
def test_nodes_are_chosen_by_id_or_pattern_in_the_order_of_the_scenario(
    patterns: list[str], chosen: list[str]
) -> None:
    assert choose_nodes(IDS, patterns) == chosen


def test_what_cannot_be_served_is_told_in_one_line_and_nothing_is_made(
    serve: Serve, folder: Path
) -> None:
    many = "{scenario: x, cloud: {instances: {count: 300, id: 'i-{n}'}}}"
    room = MAX_PATH_BYTES - len(str(folder)) - len("/0.sock") - 1
    too_long = folder / ("f" * (room + 1))
    for directory, flags, reason in [
        (folder, [], "--nodes: 300 nodes are selected, but the limit is 256; select fewer"),
        (folder, ["--nodes", "x*"], "--nodes: the cloud has no instance 'x*'"),
        (folder / "a" / "b", ["--nodes", "i-1"], "directory: No such file or directory"),
        (too_long, ["--nodes", "i-1"], "the limit for a Unix socket is 107"),
    ]:
        line = refused(serve, "--node-socket-dir", directory, *flags, scenario=many)
        assert reason in line
    assert names_in(folder) == []
    serve("--node-socket-dir", folder / ("f" * room), "--nodes", "i-29?", scenario=many)
    assert list(index_in(folder / ("f" * room))) == [f"i-{number}" for number in range(290, 300)]


# ------------------------------------------------------------------------------- several processes


def test_a_server_leaves_what_others_have_in_the_folder(serve: Serve, folder: Path) -> None:
    first = serve("--node-socket-dir", folder, scenario=SCENARIO)
    before = (folder / "index.json").read_text(encoding="utf-8")
    line = refused(serve, "--node-socket-dir", folder)
    assert f"endpoint '{folder}/0.sock': the socket is in use by another process" in line
    assert (folder / "index.json").read_text(encoding="utf-8") == before
    assert node_id_at(folder / "0.sock") == IDS[0]

    first.send(signal.SIGKILL)
    first.exit_code()
    assert "index.json" in names_in(folder), "a killed process cannot clean up"
    second = serve("--node-socket-dir", folder, "--nodes", "i-2", scenario=SCENARIO)
    assert index_in(folder) == {"i-2": folder / "0.sock"}
    assert node_id_at(folder / "0.sock") == "i-2"
    assert second.stop() == 0
    assert not {"index.json", "0.sock"} & set(names_in(folder))


@pytest.mark.parametrize("mounts", ["directory", "none"])
def test_publishing_makes_a_folder_unless_it_is_told_not_to(
    mounts: str, serve: Serve, folder: Path
) -> None:
    scenario = "{scenario: one, cloud: {instances: [{id: i-1, attached: [vol-1]}]}}"
    server = serve(variables={"MOCKDRIVER_NODE_MOUNTS": mounts}, scenario=scenario)
    target = folder / "target"
    staged: Any = {"volume_id": "vol-1", "staging_target_path": str(folder)}
    staged["volume_capability"] = CAPABILITY
    publish = csi_pb2.NodePublishVolumeRequest(target_path=str(target), **staged)
    unpublish = csi_pb2.NodeUnpublishVolumeRequest(volume_id="vol-1", target_path=str(target))
    with server.connect() as client:
        call_ok(client.node.NodeStageVolume, csi_pb2.NodeStageVolumeRequest(**staged))
        call_ok(client.node.NodePublishVolume, publish)
        assert target.exists() == (mounts == "directory")
        call_ok(client.node.NodeUnpublishVolume, unpublish)
    assert names_in(folder) == []

"""--node-socket-dir: one socket per node in a single process, listed in index.json."""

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
from tests.serving import ServerHandle

LONG_ID = "i" * 256
IDS = ["i-1", "i-2", "rack/7/../node", "../../etc/passwd", "größe 体积", "{n}*?[x]", LONG_ID]
SCENARIO = json.dumps({"scenario": "many", "cloud": {"instances": [{"id": id} for id in IDS]}})


@pytest.fixture
def directory() -> Iterator[Path]:
    """A temporary directory whose path is short enough for Unix sockets."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        yield Path(name)


def read_index(directory: Path) -> dict[str, Path]:
    text = (directory / "index.json").read_text(encoding="utf-8")
    return {id: Path(path) for id, path in json.loads(text).items()}


def node_id_at(path: Path) -> str:
    """Return the node ID that NodeGetInfo reports on a socket."""
    with CsiClient(path) as client:
        info = call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
    return str(info.node_id)


def names_in(directory: Path) -> list[str]:
    return sorted(path.name for path in directory.iterdir())


def startup_error(serve: Serve, *flags: Any, scenario: str = SCENARIO) -> str:
    """Start a server that must fail, and return its error line."""
    server: ServerHandle = serve(*flags, scenario=scenario, ready=False)
    assert server.exit_code() == 1
    assert "Traceback" not in server.log()
    return server.log().splitlines()[-1]


# ------------------------------------------------------------------------------------- the sockets


def test_index_maps_each_node_to_its_socket(serve: Serve, directory: Path) -> None:
    server = serve("--node-socket-dir", directory, scenario=SCENARIO)
    index = read_index(directory)
    assert list(index) == IDS
    assert [path.name for path in index.values()] == [f"{n}.sock" for n in range(len(IDS))]
    assert {path.parent for path in index.values()} == {directory}
    assert [node_id_at(path) for path in index.values()] == IDS
    assert f"{len(IDS)} nodes in {directory}, see index.json" in server.stdout().splitlines()[0]

    assert server.stop() == 0
    assert names_in(directory) == []


def test_node_socket_has_no_controller_service(serve: Serve, directory: Path) -> None:
    server = serve("--node-socket-dir", directory, "--role", "controller", scenario=SCENARIO)
    with CsiClient(read_index(directory)["i-2"]) as client:
        assert is_ready(client)
        request = csi_pb2.ControllerGetCapabilitiesRequest()
        assert call(client.controller.ControllerGetCapabilities, request).code == "UNIMPLEMENTED"
    with server.connect() as client:
        call_ok(client.controller.ControllerGetCapabilities, request)
        assert call(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()).code == "UNIMPLEMENTED"


def test_volume_can_be_staged_only_on_its_attached_node(serve: Serve, directory: Path) -> None:
    scenario = """
scenario: two
cloud:
  instances: [{id: i-1, attached: [vol-1]}, {id: i-2, attached: [vol-2]}]
"""
    serve("--node-socket-dir", directory, scenario=scenario)
    staging = directory / "staging"
    staging.mkdir()
    codes = {}
    for id, path in read_index(directory).items():
        with CsiClient(path) as client:
            request = csi_pb2.NodeStageVolumeRequest(
                volume_id="vol-1", staging_target_path=str(staging), volume_capability=CAPABILITY
            )
            codes[id] = call(client.node.NodeStageVolume, request).code
    assert codes == {"i-1": "OK", "i-2": "FAILED_PRECONDITION"}


def test_node_role_with_socket_dir_has_no_main_endpoint(serve: Serve, directory: Path) -> None:
    server = serve(
        *("--node-socket-dir", "nodes", "--role", "node"), scenario=SCENARIO, add_endpoint=False
    )
    printed = server.stdout().splitlines()
    assert len(printed) == 1
    assert "listening on" not in printed[0]
    assert node_id_at(read_index(server.directory / "nodes")["i-2"]) == "i-2"


@pytest.mark.slow
def test_maximum_number_of_nodes_is_served(serve: Serve, directory: Path) -> None:
    scenario = f"{{scenario: x, cloud: {{instances: {{count: {MAX_NODES}, id: 'i-{{n}}'}}}}}}"
    server = serve("--node-socket-dir", directory, scenario=scenario)
    index = read_index(directory)
    assert len(index) == MAX_NODES
    for number in (1, 100, MAX_NODES):
        assert node_id_at(index[f"i-{number}"]) == f"i-{number}"
    assert server.stop() == 0
    assert names_in(directory) == []


# ----------------------------------------------------------------------------------- node selection


@pytest.mark.parametrize(
    ("patterns", "expected"),
    [
        ([], IDS),
        (["*"], IDS),
        (["i-2"], ["i-2"]),
        (["i-2", "i-1", "i-2"], ["i-1", "i-2"]),
        (["i-?"], ["i-1", "i-2"]),
        (["*/*"], ["rack/7/../node", "../../etc/passwd"]),
        (["i-[!1]"], ["i-2"]),
        (["{n}*?[x]"], ["{n}*?[x]"]),
        (["iiii*"], [LONG_ID]),
    ],
)
def test_nodes_are_selected_by_id_or_glob_in_scenario_order(
    patterns: list[str], expected: list[str]
) -> None:
    assert choose_nodes(IDS, patterns) == expected


def test_invalid_node_options_fail_without_creating_files(serve: Serve, directory: Path) -> None:
    scenario = "{scenario: x, cloud: {instances: {count: 300, id: 'i-{n}'}}}"
    max_name_bytes = MAX_PATH_BYTES - len(str(directory)) - len("/0.sock") - 1
    too_long = directory / ("f" * (max_name_bytes + 1))
    for socket_dir, flags, reason in [
        (directory, [], "--nodes: 300 nodes are selected, but the limit is 256; select fewer"),
        (directory, ["--nodes", "x*"], "--nodes: the cloud has no instance 'x*'"),
        (directory / "a" / "b", ["--nodes", "i-1"], "directory: No such file or directory"),
        (too_long, ["--nodes", "i-1"], "the limit for a Unix socket is 107"),
    ]:
        line = startup_error(serve, "--node-socket-dir", socket_dir, *flags, scenario=scenario)
        assert reason in line
    assert names_in(directory) == []
    serve(
        "--node-socket-dir",
        directory / ("f" * max_name_bytes),
        "--nodes",
        "i-29?",
        scenario=scenario,
    )
    assert list(read_index(directory / ("f" * max_name_bytes))) == [
        f"i-{number}" for number in range(290, 300)
    ]


# ------------------------------------------------------------------------------- several processes


def test_socket_dir_is_reusable_only_after_its_server_exits(serve: Serve, directory: Path) -> None:
    first = serve("--node-socket-dir", directory, scenario=SCENARIO)
    before = (directory / "index.json").read_text(encoding="utf-8")
    line = startup_error(serve, "--node-socket-dir", directory)
    assert f"endpoint '{directory}/0.sock': the socket is in use by another process" in line
    assert (directory / "index.json").read_text(encoding="utf-8") == before
    assert node_id_at(directory / "0.sock") == IDS[0]

    first.send(signal.SIGKILL)
    first.exit_code()
    assert "index.json" in names_in(directory), "a killed process cannot clean up"
    second = serve("--node-socket-dir", directory, "--nodes", "i-2", scenario=SCENARIO)
    assert read_index(directory) == {"i-2": directory / "0.sock"}
    assert node_id_at(directory / "0.sock") == "i-2"
    assert second.stop() == 0
    assert not {"index.json", "0.sock"} & set(names_in(directory))


@pytest.mark.parametrize("mounts", ["directory", "none"])
def test_publish_creates_the_target_unless_mounts_are_disabled(
    mounts: str, serve: Serve, directory: Path
) -> None:
    scenario = "{scenario: one, cloud: {instances: [{id: i-1, attached: [vol-1]}]}}"
    server = serve(variables={"MOCKDRIVER_NODE_MOUNTS": mounts}, scenario=scenario)
    target = directory / "target"
    fields: Any = {"volume_id": "vol-1", "staging_target_path": str(directory)}
    fields["volume_capability"] = CAPABILITY
    publish = csi_pb2.NodePublishVolumeRequest(target_path=str(target), **fields)
    unpublish = csi_pb2.NodeUnpublishVolumeRequest(volume_id="vol-1", target_path=str(target))
    with server.connect() as client:
        call_ok(client.node.NodeStageVolume, csi_pb2.NodeStageVolumeRequest(**fields))
        call_ok(client.node.NodePublishVolume, publish)
        assert target.exists() == (mounts == "directory")
        call_ok(client.node.NodeUnpublishVolume, unpublish)
    assert names_in(directory) == []

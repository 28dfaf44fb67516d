"""The file of --ready-file: when it is there, what is in it, and what becomes of it."""

from __future__ import annotations

import json
import os
import signal
from pathlib import Path
from typing import Any

import pytest

import mockdriver
from csi_spec import csi_pb2
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import EndpointError
from mockdriver.server.runtime_files import ReadyFile
from tests.conftest import Serve
from tests.requests import begin_publish, call_ok, is_ready, published_ids
from tests.waiting import wait_until

ZONES = "three-zones"


def read(path: Path) -> dict[str, Any]:
    """Return what a ready file says."""
    said: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    return said


def socket(url: str) -> Path:
    """Return the path of an endpoint in a ready file."""
    assert url.startswith("unix:///")
    return Path(url.removeprefix("unix://"))


def former(pid: int) -> str:
    """Return what a server with this pid has written."""
    return json.dumps({"pid": pid, "version": "0", "driver_name": "x"})


def test_who_finds_the_file_can_connect_to_all_that_it_names(serve: Serve, tmp_path: Path) -> None:
    ready = tmp_path / "ready.json"
    # The nodes' sockets are below a folder with a short name, as a socket's path must be.
    server = serve(
        "--scenario", ZONES, "--node-socket-dir", "n", "--ready-file", ready, ready=False
    )

    wait_until(ready.exists, "the ready file")

    said = read(ready)
    assert said == {
        "pid": server.process.pid,
        "version": mockdriver.__version__,
        "driver_name": "mock.csi.example.com",
        "scenario": ZONES,
        "endpoint": f"unix://{server.path}",
        "control_endpoint": f"unix://{server.path}",
        "role": "all",
        "node_id": "i-a",
        "node_endpoints": said["node_endpoints"],
        "metrics": None,
        "dashboard": None,
    }
    with CsiClient(socket(said["endpoint"])) as client:
        assert is_ready(client)
    assert list(said["node_endpoints"]) == ["i-a", "i-b", "i-c"]
    for node_id, url in said["node_endpoints"].items():
        with CsiClient(socket(url)) as client:
            info = call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
            assert info.node_id == node_id
    assert server.stop() == 0


def test_the_file_goes_before_calls_in_flight_have_finished_and_at_a_second_signal(
    serve: Serve,
) -> None:
    held = """
        scenario: held
        cloud: {instances: [{id: i-1}], disks: [{id: vol-1}], transitions: {attach: held}}
    """
    server = serve("--ready-file", "ready.json", "--grace-seconds", "600", scenario=held)
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish has begun")
        server.send(signal.SIGTERM)

        wait_until(lambda: not (server.folder / "ready.json").exists(), "the file to go")
        assert not publishing.done()
        assert server.signal_until_exit(signal.SIGTERM) == 128 + signal.SIGTERM


def test_a_file_that_another_server_has_put_there_stays(tmp_path: Path) -> None:
    path = tmp_path / "ready.json"
    file = ReadyFile(path, {"pid": 1})
    file.open()
    (tmp_path / "keep-the-inode").hardlink_to(path)
    path.unlink()
    path.write_text("theirs", encoding="utf-8")

    file.close()

    assert path.read_text(encoding="utf-8") == "theirs"


def test_what_a_killed_server_left_is_gone_before_the_new_one_is_ready(tmp_path: Path) -> None:
    path = tmp_path / "ready.json"
    path.write_text(former(2**22 + 1), encoding="utf-8")  # more than any pid of Linux

    ReadyFile(path, {})

    assert not path.exists()


def test_a_link_in_the_place_of_the_draft_is_not_followed(tmp_path: Path) -> None:
    victim = tmp_path / "victim"
    victim.write_text("precious", encoding="utf-8")
    (tmp_path / f".ready.json.{os.getpid()}").symlink_to(victim)

    ReadyFile(tmp_path / "ready.json", {}).open()

    assert victim.read_text(encoding="utf-8") == "precious"


@pytest.mark.parametrize("content", ["precious", "{}", "[1]", '{"pid": 1}', "x" * 2_000_000])
def test_a_file_that_no_server_has_written_is_left_alone(content: str, tmp_path: Path) -> None:
    path = tmp_path / "thesis.txt"
    path.write_text(content, encoding="utf-8")

    with pytest.raises(EndpointError, match="is not a ready file"):
        ReadyFile(path, {})

    assert path.read_text(encoding="utf-8") == content


def test_mistakes_in_the_path_are_told_before_anything_is_opened(tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    (tmp_path / "binary").write_bytes(b"\xff\xfe\x00")
    os.mkfifo(tmp_path / "pipe")
    reasons = {
        tmp_path / "none" / "ready.json": "cannot find the directory",
        tmp_path / "folder": "is not a ready file",
        tmp_path / "pipe": "is not a ready file",
        tmp_path / "binary": "is not a ready file",
        tmp_path / ("x" * 300): "File name too long",
        Path("/dev/null"): "is not a ready file",
    }
    for path, reason in reasons.items():
        with pytest.raises(EndpointError, match=reason) as refused:
            ReadyFile(path, {})
        assert str(refused.value).startswith("--ready-file ")

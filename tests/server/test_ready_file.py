"""The contents and lifecycle of --ready-file."""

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
    contents: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    return contents


def socket_path(url: str) -> Path:
    """Return the path of an endpoint in a ready file."""
    assert url.startswith("unix:///")
    return Path(url.removeprefix("unix://"))


def ready_file_for(pid: int) -> str:
    """Return the contents of a ready file from a server with this PID."""
    return json.dumps({"pid": pid, "version": "0", "driver_name": "x"})


def test_every_endpoint_in_the_ready_file_accepts_connections(serve: Serve, tmp_path: Path) -> None:
    ready = tmp_path / "ready.json"
    # The directory name is short to keep the socket paths within the length limit.
    server = serve(
        "--scenario", ZONES, "--node-socket-dir", "n", "--ready-file", ready, ready=False
    )

    wait_until(ready.exists, "the ready file")

    contents = read(ready)
    assert contents == {
        "pid": server.process.pid,
        "version": mockdriver.__version__,
        "driver_name": "mock.csi.example.com",
        "scenario": ZONES,
        "endpoint": f"unix://{server.path}",
        "control_endpoint": f"unix://{server.path}",
        "role": "all",
        "node_id": "i-a",
        "node_endpoints": contents["node_endpoints"],
        "metrics": None,
        "dashboard": None,
    }
    with CsiClient(socket_path(contents["endpoint"])) as client:
        assert is_ready(client)
    assert list(contents["node_endpoints"]) == ["i-a", "i-b", "i-c"]
    for node_id, url in contents["node_endpoints"].items():
        with CsiClient(socket_path(url)) as client:
            info = call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
            assert info.node_id == node_id
    assert server.stop() == 0


def test_ready_file_is_removed_before_calls_drain(
    serve: Serve,
) -> None:
    held = """
        scenario: held
        cloud: {instances: [{id: i-1}], disks: [{id: vol-1}], transitions: {attach: held}}
    """
    server = serve("--ready-file", "ready.json", "--grace-seconds", "600", scenario=held)
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")
        server.send(signal.SIGTERM)

        wait_until(
            lambda: not (server.directory / "ready.json").exists(), "the ready file to be removed"
        )
        assert not publishing.done()
        assert server.signal_until_exit(signal.SIGTERM) == 128 + signal.SIGTERM


def test_replaced_ready_file_is_not_removed(tmp_path: Path) -> None:
    path = tmp_path / "ready.json"
    file = ReadyFile(path, {"pid": 1})
    file.open()
    (tmp_path / "keep-the-inode").hardlink_to(path)
    path.unlink()
    path.write_text("theirs", encoding="utf-8")

    file.close()

    assert path.read_text(encoding="utf-8") == "theirs"


def test_stale_ready_file_is_removed_at_startup(tmp_path: Path) -> None:
    path = tmp_path / "ready.json"
    path.write_text(ready_file_for(2**22 + 1), encoding="utf-8")  # above Linux's maximum PID

    ReadyFile(path, {})

    assert not path.exists()


def test_symlink_at_the_temporary_ready_file_path_is_not_followed(tmp_path: Path) -> None:
    victim = tmp_path / "victim"
    victim.write_text("precious", encoding="utf-8")
    (tmp_path / f".ready.json.{os.getpid()}").symlink_to(victim)

    ReadyFile(tmp_path / "ready.json", {}).open()

    assert victim.read_text(encoding="utf-8") == "precious"


@pytest.mark.parametrize("content", ["precious", "{}", "[1]", '{"pid": 1}', "x" * 2_000_000])
def test_ready_file_does_not_overwrite_an_unrelated_file(content: str, tmp_path: Path) -> None:
    path = tmp_path / "thesis.txt"
    path.write_text(content, encoding="utf-8")

    with pytest.raises(EndpointError, match="is not a ready file"):
        ReadyFile(path, {})

    assert path.read_text(encoding="utf-8") == content


def test_unusable_ready_file_path_is_rejected_early(tmp_path: Path) -> None:
    (tmp_path / "directory").mkdir()
    (tmp_path / "binary").write_bytes(b"\xff\xfe\x00")
    os.mkfifo(tmp_path / "pipe")
    reasons = {
        tmp_path / "none" / "ready.json": "cannot find the directory",
        tmp_path / "directory": "is not a ready file",
        tmp_path / "pipe": "is not a ready file",
        tmp_path / "binary": "is not a ready file",
        tmp_path / ("x" * 300): "File name too long",
    }
    for path, reason in reasons.items():
        with pytest.raises(EndpointError, match=reason) as caught:
            ReadyFile(path, {})
        assert str(caught.value).startswith("--ready-file ")

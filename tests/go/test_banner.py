"""The lines that `serve` prints work as they are, copied into a shell."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mockdriver.cli.banner import ctl_lines
from tests.conftest import Serve
from tests.serving import Serving
from tools.go_programs import program

pytestmark = pytest.mark.go


def copied(server: Serving, grpcurl: Path) -> list[dict[str, Any]]:
    """Run each printed line in a shell that finds grpcurl on its PATH; return the answers."""
    lines = [line for line in server.stdout().splitlines() if line.startswith("  grpcurl ")]
    return [
        json.loads(shell(line, PATH=f"{grpcurl.parent}:{os.environ['PATH']}")) for line in lines
    ]


def shell(line: str, **variables: str) -> str:
    """Run a line in a shell; return what it prints."""
    done = subprocess.run(
        ["sh", "-c", line],
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, f"{line}\n{done.stderr}"
    return done.stdout


def test_they_walk_through_the_keps_flow_and_a_publish(grpcurl: Path, serve: Serve) -> None:
    flagged, info, made, published = copied(serve(), grpcurl)

    assert flagged == {"nodeId": "i-worker-1"}
    assert info["maxVolumesPerNode"] == "23"
    assert len(info["publishedVolumes"]) == 10
    assert made["volume"]["volumeId"].startswith("vol-")
    assert published == {}


def ctl(server: Serving) -> list[str]:
    """Return the lines that call mockdriver."""
    return [line for line in server.stdout().splitlines() if " ctl " in line]


def test_they_show_the_slots_let_a_publish_fail_and_follow_the_calls(
    grpcurl: Path, serve: Serve
) -> None:
    server = serve()
    see, fail, follow, _ = ctl(server)

    assert "[BNNCCCCCCCCO" in shell(see)
    shell(fail)
    with pytest.raises(AssertionError, match="Unavailable"):
        copied(server, grpcurl)
    with subprocess.Popen(["sh", "-c", f"exec {follow}"], stdout=subprocess.PIPE) as following:
        assert following.stdout is not None
        assert any(b" UNAVAILABLE " in line for line in following.stdout)
        following.terminate()


def test_the_program_is_named_as_a_shell_finds_it(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    folder = tmp_path / "my clone" / ".venv" / "bin"
    folder.mkdir(parents=True)
    (folder / "mockdriver").touch(mode=0o755)
    monkeypatch.setattr(sys, "executable", str(folder / "python"))

    def named() -> str:
        return ctl_lines(Path("/tmp/mockdriver.sock"), None)[1]

    monkeypatch.chdir(tmp_path)
    assert named() == "  'my clone/.venv/bin/mockdriver' ctl instances"
    monkeypatch.chdir(tmp_path / "my clone")
    assert named() == "  .venv/bin/mockdriver ctl instances"
    monkeypatch.setenv("PATH", str(folder))
    assert named() == "  mockdriver ctl instances"


def test_they_work_for_a_node_in_any_zone(grpcurl: Path, serve: Serve) -> None:
    server = serve("--scenario", "three-zones", "--node", "i-c")

    _, _, made, published = copied(server, grpcurl)

    zone = made["volume"]["accessibleTopology"][0]["segments"]["topology.mock.csi.example.com/zone"]
    assert zone == "eu-1c"
    assert published == {}


def test_they_work_for_a_socket_with_an_odd_name_and_a_node_with_quotes(
    grpcurl: Path, serve: Serve
) -> None:
    server = serve(
        endpoint='it\'s a "100%" $HOME #1?.sock',
        scenario="""{scenario: odd, cloud: {instances: [{id: "i-'1' \\"$HOME\\" \\\\ ü"}]}}""",
    )

    flagged, _, _, published = copied(server, grpcurl)

    assert flagged == {"nodeId": "i-'1' \"$HOME\" \\ ü"}
    assert published == {}
    assert "i-'1'" in shell(ctl(server)[0])


def test_there_is_a_line_for_a_cloud_without_instances_too(grpcurl: Path, serve: Serve) -> None:
    server = serve("--driver-name", "empty.example.com", scenario="scenario: empty")

    (info,) = copied(server, grpcurl)

    assert info["name"] == "empty.example.com"


def test_a_driver_without_the_controller_flow_shows_the_plain_one(
    grpcurl: Path, serve: Serve
) -> None:
    plain, made, published = copied(serve("--scenario", "csi-sanity"), grpcurl)

    assert plain["nodeId"] == "i-sanity"
    assert plain["maxVolumesPerNode"] == "24"
    assert made["volume"]["volumeId"].startswith("vol-")
    assert published == {}


@pytest.mark.parametrize("tcp", [False, True], ids=["unix", "tcp"])
def test_csi_sanity_commands_pass(serve, tcp):
    with socket.create_server(("127.0.0.1", 0)) as unused:
        flags = ["--endpoint", f"tcp://127.0.0.1:{unused.getsockname()[1]}"]
    server = serve(*flags) if tcp else serve()
    *_, load, run = server.stdout().splitlines()
    shell(load)
    path = f"{program('csi-sanity').parent}:{os.environ['PATH']}"
    assert "0 Failed" in shell(run, PATH=path, TMPDIR=str(server.folder))

"""The commands in the startup banner of `serve` work when pasted into a shell."""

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
from mockdriver.scenario import shipped
from tests.conftest import Serve
from tests.serving import ServerHandle
from tools.go_programs import program

pytestmark = pytest.mark.go


def run_grpcurl_lines(server: ServerHandle, grpcurl: Path) -> list[dict[str, Any]]:
    """Run the banner's grpcurl commands in a shell, and return the responses."""
    lines = [line for line in server.stdout().splitlines() if line.startswith("  grpcurl ")]
    return [
        json.loads(shell(line, PATH=f"{grpcurl.parent}:{os.environ['PATH']}")) for line in lines
    ]


def run_sanity_lines(server: ServerHandle) -> str:
    """Run the banner's commands for csi-sanity, and return their output."""
    lines = server.stdout().partition("run the other specs:\n")[2].splitlines()
    path = f"{program('csi-sanity').parent}:{os.environ['PATH']}"
    return shell(" && ".join(lines), PATH=path, TMPDIR=str(server.directory))


def shell(line: str, **variables: str) -> str:
    """Run a command in a shell and return its output."""
    result = subprocess.run(
        ["sh", "-c", line],
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert result.returncode == 0, f"{line}\n{result.stderr}"
    return result.stdout


def test_grpcurl_commands_run_the_kep_flow_and_a_publish(grpcurl: Path, serve: Serve) -> None:
    flagged, info, created, published = run_grpcurl_lines(serve(), grpcurl)

    assert flagged == {"nodeId": "i-worker-1"}
    assert info["maxVolumesPerNode"] == "23"
    assert len(info["publishedVolumes"]) == 10
    assert created["volume"]["volumeId"].startswith("vol-")
    assert published == {}


def test_one_grpcurl_command_finds_the_node_full(grpcurl, serve):
    server = serve("--scenario", "full-node")

    assert "CreateVolume" not in server.stdout()
    with pytest.raises(AssertionError, match="Code: ResourceExhausted"):
        run_grpcurl_lines(server, grpcurl)


def ctl(server: ServerHandle) -> list[str]:
    """Return the banner's `ctl` commands."""
    return [line for line in server.stdout().splitlines() if " ctl " in line]


def test_ctl_commands_show_slots_inject_a_fault_and_follow_calls(
    grpcurl: Path, serve: Serve
) -> None:
    server = serve()
    show, fail, follow, *_ = ctl(server)

    assert "[BNNCCCCCCCCO" in shell(show)
    shell(fail)
    with pytest.raises(AssertionError, match="Unavailable"):
        run_grpcurl_lines(server, grpcurl)
    with subprocess.Popen(["sh", "-c", f"exec {follow}"], stdout=subprocess.PIPE) as following:
        assert following.stdout is not None
        assert any(b" UNAVAILABLE " in line for line in following.stdout)
        following.terminate()


def test_banner_uses_the_shortest_working_program_path(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    directory = tmp_path / "my clone" / ".venv" / "bin"
    directory.mkdir(parents=True)
    (directory / "mockdriver").touch(mode=0o755)
    monkeypatch.setattr(sys, "executable", str(directory / "python"))

    def first_command() -> str:
        return ctl_lines(Path("/tmp/mockdriver.sock"), None)[1]

    monkeypatch.chdir(tmp_path)
    assert first_command() == "  'my clone/.venv/bin/mockdriver' ctl instances"
    monkeypatch.chdir(tmp_path / "my clone")
    assert first_command() == "  .venv/bin/mockdriver ctl instances"
    monkeypatch.setenv("PATH", str(directory))
    assert first_command() == "  mockdriver ctl instances"


def test_banner_commands_use_the_zone_of_the_node(grpcurl: Path, serve: Serve) -> None:
    server = serve("--scenario", "three-zones", "--node", "i-c")

    _, _, created, published = run_grpcurl_lines(server, grpcurl)

    zone = created["volume"]["accessibleTopology"][0]["segments"][
        "topology.mock.csi.example.com/zone"
    ]
    assert zone == "eu-1c"
    assert published == {}


def test_commands_quote_special_characters_in_socket_and_node(grpcurl: Path, serve: Serve) -> None:
    server = serve(
        endpoint='it\'s a "100%" $HOME #1?.sock',
        scenario="""{scenario: odd, cloud: {instances: [{id: "i-'1' \\"$HOME\\" \\\\ ü"}]}}""",
    )

    flagged, _, _, published = run_grpcurl_lines(server, grpcurl)

    assert flagged == {"nodeId": "i-'1' \"$HOME\" \\ ü"}
    assert published == {}
    assert "i-'1'" in shell(ctl(server)[0])


def test_banner_has_a_command_for_an_empty_cloud(grpcurl: Path, serve: Serve) -> None:
    server = serve("--driver-name", "empty.example.com", scenario="scenario: empty")

    (info,) = run_grpcurl_lines(server, grpcurl)

    assert info["name"] == "empty.example.com"


def test_banner_shows_node_get_info_when_kep_6011_is_disabled(grpcurl: Path, serve: Serve) -> None:
    node_info, created, published = run_grpcurl_lines(serve("--scenario", "csi-sanity"), grpcurl)

    assert node_info["nodeId"] == "i-sanity"
    assert node_info["maxVolumesPerNode"] == "24"
    assert created["volume"]["volumeId"].startswith("vol-")
    assert published == {}


@pytest.mark.extended
@pytest.mark.parametrize("tcp", [False, True], ids=["unix", "tcp"])
def test_csi_sanity_commands_pass(serve, tcp):
    with socket.create_server(("127.0.0.1", 0)) as unused:
        flags = ["--endpoint", f"tcp://127.0.0.1:{unused.getsockname()[1]}"]
    server = serve(*flags) if tcp else serve()

    assert "100 Passed" in run_sanity_lines(server)


@pytest.mark.extended
def test_csi_sanity_command_passes_with_an_attach_limit(serve):
    server = serve("--attach-limit=3", "--node=i-new")

    assert "100 Passed" in run_sanity_lines(server)


ANNOUNCED_FAILURES = {
    "attach-gets-stuck": "fails only after 90 seconds",
    "full-node": "has no free slot",
    "node-info-unavailable-at-registration": "injects faults",
}


@pytest.mark.extended
@pytest.mark.parametrize("name", shipped.names())
def test_commands_work_in_each_built_in_scenario_or_say_why_not(grpcurl, serve, name):
    server = serve("--scenario", name)

    if name in ANNOUNCED_FAILURES:
        assert ANNOUNCED_FAILURES[name] in server.stdout()
    else:
        assert run_grpcurl_lines(server, grpcurl)[-1] == {}
    assert "loaded scenario" in shell(f"{ctl(server)[3]} --strict")

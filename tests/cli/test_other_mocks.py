"""`mockdriver csimock`, and the hints of `serve` for the flags of other mocks."""

import json
import re
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import grpc
import pytest
from click.testing import CliRunner

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.cli import main
from mockdriver.cli.other_mocks import EQUIVALENTS
from mockdriver.cli.serve import serve
from mockdriver.driver.capabilities import parse_switch
from mockdriver.endpoint import socket_temp_root
from tests.serving import environment
from tests.waiting import wait_until


@pytest.mark.parametrize(
    ("flags", "hints"),
    [
        (["--hooks-file=hooks.yaml"], ["use faults"]),
        (["-hooks-file", "hooks.yaml"], ["use faults"]),
        (
            ["--maxvolumespernode", "2", "--statedir=/data"],
            ["--attach-limit N", "use --state FILE"],
        ),
    ],
)
def test_serve_names_the_equivalent_of_each_flag(flags, hints):
    result = CliRunner().invoke(main, ["serve", *flags])

    assert result.exit_code == 2
    assert [hint for hint in hints if hint in result.output] == hints


def test_hints_are_documented_and_name_real_capabilities():
    page = (Path(__file__).parents[2] / "docs/guides/other-mocks.md").read_text()

    for names, equivalent in EQUIVALENTS.items():
        assert all(f"`--{name}`" in page for name in names)
        for switch in re.findall(r"\S+=(?:on|off)", equivalent):
            parse_switch(switch)


@pytest.mark.parametrize(
    ("flags", "capability", "is_off"),
    [
        ([], "PUBLISH_UNPUBLISH_VOLUME", True),
        (["--enable-attach"], "PUBLISH_UNPUBLISH_VOLUME", False),
        (["--enable-attach"], "NODE_INFO_FROM_CONTROLLER", True),
        ([], "VOLUME_ACCESSIBILITY_CONSTRAINTS", False),
        (["-enable-topology=false"], "VOLUME_ACCESSIBILITY_CONSTRAINTS", True),
        (["--node-expand-required=true"], "node.EXPAND_VOLUME", False),
        (["--node-expand-required=false"], "node.EXPAND_VOLUME", True),
        (["--node-expand-required=false"], "controller.EXPAND_VOLUME", True),
    ],
)
def test_csimock_flags_switch_capabilities(monkeypatch, flags, capability, is_off):
    options = {}
    monkeypatch.setattr(serve, "callback", options.update)

    result = CliRunner().invoke(main, ["csimock", *flags, "-endpoint=/csi.sock", "-nodeid=n"])

    assert result.exit_code == 0, result.output
    assert (parse_switch(f"{capability}=off") in options["switches"].items()) == is_off


@pytest.mark.parametrize("address", ["tcp://:port", "/a.sock", "tcp://0.0.0.0:9000"])
def test_relay_needs_a_port_on_loopback(address):
    flags = ["-endpoint=/csi.sock", "-nodeid=n", f"-proxy-endpoint={address}"]

    result = CliRunner().invoke(main, ["csimock", *flags])

    assert (result.exit_code, "endpoint" in result.output) == (2, True)


@contextmanager
def csimock(log, *flags):
    with TemporaryDirectory(dir=socket_temp_root(60)) as directory, log.open("w") as output:
        path = Path(directory, "csi.sock")
        command = [sys.executable, "-m", "mockdriver", "csimock", f"-endpoint={path}", *flags]
        with subprocess.Popen(command, stderr=output, env=environment()) as process:
            try:
                wait_until(path.exists, "the socket exists")
                yield path
            finally:
                process.terminate()
    assert process.returncode == 0


@pytest.mark.slow
def test_csimock_serves_one_node_and_logs_calls_without_secrets(tmp_path):
    log, flags = tmp_path / "log", ["--nodeid=n-1", "--attach-limit", "2", "--statedir=/x", "-v=5"]
    with csimock(log, *flags) as path, grpc.insecure_channel(f"unix:{path}") as channel:
        node = csi_pb2_grpc.NodeStub(channel)
        info = node.NodeGetInfo(csi_pb2.NodeGetInfoRequest(), timeout=60, wait_for_ready=True)
        request = csi_pb2.DeleteVolumeRequest(volume_id="gone", secrets={"key": "hunter2"})
        csi_pb2_grpc.ControllerStub(channel).DeleteVolume(request, timeout=60)

    assert (info.node_id, info.max_volumes_per_node) == ("n-1", 2)
    assert dict(info.accessible_topology.segments) == {"topology.hostpath.csi/node": "n-1"}
    last = json.loads(re.findall("gRPCCall: (.*)", log.read_text())[-1])
    assert last["Method"] == "/csi.v1.Controller/DeleteVolume"
    assert "hunter2" not in log.read_text()


@pytest.mark.slow
def test_relay_pairs_a_client_with_a_connection_from_the_mock(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = free.getsockname()
    with (
        csimock(tmp_path / "log", "-nodeid=n", f"-proxy-endpoint=tcp://:{address[1]}") as path,
        socket.create_connection(address, timeout=60) as mock,
        socket.socket(socket.AF_UNIX) as client,
    ):
        mock.sendall(b"m")
        client.settimeout(60)
        wait_until(lambda: client.connect_ex(str(path)) == 0, "the relay listens")
        client.sendall(b"c")
        assert (client.recv(1), mock.recv(1)) == (b"m", b"c")
        client.close()
        assert mock.recv(1) == b""

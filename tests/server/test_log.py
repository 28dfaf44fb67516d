"""The server's log, in text and JSON formats."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from tests.conftest import Serve
from tests.requests import create
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS

TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"


def make_calls(client: CsiClient) -> None:
    """Make five calls. One fails, and two contain line breaks."""
    call(client.identity.GetPluginInfo, csi_pb2.GetPluginInfoRequest())
    call(client.controller.ControllerGetNodeInfo, node_info("i-1"))
    call(client.controller.ControllerGetNodeInfo, node_info("i-\n\r\u2028none"))
    call(client.controller.CreateVolume, create("a\nb"))
    call(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())


def node_info(node_id: str) -> csi_pb2.ControllerGetNodeInfoRequest:
    return csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id)


CALLS = [
    ("GetPluginInfo", "OK"),
    ("ControllerGetNodeInfo", "OK"),
    ("ControllerGetNodeInfo", "NOT_FOUND"),
    ("CreateVolume", "OK"),
    ("NodeGetInfo", "OK"),
]

SCENARIO = "{scenario: small, cloud: {instances: [{id: i-1}], disks: [{id: vol-1}]}}"


def log_lines(serve: Serve, *flags: str) -> list[str]:
    """Start a server, make the five calls, stop it and return its log lines."""
    server = serve(*flags, scenario=SCENARIO)
    with server.connect() as client:
        make_calls(client)
    assert server.stop() == 0
    *lines, last = server.log().split("\n")
    assert last == ""
    return lines


def test_text_log_has_one_line_per_call(serve: Serve) -> None:
    *lines, signal, stopped = log_lines(serve)

    matches = [re.match(rf"{TIME} (\w+) (\w+) \d+\.\d+ms ", line) for line in lines]
    assert [match and match.groups() for match in matches] == CALLS
    assert '{"node_id":"i-1"} -> {"accessible_topology"' in lines[1]
    assert r'{"node_id":"i-\n\r\u2028none"}' in lines[2]
    assert "message=" in lines[2]
    assert "does not exist" in lines[2]
    assert 'node="i-1"' in lines[4]
    assert "INFO SIGTERM" in signal
    assert stopped.endswith(" INFO stopped")


def test_json_log_has_one_object_per_line(serve: Serve) -> None:
    parsed = [json.loads(line) for line in log_lines(serve, "--log-format", "json")]

    assert all(re.fullmatch(TIME, item["time"]) for item in parsed)
    calls = [item for item in parsed if "rpc" in item]
    assert [(item["rpc"], item["code"]) for item in calls] == CALLS
    assert [item["call"] for item in calls] == [1, 2, 3, 4, 5]
    assert all(item["duration_ms"] >= 0 for item in calls)
    assert calls[2]["request"] == {"node_id": "i-\n\r\u2028none"}
    assert "does not exist" in calls[2]["message"]
    assert calls[3]["response"]["volume"]["volume_id"].startswith("vol-")
    assert calls[4]["node_id"] == "i-1"
    messages = [item for item in parsed if "rpc" not in item]
    assert [item["level"] for item in messages] == ["INFO", "INFO"]
    assert messages[-1]["message"] == "stopped"


def test_questionable_configuration_starts_with_warnings(serve: Serve) -> None:
    scenario = """
scenario: crowded
cloud:
  instance_types: {t: {slots: 2, network_interfaces_share_slots: true}}
  instances:
    - {id: i-1, type: t, network_interfaces: 3}
"""
    flags = ("--driver-name", "my_driver", "--capability", "GET_NODE_INFO=off")
    server = serve(*flags, scenario=scenario)
    assert server.stop() == 0

    warnings = [line for line in server.log().splitlines() if " WARNING " in line]
    expected = [
        "scenario.yaml:6:7: cloud.instances[0]: ",
        '--driver-name: "my_driver" is not a domain name',
        '--driver-name: "topology.my_driver/zone" is not a valid topology key',
        "NODE_INFO_FROM_CONTROLLER is on without GET_NODE_INFO",
    ]
    assert len(warnings) == len(expected)
    assert all(text in line for text, line in zip(expected, warnings, strict=True))


def test_unread_log_blocks_neither_calls_nor_shutdown(tmp_path: Path) -> None:
    path = tmp_path / "csi.sock"
    command = [sys.executable, "-m", "mockdriver", "serve", "--endpoint", str(path)]
    with subprocess.Popen(
        command, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE
    ) as process:
        try:
            assert process.stdout is not None
            assert b"is ready" in process.stdout.readline()
            with CsiClient(path) as client:
                request = csi_pb2.DeleteVolumeRequest(volume_id="v" * 128)
                # Log more than the 64 KB that a pipe can hold.
                for _ in range(400):
                    call(client.controller.DeleteVolume, request)
            process.terminate()

            assert process.wait(TIMEOUT_SECONDS) == 0
        finally:
            process.kill()

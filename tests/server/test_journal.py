"""`serve --journal`, and the log format for the Kubernetes e2e suite."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from csi_spec import csi_pb2
from mockdriver.cli import main
from mockdriver.co.calling import call
from tests.conftest import Serve
from tests.requests import call_ok, publish
from tests.serving import ServerHandle

SCENARIO = "{scenario: small, cloud: {instances: [{id: i-1}], disks: [{id: vol-1}]}}"
SECRET = "swordfish"


def make_calls(server: ServerHandle) -> None:
    """Make three calls, of which the last one fails."""
    with server.connect() as client:
        call_ok(client.identity.GetPluginInfo, csi_pb2.GetPluginInfoRequest())
        request = publish("vol-1", "i-1", secrets={"password": SECRET})
        call_ok(client.controller.ControllerPublishVolume, request)
        call(client.controller.ControllerPublishVolume, publish("vol-1", "i-none"))


def read_journal(path: Path) -> list[dict[str, Any]]:
    text = path.read_text(encoding="utf-8")
    assert text.endswith("\n")
    return [json.loads(line) for line in text.splitlines()]


def test_journal_has_one_line_per_call_after_shutdown(serve: Serve) -> None:
    server = serve("--journal", "calls.jsonl", scenario=SCENARIO)
    make_calls(server)
    assert server.stop() == 0

    calls = read_journal(server.directory / "calls.jsonl")

    assert [(item["sequence"], item["rpc"], item["code_number"]) for item in calls] == [
        (1, "GetPluginInfo", 0),
        (2, "ControllerPublishVolume", 0),
        (3, "ControllerPublishVolume", 5),
    ]
    assert calls[1]["request"]["secrets"] == {"password": "***stripped***"}
    assert [item["api"] for item in calls[1]["cloud_calls"]] == ["attach"]
    assert calls[2]["cloud_calls"][-1]["error"] == "InstanceNotFound"
    assert SECRET not in (server.directory / "calls.jsonl").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (".", "'.' is not a regular file"),
        ("none/calls.jsonl", "cannot write to 'none/calls.jsonl': No such file or directory"),
        ("/dev/null", "'/dev/null' is not a regular file"),
    ],
)
def test_unwritable_journal_path_is_rejected(
    path: str, text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, ["serve", "--endpoint", "csi.sock", "--journal", path])
    assert result.exit_code == 2
    assert result.stderr.splitlines()[-1] == f"Error: Invalid value for --journal: {text}"


# ------------------------------------------------------------------------ Kubernetes' e2e suite


def test_kubernetes_e2e_log_has_json_calls_and_text_messages(
    serve: Serve,
) -> None:
    server = serve("--log-format", "kubernetes-e2e", scenario=SCENARIO)
    make_calls(server)
    assert server.stop() == 0

    lines = server.log().splitlines()

    calls = [json.loads(line.removeprefix("gRPCCall: ")) for line in lines[:3]]
    assert [call["Method"] for call in calls] == [
        "/csi.v1.Identity/GetPluginInfo",
        *["/csi.v1.Controller/ControllerPublishVolume"] * 2,
    ]
    assert calls[1]["Request"]["volume_capability"] == {
        "AccessType": {"Mount": {}},
        "access_mode": {"mode": 1},
    }
    assert (calls[1]["Error"], calls[1]["FullError"]) == ("", None)
    assert (calls[2]["Response"], calls[2]["FullError"]["code"]) == (None, 5)
    assert [line.split()[1] for line in lines[3:]] == ["INFO", "INFO"]

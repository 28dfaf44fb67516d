"""Calls a server through grpcurl or another Go program with the same command line."""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

from tests.packaging.tree import ROOT

EXAMPLE = ROOT / "docs" / "fixtures" / "go"

MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
BLOCK = {"block": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}

_TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class Failure:
    """The numeric status code and the message of a failed call."""

    code: int
    message: str


@dataclass(frozen=True)
class GoClient:
    """A Go program that connects to one server's socket."""

    program: Path
    socket: Path

    def run(self, *arguments: str, flags: tuple[str, ...] = ()) -> subprocess.CompletedProcess[str]:
        """Run grpcurl with flags before the address, and arguments after it."""
        socket = quote(str(self.socket))  # grpcurl parses the path as part of a URL
        command = [str(self.program), "-plaintext", "-unix", *flags, socket, *arguments]
        return subprocess.run(
            command, capture_output=True, text=True, check=False, timeout=_TIMEOUT_SECONDS
        )

    def output(self, *arguments: str) -> str:
        """Run `list` or `describe`, and return its output."""
        result = self.run(*arguments)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def call(self, rpc: str, request: object) -> dict[str, Any]:
        """Make a call that must succeed. `rpc` has the form Service/Method."""
        result = self.run(f"csi.v1.{rpc}", flags=("-d", json.dumps(request)))
        assert result.returncode == 0, result.stderr
        response: dict[str, Any] = json.loads(result.stdout)
        return response

    def fail(self, rpc: str, request: object) -> Failure:
        """Make a call that must fail."""
        result = self.run(f"csi.v1.{rpc}", flags=("-format-error", "-d", json.dumps(request)))
        assert result.returncode != 0, result.stdout
        error = json.loads(result.stderr)
        return Failure(error["code"], error["message"])

    def create(self, name: str) -> str:
        """Create a volume and return its ID."""
        request = {"name": name, "volume_capabilities": [MOUNT]}
        response = self.call("Controller/CreateVolume", request)
        return str(response["volume"]["volumeId"])


def publish(volume_id: str, node_id: str, **fields: object) -> dict[str, object]:
    """Return a ControllerPublishVolume request. The default access type is mount."""
    return {"volume_id": volume_id, "node_id": node_id, "volume_capability": MOUNT, **fields}

"""Starts a server with a dashboard, and sends HTTP requests to it."""

from __future__ import annotations

import http.client
import json
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPResponse
from typing import Any
from urllib.parse import quote, urlsplit

from tests.serving import ServerHandle, serving
from tests.waiting import TIMEOUT_SECONDS

PACKAGE = "mockdriver.control.v1"

SCENARIO = """
scenario: small
cloud:
  instance_types: {shared: {slots: 4, network_interfaces_share_slots: true}}
  instances:
    - {id: i-1, type: shared, boot_disk: boot-1, published: 1}
    - {id: i-2, type: shared, attached: [vol-2]}
  disks: [{id: vol-free}]
faults:
  - {name: flaky, rpc: ControllerGetNodeInfo, node_id: i-2, code: UNAVAILABLE, times: 2}
  - {name: gate, rpc: ControllerGetNodeInfo, node_id: i-1, hold: lookup, enabled: false}
"""


@dataclass(frozen=True)
class Response:
    """An HTTP response with its complete body."""

    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)


@dataclass(frozen=True)
class Dashboard:
    """An HTTP client for a running server's dashboard."""

    server: ServerHandle
    url: str

    @property
    def port(self) -> int:
        port = urlsplit(self.url).port
        assert port is not None
        return port

    @property
    def host(self) -> str:
        """The Host header that a browser would send."""
        return f"127.0.0.1:{self.port}"

    def request(
        self, method: str, path: str, body: str | bytes | None = None, **headers: str
    ) -> Response:
        """Send a request. Underscores in header names become hyphens."""
        with closing(self.connect()) as connection:
            http_headers = {name.replace("_", "-"): value for name, value in headers.items()}
            connection.request(method, path, body=body, headers=http_headers)
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())

    def call(self, rpc: str, request: object = None, **headers: str) -> Response:
        """Call a control API RPC, such as `call("Cloud/Attach", {...})`."""
        body = json.dumps({} if request is None else request)
        headers = {"Content_Type": "application/json", **headers}
        return self.request("POST", f"/api/{PACKAGE}.{rpc}", body, **headers)

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_SECONDS)

    @contextmanager
    def stream(self, rpc: str, request: object = None) -> Iterator[Iterator[tuple[str, Any]]]:
        """Open a streaming RPC, and yield an iterator of (event name, data) pairs."""
        with closing(self.connect()) as connection:
            query = quote(json.dumps(request or {}))
            connection.request("GET", f"/api/{PACKAGE}.{rpc}?request={query}")
            response = connection.getresponse()
            assert response.status == 200, response.read()
            assert response.headers["Content-Type"].startswith("text/event-stream")
            events = _events(response)
            assert next(events) == ("open", None)
            yield events


def _events(response: HTTPResponse) -> Iterator[tuple[str, Any]]:
    name, data = "message", None
    for raw in response:
        line = raw.decode().rstrip("\n")
        if line.startswith(": "):
            yield line.removeprefix(": "), None
        elif line.startswith("event: "):
            name = line.removeprefix("event: ")
        elif line.startswith("data: "):
            data = json.loads(line.removeprefix("data: "))
        elif not line and data is not None:
            yield name, data
            name, data = "message", None


@contextmanager
def serve_dashboard(*flags: str, scenario: str = SCENARIO, **settings: Any) -> Iterator[Dashboard]:
    """Run a server with a dashboard for the duration of the block."""
    default_flags = ("--dashboard", "127.0.0.1:0") if "--dashboard" not in flags else ()
    with serving(
        *default_flags, *flags, "--ready-file", "r.json", scenario=scenario, **settings
    ) as server:
        ready_file = json.loads((server.directory / "r.json").read_text(encoding="utf-8"))
        yield Dashboard(server, ready_file["dashboard"])

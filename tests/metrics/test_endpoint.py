"""The HTTP endpoint of `serve --metrics`."""

from __future__ import annotations

import http.client
import json
import socket
import subprocess
import sys
from contextlib import closing
from urllib.parse import urlsplit

import pytest

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.metrics.metrics import make_metrics
from mockdriver.runtime import WallRuntime
from tests.conftest import Serve
from tests.server.in_process import make
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS


def get(
    url: str, path: str = "/metrics", method: str = "GET", **headers: str
) -> tuple[int, str, str]:
    """Send a request and return the response's status, content type and body."""
    parts = urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=TIMEOUT_SECONDS)
    with closing(connection):
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        return response.status, response.headers["Content-Type"], response.read().decode()


def test_server_prints_the_metrics_url_and_counts_calls(serve: Serve) -> None:
    server = serve("--metrics", "127.0.0.1:0", "--ready-file", "ready.json")
    url = json.loads((server.directory / "ready.json").read_text())["metrics"]
    assert f", metrics on {url}" in server.stdout().splitlines()[0]
    with server.connect() as client:
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-none")
        call(client.controller.ControllerGetNodeInfo, request)
    assert (
        'csi_plugin_operations_seconds_count{driver_name="mock.csi.example.com",'
        'grpc_status_code="NotFound",method_name="/csi.v1.Controller/ControllerGetNodeInfo"} 1.0'
    ) in get(url)[2]
    with socket.create_connection((urlsplit(url).hostname, urlsplit(url).port)):
        assert server.stop() == 0


def test_endpoint_serves_prometheus_formats_and_rejects_other_requests() -> None:
    server = make("scenario: s")
    with make_metrics(
        server.state, WallRuntime(), "127.0.0.1:0", server.on_call.append
    ) as endpoint:
        status, content_type, text = get(endpoint.url)
        assert (status, content_type) == (200, "text/plain; version=0.0.4; charset=utf-8")
        assert 'csi_mock_info{driver_name="mock.csi.example.com",scenario="s",version="' in text
        accept = "application/openmetrics-text; version=1.0.0"
        assert get(endpoint.url, Accept=accept)[1].startswith(accept)
        assert get(endpoint.url, "/")[0] == 404
        assert get(endpoint.url, method="POST")[0] == 405
        assert get(endpoint.url, Host="evil.example.com")[0] == 421


def test_non_loopback_address_logs_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    server = make("scenario: s")
    with make_metrics(server.state, WallRuntime(), "0.0.0.0:0", server.on_call.append):
        pass
    assert "anyone who can reach this address" in caplog.text


def run_without_package(package: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run mockdriver as if a package were not installed."""
    code = (
        f"import sys; sys.modules[{package!r}] = None; "
        f"import mockdriver.cli; sys.argv = ['mockdriver', *{list(arguments)!r}]; "
        "mockdriver.cli.main()"
    )
    return subprocess.run(
        [sys.executable, "-c", code],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )


@pytest.mark.parametrize(
    ("extra", "package"), [("metrics", "prometheus_client"), ("dashboard", "starlette")]
)
def test_missing_extra_error_gives_the_install_command(extra: str, package: str) -> None:
    result = run_without_package(package, "serve", f"--{extra}", "127.0.0.1:0")

    assert result.returncode == 1
    assert result.stderr == (
        f"Error: --{extra} requires the {extra} extra; install it with pip install "
        f"'mockdriver[{extra}]'\n"
    )


def test_optional_packages_are_not_imported_by_default() -> None:
    packages = "{'prometheus_client', 'starlette', 'uvicorn'}"
    code = f"import sys, mockdriver.cli.serve; print({packages} & {{*sys.modules}})"
    result = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    )

    assert result.stdout == "set()\n"

"""The --dashboard and --dashboard-token options, and their errors."""

from __future__ import annotations

import pytest

from tests.conftest import Serve
from tests.dashboard.client import serve_dashboard


def test_ready_line_includes_the_dashboard_url() -> None:
    with serve_dashboard() as dashboard:
        assert f", dashboard on {dashboard.url}" in dashboard.server.stdout().splitlines()[0]


def test_dashboard_and_metrics_can_run_together() -> None:
    with serve_dashboard("--metrics", "127.0.0.1:0") as dashboard:
        assert dashboard.call("Cloud/GetCloud").status == 200
        assert dashboard.server.stop() == 0


def test_non_loopback_address_requires_a_token(serve: Serve) -> None:
    server = serve("--dashboard", "0.0.0.0:0", ready=False)

    assert server.exit_code() == 1
    assert server.log() == (
        "Error: --dashboard '0.0.0.0:0': a non-loopback address requires authentication; "
        "set --dashboard-token or MOCKDRIVER_DASHBOARD_TOKEN, or "
        "choose 127.0.0.1\n"
    )
    assert not server.path.exists()


@pytest.mark.parametrize(
    ("flags", "reason"),
    [
        (["--dashboard", "8080"], "--dashboard '8080': expected HOST:PORT"),
        (
            ["--dashboard", "127.0.0.1:0", "--dashboard-token", "Sesame"],
            "--dashboard-token: must have at least 16 characters, got 6",
        ),
    ],
)
def test_invalid_option_prints_a_one_line_error(
    flags: list[str], reason: str, serve: Serve
) -> None:
    server = serve(*flags, ready=False)

    assert server.exit_code() == 1
    assert server.log().startswith("Error: ")
    assert reason in server.log()
    assert server.log().count("\n") == 1
    assert "Sesame" not in server.log()
    assert not server.path.exists()


def test_http_requests_are_not_logged() -> None:
    with serve_dashboard() as dashboard:
        dashboard.request("GET", "/")
        dashboard.request("GET", "/none")
        dashboard.call("Cloud/GetInstance", {"id": "none"})
        dashboard.server.stop()

        lines = [line.split(" ", 1)[1] for line in dashboard.server.log().splitlines()]
    assert [line for line in lines if not line.startswith("INFO SIGTERM")] == ["INFO stopped"]

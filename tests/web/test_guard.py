"""The Host, Origin and token checks of the HTTP servers."""

from __future__ import annotations

import socket
from contextlib import suppress
from typing import Any

import pytest

from mockdriver.web.addresses import BoundSocket
from mockdriver.web.guard import Guard, Token

HOST = "127.0.0.1:8080"
SECRET = "correct horse battery staple"
NO_TOKEN, TOKEN = Token(None, 8080), Token(SECRET, 8080)


def status_for(
    method: str = "POST", *, is_loopback: bool = True, token: Token = NO_TOKEN, **headers: Any
) -> int:
    """Send a request through the guard and return the status, which is 200 if it is allowed."""
    statuses = []

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})

    async def send(message: Any) -> None:
        statuses.append(message.get("status"))

    http_headers = {
        name.replace("_", "-"): value for name, value in headers.items() if value is not None
    }
    encoded = [
        (name.lower().encode(), value.encode("latin-1")) for name, value in http_headers.items()
    ]
    scope = {"type": "http", "method": method, "path": "/x", "headers": encoded}
    with socket.socket() as unused:
        guard = Guard(app, BoundSocket(unused, "127.0.0.1", 8080, is_loopback), token)
        # Run the coroutine directly: it never suspends, and Playwright may already have an event
        # loop on this thread.
        with suppress(StopIteration):
            guard(scope, None, send).send(None)  # type: ignore[arg-type]
    return statuses[0] or 0


@pytest.mark.parametrize(
    "host", [HOST, "localhost:8080", "[::1]:8080", "127.0.0.1", "localhost:9999", "LOCALHOST"]
)
def test_loopback_server_accepts_loopback_host_headers(host: str) -> None:
    assert status_for(Host=host) == 200


@pytest.mark.parametrize(
    "host",
    [
        *(None, "", "evil.example.com", "evil.example.com:8080", "127.0.0.1.evil.example.com:8080"),
        *("localhost.evil.example.com", "127.0.0.1@evil.example.com", "evil.example.com#127.0.0.1"),
        *("localhost:8080 evil", "localhost:808080", "192.168.0.1:8080", "0.0.0.0:8080"),
        *("[::ffff:10.0.0.1]:8080", "127.0.0.1:8080@evil.example.com", "\xff"),
    ],
)
def test_loopback_server_rejects_other_host_headers(host: str | None) -> None:
    assert status_for("GET", Host=host) == 421
    assert status_for("GET", Host=host, is_loopback=False) == 200, "any host is allowed"


@pytest.mark.parametrize("origin", [None, f"http://{HOST}", f"https://{HOST}"])
def test_post_with_same_or_no_origin_is_allowed(origin: str | None) -> None:
    assert status_for(Host=HOST, Origin=origin) == 200


@pytest.mark.parametrize(
    "origin",
    [
        *("", "null", "http://evil.example.com", "http://127.0.0.1", "http://127.0.0.1:9090"),
        *("http://localhost:8080", f"ftp://{HOST}", f"http://{HOST}.evil.example.com"),
        *(f"http://evil.example.com@{HOST}", "http://[broken"),
    ],
)
def test_cross_origin_post_is_rejected(origin: str) -> None:
    assert status_for(Host=HOST, Origin=origin) == 403
    assert status_for("GET", Host=HOST, Origin=origin) == 200


@pytest.mark.parametrize("site", ["cross-site", "same-site"])
def test_cross_site_sec_fetch_site_header_is_rejected(site: str) -> None:
    assert status_for(Host=HOST, Sec_Fetch_Site=site) == 403


def test_bearer_token_or_session_cookie_is_accepted() -> None:
    assert status_for(Host=HOST, token=TOKEN, Authorization=f"Bearer {SECRET}") == 200
    assert status_for(Host=HOST, token=TOKEN, Cookie=f"mockdriver-8080={TOKEN.cookie}") == 200


@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"Authorization": "Bearer wrong"},
        {"Authorization": "Bearer "},
        {"Authorization": "Bearer \xff"},
        {"Authorization": f"Basic {SECRET}"},
        {"Cookie": f"mockdriver-8080={SECRET}"},
        {"Cookie": "mockdriver-8080="},
        {"Cookie": "mockdriver-8080=\xff\xfe"},
        pytest.param(
            {"Cookie": f"mockdriver-8080={Token(SECRET, 8080).cookie}"}, id="other-server"
        ),
        {"Cookie": "=;=;{}"},
    ],
)
def test_missing_or_wrong_credentials_are_rejected(headers: dict[str, Any]) -> None:
    assert status_for("GET", Host=HOST, token=TOKEN, **headers) == 401

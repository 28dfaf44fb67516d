"""The dashboard's authentication and security headers."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from tests.dashboard.client import Dashboard, Response, serve_dashboard

TOKEN = "correct horse battery staple"


@pytest.fixture(scope="module")
def dashboard() -> Iterator[Dashboard]:
    """A dashboard without a token, shared by tests that do not modify the cloud."""
    with serve_dashboard() as dashboard:
        yield dashboard


@pytest.fixture(scope="module")
def protected() -> Iterator[Dashboard]:
    """A dashboard on a non-loopback address, which requires a token."""
    with serve_dashboard(
        "--dashboard", "0.0.0.0:0", variables={"MOCKDRIVER_DASHBOARD_TOKEN": TOKEN}
    ) as dashboard:
        yield dashboard


@pytest.mark.parametrize("path", ["/", "/static/style.css", "/static/none.js", "/none"])
def test_every_response_has_security_headers(path: str, dashboard: Dashboard) -> None:
    headers = dashboard.request("GET", path).headers

    policy = headers["Content-Security-Policy"]
    assert policy.startswith("default-src 'none'; ")
    assert "unsafe" not in policy
    assert re.findall(r"[a-z]+://|\*", policy) == []
    assert headers["X-Content-Type-Options"] == "nosniff"
    assert headers["X-Frame-Options"] == "DENY"
    assert headers["Referrer-Policy"] == "same-origin"
    assert "Access-Control-Allow-Origin" not in headers
    assert "uvicorn" not in (headers["Server"] or "")


def test_unsupported_http_methods_are_rejected(dashboard: Dashboard) -> None:
    assert dashboard.request("OPTIONS", "/api/batch").status == 405
    assert dashboard.request("PUT", "/").status == 405
    assert dashboard.request("GET", "/api/batch").status == 405


@pytest.mark.parametrize(
    "path", ["/static/../app.py", "/static/..%2fapp.py", "/static//etc/passwd", "/static/"]
)
def test_static_route_serves_only_static_files(path: str, dashboard: Dashboard) -> None:
    assert dashboard.request("GET", path).status == 404


def test_requests_without_a_valid_token_are_rejected(protected: Dashboard) -> None:
    for response in (
        protected.call("Cloud/Attach", {"instance": "i-1", "disk": "vol-x"}),
        protected.request("GET", "/static/main.js"),
        protected.call("Cloud/GetCloud", Authorization="Bearer wrong"),
        protected.call("Cloud/GetCloud", Cookie=f"mockdriver-{protected.port}=\xff"),
    ):
        assert response.status == 401
        assert response.json["code"] == "UNAUTHENTICATED"
        assert response.headers["WWW-Authenticate"] == "Bearer"
    assert "Traceback" not in protected.server.log()


def test_bearer_token_is_accepted(protected: Dashboard) -> None:
    headers = {"Authorization": f"Bearer {TOKEN}"}

    assert protected.call("Cloud/GetCloud", **headers).json["instances"] == "2"


def test_login_exchanges_the_token_for_a_cookie(protected: Dashboard) -> None:
    first = protected.request("GET", "/")
    assert (first.status, first.headers["Location"]) == (303, "/login")
    assert b"token" in protected.request("GET", "/login").body

    rejected = login(protected, "wrong")
    assert (rejected.status, rejected.headers["Location"]) == (303, "/login?wrong")
    assert rejected.headers["Set-Cookie"] is None

    accepted = login(protected, TOKEN)
    assert (accepted.status, accepted.headers["Location"]) == (303, "/")
    cookie = accepted.headers["Set-Cookie"]
    assert "HttpOnly" in cookie
    assert "SameSite=strict" in cookie
    assert TOKEN not in cookie
    assert protected.request("GET", "/", Cookie=cookie.partition(";")[0]).status == 200


def login(dashboard: Dashboard, token: str, **headers: str) -> Response:
    """Submit the login form."""
    body = "token=" + token.replace(" ", "+")
    headers = {"Content_Type": "application/x-www-form-urlencoded", **headers}
    return dashboard.request("POST", "/login", body, **headers)


def test_login_is_disabled_without_a_token(dashboard: Dashboard) -> None:
    assert dashboard.request("GET", "/login").headers["Location"] == "/"
    assert login(dashboard, "anything").headers["Set-Cookie"] is None


def test_token_is_absent_from_output_and_ready_file(protected: Dashboard) -> None:
    login(protected, TOKEN)

    output = protected.server.log() + protected.server.stdout()
    output += (protected.server.directory / "r.json").read_text(encoding="utf-8")
    assert TOKEN not in output

"""Who may use the page: hosts, sites and tokens; and what its answers forbid the browser."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from tests.dashboard.asking import Answer, Site, site

TOKEN = "correct horse battery staple"


@pytest.fixture(scope="module")
def page() -> Iterator[Site]:
    """Return a page without a token, whose cloud no test changes."""
    with site() as made:
        yield made


@pytest.fixture(scope="module")
def guarded() -> Iterator[Site]:
    """Return a page with a token, which others could reach."""
    with site("--dashboard", "0.0.0.0:0", variables={"MOCKDRIVER_DASHBOARD_TOKEN": TOKEN}) as made:
        yield made


@pytest.mark.parametrize("path", ["/", "/static/style.css", "/static/none.js", "/none"])
def test_every_answer_forbids_what_is_not_needed(path: str, page: Site) -> None:
    headers = page.ask("GET", path).headers

    policy = headers["Content-Security-Policy"]
    assert policy.startswith("default-src 'none'; ")
    assert "unsafe" not in policy
    assert re.findall(r"[a-z]+://|\*", policy) == []
    assert headers["X-Content-Type-Options"] == "nosniff"
    assert headers["X-Frame-Options"] == "DENY"
    assert headers["Referrer-Policy"] == "same-origin"
    assert "Access-Control-Allow-Origin" not in headers
    assert "uvicorn" not in (headers["Server"] or "")


def test_no_other_method_changes_or_tells_anything(page: Site) -> None:
    assert page.ask("OPTIONS", "/api/batch").status == 405
    assert page.ask("PUT", "/").status == 405
    assert page.ask("GET", "/api/batch").status in (404, 405)


@pytest.mark.parametrize(
    "path", ["/static/../app.py", "/static/..%2fapp.py", "/static//etc/passwd", "/static/"]
)
def test_no_other_files_are_served(path: str, page: Site) -> None:
    assert page.ask("GET", path).status in (404, 405)


def test_without_the_token_nothing_is_shown_or_done(guarded: Site) -> None:
    for answer in (
        guarded.call("Cloud/Attach", {"instance": "i-1", "disk": "vol-x"}),
        guarded.ask("GET", "/static/main.js"),
        guarded.call("Cloud/GetCloud", Authorization="Bearer wrong"),
        guarded.call("Cloud/GetCloud", Cookie=f"mockdriver-{guarded.port}=\xff"),
    ):
        assert answer.status == 401
        assert answer.json["code"] == "UNAUTHENTICATED"
        assert answer.headers["WWW-Authenticate"] == "Bearer"
    assert "Traceback" not in guarded.server.log()


def test_a_program_gives_the_token_as_a_header(guarded: Site) -> None:
    headers = {"Authorization": f"Bearer {TOKEN}"}

    assert guarded.call("Cloud/GetCloud", **headers).json["instances"] == "2"


def test_a_browser_gives_it_once_and_gets_a_cookie(guarded: Site) -> None:
    first = guarded.ask("GET", "/")
    assert (first.status, first.headers["Location"]) == (303, "/login")
    assert b"token" in guarded.ask("GET", "/login").body

    wrong = login(guarded, "wrong")
    assert (wrong.status, wrong.headers["Location"]) == (303, "/login?wrong")
    assert wrong.headers["Set-Cookie"] is None

    right = login(guarded, TOKEN)
    assert (right.status, right.headers["Location"]) == (303, "/")
    cookie = right.headers["Set-Cookie"]
    assert "HttpOnly" in cookie
    assert "SameSite=strict" in cookie
    assert TOKEN not in cookie
    assert guarded.ask("GET", "/", Cookie=cookie.partition(";")[0]).status == 200


def login(page: Site, token: str, **headers: str) -> Answer:
    """Send the form."""
    body = "token=" + token.replace(" ", "+")
    headers = {"Content_Type": "application/x-www-form-urlencoded", **headers}
    return page.ask("POST", "/login", body, **headers)


def test_where_no_token_is_needed_there_is_nothing_to_sign_in_to(page: Site) -> None:
    assert page.ask("GET", "/login").headers["Location"] == "/"
    assert login(page, "anything").headers["Set-Cookie"] is None


def test_the_token_is_in_no_log_and_no_ready_file(guarded: Site) -> None:
    login(guarded, TOKEN)

    said = guarded.server.log() + guarded.server.stdout()
    said += (guarded.server.folder / "r.json").read_text(encoding="utf-8")
    assert TOKEN not in said

"""``serve --dashboard``: addresses, tokens, and what is told when they are wrong."""

from __future__ import annotations

import pytest

from tests.conftest import Serve
from tests.dashboard.asking import site


def test_the_ready_line_tells_where_the_page_is() -> None:
    with site() as page:
        assert f", dashboard on {page.url}" in page.server.stdout().splitlines()[0]


def test_both_http_servers_run_beside_each_other() -> None:
    with site("--metrics", "127.0.0.1:0") as page:
        assert page.call("Cloud/GetCloud").status == 200
        assert page.server.stop() == 0


def test_an_address_that_others_can_reach_needs_a_token(serve: Serve) -> None:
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
def test_mistakes_are_told_in_one_line(flags: list[str], reason: str, serve: Serve) -> None:
    server = serve(*flags, ready=False)

    assert server.exit_code() == 1
    assert server.log().startswith("Error: ")
    assert reason in server.log()
    assert server.log().count("\n") == 1
    assert "Sesame" not in server.log()
    assert not server.path.exists()


def test_nothing_but_calls_and_our_own_words_is_logged() -> None:
    with site() as page:
        page.ask("GET", "/")
        page.ask("GET", "/none")
        page.call("Cloud/GetInstance", {"id": "none"})
        page.server.stop()

        lines = [line.split(" ", 1)[1] for line in page.server.log().splitlines()]
    assert [line for line in lines if not line.startswith("INFO SIGTERM")] == ["INFO stopped"]

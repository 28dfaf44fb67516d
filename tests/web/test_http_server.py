"""Connections of an HTTP server: how many there are, and who is silent too long."""

from __future__ import annotations

import http.client
import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress

import pytest
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from mockdriver.runtime import WallRuntime
from mockdriver.web import http_server
from mockdriver.web.addresses import Bound, listen
from mockdriver.web.http_server import HttpServer
from tests.waiting import TIMEOUT_SECONDS, wait_until


@pytest.fixture
def bound() -> Iterator[Bound]:
    """Serve a word to whoever asks."""
    bound = listen("--x", "127.0.0.1:0")
    app = Starlette(routes=[Route("/", lambda request: PlainTextResponse("here"))])
    with HttpServer(bound, app, WallRuntime()):
        yield bound


def connect(bound: Bound) -> socket.socket:
    return socket.create_connection((bound.host, bound.port), timeout=TIMEOUT_SECONDS)


def answers(bound: Bound) -> bool:
    """Tell whether a new connection is answered."""
    with closing(
        http.client.HTTPConnection(bound.host, bound.port, timeout=TIMEOUT_SECONDS)
    ) as one:
        try:
            one.request("GET", "/")
            return one.getresponse().read() == b"here"
        except OSError:
            return False


def test_so_many_can_be_connected_and_no_more(
    bound: Bound, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_server, "MAX_CONNECTIONS", 5)
    with ExitStack() as idle:
        for _ in range(5):
            idle.enter_context(connect(bound))
        assert not answers(bound)
    wait_until(lambda: answers(bound), "there is room again")


@pytest.mark.parametrize("begun", [b"", b"GET / HT", b"POST / HTTP/1.1\r\nHost: x\r\nContent-Le"])
def test_who_says_nothing_for_long_is_left(
    begun: bytes, bound: Bound, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_server, "TIMEOUT_SECONDS", 0.05)
    with connect(bound) as silent:
        silent.sendall(begun)
        with suppress(ConnectionResetError):
            assert silent.recv(1) == b""

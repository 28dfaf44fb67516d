"""The HTTP server's connection limit and read timeout."""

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
from mockdriver.web.addresses import BoundSocket, listen
from mockdriver.web.http_server import HttpServer
from tests.waiting import TIMEOUT_SECONDS, wait_until


@pytest.fixture
def bound() -> Iterator[BoundSocket]:
    """Run an HTTP server with one route, and yield its socket."""
    bound = listen("--x", "127.0.0.1:0")
    app = Starlette(routes=[Route("/", lambda request: PlainTextResponse("here"))])
    with HttpServer(bound, app, WallRuntime()):
        yield bound


def connect(bound: BoundSocket) -> socket.socket:
    return socket.create_connection((bound.host, bound.port), timeout=TIMEOUT_SECONDS)


def responds(bound: BoundSocket) -> bool:
    """Return whether a request on a new connection succeeds."""
    with closing(
        http.client.HTTPConnection(bound.host, bound.port, timeout=TIMEOUT_SECONDS)
    ) as connection:
        try:
            connection.request("GET", "/")
            return connection.getresponse().read() == b"here"
        except OSError:
            return False


def test_connections_beyond_the_limit_are_closed(
    bound: BoundSocket, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_server, "MAX_CONNECTIONS", 5)
    with ExitStack() as idle:
        for _ in range(5):
            idle.enter_context(connect(bound))
        assert not responds(bound)
    wait_until(lambda: responds(bound), "a connection to be accepted")


@pytest.mark.parametrize(
    "partial_request", [b"", b"GET / HT", b"POST / HTTP/1.1\r\nHost: x\r\nContent-Le"]
)
def test_stalled_client_is_disconnected_after_the_timeout(
    partial_request: bytes, bound: BoundSocket, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_server, "TIMEOUT_SECONDS", 0.05)
    with connect(bound) as client:
        client.sendall(partial_request)
        with suppress(ConnectionResetError):
            assert client.recv(1) == b""

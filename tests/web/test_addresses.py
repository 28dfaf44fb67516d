"""Parsing and binding the addresses of HTTP servers."""

from __future__ import annotations

import socket
from contextlib import closing

import pytest

from mockdriver.web.addresses import HttpError, is_loopback, listen


@pytest.mark.parametrize(
    "text",
    [
        *("", "8080", "127.0.0.1", "http://127.0.0.1:8080", "127.0.0.1:8080/path", "::1:8080"),
        *(":8080", "[]:8080", "[localhost]:8080", "a@127.0.0.1:1", "127.0.0.1:", "127.0.0.1:http"),
        *("127.0.0.1:-1", "127.0.0.1:65536", "127.0.0.1:٣", "127.0.0.1:" + "9" * 5000, "a b\n:1"),
    ],
)
def test_malformed_address_error_gives_the_expected_format(text: str) -> None:
    with pytest.raises(HttpError) as caught:
        listen("--metrics", text)

    assert str(caught.value).startswith("--metrics ")
    assert "expected HOST:PORT" in str(caught.value)
    assert len(str(caught.value)) < 400
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("host", "loopback"),
    [
        *((host, True) for host in ("127.0.0.1", "127.8.9.10", "::1", "localhost", "LocalHost.")),
        *((host, False) for host in ("0.0.0.0", "::", "10.0.0.1", "localhost.example.com", "")),
    ],
)
def test_is_loopback_accepts_only_loopback_hosts(host: str, loopback: bool) -> None:
    assert is_loopback(host) == loopback


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", "[::1]", "0.0.0.0"])
def test_port_zero_binds_a_free_port_exclusively(host: str) -> None:
    bound = listen("--x", f"{host}:0")

    with closing(bound.socket):
        assert bound.is_loopback == (host != "0.0.0.0")
        assert bound.url("/metrics") == f"http://{host}:{bound.port}/metrics"
        socket.create_connection((bound.host, bound.port), timeout=60).close()
        with pytest.raises(HttpError, match=f":{bound.port}': the port is in use"):
            listen("--x", f"{host}:{bound.port}")


@pytest.mark.parametrize(
    ("host", "reason"),
    [
        ("no-such-host.invalid", "cannot resolve the host name"),
        ("x" * 300, "cannot resolve the host name"),
        ("192.0.2.1", "this machine has no such address"),
    ],
)
def test_unresolvable_or_non_local_host_is_rejected(host: str, reason: str) -> None:
    with pytest.raises(HttpError, match=reason):
        listen("--x", f"{host}:0")


def test_unspecified_ipv6_address_serves_both_families() -> None:
    bound = listen("--x", "[::]:0")

    with closing(bound.socket):
        assert not bound.is_loopback
        for host in ("127.0.0.1", "::1"):
            socket.create_connection((host, bound.port), timeout=60).close()


def test_unspecified_ipv6_address_falls_back_to_ipv4(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket, "has_dualstack_ipv6", lambda: False)

    with closing(listen("--x", "[::]:0").socket) as listener:
        assert listener.getsockname()[0] == "0.0.0.0"

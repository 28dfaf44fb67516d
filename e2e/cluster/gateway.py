"""The way between the API server, on the loopback address, and nodes with networks of their own.

No interface, route or firewall rule of this machine is needed: a socket stays in the network in
which it was made, whoever uses it.
"""

from __future__ import annotations

import itertools
import json
import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Thread
from typing import Self

from e2e.cluster.held_port import LOOPBACK
from e2e.cluster.linux import has_own_network, network_of
from e2e.cluster.waiting import wait_until

_API_PORT = 443
_CHUNK_BYTES = 1 << 16

_Connect = Callable[[socket.socket], socket.socket]
"""Returns the other end of a connection that was made to us."""


class Gateway:
    """Carries connections to and from nodes in a block; `port` is the API server's."""

    def __init__(self, folder: Path, port: int) -> None:
        self._port = port
        self._nodes: dict[str, int] = {}
        self._numbers = itertools.count(1)
        self._listening: list[socket.socket] = []
        self._socket = folder / "egress.sock"
        self.egress_selector = folder / "egress-selector.json"
        self.egress_selector.write_text(json.dumps(_egress_selector(self._socket)))

    def __enter__(self) -> Self:
        """Listen for the API server, which asks for nodes by HTTP CONNECT."""
        listening = socket.socket(socket.AF_UNIX)
        listening.bind(str(self._socket))
        listening.listen()
        self._serve(listening, self._connect_to_node)
        return self

    def new_address(self) -> str:
        """Return an address for a node that no other node has; its pods have those after it."""
        return f"10.244.{next(self._numbers)}.1"

    def add_node(self, address: str, process: int) -> None:
        """Connect the node with this address, as soon as the process has a network of its own."""
        wait_until(lambda: has_own_network(process), "the node's machine has a network")
        self._nodes[address] = process
        with network_of(process):
            listening = socket.create_server(("", _API_PORT))
        self._serve(listening, lambda _: socket.create_connection((LOOPBACK, self._port)))

    def add_service(self, router: int, address: str, port: int, pod: Callable[[], str]) -> None:
        """Forward a Service address to `pod()`, in the network namespace of process `router`."""

        def connect(_: socket.socket) -> socket.socket:
            target = pod()
            with network_of(router):
                return socket.create_connection((target, port))

        with network_of(router):
            listening = socket.create_server((address, port))
        self._serve(listening, connect)

    def __exit__(self, *_: object) -> None:
        """Take no more connections; those that are there end with the programs that have them."""
        for listening in self._listening:
            listening.shutdown(socket.SHUT_RDWR)
            listening.close()

    def _connect_to_node(self, asking: socket.socket) -> socket.socket:
        with asking.makefile("rb") as request:
            _, target, _ = request.readline().decode("ascii").split()
            while request.readline().strip():
                pass
        address, _, port = target.rpartition(":")
        with network_of(self._nodes[address]):
            connected = socket.create_connection((address, int(port)))
        asking.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        return connected

    def _serve(self, listening: socket.socket, connect: _Connect) -> None:
        self._listening.append(listening)
        _in_background(_accept, listening, connect)


def _egress_selector(path: Path) -> dict[str, object]:
    connection = {"proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": str(path)}}}
    return {
        "apiVersion": "apiserver.k8s.io/v1beta1",
        "kind": "EgressSelectorConfiguration",
        "egressSelections": [{"name": "cluster", "connection": connection}],
    }


def _accept(listening: socket.socket, connect: _Connect) -> None:
    with suppress(OSError):  # it is closed
        while True:
            _in_background(_carry, listening.accept()[0], connect)


def _carry(one: socket.socket, connect: _Connect) -> None:
    with one, suppress(OSError, KeyError, ValueError), connect(one) as other:
        back = _in_background(_pump, other, one)
        _pump(one, other)
        back.join()


def _pump(source: socket.socket, target: socket.socket) -> None:
    if target.family == socket.AF_INET:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with suppress(OSError):
        while data := source.recv(_CHUNK_BYTES):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _in_background(work: Callable[..., None], *arguments: object) -> Thread:
    thread = Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread

"""Proxy connections between the API server, on loopback, and the nodes' network namespaces.

The host needs no interface, route or firewall rule, because a socket stays in the network namespace
where it was created, even after the thread has left that namespace.
"""

from __future__ import annotations

import itertools
import json
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Self

from cluster.forwarding import Connect, forward
from cluster.linux import has_own_network, network_of
from cluster.reserved_port import LOOPBACK
from cluster.waiting import wait_until

_API_PORT = 443


class Gateway:
    """A context manager that proxies traffic to and from nodes.

    `port` is the API server's port on the host's loopback interface.
    """

    def __init__(self, directory: Path, port: int) -> None:
        self._port = port
        self._nodes: dict[str, int] = {}
        self._numbers = itertools.count(1)
        self._listeners: list[socket.socket] = []
        self._socket = directory / "egress.sock"
        self.egress_selector = directory / "egress-selector.json"
        self.egress_selector.write_text(json.dumps(_egress_selector(self._socket)))

    def __enter__(self) -> Self:
        """Listen for the HTTP CONNECT requests that the API server uses to reach nodes."""
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(self._socket))
        listener.listen()
        self._serve(listener, self._connect_to_node)
        return self

    def new_address(self) -> str:
        """Allocate a node address. The node's pods use the rest of its /24 subnet."""
        return f"10.244.{next(self._numbers)}.1"

    def add_node(self, address: str, process: int, proxy_port: int | None = None) -> None:
        """Proxy traffic between the API server and the node with this IP address.

        `process` is the PID of the node's machine.py process. This method first waits until that
        process has entered its own network namespace. With `proxy_port`, the node's requests go to
        that port on loopback instead of the API server's.
        """
        wait_until(lambda: has_own_network(process), "the node has a network namespace")
        self._nodes[address] = process
        with network_of(process):
            listener = socket.create_server(("", _API_PORT))
        port = proxy_port or self._port
        self._serve(listener, lambda _: socket.create_connection((LOOPBACK, port)))

    def add_service(self, router: int, address: str, port: int, pod: Callable[[], str]) -> None:
        """Forward connections from a Service's address and port to a pod, as kube-proxy would.

        `router` is the PID of the process whose network namespace connects the nodes. `pod` returns
        the pod's current IP address, and is called for each connection.
        """

        def connect(_: socket.socket) -> socket.socket:
            target = pod()
            with network_of(router):
                return socket.create_connection((target, port))

        with network_of(router):
            listener = socket.create_server((address, port))
        self._serve(listener, connect)

    def __exit__(self, *_: object) -> None:
        """Stop accepting connections. Open ones close when their peers exit."""
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def _connect_to_node(self, client: socket.socket) -> socket.socket:
        with client.makefile("rb") as request:
            _, target, _ = request.readline().decode("ascii").split()
            while request.readline().strip():
                pass
        address, _, port = target.rpartition(":")
        with network_of(self._nodes[address]):
            upstream = socket.create_connection((address, int(port)))
        client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        return upstream

    def _serve(self, listener: socket.socket, connect: Connect) -> None:
        self._listeners.append(listener)
        forward(listener, connect)


def _egress_selector(path: Path) -> dict[str, object]:
    connection = {"proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": str(path)}}}
    return {
        "apiVersion": "apiserver.k8s.io/v1beta1",
        "kind": "EgressSelectorConfiguration",
        "egressSelections": [{"name": "cluster", "connection": connection}],
    }

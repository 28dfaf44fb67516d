"""Stand in for cluster DNS and kube-proxy, so that unmodified manifests work on real nodes.

A name of the form SERVICE.NAMESPACE.svc.cluster.local resolves to the Service's cluster IP. From
then on, each port of that address is forwarded over TCP to the same port of a ready pod.
"""

from __future__ import annotations

import re
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from threading import Event, Thread

import httpx

from cluster.api import Api, ApiError
from cluster.linux import network_of
from cluster.objects.kinds import ENDPOINT_SLICE, SERVICE
from cluster.real_nodes import DNS_ADDRESS, RealNodes

_SERVICE_NAME = re.compile(r"([a-z0-9-]+)\.([a-z0-9-]+)\.svc\.cluster\.local")
_POLL_SECONDS = 0.2

# The message format is in RFC 1035, section 4.1.
_PORT = 53
_MAX_MESSAGE_BYTES = 512
_HEADER = struct.Struct("!2s5H")
"""The ID, the flags, and the numbers of questions, answers, authority and additional records."""
_FOUND, _NO_SUCH_NAME = 0x8580, 0x8583
"""The flags of an authoritative response."""
_IPV4_QUESTION = struct.pack("!HH", 1, 1)
"""Type A and class IN."""
_IPV4_ANSWER = b"\xc0\x0c" + _IPV4_QUESTION + struct.pack("!IH", 0, 4)
"""A pointer to the question's name, the type and class, a TTL of 0, and the address's length."""


def ready_pod(api: Api, namespace: str, service: str) -> str:
    """Return the address of a ready pod of a Service, or raise ConnectionRefusedError."""
    for endpoint_slice in api.all(ENDPOINT_SLICE, namespace):
        if endpoint_slice["metadata"]["labels"].get("kubernetes.io/service-name") == service:
            for endpoint in endpoint_slice.get("endpoints") or []:
                if endpoint["conditions"].get("ready"):
                    return str(endpoint["addresses"][0])
    raise ConnectionRefusedError(f"the Service {service} has no endpoints")


@contextmanager
def cluster_dns(api: Api, nodes: RealNodes) -> Iterator[None]:
    """Answer the DNS queries of the nodes' pods during the block."""
    with network_of(nodes.router.pid):
        server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    with server:
        server.bind((DNS_ADDRESS, _PORT))
        server.settimeout(_POLL_SECONDS)
        stopped = Event()
        thread = Thread(target=_serve, args=(server, _Services(api, nodes), stopped), daemon=True)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()


class _Services:
    """Looks up Services, and starts forwarding their ports."""

    def __init__(self, api: Api, nodes: RealNodes) -> None:
        self._api = api
        self._nodes = nodes
        self._owners: dict[tuple[str, int], tuple[str, str]] = {}
        """The namespace and name of the Service at each address and port. Addresses are reused."""

    def resolve(self, host: str) -> str | None:
        """Return the cluster IP for a DNS name, or None if it has none."""
        found = _SERVICE_NAME.fullmatch(host)
        if found is None:
            return None
        name, namespace = found.groups()
        spec = (self._api.find(SERVICE, name, namespace) or {}).get("spec", {})
        address: str = spec.get("clusterIP", "None")
        if address == "None":
            return None
        for port in (entry["port"] for entry in spec["ports"]):
            is_forwarded = (address, port) in self._owners
            self._owners[address, port] = (namespace, name)
            if not is_forwarded:
                self._nodes.serve_service(address, port, partial(self._pod, address, port))
        return address

    def _pod(self, address: str, port: int) -> str:
        return ready_pod(self._api, *self._owners[address, port])


def _serve(server: socket.socket, services: _Services, stopped: Event) -> None:
    while not stopped.is_set():
        # Drop a malformed query, or one that the API server cannot answer. Clients retry.
        with suppress(OSError, IndexError, ApiError, httpx.TransportError):
            query, client = server.recvfrom(_MAX_MESSAGE_BYTES)
            server.sendto(_response(query, services), client)


def _response(query: bytes, services: _Services) -> bytes:
    labels, position = [], _HEADER.size
    while length := query[position]:
        labels.append(query[position + 1 : position + 1 + length].decode("latin-1"))
        position += 1 + length
    question = query[_HEADER.size : position + 1 + len(_IPV4_QUESTION)]
    address = services.resolve(".".join(labels).lower())
    answers = []
    if address is not None and question.endswith(_IPV4_QUESTION):
        answers.append(_IPV4_ANSWER + socket.inet_aton(address))
    flags = _NO_SUCH_NAME if address is None else _FOUND
    return b"".join([_HEADER.pack(query[:2], flags, 1, len(answers), 0, 0), question, *answers])

"""The HTTP server for metrics and probes."""

from __future__ import annotations

import logging
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from socketserver import ThreadingMixIn
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer

from prometheus_client import CollectorRegistry, make_wsgi_app

from mockdriver.endpoint import TcpAddress
from mockdriver.sidecar.errors import ConfigurationError

log = logging.getLogger(__name__)


class _Handler(WSGIRequestHandler):
    def log_message(self, *_: object) -> None:
        """Do not log requests, because health probes would fill the log."""


class _Server(ThreadingMixIn, WSGIServer):
    daemon_threads = True

    def __init__(self, host: str, port: int) -> None:
        if not host:
            host = "::" if socket.has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104
        self.address_family, *_, address = socket.getaddrinfo(host, port, type=self.socket_type)[0]
        super().__init__((str(address[0]), port), _Handler)

    def server_bind(self) -> None:
        # Accept IPv4 explicitly, because the default depends on net.ipv6.bindv6only.
        if self.address_family == socket.AF_INET6:
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        super().server_bind()


@contextmanager
def serve_metrics(address: TcpAddress, registry: CollectorRegistry) -> Iterator[int]:
    """Serve metrics during the block, and yield the port that was bound.

    An empty host listens on all IPv4 addresses and, if available, all IPv6 addresses.
    """
    try:
        server = _Server(*address)
    except (OSError, UnicodeError) as error:
        reason = error.strerror if isinstance(error, OSError) else "invalid host name"
        raise ConfigurationError(f"--http-endpoint {address}: {reason}") from error
    with server:
        server.set_app(make_wsgi_app(registry))
        threading.Thread(target=server.serve_forever, args=(0.2,), daemon=True).start()
        log.info("Serving metrics on port %d", server.server_port)
        try:
            yield server.server_port
        finally:
            server.shutdown()

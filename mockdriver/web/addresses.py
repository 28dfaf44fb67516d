"""Parses and binds the HOST:PORT addresses of the HTTP servers."""

from __future__ import annotations

import errno
import os
import socket
from typing import NamedTuple

from mockdriver.endpoint import EndpointError, is_loopback, parse_host_port
from mockdriver.message_text import single_quoted

_REASONS = {
    errno.EADDRINUSE: "the port is in use by another process; stop it or choose another port",
    errno.EACCES: "only root can use ports below 1024; choose another port",
    errno.EADDRNOTAVAIL: "this machine has no such address",
}


class HttpError(ValueError):
    """An HTTP server cannot start with the given options."""


class BoundSocket(NamedTuple):
    """A listening socket. `host` is as the user wrote it, and `port` is the port actually bound."""

    socket: socket.socket
    host: str
    port: int
    is_loopback: bool

    def url(self, path: str = "/") -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"http://{host}:{self.port}{path}"


def listen(option: str, text: str) -> BoundSocket:
    """Listen on the HOST:PORT value of a command-line option. Raises HttpError.

    Port 0 selects a free port. An IPv6 address must be in brackets, as in a URL. As in gRPC and
    Go, `[::]` means all IPv4 and IPv6 addresses, and also works on a machine without IPv6.
    """
    try:
        host, port = parse_host_port(text)
    except EndpointError as error:
        raise HttpError(f"{option} {error}") from None
    try:
        family, *_, address = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0]
        everywhere = address[0] == "::"
        if everywhere and not socket.has_dualstack_ipv6():
            family, address, everywhere = socket.AF_INET, ("", port), False
        # This sets SO_REUSEADDR but not SO_REUSEPORT: a restarted server can rebind immediately,
        # but two servers cannot share a port.
        listener = socket.create_server(address[:2], family=family, dualstack_ipv6=everywhere)
    except (socket.gaierror, UnicodeError):
        raise HttpError(f"{option} {single_quoted(text)}: cannot resolve the host name") from None
    except OSError as error:
        number = error.errno or errno.EIO
        reason = _REASONS.get(number, f"cannot listen on this address: {os.strerror(number)}")
        raise HttpError(f"{option} {single_quoted(text)}: {reason}") from None
    return BoundSocket(listener, host, listener.getsockname()[1], is_loopback(str(address[0])))

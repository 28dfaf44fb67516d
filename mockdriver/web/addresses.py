"""Addresses of HTTP servers, as options give them: which, is it free, is it this machine only."""

from __future__ import annotations

import errno
import os
import socket
from typing import NamedTuple

from mockdriver.cloud.errors import quoted
from mockdriver.endpoint import EndpointError, is_loopback, parse_host_port

_REASONS = {
    errno.EADDRINUSE: "the port is in use by another process; stop it or choose another port",
    errno.EACCES: "only root can use ports below 1024; choose another port",
    errno.EADDRNOTAVAIL: "this machine has no such address",
}


class HttpError(ValueError):
    """What an option of an HTTP server asks for and cannot have, with the reason."""


class Bound(NamedTuple):
    """A socket that listens. `host` is as the option gave it, `port` the one it got."""

    socket: socket.socket
    host: str
    port: int
    is_loopback: bool

    def url(self, path: str = "/") -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"http://{host}:{self.port}{path}"


def listen(option: str, text: str) -> Bound:
    """Listen at the address that an option gives as HOST:PORT; raises HttpError.

    Port 0 means any that is free. An IPv6 address stands in brackets, as in URLs.
    """
    try:
        host, port = parse_host_port(text)
    except EndpointError as error:
        raise HttpError(f"{option} {error}") from None
    try:
        family, *_, where = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0]
        # Two never share a port, but a server can start again where one has just ended.
        listener = socket.create_server(where[:2], family=family)
    except (socket.gaierror, UnicodeError):
        raise HttpError(f"{option} {quoted(text)}: cannot resolve the host name") from None
    except OSError as error:
        number = error.errno or errno.EIO
        reason = _REASONS.get(number, f"cannot listen on this address: {os.strerror(number)}")
        raise HttpError(f"{option} {quoted(text)}: {reason}") from None
    return Bound(listener, host, listener.getsockname()[1], is_loopback(str(where[0])))

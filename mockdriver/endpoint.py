"""Parses and formats endpoints: Unix sockets and TCP addresses."""

from __future__ import annotations

import ipaddress
import os
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote, urlsplit

DEFAULT_ENDPOINT = "unix:///tmp/mockdriver.sock"

MAX_PATH_BYTES = 107 if sys.platform == "linux" else 103
"""The size of sockaddr_un.sun_path, minus the terminating null byte."""


class EndpointError(ValueError):
    """An endpoint is invalid or cannot be bound. The message gives the reason and the fix."""


class TcpAddress(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


Address = Path | TcpAddress


def parse_host_port(text: str, prefix: str = "") -> TcpAddress:
    """Parse HOST:PORT, with an IPv6 address in brackets. Raises EndpointError."""
    netloc = text.removeprefix(prefix)
    try:
        parts = urlsplit(f"//{netloc}")
        host, port = parts.hostname, parts.port
    except ValueError:
        host = port = None
    if host is None or port is None or parts.netloc != netloc or "@" in text:
        raise EndpointError(
            f"{text[:100]!r}: expected HOST:PORT with a port up to 65535, such as 127.0.0.1:8080 "
            "or [::1]:8080"
        )
    return TcpAddress(host, port)


def is_loopback(host: str) -> bool:
    """Return whether `host` is a loopback address or the name localhost."""
    if host.rstrip(".").lower() == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def parse_address(endpoint: str | Path) -> Address:
    """Parse a Unix socket endpoint, or tcp://HOST:PORT on loopback. Raises EndpointError."""
    if isinstance(endpoint, Path) or "://" not in endpoint or endpoint.startswith(("unix:", "/")):
        return parse_endpoint(endpoint)
    if not endpoint.startswith("tcp://"):
        raise EndpointError(
            f"endpoint {endpoint!r}: expected a Unix socket, such as unix:///run/csi.sock, "
            "or tcp://HOST:PORT"
        )
    try:
        address = parse_host_port(endpoint, prefix="tcp://")
    except EndpointError as error:
        raise EndpointError(f"endpoint {error}") from None
    if not is_loopback(address.host):
        raise EndpointError(
            f"endpoint {endpoint!r}: TCP endpoints have no authentication and must use a loopback "
            f"address, such as tcp://127.0.0.1:{address.port}"
        )
    if address.port == 0:
        raise EndpointError(f"endpoint {endpoint!r}: the port must be between 1 and 65535")
    return address


def endpoint_url(address: Address) -> str:
    return f"tcp://{address}" if isinstance(address, TcpAddress) else f"unix://{address}"


def parse_endpoint(endpoint: str | Path) -> Path:
    """Return the absolute path of a Unix socket endpoint. Raises EndpointError.

    Accepts `unix:///path`, `unix:/path` and a path without a scheme.
    """
    path = text = str(endpoint)
    scheme, colon, rest = text.partition(":")
    if isinstance(endpoint, str) and colon and "/" not in scheme:
        path = rest.removeprefix("//")
        if scheme != "unix":
            raise EndpointError(
                f"endpoint {text!r}: expected a Unix socket, such as unix:///run/csi.sock"
            )
        if not path.startswith("/"):
            raise EndpointError(
                f"endpoint {text!r}: the path after unix: must be absolute, such as "
                "unix:///run/csi.sock"
            )
    if not path:
        raise EndpointError("the endpoint is empty; expected a path, such as unix:///run/csi.sock")
    if "\0" in path:
        raise EndpointError(f"endpoint {text!r}: the path must not contain a null byte")
    absolute = Path(os.path.abspath(path))  # noqa: PTH100 - Path.absolute() keeps `..`
    check_socket_path_length(absolute)
    return absolute


def check_socket_path_length(path: Path) -> None:
    """Raise EndpointError if the path is too long for a Unix socket."""
    size = len(os.fsencode(path))
    if size > MAX_PATH_BYTES:
        raise EndpointError(
            f"endpoint {str(path)!r}: the path has {size} bytes, but the limit for a Unix "
            f"socket is {MAX_PATH_BYTES}; choose a shorter path"
        )


def grpc_target(path: Address) -> str:
    """Return the address in gRPC's syntax, which percent-encodes paths."""
    if isinstance(path, TcpAddress):
        return str(path)
    return f"unix:{quote(os.fsencode(path))}"


def socket_temp_root(max_bytes: int) -> str:
    """Return the parent for a temporary socket directory.

    This is the system's temporary directory if its path fits in `max_bytes`, and /tmp otherwise.
    """
    default = tempfile.gettempdir()
    if len(os.fsencode(default)) <= max_bytes:
        return default
    return "/tmp"  # noqa: S108 - callers create a uniquely named subdirectory

"""Endpoints: the Unix sockets that a mock is reached at, as people write them and as gRPC does."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path
from urllib.parse import quote

DEFAULT_ENDPOINT = "unix:///tmp/mockdriver.sock"

MAX_PATH_BYTES = 107
"""What fits into sockaddr_un on Linux, less the closing zero byte."""


class EndpointMistake(ValueError):
    """An endpoint that cannot be, or cannot be listened on, with the reason and what to do."""


def parse_endpoint(endpoint: str | Path) -> Path:
    """Return the absolute path of a Unix socket endpoint; raises EndpointMistake.

    Takes `unix:///path`, `unix:/path` and a plain path.
    """
    path = text = str(endpoint)
    scheme, colon, rest = text.partition(":")
    if isinstance(endpoint, str) and colon and "/" not in scheme:
        path = rest.removeprefix("//")
        if scheme != "unix":
            raise EndpointMistake(
                f"endpoint {text!r}: only Unix sockets, as in unix:///run/csi.sock"
            )
        if not path.startswith("/"):
            raise EndpointMistake(
                f"endpoint {text!r}: the path after unix: must be absolute, as in "
                "unix:///run/csi.sock"
            )
    if not path:
        raise EndpointMistake("endpoint: is empty, want a path as in unix:///run/csi.sock")
    if "\0" in path:
        raise EndpointMistake(f"endpoint {text!r}: a path has no zero byte")
    absolute = Path(os.path.abspath(path))  # noqa: PTH100 - Path.absolute() keeps `..`
    require_short(absolute)
    return absolute


def require_short(path: Path) -> None:
    """Raise EndpointMistake if a socket's path cannot be that long."""
    size = len(os.fsencode(path))
    if size > MAX_PATH_BYTES:
        raise EndpointMistake(
            f"endpoint {str(path)!r}: has {size} bytes, a Unix socket's path has at most "
            f"{MAX_PATH_BYTES}; choose a shorter folder"
        )


def grpc_target(path: Path) -> str:
    """Return the path as gRPC's name for it, in which it must be encoded like a URL's."""
    return f"unix:{quote(os.fsencode(path))}"


def temporary_place(most_bytes: int) -> str:
    """Return where to make a temporary folder for sockets: the usual place, if its name is short.

    Of the bytes that a socket's path has the place may take `most_bytes`; else it is /tmp.
    """
    usual = tempfile.gettempdir()
    if len(os.fsencode(usual)) <= most_bytes:
        return usual
    return "/tmp"  # noqa: S108 - the folder in it has a name of its own

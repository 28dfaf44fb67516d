"""Reserve a loopback TCP port, so that no other process takes it before its server starts."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import contextmanager

LOOPBACK = "127.0.0.1"


@contextmanager
def reserved_port() -> Iterator[int]:
    """Reserve a free port during the block, for one server that sets SO_REUSEPORT.

    The reserving socket never listens, so the server receives all connections.
    """
    with socket.socket() as reservation:
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        reservation.bind((LOOPBACK, 0))
        yield reservation.getsockname()[1]

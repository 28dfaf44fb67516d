"""Forward the connections of a listening socket, with a thread for each direction."""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from threading import Thread

_CHUNK_BYTES = 1 << 16

Connect = Callable[[socket.socket], socket.socket]
"""Takes an accepted connection and returns the upstream connection to proxy it to."""


def forward(listener: socket.socket, connect: Connect) -> Thread:
    """Forward connections in the background, until the listener is closed."""
    return _in_background(_accept, listener, connect)


def _accept(listener: socket.socket, connect: Connect) -> None:
    with suppress(OSError):  # the listener was closed
        while True:
            _in_background(_proxy, listener.accept()[0], connect)


def _proxy(client: socket.socket, connect: Connect) -> None:
    with client, suppress(OSError, KeyError, ValueError), connect(client) as upstream:
        responses = _in_background(_pump, upstream, client)
        _pump(client, upstream)
        responses.join()


def _pump(source: socket.socket, target: socket.socket) -> None:
    if target.family == socket.AF_INET:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with suppress(OSError):
        while data := source.recv(_CHUNK_BYTES):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _in_background(function: Callable[..., None], *arguments: object) -> Thread:
    thread = Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread

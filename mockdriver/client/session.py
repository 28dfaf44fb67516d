"""The client's side of a session on a shared server. `control/sessions.py` has the server's."""

from __future__ import annotations

import time  # noqa: TID251 - a client waits in real time
from collections.abc import Callable
from copy import copy
from pathlib import Path
from typing import Any, TypeVar

import grpc

from mockdriver.client.control_rpcs import State
from mockdriver.client.errors import ControlError
from mockdriver.client.rpc import Connection
from mockdriver.control.effects import EFFECTS, Kind
from mockdriver.control.v1 import SESSION_KEY, state_pb2

CONNECT_SECONDS = 5.0
"""How long a new session waits for the server, which allows for a port-forward to start."""

_Response = TypeVar("_Response")

_CLOSE_SECONDS = 60.0
_PAUSE_SECONDS = 0.1


class Session:
    """An open session. It has its own channel, because a test may close its client's."""

    def __init__(self, endpoint: str | Path, reconnect_seconds: float) -> None:
        """Open a session. Raises ControlError if the server is unreachable or too old."""
        self._connection = Connection(endpoint, CONNECT_SECONDS, ControlError)
        self._state = State(self._connection)
        self._reconnect_seconds = reconnect_seconds
        self._is_lost = False
        self.endpoint = self._connection.endpoint
        self.is_closed = False
        try:
            self._token = self._open()
        except BaseException:
            self._connection.channel.close()
            raise

    def _open(self) -> str:
        server = _retry(self._state.GetServer, CONNECT_SECONDS)
        self.run_id = server.run_id
        try:
            return self._state.OpenSession().token
        except ControlError as error:
            if error.code is grpc.StatusCode.UNIMPLEMENTED:
                error.message = (
                    f"the server at {self.endpoint} is mockdriver {server.version}, which is too "
                    "old for connect; deploy an image from the same commit as this client"
                )
            raise

    def join(self, connection: Connection) -> None:
        """Make a connection's requests belong to the session, and wait for a restarting server."""
        probe = State(copy(connection)).GetServer

        def send(rpc: str, attempt: Callable[[], Any]) -> Any:
            if self.is_closed and EFFECTS[rpc].kind is not Kind.READS:
                raise ValueError(f"{rpc} is refused, because the test that connected has ended")
            if EFFECTS[rpc].is_repeatable:
                return self._retry(attempt)
            self._retry(probe)  # Another request is sent only once, when the server is back.
            return attempt()

        connection.metadata, connection.send = ((SESSION_KEY, self._token),), send

    def close(self) -> state_pb2.Cleanup:
        """Remove what the session has added. Raises ControlError."""
        self.is_closed = True
        close = self._state.CloseSession.within(_CLOSE_SECONDS)
        with self._connection.channel:
            return self._retry(lambda: close(token=self._token))

    def _retry(self, attempt: Callable[[], _Response]) -> _Response:
        """Wait for the server, unless that has already failed, so that a test waits only once."""
        try:
            response = _retry(attempt, 0 if self._is_lost else self._reconnect_seconds)
        except ControlError as error:
            self._is_lost = _is_disconnected(error)
            raise
        self._is_lost = False
        return response


def _retry(attempt: Callable[[], _Response], seconds: float) -> _Response:
    """Repeat a request while the server is unreachable, for `seconds` after the first failure."""
    deadline = None
    while True:
        try:
            return attempt()
        except ControlError as error:
            deadline = deadline or time.monotonic() + seconds
            if not _is_disconnected(error) or time.monotonic() >= deadline:
                raise
        time.sleep(_PAUSE_SECONDS)


def _is_disconnected(error: ControlError) -> bool:
    return error.code is grpc.StatusCode.UNAVAILABLE and not error.error

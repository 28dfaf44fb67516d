"""RPC callables that take request fields as typed keyword arguments.

    control.cloud.Attach(instance="i-1", disk="vol-1").state

The classes of services, in `control_rpcs.py` and `csi_rpcs.py`, are written by hatch_build.py.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Generic, ParamSpec, Self, TypeVar, overload

import grpc

from mockdriver.client.errors import CallFailed
from mockdriver.durations import parse_duration
from mockdriver.endpoint import (
    Address,
    endpoint_url,
    grpc_target,
    parse_address,
)

TRANSITION_SECONDS = 60.0
"""The default deadline of a call that waits for a transition."""

# Loading or exporting a large scenario takes longer than the default deadline.
_EXPORT_SECONDS = 300.0
_LOADED_BYTES_PER_SECOND = 50_000

_TIMEOUT_SECONDS = 10.0
"""How long the control API waits where a request does not say it."""

_P = ParamSpec("_P")
_Request = TypeVar("_Request")
_Response = TypeVar("_Response")
_Answer = TypeVar("_Answer")


def open_channel(path: Address) -> grpc.Channel:
    """Return a connection of its own to a socket.

    gRPC shares connections between channels to one address, and would meet a server that came back
    with the pause of the one that went away.
    """
    return grpc.insecure_channel(
        grpc_target(path),
        options=[
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.max_receive_message_length", -1),
            ("grpc.initial_reconnect_backoff_ms", 100),
            # Not only a pause, but how long an attempt to connect may take: a busy server is slow.
            ("grpc.min_reconnect_backoff_ms", 10_000),
            ("grpc.max_reconnect_backoff_ms", 500),
            # Whoever has a proxy set does not mean a socket of this machine.
            ("grpc.enable_http_proxy", 0),
        ],
    )


class Connection:
    """A channel to a socket, with a deadline for each call and a type for its errors."""

    def __init__(
        self, endpoint: str | Path, deadline_seconds: float, error: type[CallFailed]
    ) -> None:
        path = parse_address(endpoint)
        self.endpoint = endpoint_url(path)
        self.deadline_seconds = deadline_seconds
        self.error = error
        self.channel = open_channel(path)


class Asked(Generic[_P, _Request, _Answer]):
    """A callable that takes either a request message or its fields as keyword arguments."""

    def __init__(self, request_type: Callable[_P, _Request], ask: Callable[[Any], _Answer]) -> None:
        self.request_type: Any = request_type
        self._ask = ask

    @overload
    def __call__(self, request: _Request, /) -> _Answer: ...
    @overload
    def __call__(self, *fields: _P.args, **more: _P.kwargs) -> _Answer: ...
    def __call__(self, *request: Any, **fields: Any) -> _Answer:
        """Raise TypeError for an invalid field, and CallFailed if the call fails."""
        if len(request) == 1 and not fields and isinstance(request[0], self.request_type):
            return self._ask(request[0])
        try:
            message = self.request_type(*request, **fields)
        except (TypeError, ValueError) as error:
            name = self.request_type.DESCRIPTOR.name.removesuffix("Request")
            known = ", ".join(self.request_type.DESCRIPTOR.fields_by_name) or "none"
            raise TypeError(f"{name}: {error}; valid fields: {known}") from None
        return self._ask(message)


class _Method(Asked[_P, _Request, _Answer], Generic[_P, _Request, _Response, _Answer]):
    def __init__(
        self,
        connection: Connection,
        path: str,
        request_type: Callable[_P, _Request],
        response_type: type[_Response],
        deadline_seconds: float | None = None,
    ) -> None:
        super().__init__(request_type, self._call)
        self.path = path
        self.name = path.rpartition("/")[2]
        self._connection = connection
        self._response_type: Any = response_type
        self._deadline_seconds = deadline_seconds

    def _call(self, message: Any) -> _Answer:
        raise NotImplementedError

    def within(self, seconds: float | None) -> Self:
        """Return a copy of this RPC with the given deadline."""
        return type(self)(
            self._connection, self.path, self.request_type, self._response_type, seconds
        )

    def _failed(self, error: grpc.RpcError) -> CallFailed:
        return self._connection.error(self.name, self._connection.endpoint, error)


class Rpc(_Method[_P, _Request, _Response, _Response]):
    """A unary RPC. Calling it sends the request and returns the response."""

    def _call(self, message: Any) -> _Response:
        method, seconds = self._prepared(message)
        try:
            response: _Response = method(message, timeout=seconds)
        except grpc.RpcError as error:
            # gRPC's own frames say nothing, and fill the screen of a failed test.
            raise self._failed(error) from None
        return response

    @property
    def begin(self) -> Asked[_P, _Request, Pending[_Response]]:
        """Starts the call without blocking. Call `result()` on the return value to wait for it."""
        return Asked(self.request_type, self._begin)

    @property
    def all(self) -> Asked[_P, _Request, _Response]:
        """Fetches all pages of a control API list and merges them into one response."""
        return Asked(self.request_type, self._all)

    def _begin(self, message: Any) -> Pending[_Response]:
        method, seconds = self._prepared(message)
        return Pending(self._failed, method.future(message, timeout=seconds))

    def _prepared(self, message: Any) -> tuple[Any, float]:
        """Return what gRPC makes the call by, and how long it may take."""
        seconds = self._deadline_seconds
        if seconds is None:
            seconds = self._connection.deadline_seconds + _waits_seconds(message)
        return self._connection.channel.unary_unary(
            self.path, self.request_type.SerializeToString, self._response_type.FromString
        ), seconds

    def _all(self, message: Any) -> _Response:
        whole: Any = self._call(message)
        while token := getattr(whole, "next_page_token", ""):
            message.page_token = token
            whole.ClearField("next_page_token")
            whole.MergeFrom(self._call(message))
        response: _Response = whole
        return response


class Pending(Generic[_Response]):
    """A call in flight."""

    def __init__(self, failed: Callable[[grpc.RpcError], CallFailed], future: Any) -> None:
        self._failed = failed
        self._future = future

    def result(self) -> _Response:
        """Wait for the response and return it. Raises CallFailed."""
        try:
            response: _Response = self._future.result()
        except grpc.RpcError as error:
            raise self._failed(error) from None
        except grpc.FutureCancelledError:
            # The call itself is its error, with the code CANCELLED.
            raise self._failed(self._future) from None
        return response

    def done(self) -> bool:
        """Return whether the call has finished."""
        return bool(self._future.done())

    def cancel(self) -> None:
        """Cancel the call."""
        self._future.cancel()


class StreamRpc(_Method[_P, _Request, _Response, "Answers[_Response]"]):
    """A server-streaming RPC. It has no deadline unless you set one with `within`."""

    def _call(self, message: Any) -> Answers[_Response]:
        method: Any = self._connection.channel.unary_stream(
            self.path, self.request_type.SerializeToString, self._response_type.FromString
        )
        return Answers(self._failed, method(message, timeout=self._deadline_seconds))


class Answers(Generic[_Response]):
    """A stream of responses. Call `cancel()` or leave the `with` block to close it.

    Iteration raises CallFailed if the server stops or the deadline expires.
    """

    def __init__(self, failed: Callable[[grpc.RpcError], CallFailed], stream: Any) -> None:
        self._failed = failed
        self._stream = stream
        self._cancelled = False
        # The server sends its headers when it has begun to watch: nothing is missed after this.
        try:
            stream.initial_metadata()
        except grpc.RpcError as error:
            raise failed(error) from None

    def __iter__(self) -> Iterator[_Response]:
        return self

    def __next__(self) -> _Response:
        try:
            answer: _Response = next(self._stream)
        except grpc.RpcError as error:
            if self._cancelled:
                raise StopIteration from None
            raise self._failed(error) from None
        return answer

    def cancel(self) -> None:
        """Cancel the stream, which ends any iteration over it."""
        self._cancelled = True
        self._stream.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.cancel()


def _waits_seconds(request: Any) -> float:
    """Return the time that a request may take in addition to the default deadline."""
    if getattr(request, "wait", False):
        return TRANSITION_SECONDS
    if request.DESCRIPTOR.name == "ExportScenarioRequest":
        return _EXPORT_SECONDS
    if scenario := getattr(request, "yaml", ""):
        return len(scenario) // _LOADED_BYTES_PER_SECOND
    timeout = getattr(request, "timeout", None)
    if timeout is None:
        return 0.0
    return parse_duration(timeout) or _TIMEOUT_SECONDS

"""RPC callables that take request fields as typed keyword arguments.

    control.cloud.Attach(instance="i-1", disk="vol-1").state

hatch_build.py generates the service classes in `control_rpcs.py` and `csi_rpcs.py`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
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
from mockdriver.grpc_options import CHANNEL_OPTIONS
from mockdriver.validation.request_fields import request_fields

TRANSITION_SECONDS = 60.0
"""The default deadline of a call that waits for a transition."""

# Loading or exporting a large scenario takes longer than the default deadline.
_EXPORT_SECONDS = 300.0
_LOADED_BYTES_PER_SECOND = 50_000

_TIMEOUT_SECONDS = 10.0
"""How long the control API waits if a request sets no timeout."""

_P = ParamSpec("_P")
_Request = TypeVar("_Request")
_Response = TypeVar("_Response")
_Result = TypeVar("_Result")


def open_channel(path: Address) -> grpc.Channel:
    """Return a channel that does not share its connection with other channels."""
    return grpc.insecure_channel(
        grpc_target(path),
        options=[
            ("grpc.max_receive_message_length", -1),
            *CHANNEL_OPTIONS,
            ("grpc.initial_reconnect_backoff_ms", 100),
            # gRPC also uses the minimum backoff as its connect timeout, so this value must be long
            # enough for a busy server.
            ("grpc.min_reconnect_backoff_ms", 10_000),
            ("grpc.max_reconnect_backoff_ms", 500),
        ],
    )


def reconnect(channel: grpc.Channel, timeout_seconds: float) -> None:
    """Connect a channel to a server that has restarted, so that its next call does not fail."""
    # An idle channel may notice only during the first call that its connection is closed.
    for _ in range(2):
        with suppress(grpc.RpcError, ValueError):  # A closed channel raises ValueError.
            check: Any = channel.unary_unary("/grpc.health.v1.Health/Check")
            check(b"", timeout=timeout_seconds, wait_for_ready=True)


class Connection:
    """A channel with a default deadline and the exception class for failed calls."""

    def __init__(
        self, endpoint: str | Path, deadline_seconds: float, error: type[CallFailed]
    ) -> None:
        path = parse_address(endpoint)
        self.endpoint = endpoint_url(path)
        self.deadline_seconds = deadline_seconds
        self.error = error
        self.channel = open_channel(path)
        self.metadata: tuple[tuple[str, str], ...] = ()
        self.send: Callable[[str, Callable[[], Any]], Any] = lambda rpc, attempt: attempt()
        """Makes a blocking call, given the RPC's name and a function that sends it once."""
        self.on_response: Callable[[str, Any], None] = lambda path, response: None
        """Receives the path and the response of each blocking call."""


class RpcCallable(Generic[_P, _Request, _Result]):
    """A callable that takes either a request message or its fields as keyword arguments."""

    def __init__(self, request_type: Callable[_P, _Request], ask: Callable[[Any], _Result]) -> None:
        self.request_type: Any = request_type
        self._send = ask

    @overload
    def __call__(self, request: _Request, /) -> _Result: ...
    @overload
    def __call__(self, *fields: _P.args, **keywords: _P.kwargs) -> _Result: ...
    def __call__(self, *request: Any, **fields: Any) -> _Result:
        """Send the request. Raises TypeError for an invalid field, or CallFailed."""
        if len(request) == 1 and not fields and isinstance(request[0], self.request_type):
            return self._send(request[0])
        try:
            fields = request_fields(self.request_type.DESCRIPTOR, fields)
            message = self.request_type(*request, **fields)
        except (TypeError, ValueError) as error:
            name = self.request_type.DESCRIPTOR.name.removesuffix("Request")
            known = ", ".join(self.request_type.DESCRIPTOR.fields_by_name) or "none"
            raise TypeError(f"{name}: {error}; valid fields: {known}") from None
        return self._send(message)


class _Method(RpcCallable[_P, _Request, _Result], Generic[_P, _Request, _Response, _Result]):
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

    def _call(self, message: Any) -> _Result:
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
        response: _Response = self._connection.send(self.name, lambda: self._attempt(message))
        self._connection.on_response(self.path, response)
        return response

    def _attempt(self, message: Any) -> _Response:
        method, seconds = self._prepare(message)
        try:
            response: _Response = method(message, seconds, self._connection.metadata)
        except grpc.RpcError as error:
            # Omit gRPC's stack frames, which only clutter the report of a failed test.
            raise self._failed(error) from None
        return response

    @property
    def begin(self) -> RpcCallable[_P, _Request, Pending[_Response]]:
        """Starts the call without blocking. Call `result()` on the return value to wait for it."""
        return RpcCallable(self.request_type, self._begin)

    @property
    def all(self) -> RpcCallable[_P, _Request, _Response]:
        """Fetches all pages of a control API list and merges them into one response."""
        return RpcCallable(self.request_type, self._all)

    def _begin(self, message: Any) -> Pending[_Response]:
        method, seconds = self._prepare(message)
        return Pending(self._failed, method.future(message, seconds, self._connection.metadata))

    def _prepare(self, message: Any) -> tuple[Any, float]:
        """Return the gRPC callable and the timeout in seconds for a request."""
        seconds = self._deadline_seconds
        if seconds is None:
            seconds = self._connection.deadline_seconds + _extra_seconds(message)
        return self._connection.channel.unary_unary(
            self.path, self.request_type.SerializeToString, self._response_type.FromString
        ), seconds

    def _all(self, message: Any) -> _Response:
        merged: Any = self._call(message)
        while token := getattr(merged, "next_page_token", ""):
            message.page_token = token
            merged.ClearField("next_page_token")
            merged.MergeFrom(self._call(message))
        response: _Response = merged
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
            # The future is also an RpcError, with the code CANCELLED.
            raise self._failed(self._future) from None
        return response

    def done(self) -> bool:
        """Return whether the call has finished."""
        return bool(self._future.done())

    def cancel(self) -> None:
        """Cancel the call."""
        self._future.cancel()


class StreamRpc(_Method[_P, _Request, _Response, "ResponseStream[_Response]"]):
    """A server-streaming RPC. It has no deadline unless you set one with `within`."""

    def _call(self, message: Any) -> ResponseStream[_Response]:
        method: Any = self._connection.channel.unary_stream(
            self.path, self.request_type.SerializeToString, self._response_type.FromString
        )
        stream = method(message, self._deadline_seconds, self._connection.metadata)
        return ResponseStream(self._failed, stream)


class ResponseStream(Generic[_Response]):
    """A stream of responses. Call `cancel()` or leave the `with` block to close it.

    Iteration raises CallFailed if the server stops or the deadline expires.
    """

    def __init__(self, failed: Callable[[grpc.RpcError], CallFailed], stream: Any) -> None:
        self._failed = failed
        self._stream = stream
        self._cancelled = False
        # The server sends headers once the watch is active, so no later event is missed.
        try:
            stream.initial_metadata()
        except grpc.RpcError as error:
            raise failed(error) from None

    def __iter__(self) -> Iterator[_Response]:
        return self

    def __next__(self) -> _Response:
        try:
            response: _Response = next(self._stream)
        except grpc.RpcError as error:
            if self._cancelled:
                raise StopIteration from None
            raise self._failed(error) from None
        return response

    def cancel(self) -> None:
        """Cancel the stream, which ends any iteration over it."""
        self._cancelled = True
        self._stream.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.cancel()


def _extra_seconds(request: Any) -> float:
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


# These aliases keep the names from earlier releases importable.
Asked = RpcCallable
Answers = ResponseStream

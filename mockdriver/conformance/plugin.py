"""Calls the driver under test, and turns every kind of bad response into `CallError`."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, TypeVar

import grpc
from google.protobuf.message import DecodeError
from google.rpc import status_pb2

from csi_spec import csi_pb2
from mockdriver.conformance.redaction import Redactor
from mockdriver.endpoint import Address, grpc_target
from mockdriver.grpc_options import CHANNEL_OPTIONS
from mockdriver.runtime import Runtime

_OPTIONS = (
    # Some servers reject a socket path as the authority.
    ("grpc.default_authority", "localhost"),
    # Reconnect quickly, so that the cleanup can continue after a driver restart.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    ("grpc.max_receive_message_length", 64 << 20),
    *CHANNEL_OPTIONS,
)
_SERVICES = {
    method.name: service.full_name
    for service in csi_pb2.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
_POLL_SECONDS = 0.05
_POLLS_PER_CALLBACK = 10

_BACKOFF_SECONDS = (0.0, 0.5, 1.0, 2.0, 4.0)
"""The delay before each attempt."""

ATTEMPTS = len(_BACKOFF_SECONDS)
TIMEOUT, EXHAUSTED = "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED"
TRANSIENT = frozenset({"ABORTED", "UNAVAILABLE", EXHAUSTED, TIMEOUT})
"""The codes of errors that may go away. Drivers report throttling with any of the first three."""

_MAX_TIMEOUTS = 2

_Result = TypeVar("_Result")


class Interrupted(Exception):
    """The user stopped the run."""


class CallError(Exception):
    """A call failed. `code` is a status code name, or INVALID_RESPONSE. The text has no secrets."""

    def __init__(self, rpc: str, code: str, message: str, *, has_details: bool = False) -> None:
        super().__init__(f"{rpc}: {code}: {message}" if message else f"{rpc}: {code}")
        self.code = code
        self.has_message = bool(message.strip())
        self.has_details = has_details


class Plugin:
    """A connection to one endpoint.

    Calls and pauses raise `Interrupted` once `interrupted` returns true. They poll that function,
    because an exception from a signal handler could arrive while gRPC holds a lock.
    """

    def __init__(
        self,
        address: Address,
        timeout_seconds: float,
        show: Redactor,
        runtime: Runtime,
        interrupted: Callable[[], bool],
    ) -> None:
        self._channel = grpc.insecure_channel(grpc_target(address), _OPTIONS)
        self._timeout_seconds = timeout_seconds
        self.show = show
        self.runtime = runtime
        self.interrupted = interrupted

    def close(self) -> None:
        self._channel.close()

    def call(self, rpc: str, meanwhile: Callable[[], None] | None = None, **fields: Any) -> Any:
        """Make one attempt, and return the response. Raises CallError or Interrupted.

        `meanwhile` runs twice a second while the call is in flight.
        """
        return self.finish(rpc, self.start(rpc, **fields), meanwhile)

    def call_with_retries(self, rpc: str, **fields: Any) -> Any:
        return self.retry(lambda: self.call(rpc, **fields))

    def retry(self, call: Callable[[], _Result], codes: Collection[str] = TRANSIENT) -> _Result:
        """Repeat a call with backoff while it fails with one of `codes`, as a CO would."""
        timeouts = 0
        for attempt in range(1, ATTEMPTS):
            try:
                return call()
            except CallError as error:
                timeouts += error.code == TIMEOUT
                if error.code not in codes or timeouts == _MAX_TIMEOUTS:
                    raise
            self.back_off(attempt)
        return call()

    def start(self, rpc: str, **fields: Any) -> Any:
        """Send a request, and return a future for `finish`."""
        if self.interrupted():
            raise Interrupted
        request = getattr(csi_pb2, f"{rpc}Request")(**fields).SerializeToString()
        method: Any = self._channel.unary_unary(f"/{_SERVICES[rpc]}/{rpc}")
        return method.future(request, timeout=self._timeout_seconds)

    def finish(self, rpc: str, future: Any, meanwhile: Callable[[], None] | None = None) -> Any:
        try:
            return getattr(csi_pb2, f"{rpc}Response").FromString(self._result(future, meanwhile))
        except grpc.RpcError as error:
            message = self.show.redact(error.details() or "")
            details = _has_details(error)
            raise CallError(rpc, error.code().name, message, has_details=details) from None
        except (DecodeError, UnicodeDecodeError, TypeError):
            # A TypeError means that the driver sent no response message.
            raise CallError(rpc, "INVALID_RESPONSE", f"not a valid {rpc}Response") from None

    def back_off(self, attempt: int) -> None:
        """Pause before the given attempt. Attempt 0 starts at once."""
        self.pause(_BACKOFF_SECONDS[attempt])

    def pause(self, seconds: float) -> None:
        end = self.runtime.now() + seconds
        while self.runtime.now() < end:
            if self.interrupted():
                raise Interrupted
            self.runtime.sleep(_POLL_SECONDS)

    def _result(self, future: Any, meanwhile: Callable[[], None] | None) -> Any:
        polls = 0
        while True:
            try:
                return future.result(_POLL_SECONDS)
            except grpc.FutureTimeoutError:
                if self.interrupted() and future.cancel():
                    raise Interrupted from None
            polls += 1
            if meanwhile is not None and polls % _POLLS_PER_CALLBACK == 0:
                meanwhile()


def _has_details(error: Any) -> bool:
    trailers = dict(error.trailing_metadata() or ())
    status = trailers.get("grpc-status-details-bin", b"")
    try:
        return bool(status_pb2.Status.FromString(status).details)
    except (DecodeError, UnicodeDecodeError):
        return True

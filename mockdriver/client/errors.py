"""Exceptions for failed RPCs and assertions."""

from __future__ import annotations

import socket
import stat
from typing import Any

import grpc

from mockdriver.endpoint import TcpAddress, parse_address

ERROR_METADATA = "mockdriver-error"
"""The trailing metadata in which the control API names the class of an error."""


class CallsNotAsExpected(AssertionError):
    """An assertion on the journal failed. The message lists the closest calls."""


class CallFailed(Exception):
    """An RPC returned a status other than OK."""

    def __init__(self, rpc: str, endpoint: str, error: grpc.RpcError) -> None:
        # An RpcError is also a grpc.Call, but the grpc type stubs do not declare that.
        call: Any = error
        self.rpc = rpc
        """The name of the RPC, without its service."""
        self.endpoint = endpoint
        """The server address."""
        self.code: grpc.StatusCode = call.code()
        self.trailing_metadata: dict[str, str | bytes] = dict(call.trailing_metadata() or ())
        self.message: str = call.details() or ""
        """The status message, or the reason why the server is unreachable."""
        super().__init__(rpc, self.code, self.message)

    def __str__(self) -> str:
        return f"{self.rpc}: {self.code.name}: {self.message}"


class CsiError(CallFailed):
    """A CSI call failed, or the driver is unreachable."""


class ControlError(CallFailed):
    """A control API call failed, or the server is unreachable."""

    def __init__(self, rpc: str, endpoint: str, error: grpc.RpcError) -> None:
        super().__init__(rpc, endpoint, error)
        self.error = str(self.trailing_metadata.get(ERROR_METADATA, ""))
        """The error name, such as "SlotsExhausted". It is empty for transport errors."""
        if self.error:
            return
        if self.code is grpc.StatusCode.UNIMPLEMENTED:
            self.message = f"the server at {endpoint} has no control API or does not support {rpc}"
        elif self.code is grpc.StatusCode.DEADLINE_EXCEEDED:
            self.message = f"timed out waiting for a response from {endpoint}"
        else:
            fallback = f"cannot reach {endpoint}: {self.message}"
            self.message = unreachable_reason(endpoint) or fallback


def unreachable_reason(endpoint: str) -> str | None:
    """Return why an endpoint is unreachable, or None if a server is listening there."""
    path = parse_address(endpoint)
    prefix = f"cannot reach {endpoint}"
    advice = "start a server with `mockdriver serve`, or specify another endpoint"
    try:
        if isinstance(path, TcpAddress):
            advice = f"check any port-forward, {advice}"
            socket.create_connection(path, timeout=1).close()
            return None
        if not stat.S_ISSOCK(path.stat().st_mode):
            return f"{prefix}: the path is not a socket; {advice}"
        with socket.socket(socket.AF_UNIX) as probe:
            probe.connect(str(path))
    except FileNotFoundError:
        return f"{prefix}: the socket does not exist; {advice}"
    except ConnectionRefusedError:
        return f"{prefix}: no server is listening on the socket; {advice}"
    except OSError as error:
        return f"{prefix}: {error.strerror or error}"
    return None

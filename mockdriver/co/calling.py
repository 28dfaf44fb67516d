"""Makes one CSI call with a deadline, and returns gRPC errors as values."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import grpc

DEADLINE_SECONDS = 60.0

Stub = Callable[..., Any]
"""A method of a generated stub."""


@dataclass(frozen=True, slots=True)
class CallResult:
    """The result of a call: the name of its status code, and a response or an error message."""

    code: str
    response: Any = None
    message: str = ""

    @property
    def ok(self) -> bool:
        return self.code == "OK"


Call = Callable[[Stub, Any], CallResult]
"""A function that sends a request through a stub, such as `call` below.

The story player supplies its own, which works with the virtual clock.
"""


def call(method: Stub, request: Any) -> CallResult:
    """Call an RPC and wait up to `DEADLINE_SECONDS` for the result."""
    try:
        return CallResult("OK", method(request, timeout=DEADLINE_SECONDS))
    except grpc.RpcError as error:
        return failed(error)


def failed(error: grpc.RpcError) -> CallResult:
    # An RpcError is also a grpc.Call, but the grpc type stubs do not declare that.
    call: Any = error
    return CallResult(call.code().name, message=call.details() or "")

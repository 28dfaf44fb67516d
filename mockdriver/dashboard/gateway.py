"""Exposes every control API RPC as JSON over HTTP, using the service descriptors."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import grpc
from google.protobuf import json_format, message_factory
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message

from mockdriver.cloud import CallContext
from mockdriver.control.services import DESCRIPTORS, ControlServices
from mockdriver.control.status import status_of
from mockdriver.message_text import single_quoted, truncated

Code = grpc.StatusCode

HTTP_STATUS: Mapping[grpc.StatusCode, int] = {
    Code.INVALID_ARGUMENT: 400,
    Code.FAILED_PRECONDITION: 400,
    Code.OUT_OF_RANGE: 400,
    Code.UNAUTHENTICATED: 401,
    Code.PERMISSION_DENIED: 403,
    Code.NOT_FOUND: 404,
    Code.ALREADY_EXISTS: 409,
    Code.ABORTED: 409,
    Code.RESOURCE_EXHAUSTED: 429,
    Code.CANCELLED: 499,
    Code.UNIMPLEMENTED: 501,
    Code.UNAVAILABLE: 503,
    Code.DEADLINE_EXCEEDED: 504,
}
"""The HTTP status for each gRPC code, as defined by google.rpc.Code. Other codes map to 500."""


class GatewayError(Exception):
    """An error response: the gRPC code, the error's name and a message."""

    def __init__(self, code: grpc.StatusCode, error: str, message: str) -> None:
        self.code, self.error, self.message = code, error, message
        super().__init__(message)

    def to_dict(self) -> dict[str, str]:
        return {"code": self.code.name, "error": self.error, "message": self.message}


@dataclass(frozen=True)
class Call:
    """A parsed control API request and its method."""

    method: MethodDescriptor
    request: Message

    @property
    def is_stream(self) -> bool:
        return bool(self.method.server_streaming)


class Gateway:
    """Parses and invokes control API calls. An invocation can block indefinitely."""

    def __init__(self, control: ControlServices) -> None:
        self._control = control

    def parse(self, service: str, rpc: str, body: object) -> Call:
        """Parse a request. Raises GatewayError.

        `service` is the fully qualified name, and `body` is the request in protobuf's JSON mapping.
        """
        descriptor = {item.full_name: item for item in DESCRIPTORS.values()}.get(service)
        method = None if descriptor is None else descriptor.methods_by_name.get(rpc)
        if method is None:
            name = single_quoted(f"{service}/{rpc}")
            raise GatewayError(Code.UNIMPLEMENTED, "NoSuchRpc", f"NoSuchRpc: unknown RPC {name}")
        if not isinstance(body, dict):
            raise invalid_input("the body must be a JSON object, such as {}")
        request = message_factory.GetMessageClass(method.input_type)()
        try:
            json_format.ParseDict(body, request)
        except json_format.ParseError as error:
            raise invalid_input(truncated(str(error), 300)) from None
        except RecursionError:
            raise invalid_input("the body is nested too deeply") from None
        return Call(method, request)

    def invoke(self, call: Call, context: CallContext) -> dict[str, Any]:
        """Invoke a unary RPC and return its response as a dict. Raises GatewayError."""
        with _translate_errors(call):
            return to_dict(self._dispatch(call, context))

    def stream(self, call: Call, context: CallContext) -> Iterator[Message]:
        """Invoke a streaming RPC and yield its responses. Raises GatewayError."""
        with _translate_errors(call):
            yield from self._dispatch(call, context)

    def _dispatch(self, call: Call, context: CallContext) -> Any:
        service = call.method.containing_service.name
        return self._control.call(service, call.method.name, call.request, context)


@contextmanager
def _translate_errors(call: Call) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        raise GatewayError(*status_of(error, call.method.name)) from error


def to_dict(message: Message) -> dict[str, Any]:
    """Convert a message to its JSON form, keeping proto field names and default values."""
    return json_format.MessageToDict(
        message,
        preserving_proto_field_name=True,
        always_print_fields_with_no_presence=True,
    )


def invalid_input(problem: str) -> GatewayError:
    """Return the error for a malformed request, in the control API's format."""
    return GatewayError(Code.INVALID_ARGUMENT, "InvalidInput", f"InvalidInput: {problem}")

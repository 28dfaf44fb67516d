"""A fake control API that records requests and returns configured responses."""

from __future__ import annotations

import tempfile
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import grpc
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from mockdriver.control.v1 import cloud_pb2, diagnostics_pb2, faults_pb2, journal_pb2, state_pb2

PROTOS = (cloud_pb2, diagnostics_pb2, faults_pb2, journal_pb2, state_pb2)

METHODS: dict[str, MethodDescriptor] = {
    method.name: method
    for proto in PROTOS
    for service in proto.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
"""All control API RPCs by name. The names are unique across services."""

Response = Message | list[Message] | Exception | Callable[[Any], Message]


class FakeControl:
    """The recorded requests and configured responses. The default response is an empty message."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.requests: list[tuple[str, Message]] = []
        self.deadlines: list[float] = []
        self.responses: dict[str, Response] = {}
        self.close_streams = True

    def set_error(
        self, rpc: str, code: grpc.StatusCode, message: str, error: str | None = None
    ) -> None:
        """Make an RPC return an error."""
        self.responses[rpc] = _ErrorResponse(code, message, error)

    def respond(self, rpc: str, request: Message, context: grpc.ServicerContext) -> Any:
        """Record a request and return the configured response."""
        self.requests.append((rpc, request))
        self.deadlines.append(context.time_remaining())
        response = self.responses.get(rpc)
        if isinstance(response, _ErrorResponse):
            if response.error is not None:
                context.set_trailing_metadata((("mockdriver-error", response.error),))
            context.abort(response.code, str(response))
        if callable(response):
            return response(request)
        return GetMessageClass(METHODS[rpc].output_type)() if response is None else response


class _ErrorResponse(Exception):
    def __init__(self, code: grpc.StatusCode, message: str, error: str | None) -> None:
        super().__init__(message)
        self.code, self.error = code, error


@contextmanager
def fake_control() -> Iterator[FakeControl]:
    """Serve a fake control API while the block runs."""
    with (
        tempfile.TemporaryDirectory(prefix="mockdriver-test-") as directory,
        ThreadPoolExecutor(8) as pool,
    ):
        fake = FakeControl(Path(directory) / "control.sock")
        server = grpc.server(pool)
        for proto in PROTOS:
            for service in proto.DESCRIPTOR.services_by_name.values():
                handlers = {method.name: _handler(fake, method) for method in service.methods}
                server.add_generic_rpc_handlers(
                    (grpc.method_handlers_generic_handler(service.full_name, handlers),)
                )
        server.add_insecure_port(f"unix:{fake.path}")
        server.start()
        try:
            yield fake
        finally:
            server.stop(None).wait()


def _handler(fake: FakeControl, method: MethodDescriptor) -> grpc.RpcMethodHandler[Any, Any]:
    serializers = {
        "request_deserializer": GetMessageClass(method.input_type).FromString,
        "response_serializer": lambda message: message.SerializeToString(),
    }
    if method.server_streaming:

        def stream(request: Message, context: grpc.ServicerContext) -> Iterator[Message]:
            context.send_initial_metadata(())
            responses = fake.respond(method.name, request, context)
            yield from responses if isinstance(responses, list) else ()
            disconnected = threading.Event()
            if not fake.close_streams and context.add_callback(disconnected.set):
                disconnected.wait()

        return grpc.unary_stream_rpc_method_handler(stream, **serializers)

    def unary(request: Message, context: grpc.ServicerContext) -> Any:
        return fake.respond(method.name, request, context)

    return grpc.unary_unary_rpc_method_handler(unary, **serializers)

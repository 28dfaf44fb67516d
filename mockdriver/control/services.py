"""The services of the control API: in-process, and as handlers that a gRPC server can register."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext
from typing import Any, NoReturn, cast

import grpc
from google.protobuf.descriptor import FileDescriptor, MethodDescriptor, ServiceDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from mockdriver.cloud import CallContext
from mockdriver.control.cloud_service import CloudService
from mockdriver.control.decoding import decode
from mockdriver.control.errors import NoSuchRpc, TooManyWaiting
from mockdriver.control.faults_service import FaultsService
from mockdriver.control.journal_service import JournalService
from mockdriver.control.messages import fitting
from mockdriver.control.selectors import warn_of_unknown_nodes
from mockdriver.control.state_service import ClockService, StateService
from mockdriver.control.status import ERROR_KEY, status_of
from mockdriver.control.v1 import cloud_pb2, faults_pb2, journal_pb2, state_pb2
from mockdriver.state.server_state import ServerState

DESCRIPTORS: Mapping[str, ServiceDescriptor] = {
    name: service
    for module in (cloud_pb2, faults_pb2, journal_pb2, state_pb2)
    for name, service in cast(FileDescriptor, module.DESCRIPTOR).services_by_name.items()
}
"""The services by their short names: Cloud, Faults, Journal, State, Clock."""

PLACES = {"wait": 150, "watch": 40}
"""Calls that wait, and streams, at once. Each keeps a thread, and others need some, too. A stream
also makes each CSI call dearer: there is one more reader to tell."""


class ControlServices:
    """All services of the control API over a world.

    Their methods have the names of the RPCs, take the request and a `CallContext` to wait with, and
    return the response, None for an empty one, or an iterator of responses for a stream.
    """

    def __init__(self, world: ServerState) -> None:
        self._world = world
        self._runtime = world.runtime
        self._lock = world.runtime.lock()
        self._taken = dict.fromkeys(PLACES, 0)
        self._services = {
            "Cloud": CloudService(world),
            "Faults": FaultsService(world.faults, world.runtime),
            "Journal": JournalService(world.journal, world.runtime),
            "State": StateService(world),
            "Clock": ClockService(world),
        }

    def call(self, service: str, rpc: str, request: Message, caller: CallContext) -> Any:
        """Make a call in this process: `call("Cloud", "Attach", AttachRequest(...), caller)`.

        Returns the response, or an iterator of responses. Raises the typed errors that `status`
        has codes for, and NoSuchRpc.
        """
        method = getattr(self._services.get(service), rpc, None)
        if method is None or rpc not in DESCRIPTORS[service].methods_by_name:
            raise NoSuchRpc(f"unknown RPC {service}.{rpc}")
        descriptor = DESCRIPTORS[service].methods_by_name[rpc]
        warn_of_unknown_nodes(rpc, request, self._world.cloud)
        if descriptor.server_streaming:
            return self._stream(method(request, caller))
        waits = "timeout" in descriptor.input_type.fields_by_name or getattr(request, "wait", False)
        with self._place("wait") if waits else nullcontext():
            answer = method(request, caller)
        return GetMessageClass(descriptor.output_type)() if answer is None else answer

    def _stream(self, answers: Iterator[Message]) -> Iterator[Message]:
        with self._place("watch"):
            yield from answers

    @contextmanager
    def _place(self, kind: str) -> Iterator[None]:
        """Take one of the places; raises TooManyWaiting."""
        with self._lock:
            if self._taken[kind] >= PLACES[kind]:
                raise TooManyWaiting(f"at most {PLACES[kind]} calls can {kind} at the same time")
            self._taken[kind] += 1
        try:
            yield
        finally:
            with self._lock:
                self._taken[kind] -= 1

    def handlers(self) -> Mapping[str, Mapping[str, grpc.RpcMethodHandler[Any, Any]]]:
        """Return gRPC's handlers by the full name of a service and the name of an RPC."""
        return {
            DESCRIPTORS[name].full_name: {
                method.name: self._handler(name, method) for method in DESCRIPTORS[name].methods
            }
            for name in self._services
        }

    def _handler(self, service: str, method: MethodDescriptor) -> grpc.RpcMethodHandler[Any, Any]:
        def begin(body: bytes, context: grpc.ServicerContext) -> Any:
            request = decode(method, body)
            return self.call(service, method.name, request, CallContext(self._runtime, context))

        def answer(body: bytes, context: grpc.ServicerContext) -> bytes:
            try:
                response: Message = begin(body, context)
                return fitting(response).SerializeToString()
            except Exception as error:
                _abort(context, error, method.name)

        def stream(body: bytes, context: grpc.ServicerContext) -> Iterator[bytes]:
            try:
                responses = begin(body, context)
                # The peer learns from this that it misses nothing from now on.
                context.send_initial_metadata(())
                for response in responses:
                    yield fitting(response).SerializeToString()
            except Exception as error:
                _abort(context, error, method.name)

        if method.server_streaming:
            return grpc.unary_stream_rpc_method_handler(stream)
        return grpc.unary_unary_rpc_method_handler(answer)


def _abort(context: grpc.ServicerContext, error: Exception, rpc: str) -> NoReturn:
    code, name, message = status_of(error, rpc)
    context.set_trailing_metadata(((ERROR_KEY, name),))
    context.abort(code, message)

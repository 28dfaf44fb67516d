"""Dispatches control API requests, both in-process and through gRPC handlers."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext
from functools import partial
from inspect import signature
from typing import Any, NoReturn, cast

import grpc
from google.protobuf.descriptor import FileDescriptor, MethodDescriptor, ServiceDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from mockdriver.cloud import CallContext
from mockdriver.control.decoding import decode
from mockdriver.control.diagnostics.changes import ChangeLog
from mockdriver.control.diagnostics.service import DiagnosticsService
from mockdriver.control.effects import EFFECTS, Target
from mockdriver.control.errors import NoSuchRpc, TooManyWaiting
from mockdriver.control.faults_service import FaultsService
from mockdriver.control.journal_service import JournalService
from mockdriver.control.name_warnings import add_warnings, drop_joined_nodes
from mockdriver.control.restart_gaps import add_restart_gap, add_stale_marks
from mockdriver.control.session_scope import Session, lost_calls
from mockdriver.control.sessions import SessionCloud, Sessions
from mockdriver.control.state_service import ClockService, StateService
from mockdriver.control.status import ERROR_KEY, status_of
from mockdriver.control.truncation import truncate_to_fit
from mockdriver.control.v1 import (
    SESSION_KEY,
    cloud_pb2,
    diagnostics_pb2,
    faults_pb2,
    journal_pb2,
    state_pb2,
)
from mockdriver.control.verdict_rpcs import VerdictRpcs
from mockdriver.state.evidence import store_rule_history
from mockdriver.state.server_state import ServerState

DESCRIPTORS: Mapping[str, ServiceDescriptor] = {
    name: service
    for module in (cloud_pb2, faults_pb2, journal_pb2, state_pb2, diagnostics_pb2)
    for name, service in cast(FileDescriptor, module.DESCRIPTOR).services_by_name.items()
}
"""The services by their short names: Cloud, Faults, Journal, State, Clock, Diagnostics."""

CONCURRENCY_LIMITS = {"wait": 150, "watch": 40}
"""The maximum numbers of concurrent blocking requests ("wait") and streams ("watch").

Each one occupies a thread, and other requests need threads too. Each stream also adds a subscriber
that every CSI call must notify.
"""


class ControlServices:
    """The control API services of one server.

    Each service method is named after its RPC and takes the request and a `CallContext`. It returns
    the response, None for an empty response, or an iterator for a stream. A method with the
    parameter `session` also gets the session of a connected test.
    """

    def __init__(self, server_state: ServerState) -> None:
        self._state = server_state
        self._runtime = server_state.runtime
        self._lock = server_state.runtime.lock()
        self._active = dict.fromkeys(CONCURRENCY_LIMITS, 0)
        self._changes = ChangeLog(server_state)
        self._sessions = Sessions(server_state, self._changes)
        implementations = (
            ("Cloud", SessionCloud(server_state, None)),
            ("Faults", FaultsService(server_state.faults, server_state.runtime)),
            ("Journal", JournalService(server_state.journal, server_state.runtime)),
            ("Faults", VerdictRpcs(server_state)),
            ("Journal", VerdictRpcs(server_state)),
            ("State", StateService(server_state)),
            ("State", self._sessions),
            ("Clock", ClockService(server_state)),
            ("Diagnostics", DiagnosticsService(server_state, self._changes)),
        )
        self._methods = {
            (service, rpc): getattr(implementation, rpc)
            for service, implementation in implementations
            for rpc in DESCRIPTORS[service].methods_by_name
            if hasattr(implementation, rpc)
        }

    def call(
        self,
        service: str,
        rpc: str,
        request: Message,
        caller: CallContext,
        token: str = "",
    ) -> Any:
        """Call an RPC in-process: `call("Cloud", "Attach", AttachRequest(...), caller)`.

        Returns the response, or an iterator for a stream. Raises the errors in `status.CODES`.
        `token` is that of the request's session.
        """
        method = self._methods.get((service, rpc))
        if method is None:
            raise NoSuchRpc(f"unknown RPC {service}.{rpc}")
        session = self._sessions.get(token) if token else None
        if session is not None:
            if service == "Cloud":
                method = getattr(SessionCloud(self._state, session), rpc)
            elif "session" in signature(method).parameters:
                method = partial(method, session=session)
            method = partial(self._sessions.invoke, session, rpc, method)
        descriptor = DESCRIPTORS[service].methods_by_name[rpc]
        if descriptor.server_streaming:
            return self._stream(method(request, caller))
        target = EFFECTS[rpc].target
        if target in (Target.CLOUD, Target.MOUNTS):
            store_rule_history(self._state)
        elif target is Target.EVERYTHING:
            drop_joined_nodes(self._state)
        waits = "timeout" in descriptor.input_type.fields_by_name or getattr(request, "wait", False)
        with self._admit("wait") if waits else nullcontext():
            response = self._changes.record(rpc, request, lambda: method(request, caller))
        self._add_warnings(rpc, request, response, session)
        return GetMessageClass(descriptor.output_type)() if response is None else response

    def _add_warnings(self, rpc: str, request: Any, response: Any, session: Session | None) -> None:
        add_warnings(rpc, request, response, self._state)
        add_stale_marks(rpc, request, response, self._state.journal)
        add_restart_gap(rpc, request, response, lost_calls(self._state, session))
        if session is not None:
            unknown_names = getattr(response, "unknown_names", ())
            session.name_warnings.update(item.warning for item in unknown_names)

    def _stream(self, responses: Iterator[Message]) -> Iterator[Message]:
        with self._admit("watch"):
            yield from responses

    @contextmanager
    def _admit(self, kind: str) -> Iterator[None]:
        """Count a request against its concurrency limit, or raise TooManyWaiting."""
        with self._lock:
            if self._active[kind] >= CONCURRENCY_LIMITS[kind]:
                raise TooManyWaiting(
                    f"at most {CONCURRENCY_LIMITS[kind]} calls can {kind} at the same time"
                )
            self._active[kind] += 1
        try:
            yield
        finally:
            with self._lock:
                self._active[kind] -= 1

    def handlers(self) -> Mapping[str, Mapping[str, grpc.RpcMethodHandler[Any, Any]]]:
        """Return the gRPC handlers, keyed by full service name and then by RPC name."""
        return {
            service.full_name: {
                method.name: self._handler(name, method) for method in service.methods
            }
            for name, service in DESCRIPTORS.items()
        }

    def _handler(self, service: str, method: MethodDescriptor) -> grpc.RpcMethodHandler[Any, Any]:
        def dispatch(body: bytes, context: grpc.ServicerContext) -> Any:
            request = decode(method, body)
            token = str(dict(context.invocation_metadata()).get(SESSION_KEY, ""))
            caller = CallContext(self._runtime, context)
            return self.call(service, method.name, request, caller, token)

        def unary(body: bytes, context: grpc.ServicerContext) -> bytes:
            try:
                response: Message = dispatch(body, context)
                return truncate_to_fit(response).SerializeToString()
            except Exception as error:
                _abort(context, error, method.name)

        def stream(body: bytes, context: grpc.ServicerContext) -> Iterator[bytes]:
            try:
                responses = dispatch(body, context)
                # Initial metadata tells the client that the subscription is active.
                context.send_initial_metadata(())
                for response in responses:
                    yield truncate_to_fit(response).SerializeToString()
            except Exception as error:
                _abort(context, error, method.name)

        if method.server_streaming:
            return grpc.unary_stream_rpc_method_handler(stream)
        return grpc.unary_unary_rpc_method_handler(unary)


def _abort(context: grpc.ServicerContext, error: Exception, rpc: str) -> NoReturn:
    code, name, message = status_of(error, rpc)
    context.set_trailing_metadata(((ERROR_KEY, name),))
    context.abort(code, message)

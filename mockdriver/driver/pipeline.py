"""The steps that every RPC passes, from request bytes to response bytes.

In order: journal the call, check that the driver, the node and the capability are available, parse
and validate the request, let a new node join, check for spec violations, lock the volume or
snapshot, apply faults, run the service method, and map errors to status codes.

Whatever depends only on the RPC type is computed once, when its handler is built. Rarely used
features, such as faults, add only one cheap check to a call that does not use them.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from typing import Any, NoReturn, Protocol

import grpc
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.cloud.call_context import Peer
from mockdriver.driver import fault_layer
from mockdriver.driver.context import DriverConfig
from mockdriver.driver.field_checks import RequestParser
from mockdriver.driver.in_flight import InFlight, RpcContext, WaitingCalls
from mockdriver.driver.interrupted_calls import InterruptedCalls
from mockdriver.driver.observer import CallObserver
from mockdriver.driver.rpcs import BY_NAME, SERVICE_CAPABILITIES, Rpc
from mockdriver.driver.status import codes_of, status_of
from mockdriver.driver.streams import Stream, StreamHandler, streaming
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import ERROR_DETAILS_KEY, InjectedFailure, ProcessEnds
from mockdriver.faults.targets import rpc_call
from mockdriver.journal import Journal
from mockdriver.journal.deadline import Deadline
from mockdriver.request_errors import DriverError, DriverStopped, NotImplementedRpc
from mockdriver.runtime import Runtime

_NO_LOCK = nullcontext()

_JOINING_RPCS = ("ControllerGetNodeInfo", "ControllerPublishVolume")
"""The RPCs that make a node join, besides those of the Node service."""


class PeerContext(Peer, Protocol):
    """The subset of grpc.ServicerContext that the pipeline uses."""

    def set_trailing_metadata(self, trailing_metadata: tuple[tuple[str, bytes], ...]) -> None: ...

    def abort(self, code: grpc.StatusCode, details: str) -> NoReturn: ...


Handler = Callable[[bytes, Any], bytes]

Handlers = dict[str, Any]
"""Maps each RPC name to its Handler, or to its StreamHandler if it is a streaming RPC."""

Method = Callable[[Any, RpcContext], Message]
"""A service method."""

EndProcess = Callable[[str, int], None]
"""Exits the process abruptly. The arguments are the fault's name and the exit code."""


class RpcPipeline:
    """Wraps service methods in gRPC handlers, and tracks the calls in flight."""

    def __init__(
        self,
        runtime: Runtime,
        journal: Journal,
        config: DriverConfig,
        faults: FaultEngine,
        end_process: EndProcess | None,
        observer: CallObserver,
        require_running: Callable[[str], None],
        join: Callable[[str], None] | None = None,
    ) -> None:
        self._runtime = runtime
        self._journal = journal
        self._capabilities = config.capabilities
        self._faults = faults
        self._end_process = end_process
        self._observer = observer
        self._require_running = require_running
        self._join = join
        self._codes = codes_of(config.error_mapping)
        self._max_volume_id_bytes = config.max_volume_id_bytes
        # No lock is required, because every access is a single atomic dict operation.
        self._callers: dict[CallContext, None] = {}
        self._waiting = WaitingCalls(runtime)
        self.interrupted = InterruptedCalls(runtime)
        self._is_stopped = False
        self._stopping: CallContext | None = None

    def handlers(self, service: str, servicer: object, node_id: str | None) -> Handlers:
        """Return a handler for each RPC of a CSI service, by name.

        An RPC whose capability is off returns UNIMPLEMENTED. The journal records `node_id` as the
        node that received the call.
        """
        # Each service of each node has its own set of in-flight locks, so a call on one node does
        # not conflict with a call for the same volume on another node.
        guard = InFlight(self._runtime)
        return {
            name: self._handler(BY_NAME[service, name], getattr(servicer, name), node_id, guard)
            for name in csi_pb2.DESCRIPTOR.services_by_name[service].methods_by_name
        }

    def _handler(
        self, rpc: Rpc, method: Any, node_id: str | None, guard: InFlight
    ) -> Handler | StreamHandler:
        request_type: type[Message] = getattr(csi_pb2, f"{rpc.name}Request")
        response_type: type[Message] = getattr(csi_pb2, f"{rpc.name}Response")
        disabled_reason = self._disabled_reason(rpc)
        parser = RequestParser(request_type, rpc.required, self._max_volume_id_bytes)
        run_with_faults = partial(self._run_with_faults, rpc.name, method, node_id, response_type)
        faults, journal, runtime = self._faults, self._journal, self._runtime
        callers, waiting, observer = self._callers, self._waiting, self._observer
        join = self._join if node_id is not None or rpc.name in _JOINING_RPCS else None

        def handle(body: bytes, context: PeerContext, relayed: RpcContext | None = None) -> bytes:
            entry = journal.begin(rpc.service, rpc.name, request_type, response_type, body, node_id)
            if hasattr(context, "time_remaining"):  # An in-process caller may have no deadline.
                entry.deadline = Deadline(context)
            caller = relayed or RpcContext(runtime, context)
            caller.bind(entry, waiting)
            callers[caller] = None
            call = key = None
            follows_timeout = False
            try:
                self._admit(disabled_reason, node_id)
                request = parser.parse(body)
                if join is not None:  # The checks and faults must see the node's instance.
                    join(request.node_id if node_id is None else node_id)
                call = observer.received(entry, request)
                operation = run_with_faults if faults.may_match(rpc.name) else method
                key = None if rpc.key is None else rpc.key(request)
                with _NO_LOCK if key is None else guard.holding(key):
                    # If the client has given up, its next call may already have overtaken this one.
                    if key is not None:
                        caller.raise_if_abandoned()
                        follows_timeout = self.interrupted.resume(key, request, caller)
                    observer.starting(call, caller)
                    response = operation(request, caller)
                    # The journal must not show an OK that nobody received.
                    if caller.finished_after_cancel:
                        caller.raise_if_canceled()
                    data: bytes = response.SerializeToString()
                    # The lock makes the checks see the results in the order of their effects.
                    observer.succeeded(entry, call, response, data)
            except Exception as error:
                self._abort(caller, context, call, error)
            else:
                journal.end(entry, data)
                return data
            finally:
                if key is not None and (follows_timeout or caller.latency_start is not None):
                    self.interrupted.end(key, request, caller)
                del callers[caller]
                if caller in waiting.callers:
                    waiting.remove(caller)
                if self._stopping is not None:
                    self._stopping.wake()

        descriptor = csi_pb2.DESCRIPTOR.services_by_name[rpc.service].methods_by_name[rpc.name]
        if descriptor.server_streaming:
            return streaming(handle, request_type, response_type)
        return handle

    def _run_with_faults(
        self,
        rpc: str,
        method: Method,
        node_id: str | None,
        response_type: type[Message],
        request: Any,
        caller: RpcContext,
    ) -> Message:
        acting = self._faults.choose(rpc_call(rpc, request, node_id))
        if acting is None:
            return method(request, caller)
        starts_stream = acting.fault.acts_after and not acting.fault.reply
        operation = partial(self._run, method, request, caller, starts_stream=starts_stream)
        return fault_layer.act(acting, operation, response_type(), caller)

    def _run(
        self, method: Method, request: Any, caller: RpcContext, *, starts_stream: bool
    ) -> Message:
        """Run a service method for a call on which a fault has triggered.

        With `starts_stream`, a streaming RPC sends its first part before the fault acts.
        """
        try:
            response = method(request, caller)
        except DriverError as error:
            self._observer.rejected(caller.entry, error)
            raise
        if starts_stream and isinstance(caller.peer, Stream):
            caller.peer.begin(response)
        return response

    def _admit(self, disabled_reason: str | None, node_id: str | None) -> None:
        """Raise if the driver or the node is down, or if the RPC is disabled."""
        if self._is_stopped:
            raise DriverStopped
        if node_id is not None:
            self._require_running(node_id)
        if disabled_reason is not None:
            raise NotImplementedRpc(disabled_reason)

    def stop(self, caller: CallContext) -> None:
        """Reject new calls, cancel blocked calls with DriverStopped, and wait for all to end.

        A call that does not block completes normally. Raises CallerGone if `caller` is canceled.
        """
        self._is_stopped, self._stopping = True, caller
        stopped = list(self._callers)
        for other in stopped:
            other.cancel(DriverStopped())
        while True:
            caller.prepare()
            if self._callers.keys().isdisjoint(stopped):
                return
            caller.wait(None)

    def _disabled_reason(self, rpc: Rpc) -> str | None:
        """Return why this RPC is UNIMPLEMENTED, or None if it is enabled."""
        for required in (SERVICE_CAPABILITIES.get(rpc.service), rpc.needs):
            if required is not None and required not in self._capabilities:
                return f"{rpc.name} needs the capability {required}, which is off"
        return None

    def _abort(
        self, caller: RpcContext, context: PeerContext, call: object, error: Exception
    ) -> NoReturn:
        entry, end_process = caller.entry, caller.end_process or self._end_process
        code, message = status_of(error, entry.rpc, self._codes)
        self._observer.failed(entry, call, error, code.name)
        self._journal.end(entry, code=code.name, code_number=code.value[0], message=message)
        if isinstance(error, ProcessEnds) and end_process is not None:
            end_process(error.fault, error.exit_code)
        if isinstance(error, InjectedFailure) and error.details:
            context.set_trailing_metadata(((ERROR_DETAILS_KEY, error.details),))
        context.abort(code, message)

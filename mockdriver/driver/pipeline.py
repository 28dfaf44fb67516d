"""The way of one call, the same for each RPC: from bytes to bytes.

What holds for all calls of an RPC is decided when its handler is made. What is rare, such as a
fault, is asked for by one cheap test, and stands elsewhere.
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
from mockdriver.driver.co_rules.checker import RuleChecker
from mockdriver.driver.context import DriverConfig
from mockdriver.driver.errors import DriverStopped, NotImplementedRpc
from mockdriver.driver.field_checks import RequestParser
from mockdriver.driver.in_flight import InFlight, RpcContext, WaitingCalls
from mockdriver.driver.rpcs import BY_NAME, SERVICE_NEEDS, Rpc
from mockdriver.driver.status import codes_of, status_of
from mockdriver.driver.streams import Stream, StreamHandler, streaming
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import ERROR_DETAILS_KEY, InjectedFailure, ProcessEnds
from mockdriver.faults.targets import rpc_call
from mockdriver.journal import Journal
from mockdriver.runtime import Runtime

_HOLDING_NOTHING = nullcontext()


class PeerContext(Peer, Protocol):
    """What is used of grpc.ServicerContext."""

    def set_trailing_metadata(self, trailing_metadata: tuple[tuple[str, bytes], ...]) -> None: ...

    def abort(self, code: grpc.StatusCode, details: str) -> NoReturn: ...


Handler = Callable[[bytes, Any], bytes]

Handlers = dict[str, Any]
"""By the names of RPCs: each is a Handler, those of streams are a StreamHandler."""

Method = Callable[[Any, RpcContext], Message | bytes]
"""An RPC of a service. It returns bytes if it keeps them for whoever asks the same."""

EndProcess = Callable[[str, int], None]
"""Ends the process for a fault of this name, with this exit code, as a crash would."""


class RpcPipeline:
    """Makes handlers of the methods of services, and knows the calls in flight."""

    def __init__(
        self,
        runtime: Runtime,
        journal: Journal,
        config: DriverConfig,
        faults: FaultEngine,
        end_process: EndProcess | None,
        rules: RuleChecker,
        require_running: Callable[[str], None],
    ) -> None:
        self._runtime = runtime
        self._journal = journal
        self._capabilities = config.capabilities
        self._faults = faults
        self._end_process = end_process
        self._rules = rules
        self._require_running = require_running
        self._codes = codes_of(config.error_mapping)
        self._max_volume_id_bytes = config.max_volume_id_bytes
        # No lock: each change is one step of a dict, as is each look.
        self._callers: dict[CallContext, None] = {}
        self._waiting = WaitingCalls(runtime)
        self._is_stopped = False
        self._stopping: CallContext | None = None

    def handlers(self, service: str, servicer: object, node_id: str | None) -> Handlers:
        """Return a handler for each RPC of a CSI service, by name.

        RPCs whose capability is off answer UNIMPLEMENTED.
        `node_id` stands in the journal as the node that the calls arrived on.
        """
        # One guard for each service of each node: a volume on two nodes is two objects there.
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
        refusal = self._refusal(rpc)
        parser = RequestParser(request_type, rpc.required, self._max_volume_id_bytes)
        faults, journal, runtime = self._faults, self._journal, self._runtime
        callers, waiting = self._callers, self._waiting

        def handle(body: bytes, context: PeerContext, relayed: RpcContext | None = None) -> bytes:
            entry = journal.begin(rpc.service, rpc.name, request_type, response_type, body, node_id)
            caller = relayed or RpcContext(runtime, context)
            caller.bind(entry, waiting)
            callers[caller] = None
            try:
                self._admit(refusal, node_id)
                request = parser.parse(body)
                call = self._rules.before(entry, request)
                work = faulty if faults.may_match(rpc.name) else method
                with _HOLDING_NOTHING if rpc.key is None else guard.holding(rpc.key(request)):
                    response = work(request, caller)
                if caller.abandoned:  # The journal must not show an OK that nobody received.
                    caller.raise_if_canceled()
                if not isinstance(response, bytes):
                    response = response.SerializeToString()
                self._rules.succeeded(entry, call, response)
            except Exception as error:
                self._refuse(caller, context, error)
            else:
                journal.end(entry, response)
                return response
            finally:
                del callers[caller]
                if caller in waiting.callers:
                    waiting.remove(caller)
                if self._stopping is not None:
                    self._stopping.wake()

        def faulty(request: Any, caller: RpcContext) -> Message | bytes:
            acting = faults.choose(rpc_call(rpc.name, request, node_id))
            if acting is not None:
                sends = acting.fault.acts_after and not acting.fault.reply
                work = partial(message, request, caller, sends=sends)
                return fault_layer.act(acting, work, response_type(), caller)
            response: Message | bytes = method(request, caller)
            return response

        def message(request: Any, caller: RpcContext, *, sends: bool) -> Message:
            response = method(request, caller)
            if isinstance(response, bytes):
                response = response_type.FromString(response)
            if sends and isinstance(caller.peer, Stream):
                caller.peer.begin(response)
            return response  # type: ignore[no-any-return]

        descriptor = csi_pb2.DESCRIPTOR.services_by_name[rpc.service].methods_by_name[rpc.name]
        if descriptor.server_streaming:
            return streaming(handle, request_type, response_type)
        return handle

    def _admit(self, refusal: str | None, node_id: str | None) -> None:
        """Raise if the driver or the node is down, or if the RPC is disabled."""
        if self._is_stopped:
            raise DriverStopped
        if node_id is not None:
            self._require_running(node_id)
        if refusal is not None:
            raise NotImplementedRpc(refusal)

    def stop(self, caller: CallContext) -> None:
        """Take no more calls, end those that wait with DriverStopped, return when all have ended.

        One that waits for nothing is answered as ever. Raises CallerGone if `caller` leaves before.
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

    def _refusal(self, rpc: Rpc) -> str | None:
        """Return why this RPC answers UNIMPLEMENTED, or None if it works."""
        for needed in (SERVICE_NEEDS.get(rpc.service), rpc.needs):
            if needed is not None and needed not in self._capabilities:
                return f"{rpc.name} needs the capability {needed}, which is off"
        return None

    def _refuse(self, caller: RpcContext, context: PeerContext, error: Exception) -> NoReturn:
        entry, end_process = caller.entry, caller.end_process or self._end_process
        code, message = status_of(error, entry.rpc, self._codes)
        self._rules.failed(entry, error, code.name)
        self._journal.end(entry, code=code.name, code_number=code.value[0], message=message)
        if isinstance(error, ProcessEnds) and end_process is not None:
            end_process(error.fault, error.exit_code)
        if isinstance(error, InjectedFailure) and error.details:
            context.set_trailing_metadata(((ERROR_DETAILS_KEY, error.details),))
        context.abort(code, message)

"""The only service on the agents' port. See relay.proto."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import islice
from typing import Any, TypeVar, cast

import grpc

from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.driver.driver import Role
from mockdriver.driver.status import truncate
from mockdriver.kube.api import KubeApiError
from mockdriver.message_text import single_quoted
from mockdriver.mounts.ownership import LEGACY
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.credentials import Authenticator, PermissionDenied, Unauthenticated
from mockdriver.relay.protocol import CSI_STATUS_KEY, NODE_KEY
from mockdriver.relay.relayed_call import RelayedContext, Send
from mockdriver.request_errors import InvalidField, NodeUnavailable
from mockdriver.scenario.joining import CannotJoin
from mockdriver.state.ownership.data_guard import DataGuard
from mockdriver.state.ownership.owned_volumes import OwnedVolumes
from mockdriver.state.server_state import ServerState

SERVICE = pb.DESCRIPTOR.services_by_name["Agents"].full_name

BUSY_CALLS = 500
CALLS_PER_NODE_WHEN_BUSY = 8
"""The per-node limit on calls in flight. It applies only while the total for all nodes is at least
BUSY_CALLS. Each relayed call occupies a thread, so a stuck node could otherwise fill the pool."""

_DELETIONS_PER_RESPONSE = 1_000

_CODES: dict[type[Exception], grpc.StatusCode] = {
    Unauthenticated: grpc.StatusCode.UNAUTHENTICATED,
    PermissionDenied: grpc.StatusCode.PERMISSION_DENIED,
    InvalidField: grpc.StatusCode.INVALID_ARGUMENT,
    CannotJoin: grpc.StatusCode.FAILED_PRECONDITION,
    NodeUnavailable: grpc.StatusCode.UNAVAILABLE,
    KubeApiError: grpc.StatusCode.UNAVAILABLE,
    ChangeNotKept: grpc.StatusCode.UNAVAILABLE,
}

_RelayedHandler = Callable[[bytes, grpc.ServicerContext, RelayedContext], bytes]
_Message = TypeVar("_Message")

_log = logging.getLogger("mockdriver")


class AgentsService:
    def __init__(
        self, state: ServerState, authenticator: Authenticator, *, shared_volumes: bool
    ) -> None:
        self._state = state
        self._authenticator = authenticator
        self._shared_volumes = shared_volumes
        self._lock = state.runtime.lock()
        self._calls = Counter[str]()
        self._total_calls = 0

    def methods(self) -> dict[str, grpc.RpcMethodHandler[Any, Any]]:
        # The router sets an attribute on each handler. A partial allows that, unlike a method.
        relay: Any = partial(self._relay)
        relay.experimental_non_blocking = True  # grpcio then passes a `send` callback.
        return {
            # Declared as client-streaming so that no request is read before authentication.
            "Join": grpc.stream_unary_rpc_method_handler(
                partial(self._join), pb.JoinRequest.FromString, pb.JoinResponse.SerializeToString
            ),
            "Relay": grpc.stream_stream_rpc_method_handler(
                relay, pb.AgentMessage.FromString, pb.ControllerMessage.SerializeToString
            ),
        }

    def _join(
        self, requests: Iterator[pb.JoinRequest], context: grpc.ServicerContext
    ) -> pb.JoinResponse:
        state = self._state
        with self._authenticated(context) as node:
            request = _first(requests)
            if request.shared_volumes != self._shared_volumes:
                raise CannotJoin(
                    "--shared-volumes on the agent and --node-mounts bind on the controller must "
                    "be used together"
                )
            response = pb.JoinResponse(driver_name=state.driver.config.name)
            if not request.dry_run:
                if request.starting or node not in state.agents.nodes:
                    state.join(node, has_agent=True)
                self._sync(node, request, response)
            return response

    def _sync(self, node: str, request: pb.JoinRequest, response: pb.JoinResponse) -> None:
        """Record the deletions that an agent has completed, and respond with those that remain."""
        presence = self._state.presence
        found_duplicate = presence.record(node, request.process_id, starting=request.starting)
        self._state.rejoin_if_missed(node)
        if presence.is_duplicate(node):
            # Two agents use this node name, so send no deletions. The agent that lacks a volume's
            # data would confirm its deletion, and the other agent would then keep the data forever.
            response.warning = (
                f"two agents use the node name {single_quoted(node)}; stop one, or "
                "change its --node"
            )
            if found_duplicate:
                _log.warning("%s", response.warning)
            return
        guard = self._guard(node, checks_tokens=bool(request.process_id))
        guard.confirm(
            dict.fromkeys(request.reclaimed_volumes, LEGACY)
            | {item.volume_id: item.token for item in request.completed_deletions}
        )
        for id, token in islice(guard.deletions().items(), _DELETIONS_PER_RESPONSE):
            if request.process_id:
                response.deletions.add(volume_id=id, token=token)
            else:
                response.deleted_volumes.append(id)

    def _guard(self, node: str, *, checks_tokens: bool) -> DataGuard:
        contents = self._state.driver.contents
        shared = contents if isinstance(contents, OwnedVolumes) else None
        return DataGuard(self._state.agents.ledger, shared, node, checks_tokens=checks_tokens)

    def _relay(
        self, messages: Iterator[pb.AgentMessage], context: grpc.ServicerContext, send: Send
    ) -> None:
        """Serve a CSI call from `Forwarder._relay` in mockdriver/agent/forwarder.py."""
        state = self._state
        with self._authenticated(context) as node:
            call = _first(messages).call
            handler = self._handler(node, call.rpc)
            guard = self._guard(node, checks_tokens=call.checks_tokens)
            caller = RelayedContext(state.runtime, context, messages, send, guard, state.agents)
            try:
                response = handler(call.request, context, caller)
            except Exception:  # This is how context.abort() ends a handler.
                trailers = context.trailing_metadata() or ()
                context.set_trailing_metadata((*trailers, (CSI_STATUS_KEY, "1")))
                raise
            send(pb.ControllerMessage(response=response))
            send(None)

    def _handler(self, node: str, rpc: str) -> _RelayedHandler:
        """Return the driver's handler for a Node or Identity RPC on this node.

        See mockdriver/driver/pipeline.py and mockdriver/driver/node.py.
        """
        if node not in self._state.agents.nodes:
            raise NodeUnavailable(f"node {single_quoted(node)} has not joined the controller yet")
        self._state.rejoin_if_missed(node)
        for handlers in self._state.driver.handlers(node, Role.NODE).values():
            if rpc in handlers:
                return cast("_RelayedHandler", handlers[rpc])
        raise PermissionDenied(
            f"agents can call only Identity and Node RPCs, not {single_quoted(rpc)}"
        )

    @contextmanager
    def _authenticated(self, context: grpc.ServicerContext) -> Iterator[str]:
        """Authenticate a call, yield its node, and report errors as a gRPC status."""
        metadata: dict[str, Any] = dict(context.invocation_metadata())
        node = metadata.get(NODE_KEY, b"").decode(errors="replace")
        token = metadata.get("authorization", "").removeprefix("Bearer ")
        try:
            self._authenticator.check(token, node)
            with self._limit_concurrency(node):
                yield node
        except tuple(_CODES) as error:
            context.abort(_CODES[type(error)], truncate(str(error)))

    @contextmanager
    def _limit_concurrency(self, node: str) -> Iterator[None]:
        with self._lock:
            if self._total_calls >= BUSY_CALLS and self._calls[node] >= CALLS_PER_NODE_WHEN_BUSY:
                raise NodeUnavailable(f"node {single_quoted(node)} has too many calls in flight")
            self._total_calls += 1
            self._calls[node] += 1
        try:
            yield
        finally:
            with self._lock:
                self._total_calls -= 1
                self._calls[node] -= 1
                if not self._calls[node]:
                    del self._calls[node]


def _first(messages: Iterator[_Message]) -> _Message:
    for message in messages:
        return message
    raise InvalidField("request", "the call has no message")

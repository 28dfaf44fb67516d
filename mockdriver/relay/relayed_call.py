"""One CSI call that arrived through an agent, whose file operations run on that agent."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from typing import Any, cast

import grpc

from mockdriver import request_errors as errors
from mockdriver.cloud.errors import CallerGone
from mockdriver.driver.in_flight import RpcContext, WaitingCalls
from mockdriver.journal import Entry
from mockdriver.message_text import single_quoted
from mockdriver.mounts.targets import Amount, Identity, Target, Targets
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.protocol import RESULTS, TARGET
from mockdriver.runtime import Runtime
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.ownership.data_guard import DataGuard

Send = Callable[[pb.ControllerMessage | None], None]
"""Sends a message to the agent. None ends the stream with the status OK."""

_ERRORS = {kind.__name__: kind for kind in errors.DriverError.__subclasses__()}


class RemoteTargets(Targets):
    """Runs each operation on the agent that relayed the call.

    On the agent, `NodeStorage.perform` in mockdriver/agent/storage.py handles the operation. The
    operation names are part of the wire protocol.
    """

    def __init__(self, call: RelayedContext, guard: DataGuard, registry: AgentRegistry) -> None:
        self._call = call
        self._guard = guard
        self._registry = registry

    def stage(self, target: Target) -> None:
        result = self._call.run("stage", target, self._claim(target))
        self._record_location(target, result, published=False)

    def publish(self, target: Target) -> Identity | None:
        # An ephemeral inline volume needs no ownership record, because unpublishing removes its
        # data.
        if target.use.ephemeral:
            return cast("Identity | None", self._perform("publish", target))
        guard, token = self._guard, self._claim(target)
        # Record the mount first, because the agent may mount the volume even if its result is lost.
        previous = guard.record_mount(target.path, target.volume_id)
        try:
            result = self._call.run("publish", target, token)
        except errors.DriverError as error:
            if not isinstance(error, errors.NodeUnavailable):
                guard.record_unmount(target.path, target.volume_id, previous)
            raise
        self._record_location(target, result, published=True)
        return cast("Identity | None", RESULTS["publish"].validate_json(result.value))

    def unpublish(self, target: Target) -> bool:
        removed = self._perform("unpublish", target)
        self._guard.record_unmount(target.path, target.volume_id)
        return cast("bool", removed)

    def is_published(self, target: Target) -> bool | None:
        return cast("bool | None", self._perform("is_published", target))

    def usage(self, target: Target) -> list[Amount]:
        return cast("list[Amount]", self._perform("usage", target))

    def grow(self, target: Target) -> None:
        self._perform("grow", target)

    def _perform(self, name: str, target: Target) -> Any:
        """Run an operation that stores no new data, and return its value."""
        result = self._call.run(name, target, self._guard.token(target.volume_id))
        return RESULTS[name].validate_json(result.value)

    def _claim(self, target: Target) -> str:
        return self._guard.claim(
            target.volume_id, lambda: self._call.run("is_published", target).had_data
        )

    def _record_location(self, target: Target, result: pb.Result, *, published: bool) -> None:
        """Record that the node has the volume's data, and warn if earlier data is missing there."""
        if self._guard.is_shared:
            return
        id, node = target.volume_id, self._guard.node
        reason = self._registry.record_mount(
            id, node, had_data=result.had_data, published=published
        )
        if reason is not None:
            warning = (
                f"volume {single_quoted(id)} came up on node {single_quoted(node)} without its "
                f"data: {reason}"
            )
            self._call.entry.warnings = (*self._call.entry.warnings, warning)


class RelayedContext(RpcContext):
    def __init__(
        self,
        runtime: Runtime,
        context: grpc.ServicerContext,
        messages: Iterator[pb.AgentMessage],
        send: Send,
        guard: DataGuard,
        registry: AgentRegistry,
    ) -> None:
        super().__init__(runtime, context)
        self._context = context
        self._messages = messages
        self._send = send
        self._node = guard.node
        self._awaits_agent = False
        self.targets = RemoteTargets(self, guard, registry)
        self.end_process = self._end_agent

    def bind(self, entry: Entry, waiting: WaitingCalls) -> None:
        super().bind(entry, waiting)
        entry.peer = self._context.peer()

    def cancel(self, reason: CallerGone | None = None) -> None:
        super().cancel(reason)
        if self._awaits_agent:
            self._context.cancel()  # Nothing else interrupts a read from the stream.

    def _end_agent(self, fault: str, exit_code: int) -> None:
        self._send(pb.ControllerMessage(exit=pb.Exit(fault=fault, code=exit_code)))

    def run(self, name: str, target: Target, token: str = "") -> pb.Result:
        """Run an operation on the agent, and return its result or raise its error."""
        result = self._exchange(
            pb.Operation(name=name, target=TARGET.dump_json(target), token=token)
        )
        if result.error:
            kind = _ERRORS.get(result.error, RuntimeError)
            # Bypass __init__: each error class takes different arguments, and the agent has already
            # formatted the message.
            error = kind.__new__(kind, result.message)
            vars(error).update(json.loads(result.value))
            raise error
        return result

    def _exchange(self, operation: pb.Operation) -> pb.Result:
        self._awaits_agent = True
        try:
            self.raise_if_canceled()
            self._send(pb.ControllerMessage(operation=operation))
            return next(self._messages).result
        except (grpc.RpcError, StopIteration):
            raise errors.NodeUnavailable(
                f"the call ended before the agent on node {single_quoted(self._node)} "
                f"completed the {operation.name} operation"
            ) from None
        finally:
            self._awaits_agent = False

"""One CSI call that arrived through an agent, whose file operations run on that agent."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, cast

import grpc

from mockdriver.cloud.errors import CallerGone, ChangeNotKept, quoted
from mockdriver.driver import errors
from mockdriver.driver.in_flight import RpcContext, WaitingCalls
from mockdriver.driver.mounts.targets import Amount, Identity, Target, Targets
from mockdriver.journal import Entry
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.data_guard import DataGuard
from mockdriver.relay.protocol import RESULTS, TARGET
from mockdriver.runtime import Runtime
from mockdriver.state.agent_registry import AgentRegistry

Send = Callable[[pb.ControllerMessage | None], None]
"""Sends a message to the agent. None ends the stream with the status OK."""

_ERRORS = {kind.__name__: kind for kind in errors.DriverError.__subclasses__()}


class RemoteTargets(Targets):
    """Runs each operation on the agent that relayed the call.

    On the agent, `NodeStorage.perform` in mockdriver/agent/storage.py handles the operation. The
    operation names are part of the wire protocol.
    """

    def __init__(self, call: RelayedContext) -> None:
        self._call = call

    def stage(self, target: Target) -> None:
        self._call.perform("stage", target)

    def publish(self, target: Target) -> Identity | None:
        return cast("Identity | None", self._call.perform("publish", target))

    def unpublish(self, target: Target) -> bool:
        return cast("bool", self._call.perform("unpublish", target))

    def is_published(self, target: Target) -> bool | None:
        return cast("bool | None", self._call.perform("is_published", target))

    def usage(self, target: Target) -> list[Amount]:
        return cast("list[Amount]", self._call.perform("usage", target))

    def grow(self, target: Target) -> None:
        self._call.perform("grow", target)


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
        self._guard = guard
        self._registry = registry
        self._awaits_agent = False
        self.targets = RemoteTargets(self)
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

    def perform(self, name: str, target: Target) -> Any:
        """Run an operation on the agent, and return its result or raise its error."""
        # An ephemeral inline volume needs no ownership record, because unpublishing removes its
        # data.
        stores_data = name in ("stage", "publish") and not target.use.ephemeral
        guard, id = self._guard, target.volume_id
        if stores_data:
            token = guard.claim(id, lambda: self._run("is_published", target).had_data)
        else:
            token = guard.token(id)
        if stores_data and name == "publish":
            result = self._publish(target, token)
        else:
            result = self._run(name, target, token)
        if name == "unpublish" and guard.ledger.mounted_at(self._node, target.path) == id:
            # Ignore a failure to write the state file. The stale mount record only delays the
            # removal of the volume's data.
            with suppress(ChangeNotKept):
                guard.ledger.set_mount(self._node, target.path, None)
        if stores_data and not guard.is_shared:
            reason = self._registry.record_mount(
                id, self._node, had_data=result.had_data, published=name == "publish"
            )
            if reason is not None:
                self._warn_of_missing_data(id, reason)
        return RESULTS[name].validate_json(result.value)

    def _publish(self, target: Target, token: str) -> pb.Result:
        """Record the mount, then run the publish operation on the agent.

        The record comes first because the agent may mount the volume even if its result is lost.
        """
        ledger = self._guard.ledger
        previous = ledger.set_mount(self._node, target.path, target.volume_id)
        try:
            return self._run("publish", target, token)
        except errors.DriverError as error:
            if not isinstance(error, errors.NodeUnavailable):
                ledger.set_mount(self._node, target.path, previous)
            raise

    def _run(self, name: str, target: Target, token: str = "") -> pb.Result:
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
                f"the call ended before the agent on node {quoted(self._node)} completed the "
                f"{operation.name} operation"
            ) from None
        finally:
            self._awaits_agent = False

    def _warn_of_missing_data(self, volume_id: str, reason: str) -> None:
        warning = (
            f"volume {quoted(volume_id)} came up on node {quoted(self._node)} without its data: "
            f"{reason}"
        )
        self.entry.warnings = (*self.entry.warnings, warning)

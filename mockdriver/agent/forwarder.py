"""The agent's CSI services, which forward each call to the controller."""

from __future__ import annotations

from functools import partial
from queue import SimpleQueue
from typing import Any, NoReturn

import grpc

from csi_spec import csi_pb2
from mockdriver.agent.controller_client import ControllerClient
from mockdriver.agent.storage import NodeStorage
from mockdriver.driver.pipeline import EndProcess
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.protocol import CSI_STATUS_KEY
from mockdriver.server.router import Method

MAX_CALL_SECONDS = 3_600
"""The maximum timeout of a relayed call. It also applies to calls without a deadline."""


class Forwarder:
    def __init__(self, controller: ControllerClient, end_process: EndProcess) -> None:
        self.storage: NodeStorage | None = None
        """Performs the file operations on this node. None until the agent has joined."""
        self._controller = controller
        self._end_process = end_process

    def methods(self, service: str) -> dict[str, Method]:
        return {
            rpc: grpc.unary_unary_rpc_method_handler(partial(self._handle, rpc))
            for rpc in csi_pb2.DESCRIPTOR.services_by_name[service].methods_by_name
        }

    def _handle(self, rpc: str, request: bytes, context: grpc.ServicerContext) -> bytes:
        # Probe is not relayed, so that a controller outage cannot make a liveness probe restart the
        # agent.
        if rpc == "Probe":
            probe = csi_pb2.ProbeResponse()
            probe.ready.value = self.storage is not None
            return probe.SerializeToString()
        if self.storage is None:
            self._unavailable(context, "the agent has not joined yet")
        try:
            return self._relay(
                pb.Call(rpc=rpc, request=request, checks_tokens=True), context, self.storage
            )
        except grpc.RpcError as error:
            self._fail(context, error)

    def _relay(self, call: pb.Call, context: grpc.ServicerContext, storage: NodeStorage) -> bytes:
        """Send a call to the controller, and run the file operations that the controller requests.

        `AgentsService._relay` in mockdriver/relay/service.py is the other end of the stream.
        """
        outgoing: SimpleQueue[pb.AgentMessage | None] = SimpleQueue()
        timeout = min(context.time_remaining(), MAX_CALL_SECONDS)
        stream = self._controller.relay(iter(outgoing.get, None), timeout)
        if context.add_callback(stream.cancel):
            outgoing.put(pb.AgentMessage(call=call))
        else:  # The client has given up, and its next call may already have overtaken this one.
            stream.cancel()
        message: pb.ControllerMessage
        try:
            for message in stream:
                if message.HasField("response"):
                    return message.response
                if message.HasField("exit"):
                    self._end_process(message.exit.fault, message.exit.code)
                result = storage.perform(message.operation, call, stream.is_active)
                outgoing.put(pb.AgentMessage(result=result))
        finally:
            outgoing.put(None)
        raise AssertionError("the controller ended the call without a response or an error")

    def _fail(self, context: grpc.ServicerContext, error: Any) -> NoReturn:
        """Fail the CSI call with the driver's status, or with UNAVAILABLE if relaying failed.

        After a relay failure, the operation may or may not have run. A kubelet would take most
        other codes as proof that the operation had no effect.
        """
        trailers = dict(error.trailing_metadata() or ())
        if trailers.pop(CSI_STATUS_KEY, None) or error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
            context.set_trailing_metadata(tuple(trailers.items()))
            context.abort(error.code(), error.details())
        self._unavailable(context, error.details())

    def _unavailable(self, context: grpc.ServicerContext, reason: str) -> NoReturn:
        context.abort(
            grpc.StatusCode.UNAVAILABLE,
            f"cannot relay the call to the controller at {self._controller.address}: {reason}",
        )

"""A gRPC proxy between csi-attacher and the driver.

It forwards requests and responses unchanged. It records each volume before it is published, and
briefly delays a RESOURCE_EXHAUSTED response so that the CSINode's `allocatable.count` is corrected
first. It listens only while the driver is connected, so that the attacher notices a driver restart.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from functools import partial
from pathlib import Path
from typing import Any, Protocol

import grpc

from csi_spec import csi_pb2
from mockdriver.endpoint import grpc_target
from mockdriver.grpc_options import QUEUE_LIMITS
from mockdriver.sidecar.csi_plugin import SIZE_LIMITS
from mockdriver.sidecar.errors import ConfigurationError

log = logging.getLogger(__name__)

_PUBLISH = "/csi.v1.Controller/ControllerPublishVolume"
_MAX_REFRESH_WAIT_SECONDS = 5.0


class PublishObserver(Protocol):
    def publishing(self, node_id: str, volume_id: str) -> None: ...

    def exhausted(self, node_id: str) -> asyncio.Task[None]:
        """Start a refresh of the node's `allocatable.count`."""


class Proxy(grpc.GenericRpcHandler):
    """Forwards unary RPCs, which are all that csi-attacher uses."""

    def __init__(self, channel: grpc.aio.Channel, observer: PublishObserver) -> None:
        self._channel = channel
        self._observer = observer

    async def serve(self, path: Path) -> None:
        """Run until cancelled. Raises ConfigurationError if the socket cannot be created."""
        while True:
            await self._channel.channel_ready()
            server = self._listen(path)
            try:
                await server.start()
                await self._channel.wait_for_state_change(grpc.ChannelConnectivity.READY)
                log.warning("Lost the CSI driver; closing the proxy socket until it is back")
            finally:
                await server.stop(grace=1)

    def _listen(self, path: Path) -> grpc.aio.Server:
        with socket.socket(socket.AF_UNIX) as probe:  # gRPC would replace a socket that is in use
            if probe.connect_ex(str(path)) == 0:
                raise ConfigurationError(
                    f"--proxy-address {str(path)!r}: another process listens there; use a new path"
                )
        server = grpc.aio.server(handlers=[self], options=[*SIZE_LIMITS, *QUEUE_LIMITS])
        try:
            server.add_insecure_port(grpc_target(path))
        except RuntimeError as error:
            raise ConfigurationError(
                f"--proxy-address {str(path)!r}: cannot listen; "
                "use a new path in a writable directory"
            ) from error
        return server

    def service(
        self, handler_call_details: grpc.HandlerCallDetails
    ) -> grpc.RpcMethodHandler[Any, Any]:
        forward = partial(self._forward, handler_call_details.method)
        return grpc.unary_unary_rpc_method_handler(forward)

    async def _forward(self, method: str, request: bytes, context: Any) -> bytes:
        publish = None
        if method == _PUBLISH:
            publish = csi_pb2.ControllerPublishVolumeRequest.FromString(request)
            if publish.volume_id:
                self._observer.publishing(publish.node_id, publish.volume_id)
        call: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = self._channel.unary_unary(method)
        try:
            response = await call(
                request,
                timeout=context.time_remaining(),
                metadata=context.invocation_metadata(),
            )
        except grpc.aio.AioRpcError as error:
            if publish is not None and error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED:
                await self._wait_for_refresh(publish.node_id, context.time_remaining())
            await context.abort(error.code(), error.details(), tuple(error.trailing_metadata()))
        return response

    async def _wait_for_refresh(self, node_id: str, time_remaining: float | None) -> None:
        # Stop waiting before the attacher's deadline. Otherwise, the attacher would see
        # DEADLINE_EXCEEDED instead of RESOURCE_EXHAUSTED.
        timeout = _MAX_REFRESH_WAIT_SECONDS
        if time_remaining is not None:
            timeout = min(timeout, time_remaining / 2)
        _, unfinished = await asyncio.wait([self._observer.exhausted(node_id)], timeout=timeout)
        if unfinished:
            log.warning(
                "Returning RESOURCE_EXHAUSTED for node id %r while its refresh is still running",
                node_id,
            )

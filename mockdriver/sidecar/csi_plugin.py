"""The sidecar's own requests to the CSI controller plugin, with their metrics."""

from __future__ import annotations

import asyncio
import errno
import logging
import os
import time
from pathlib import Path
from typing import Any

import grpc
from google.protobuf.message import DecodeError
from prometheus_client import CollectorRegistry, Histogram

from csi_spec import csi_pb2
from mockdriver.endpoint import grpc_target
from mockdriver.grpc_options import METADATA_LIMIT
from mockdriver.sidecar.errors import LookupFailed

log = logging.getLogger(__name__)

_REQUIRED_CAPABILITIES = ("GET_NODE_INFO", "PUBLISH_UNPUBLISH_VOLUME")

# Buckets and label values match those of the kubernetes-csi sidecars.
_BUCKETS = (0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600)
_GO_CODE_NAMES = {code: code.name.title().replace("_", "") for code in grpc.StatusCode} | {
    grpc.StatusCode.OK: "OK",
    grpc.StatusCode.CANCELLED: "Canceled",
}

SIZE_LIMITS = (METADATA_LIMIT, ("grpc.max_receive_message_length", -1))
"""Options for every gRPC channel and server of the sidecar."""


def open_channel(socket: Path) -> grpc.aio.Channel:
    """Return a channel that reconnects within a second of a driver restart."""
    options = {
        # Some servers reject a socket path as the authority.
        "grpc.default_authority": "localhost",
        "grpc.initial_reconnect_backoff_ms": 100,
        "grpc.max_reconnect_backoff_ms": 1000,
        # Disable the idle timeout, because the proxy would treat an idle channel as a driver crash.
        "grpc.client_idle_timeout_ms": 2**31 - 1,
    }
    return grpc.aio.insecure_channel(grpc_target(socket), [*SIZE_LIMITS, *options.items()])


class CsiPlugin:
    def __init__(
        self, channel: grpc.aio.Channel, timeout: float, registry: CollectorRegistry
    ) -> None:
        self.name = "unknown-driver"
        self._channel = channel
        self._timeout = timeout
        self._capabilities_checked = False
        self._operations = Histogram(
            "csi_sidecar_operations_seconds",
            "Duration of the sidecar's CSI requests, by gRPC status code.",
            ["driver_name", "method_name", "grpc_status_code"],
            buckets=_BUCKETS,
            registry=registry,
        )

    async def wait_for_name(self) -> None:
        """Wait until the driver reports its name, and log each new reason why it does not."""
        logged = ""
        while True:
            try:
                # A call that waited for the connection would report only its own timeout.
                info = await self._call("Identity", "GetPluginInfo", wait_for_ready=False)
                if info.name:
                    self.name = info.name
                    return
                reason = "GetPluginInfo returned an empty name"
            except LookupFailed as error:
                reason = str(error)
            if os.strerror(errno.EACCES) in reason:
                reason += (
                    f". This sidecar runs as user {os.geteuid()}, which cannot use the socket. "
                    "Set its securityContext.runAsUser to the driver's user, such as 0 for root."
                )
            if reason != logged:
                log.warning("Waiting for the CSI driver: %s", reason)
                logged = reason
            await asyncio.sleep(1)

    async def node_info(self, node_id: str) -> csi_pb2.ControllerGetNodeInfoResponse:
        """Return a valid ControllerGetNodeInfo response, or raise LookupFailed."""
        if not self._capabilities_checked:
            await self._check_capabilities()
        info: csi_pb2.ControllerGetNodeInfoResponse = await self._call(
            "Controller", "ControllerGetNodeInfo", node_id=node_id
        )
        if info.max_volumes_per_node < 0:
            raise LookupFailed(
                f"ControllerGetNodeInfo returned max_volumes_per_node {info.max_volumes_per_node}; "
                "it must be 0 or greater"
            )
        if not all(volume.volume_id for volume in info.published_volumes):
            raise LookupFailed(
                "ControllerGetNodeInfo returned a published_volumes entry with an empty volume_id; "
                "the field is required"
            )
        return info

    async def _check_capabilities(self) -> None:
        response = await self._call("Controller", "ControllerGetCapabilities")
        advertised = {capability.rpc.type for capability in response.capabilities}
        for name in _REQUIRED_CAPABILITIES:
            if csi_pb2.ControllerServiceCapability.RPC.Type.Value(name) not in advertised:
                raise LookupFailed(f"the driver does not advertise the capability {name}")
        self._capabilities_checked = True

    async def _call(
        self, service: str, rpc: str, *, wait_for_ready: bool = True, **fields: str
    ) -> Any:
        method = f"/csi.v1.{service}/{rpc}"
        request = getattr(csi_pb2, f"{rpc}Request")(**fields).SerializeToString()
        code, started = grpc.StatusCode.OK, time.monotonic()
        try:
            response: bytes = await self._channel.unary_unary(method)(
                request, timeout=self._timeout, wait_for_ready=wait_for_ready
            )
            return getattr(csi_pb2, f"{rpc}Response").FromString(response)
        except grpc.aio.AioRpcError as error:
            code = error.code()
            if code is grpc.StatusCode.UNIMPLEMENTED:  # the driver was replaced or reconfigured
                self._capabilities_checked = False
            raise LookupFailed(f"{rpc} failed with {code.name}: {error.details()!r}") from error
        except DecodeError as error:
            code = grpc.StatusCode.INTERNAL
            raise LookupFailed(f"{rpc} returned a malformed response: {error}") from error
        finally:
            labels = self._operations.labels(self.name, method, _GO_CODE_NAMES[code])
            labels.observe(time.monotonic() - started)

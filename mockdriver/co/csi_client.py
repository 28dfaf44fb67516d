"""A CO's connection to one CSI socket."""

from __future__ import annotations

from typing import Any, Self

import grpc

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.endpoint import Address, grpc_target
from mockdriver.grpc_options import CHANNEL_OPTIONS


def _connect(socket: Address) -> grpc.Channel:
    options = [*CHANNEL_OPTIONS, ("grpc.max_receive_message_length", -1)]
    return grpc.insecure_channel(grpc_target(socket), options)


class CsiClient:
    """CSI stubs for an address or an existing channel. Closing the client closes the channel."""

    def __init__(self, socket: Address | grpc.Channel) -> None:
        self._channel = socket if isinstance(socket, grpc.Channel) else _connect(socket)
        self.identity = csi_pb2_grpc.IdentityStub(self._channel)
        self.controller = csi_pb2_grpc.ControllerStub(self._channel)
        self.node = csi_pb2_grpc.NodeStub(self._channel)

    def rpc(self, service: str, name: str) -> Any:
        """Return a callable for any RPC. For a streaming RPC, it reads a single response."""
        request, response = (getattr(csi_pb2, f"{name}{kind}") for kind in ("Request", "Response"))
        return self._channel.unary_unary(
            f"/csi.v1.{service}/{name}", request.SerializeToString, response.FromString
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection; calls in flight end with CANCELLED."""
        self._channel.close()

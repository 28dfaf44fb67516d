"""A client that plays the kubelet's part in the plugin registration API."""

from __future__ import annotations

from pathlib import Path
from types import TracebackType
from typing import Any, Self
from urllib.parse import quote

import grpc

from kubelet_spec import pluginregistration_pb2, pluginregistration_pb2_grpc
from tests.requests import call_ok


class Kubelet:
    """A connection to a registration socket, to be used as a context manager."""

    def __init__(self, socket: Path) -> None:
        self.channel = grpc.insecure_channel(
            f"unix:{quote(bytes(socket))}", options=[("grpc.use_local_subchannel_pool", 1)]
        )
        self._stub: Any = pluginregistration_pb2_grpc.RegistrationStub(self.channel)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.channel.close()

    def get_info(self) -> pluginregistration_pb2.PluginInfo:
        info = call_ok(self._stub.GetInfo, pluginregistration_pb2.InfoRequest())
        assert isinstance(info, pluginregistration_pb2.PluginInfo)
        return info

    def notify(self, *, registered: bool, error: str = "") -> None:
        """Call NotifyRegistrationStatus."""
        status = pluginregistration_pb2.RegistrationStatus(
            plugin_registered=registered, error=error
        )
        call_ok(self._stub.NotifyRegistrationStatus, status)


def advertised_endpoint(socket: Path) -> str:
    """Return the CSI socket path that a registration socket advertises."""
    with Kubelet(socket) as kubelet:
        return kubelet.get_info().endpoint


def responds(socket: Path) -> bool:
    """Return whether GetInfo succeeds on a registration socket."""
    try:
        return bool(advertised_endpoint(socket))
    except grpc.RpcError:
        return False

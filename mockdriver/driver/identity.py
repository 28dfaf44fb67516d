"""The CSI Identity service."""

from __future__ import annotations

from google.protobuf import wrappers_pb2

from csi_spec import csi_pb2
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext


class IdentityService:
    def __init__(self, context: DriverContext) -> None:
        self._config = context.config

    def GetPluginInfo(
        self, request: csi_pb2.GetPluginInfoRequest, caller: RpcContext
    ) -> csi_pb2.GetPluginInfoResponse:
        return csi_pb2.GetPluginInfoResponse(
            name=self._config.name, vendor_version=self._config.vendor_version
        )

    def GetPluginCapabilities(
        self, request: csi_pb2.GetPluginCapabilitiesRequest, caller: RpcContext
    ) -> csi_pb2.GetPluginCapabilitiesResponse:
        return self._config.capabilities.advertised(
            "plugin", csi_pb2.GetPluginCapabilitiesResponse()
        )

    def Probe(self, request: csi_pb2.ProbeRequest, caller: RpcContext) -> csi_pb2.ProbeResponse:
        """Report that the plugin is ready. The server accepts no calls until it is."""
        return csi_pb2.ProbeResponse(ready=wrappers_pb2.BoolValue(value=True))

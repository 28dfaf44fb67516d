"""How the reference CO calls a driver over a Unix socket and reports the result."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf import wrappers_pb2

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient


class _Identity(csi_pb2_grpc.IdentityServicer):
    """Probe succeeds, GetPluginInfo returns an error, and GetPluginCapabilities raises."""

    def Probe(self, request: csi_pb2.ProbeRequest, context: Any) -> csi_pb2.ProbeResponse:  # noqa: N802
        return csi_pb2.ProbeResponse(ready=wrappers_pb2.BoolValue(value=True))

    def GetPluginInfo(self, request: csi_pb2.GetPluginInfoRequest, context: Any) -> Any:  # noqa: N802
        context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "no name left: größer")

    def GetPluginCapabilities(  # noqa: N802
        self, request: csi_pb2.GetPluginCapabilitiesRequest, context: Any
    ) -> Any:
        raise ZeroDivisionError("a bug in the driver")


@pytest.fixture
def client(tmp_path: Path) -> Iterator[CsiClient]:
    # This name must be percent-encoded in a gRPC target.
    socket = tmp_path / "50% of ä.sock"
    server = grpc.server(ThreadPoolExecutor(2))
    csi_pb2_grpc.add_IdentityServicer_to_server(_Identity(), server)
    server.add_insecure_port(f"unix:{tmp_path}/50%25%20of%20%C3%A4.sock")
    server.start()
    assert socket.is_socket()
    with CsiClient(socket) as client:
        yield client
    server.stop(0).wait()


def test_successful_call_returns_the_response(client: CsiClient) -> None:
    result = call(client.identity.Probe, csi_pb2.ProbeRequest())
    assert result.ok
    assert result.code == "OK"
    assert result.response.ready.value is True


def test_failed_call_returns_the_code_name_and_message(client: CsiClient) -> None:
    result = call(client.identity.GetPluginInfo, csi_pb2.GetPluginInfoRequest())
    assert not result.ok
    assert (result.code, result.message) == ("RESOURCE_EXHAUSTED", "no name left: größer")
    assert result.response is None


def test_exception_in_the_driver_returns_unknown(client: CsiClient) -> None:
    request = csi_pb2.GetPluginCapabilitiesRequest()
    assert call(client.identity.GetPluginCapabilities, request).code == "UNKNOWN"


def test_missing_socket_returns_unavailable(tmp_path: Path) -> None:
    with CsiClient(tmp_path / "nobody.sock") as client:
        assert call(client.identity.Probe, csi_pb2.ProbeRequest()).code == "UNAVAILABLE"

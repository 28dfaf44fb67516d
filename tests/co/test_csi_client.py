"""The channel options of the CO's client, and calls to RPCs by name."""

import socket
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.co.calling import DEADLINE_SECONDS, CallResult, call
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import TcpAddress

GRPC_DEFAULT_MESSAGE_LIMIT = 4 * 1024**2


class Controller(csi_pb2_grpc.ControllerServicer):
    def __init__(self):
        self.peers = []
        self.deadlines = []

    def ListVolumes(self, request, context):  # noqa: N802
        """Return a `next_token` of `max_entries` bytes, so that a test can choose the size."""
        self.peers.append(context.peer())
        self.deadlines.append(context.time_remaining())
        return csi_pb2.ListVolumesResponse(next_token="x" * request.max_entries)

    def DeleteVolume(self, request, context):  # noqa: N802
        context.abort(grpc.StatusCode.ABORTED, "")


@pytest.fixture
def controller():
    return Controller()


@pytest.fixture
def address(controller):
    server = grpc.server(ThreadPoolExecutor(1))
    csi_pb2_grpc.add_ControllerServicer_to_server(controller, server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield TcpAddress("127.0.0.1", port)
    server.stop(0).wait()


@pytest.fixture
def client(address):
    with CsiClient(address) as client:
        yield client


def list_volumes(client, size=0):
    return call(client.controller.ListVolumes, csi_pb2.ListVolumesRequest(max_entries=size))


def test_rpc_can_be_called_by_name(client):
    result = call(
        client.rpc("Controller", "ListVolumes"), csi_pb2.ListVolumesRequest(max_entries=3)
    )
    assert result == CallResult("OK", csi_pb2.ListVolumesResponse(next_token="x" * 3))


def test_call_sends_a_deadline(client, controller):
    list_volumes(client)
    [remaining] = controller.deadlines
    assert remaining <= DEADLINE_SECONDS + 1  # gRPC rounds the timeout up


def test_error_without_details_has_an_empty_message(client):
    result = call(client.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest())
    assert result == CallResult("ABORTED", message="")


def test_response_can_exceed_the_default_grpc_size_limit(client):
    assert list_volumes(client, GRPC_DEFAULT_MESSAGE_LIMIT + 1).code == "OK"


def test_clients_of_one_address_use_separate_connections(client, address, controller):
    with CsiClient(address) as other:
        list_volumes(client)
        list_volumes(other)
    first, second = controller.peers
    assert first != second


def test_client_ignores_http_proxy_variables(address, monkeypatch):
    with socket.socket() as proxy:
        proxy.bind(("127.0.0.1", 0))  # it does not listen, so it rejects connections
        monkeypatch.setenv("grpc_proxy", f"http://127.0.0.1:{proxy.getsockname()[1]}")
        monkeypatch.setenv("no_grpc_proxy", "unrelated.invalid")  # overrides no_proxy
        with CsiClient(address) as client:
            assert list_volumes(client).code == "OK"

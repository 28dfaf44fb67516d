"""gRPC's default size limits never replace a response with RESOURCE_EXHAUSTED."""

from contextlib import ExitStack

import grpc
import pytest

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.client.rpc import open_channel
from mockdriver.co.csi_client import CsiClient
from tests.server.in_process import make


@pytest.fixture
def socket(tmp_path):
    server = make("scenario: small\ncloud: {instances: [{id: i-1}]}")
    server.listen(tmp_path / "s", "i-1")
    yield tmp_path / "s"
    server.stop(0)


def test_request_with_large_metadata_is_served(socket):
    with CsiClient(socket) as client:
        response = client.identity.Probe(csi_pb2.ProbeRequest(), metadata=[("a", "b" * 50_000)])
    assert response.ready.value


@pytest.mark.parametrize("client", ["reference CO", "control client"])
def test_longest_status_message_keeps_its_code(client, socket, monkeypatch):
    # gRPC rejects about half of the responses of this size, at random.
    message = "😀" * 1_000
    monkeypatch.setattr(
        "mockdriver.driver.pipeline.status_of", lambda *_: (grpc.StatusCode.NOT_FOUND, message)
    )
    with ExitStack() as stack:
        if client == "reference CO":
            controller = stack.enter_context(CsiClient(socket)).controller
        else:
            controller = csi_pb2_grpc.ControllerStub(stack.enter_context(open_channel(socket)))
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-2")
        calls = [controller.ControllerGetNodeInfo.future(request) for _ in range(30)]
        assert {call.code() for call in calls} == {grpc.StatusCode.NOT_FOUND}

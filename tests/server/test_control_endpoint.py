"""The control API can share the CSI endpoint, use a separate socket or be disabled."""

from __future__ import annotations

from pathlib import Path
from typing import Self

import grpc

from mockdriver.control.v1 import cloud_pb2, cloud_pb2_grpc, state_pb2, state_pb2_grpc
from mockdriver.endpoint import grpc_target
from tests.conftest import Serve
from tests.requests import is_ready
from tests.waiting import TIMEOUT_SECONDS

TWO_NODES = (
    "{scenario: two, cloud: {instances: [{id: i-1}, {id: i-2}], transitions: {attach: held}}}"
)


class Control:
    """A minimal control API client."""

    def __init__(self, path: Path) -> None:
        self.channel = grpc.insecure_channel(
            grpc_target(path), options=[("grpc.use_local_subchannel_pool", 1)]
        )
        self.cloud = cloud_pb2_grpc.CloudStub(self.channel)
        self.state = state_pb2_grpc.StateStub(self.channel)

    def instances(self) -> int:
        response = self.cloud.GetCloud(cloud_pb2.GetCloudRequest(), timeout=TIMEOUT_SECONDS)
        return response.instances

    def server(self) -> state_pb2.Server:
        request = state_pb2.GetServerRequest()
        return self.state.GetServer(request, timeout=TIMEOUT_SECONDS)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.channel.close()


def get_cloud_status(path: Path) -> str:
    """Call GetCloud on a socket and return the status code's name."""
    with Control(path) as control:
        try:
            control.instances()
        except grpc.RpcError as error:
            return str(error.code().name)
    return "OK"


def test_control_api_shares_the_csi_endpoint_by_default(serve: Serve) -> None:
    server = serve(scenario=TWO_NODES)
    with Control(server.path) as control:
        assert control.instances() == 2
        info = control.server()
    assert info.endpoint == info.control_endpoint == f"unix://{server.path}"
    assert (info.node_id, info.scenario) == ("i-1", "two")


def test_separate_control_socket_is_served_and_watched(serve: Serve) -> None:
    server = serve("--control-endpoint", "control.sock", scenario=TWO_NODES)
    control_socket = server.directory / "control.sock"
    assert f"control API on unix://{control_socket}" in server.stdout()
    with Control(control_socket) as control, server.connect() as csi:
        assert control.instances() == 2
        assert control.server().control_endpoint == f"unix://{control_socket}"
        assert is_ready(csi)
        # The server must notice the removal of its socket, below, even while the simulated clock is
        # stopped. The thread that watches the sockets has its own clock.
        clock = state_pb2_grpc.ClockStub(control.channel)
        clock.StopClock(state_pb2.StopClockRequest(), timeout=TIMEOUT_SECONDS)
    assert get_cloud_status(server.path) == "UNIMPLEMENTED"
    control_socket.unlink()
    assert server.exit_code() == 1
    assert "was removed or replaced" in server.log()
    assert list(server.directory.glob("*.sock")) == []


def test_control_api_can_be_disabled(serve: Serve) -> None:
    server = serve(scenario=TWO_NODES, variables={"MOCKDRIVER_CONTROL_ENDPOINT": "off"})
    assert get_cloud_status(server.path) == "UNIMPLEMENTED"
    with server.connect() as csi:
        assert is_ready(csi)


def test_control_socket_works_without_a_main_endpoint(serve: Serve) -> None:
    server = serve(
        *("--node-socket-dir", "nodes", "--role", "node", "--control-endpoint", "control.sock"),
        scenario=TWO_NODES,
        add_endpoint=False,
    )
    with Control(server.directory / "control.sock") as control:
        info = control.server()
    nodes = server.directory / "nodes"
    assert dict(info.node_endpoints) == {
        "i-1": f"unix://{nodes}/0.sock", "i-2": f"unix://{nodes}/1.sock",
    }  # fmt: skip
    assert (info.endpoint, info.node_id) == ("", "")

"""Where the control API is: at the endpoint, at a socket of its own, or nowhere."""

from __future__ import annotations

from pathlib import Path
from typing import Self

import grpc

from mockdriver.control.v1 import cloud_pb2, cloud_pb2_grpc, state_pb2, state_pb2_grpc
from mockdriver.endpoint import grpc_target
from tests.conftest import Serve
from tests.requests import is_ready
from tests.waiting import TIMEOUT_SECONDS

TWO = "{scenario: two, cloud: {instances: [{id: i-1}, {id: i-2}], transitions: {attach: held}}}"


class Control:
    """An operator's connection to a socket."""

    def __init__(self, path: Path) -> None:
        self.channel = grpc.insecure_channel(
            grpc_target(path), options=[("grpc.use_local_subchannel_pool", 1)]
        )
        self.cloud = cloud_pb2_grpc.CloudStub(self.channel)
        self.state = state_pb2_grpc.StateStub(self.channel)

    def instances(self) -> int:
        answer = self.cloud.GetCloud(cloud_pb2.GetCloudRequest(), timeout=TIMEOUT_SECONDS)
        return answer.instances

    def server(self) -> state_pb2.Server:
        request = state_pb2.GetServerRequest()
        return self.state.GetServer(request, timeout=TIMEOUT_SECONDS)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.channel.close()


def answers_for_the_cloud(path: Path) -> str:
    """Return the code of a call of the Cloud service at a socket."""
    with Control(path) as control:
        try:
            control.instances()
        except grpc.RpcError as error:
            return str(error.code().name)
    return "OK"


def test_it_is_at_the_endpoint_by_default(serve: Serve) -> None:
    server = serve(scenario=TWO)
    with Control(server.path) as control:
        assert control.instances() == 2
        told = control.server()
    assert told.endpoint == told.control_endpoint == f"unix://{server.path}"
    assert (told.node_id, told.scenario) == ("i-1", "two")


def test_it_can_have_a_socket_of_its_own_without_which_the_server_ends(serve: Serve) -> None:
    server = serve("--control-endpoint", "control.sock", scenario=TWO)
    own = server.folder / "control.sock"
    assert f"control API on unix://{own}" in server.stdout()
    with Control(own) as control, server.connect() as csi:
        assert control.instances() == 2
        assert control.server().control_endpoint == f"unix://{own}"
        assert is_ready(csi)
        # The server looks after its sockets by another clock.
        clock = state_pb2_grpc.ClockStub(control.channel)
        clock.StopClock(state_pb2.StopClockRequest(), timeout=TIMEOUT_SECONDS)
    assert answers_for_the_cloud(server.path) == "UNIMPLEMENTED"
    own.unlink()
    assert server.exit_code() == 1
    assert "was removed or replaced" in server.log()
    assert list(server.folder.glob("*.sock")) == []


def test_it_can_be_switched_off(serve: Serve) -> None:
    server = serve(scenario=TWO, variables={"MOCKDRIVER_CONTROL_ENDPOINT": "off"})
    assert answers_for_the_cloud(server.path) == "UNIMPLEMENTED"
    with server.connect() as csi:
        assert is_ready(csi)


def test_nodes_in_a_folder_can_be_steered_from_a_socket_of_its_own(serve: Serve) -> None:
    server = serve(
        *("--node-socket-dir", "nodes", "--role", "node", "--control-endpoint", "control.sock"),
        scenario=TWO,
        told_where=False,
    )
    with Control(server.folder / "control.sock") as control:
        told = control.server()
    nodes = server.folder / "nodes"
    assert dict(told.node_endpoints) == {
        "i-1": f"unix://{nodes}/0.sock", "i-2": f"unix://{nodes}/1.sock",
    }  # fmt: skip
    assert (told.endpoint, told.node_id) == ("", "")

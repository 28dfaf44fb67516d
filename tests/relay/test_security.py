"""Authentication, authorization and TLS on the agents' port."""

from contextlib import closing
from types import SimpleNamespace

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.agent.controller_client import ControllerClient
from mockdriver.agent.storage import NodeStorage
from mockdriver.endpoint import TcpAddress, parse_host_port
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.credentials import TokenFile
from mockdriver.relay.protocol import TARGET
from mockdriver.runtime import WallRuntime
from mockdriver.server.agent_port import AgentPort
from mockdriver.server.config import OptionError
from tests.agent.certificates import self_signed
from tests.agent.cluster import free_address, rpc_error
from tests.waiting import wait_until

Code = grpc.StatusCode


@pytest.fixture
def token(tmp_path):
    (tmp_path / "token").write_text("correct\n")
    return tmp_path / "token"


def connect(cluster, token):
    return closing(ControllerClient(parse_host_port(cluster.address), "a", token))


def relay(client, rpc):
    return list(client.relay(iter([pb.AgentMessage(call=pb.Call(rpc=rpc))]), 60))


def test_missing_or_wrong_token_is_rejected(cluster, token, tmp_path):
    cluster.start("--agent-token-file", token)
    (tmp_path / "wrong").write_text("wrong")

    for file in (None, tmp_path / "wrong"):
        with connect(cluster, file) as client:
            assert rpc_error(client.join, pb.JoinRequest()).code() is Code.UNAUTHENTICATED
            assert rpc_error(relay, client, "NodeGetInfo").code() is Code.UNAUTHENTICATED
    assert cluster.instances() == []


def test_rotated_token_replaces_the_old_one_without_a_restart(cluster, token, tmp_path):
    cluster.start("--agent-token-file", token)
    (tmp_path / "old").write_text(token.read_text())

    with connect(cluster, token) as client, connect(cluster, tmp_path / "old") as stale:
        assert stale.join(pb.JoinRequest()).driver_name
        token.write_text("rotated")
        assert relay(client, "NodeGetInfo")[0].response
        assert rpc_error(relay, stale, "NodeGetInfo").code() is Code.UNAUTHENTICATED
        token.unlink()
        assert relay(client, "NodeGetInfo")[0].response


@pytest.mark.parametrize(
    "damage", [lambda path: path.write_text(""), lambda path: path.unlink()], ids=["empty", "gone"]
)
def test_unusable_token_file_keeps_the_previous_token_and_warns_once(token, caplog, damage):
    file = TokenFile(token)

    for warnings, value in enumerate(["correct", "rotated"], start=1):
        token.write_text(value)
        assert file.read() == value
        damage(token)
        assert [file.read(), file.read()] == [value, value]
        assert len(caplog.messages) == warnings
        assert str(token) in caplog.messages[-1]
        assert "keeping the previous token" in caplog.messages[-1]


def test_agent_started_before_the_controller_still_logs_a_tls_error(cluster, tmp_path):
    certificate, key = self_signed(tmp_path / "server")
    other, _ = self_signed(tmp_path / "other")
    agent = cluster.agent("a", "--tls-ca", other, ready=False).server
    wait_until(lambda: "retrying" in agent.log(), "the connection is refused")

    cluster.start("--agent-tls-cert", certificate, "--agent-tls-key", key)

    wait_until(
        lambda: any(
            "retrying" in line and "handshake" in line.lower() for line in agent.log().splitlines()
        ),
        "it logs the cause",
    )


def test_token_authorizes_only_identity_and_node_rpcs(cluster, token):
    cluster.start("--agent-token-file", token)
    with connect(cluster, token) as client:
        client.join(pb.JoinRequest())
        assert relay(client, "NodeGetInfo")[0].response
        for rpc in ("ListVolumes", "ControllerGetNodeInfo", "Reset", ""):
            assert rpc_error(relay, client, rpc).code() is Code.PERMISSION_DENIED

    metadata = [("authorization", "Bearer correct")]
    with grpc.insecure_channel(cluster.address, [("grpc.enable_http_proxy", 0)]) as channel:
        for method in ("/csi.v1.Controller/ListVolumes", "/mockdriver.control.v1.State/Reset"):
            error = rpc_error(channel.unary_unary(method), b"", metadata=metadata)
            assert error.code() is Code.UNIMPLEMENTED


@pytest.mark.parametrize("host", ["0.0.0.0", "::"])
def test_agent_port_on_a_non_loopback_address_requires_authentication(host):
    config = SimpleNamespace(agent_token_file=None, agent_service_account=None)

    with pytest.raises(OptionError, match="requires --agent-token-file"):
        AgentPort(TcpAddress(host, 9809), config)


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--agent-token-file missing", "cannot read missing"),
        ("--agent-token-file /dev/null", "must contain 1 to 4,096"),
        ("--agent-token-file missing --agent-service-account a/b", "it conflicts with"),
        ("--agent-service-account name", "NAMESPACE/NAME"),
        ("--agent-tls-cert /dev/null", "--agent-tls-key"),
        ("--agent-tls-cert /dev/null --agent-tls-key /dev/null", "must be a PEM certificate"),
    ],
)
def test_invalid_credentials_stop_the_server(serve, flags, message):
    server = serve("--agents", free_address(), *flags.split(), ready=False)

    assert server.exit_code() == 2
    assert message in server.log()


def test_tls_admits_only_agents_that_trust_the_certificate(cluster, token, tmp_path):
    certificate, key = self_signed(tmp_path / "controller")
    other, _ = self_signed(tmp_path / "other")
    cluster.start(
        "--agent-token-file", token, "--agent-tls-cert", certificate, "--agent-tls-key", key
    )

    node = cluster.agent("a", "--token-file", token, "--tls-ca", certificate)
    without_tls = cluster.agent("b", "--token-file", token, ready=False).server
    wrong_ca = cluster.agent("c", "--token-file", token, "--tls-ca", other, ready=False).server

    assert node.call("NodeGetInfo").node_id == "a"
    wait_until(
        lambda: all("retrying" in agent.log() for agent in (without_tls, wrong_ca)), "both failures"
    )
    assert cluster.instances() == ["a"]


@pytest.mark.parametrize(
    ("name", "active", "error"),
    [
        ("requested", True, ""),
        ("other", True, "InvalidField"),
        ("requested", False, "NodeUnavailable"),
    ],
)
def test_agent_touches_only_the_paths_of_an_active_request(tmp_path, name, active, error):
    request = csi_pb2.NodePublishVolumeRequest(target_path=str(tmp_path / "requested"))
    call = pb.Call(rpc="NodePublishVolume", request=request.SerializeToString())
    target = TARGET.dump_json(Target(str(tmp_path / name), "vol"))
    storage = NodeStorage(WallRuntime(), DirectoryTargets())

    result = storage.perform(pb.Operation(name="publish", target=target), call, lambda: active)

    assert result.error == error
    assert (tmp_path / name).exists() == (not error)

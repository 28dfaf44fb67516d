"""tcp:// endpoints and the health port."""

import grpc
import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.client import ControlClient, ControlError
from mockdriver.endpoint import EndpointError, parse_address
from tests.agent.cluster import free_address


def test_clients_reach_a_tcp_endpoint(serve):
    endpoint = f"tcp://{free_address()}"
    server = serve("--endpoint", endpoint)

    for command in (["wait"], ["ctl", "instances"], ["play", "kep-6011-example"]):
        result = CliRunner().invoke(main, [*command, "--endpoint", endpoint])
        assert result.exit_code == 0, result.output
    assert f"listening on {endpoint}" in server.stdout()

    second = serve("--endpoint", endpoint, ready=False)
    assert second.exit_code() == 1
    assert "the port is in use" in second.log()


@pytest.mark.parametrize("host", ["0.0.0.0", "[::]", "192.0.2.1", "example.com"])
def test_tcp_endpoint_must_be_on_loopback(host):
    with pytest.raises(EndpointError, match="must use a loopback address"):
        parse_address(f"tcp://{host}:9000")


def test_health_port_does_not_serve_the_control_api(serve):
    address = free_address()
    serve("--health", address)

    assert CliRunner().invoke(main, ["wait", "--endpoint", f"tcp://{address}"]).exit_code == 0
    with ControlClient(f"tcp://{address}") as control, pytest.raises(ControlError) as caught:
        control.state.Reset()
    assert caught.value.code is grpc.StatusCode.UNIMPLEMENTED

"""Server settings and their precedence: flag, environment, scenario."""

from __future__ import annotations

from typing import Any

import click
import pytest
from click.testing import CliRunner

import mockdriver
from csi_spec import csi_pb2
from mockdriver.cli import COMMANDS, main
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from mockdriver.scenario.capability_names import NAMES
from tests.conftest import Serve
from tests.requests import call_ok

ZONES = """
scenario: zones
driver: {name: of.the.scenario, node_info_reply: full}
cloud:
  instances: [{id: i-1, zone: a}, {id: i-2, zone: b}]
"""


def options() -> list[Any]:
    """Return a test parameter for each option of each command."""
    context = click.Context(main)
    parameters = []
    for name in COMMANDS:
        command = main.get_command(context, name)
        assert command is not None
        parameters += [
            pytest.param(name, option, id=f"{name} {max(option.opts, key=len)}")
            for option in command.params
            # An eager option, such as the Go module's request to clean up, is an action.
            if isinstance(option, click.Option) and not option.is_eager
        ]
    return parameters


@pytest.mark.parametrize(("command", "option"), options())
def test_every_flag_has_an_environment_variable(command: str, option: click.Option) -> None:
    names = [option.envvar] if isinstance(option.envvar, str) else option.envvar

    flag = next(name[2:] for name in option.opts if name.startswith("--"))
    flag = flag.replace("-", "_").upper()
    # The variable's name includes the command if another command uses the flag differently.
    allowed = {f"MOCKDRIVER_{flag}", f"MOCKDRIVER_{command.upper()}_{flag}"}
    assert allowed & set(names or ())


# ------------------------------------------------------------------------------ name, node, reply


def identity(server: Any) -> tuple[str, csi_pb2.NodeGetInfoResponse]:
    """Return the plugin name and the NodeGetInfo response with controller_get_node_info set."""
    with server.connect() as client:
        info = call_ok(client.identity.GetPluginInfo, csi_pb2.GetPluginInfoRequest())
        flagged = csi_pb2.NodeGetInfoRequest(controller_get_node_info=True)
        return info.name, call_ok(client.node.NodeGetInfo, flagged)


def test_defaults_come_from_the_scenario_and_its_first_instance(
    serve: Serve,
) -> None:
    server = serve(scenario=ZONES)
    name, info = identity(server)

    assert (name, info.node_id) == ("of.the.scenario", "i-1")
    assert info.accessible_topology.segments["topology.of.the.scenario/zone"] == "a"
    assert server.stdout().splitlines()[0] == (
        f"mockdriver {mockdriver.__version__} is ready: scenario zones, node i-1, "
        f"listening on unix://{server.path}"
    )


def test_flags_override_the_scenario(serve: Serve) -> None:
    flags = ["--driver-name", "of.the.flag", "--node", "i-2", "--node-info-reply", "misleading"]
    name, info = identity(serve(*flags, scenario=ZONES))

    assert (name, info.node_id) == ("of.the.flag", "i-2")
    # The plugin's name is part of the topology keys.
    assert dict(info.accessible_topology.segments) == {
        "topology.of.the.flag/zone": "misleading-zone",
        "topology.of.the.flag/region": "region-1",
    }


def test_environment_variables_configure_the_server(serve: Serve) -> None:
    server = serve(
        variables={
            "MOCKDRIVER_ENDPOINT": "csi.sock",
            "CSI_ENDPOINT": "unix:///this/one/is/not/used",
            "MOCKDRIVER_SCENARIO": "three-zones",
            "MOCKDRIVER_NODE": "i-c",
            "MOCKDRIVER_DRIVER_NAME": "of.the.environment",
            "MOCKDRIVER_NODE_INFO_REPLY": "omit",
            "MOCKDRIVER_LOG_FORMAT": "json",
            "MOCKDRIVER_GRACE_SECONDS": "1.5",
            "MOCKDRIVER_SEED": "7",
        },
    )

    assert identity(server) == ("of.the.environment", csi_pb2.NodeGetInfoResponse(node_id="i-c"))
    assert server.stop() == 0
    assert server.log().startswith("{")
    assert "grace period of 1.5 s" in server.log()


@pytest.mark.parametrize(
    ("flags", "reason"),
    [
        (["--driver-name", "not a name"], "a CSI plugin name"),
        (["--driver-name", "x" * 64], "at most 63"),
        (["--node-info-reply", "half"], "'omit', 'full', 'misleading'"),
        (["--log-format", "xml"], "'text', 'json'"),
        (["--grace-seconds", "-1"], "0<=x<=3600"),
        (["--grace-seconds", "nan"], "nan is not a number of seconds"),
        (["--role", "nodes"], "'nodes' is not one of 'all', 'controller', 'node'"),
        (["--nodes", "i-1"], "--nodes requires --node-socket-dir"),
        (["--kubelet-csi-socket", "/s"], "requires --kubelet-registration-dir"),
        (["--dashboard-token", "x" * 16], "requires --dashboard"),
        (["--node", "i-x", "--scenario", "three-zones"], "i-a, i-b, i-c"),
        (["--scenario", "no-such-scenario"], 'built-in scenario "no-such-scenario"'),
        (["--no-such-flag"], "No such option"),
        (["an-argument"], "unexpected extra argument"),
    ],
)
def test_invalid_flag_error_lists_the_allowed_values(flags: list[str], reason: str) -> None:
    result = CliRunner().invoke(main, ["serve", *flags])

    assert result.exit_code == click.UsageError.exit_code
    assert reason in result.output
    assert "Traceback" not in result.output


# ----------------------------------------------------------------------------------- capabilities

SCENARIO = """
scenario: switched
driver: {{capabilities: {{{}}}}}
cloud: {{instance_types: {{t: {{slots: 9}}}}, instances: [{{id: i-1, type: t}}]}}
"""


def advertised(client: CsiClient) -> dict[str, set[str]]:
    """Return the names of the capabilities that controller and node advertise."""
    responses = {
        "controller": call_ok(
            client.controller.ControllerGetCapabilities, csi_pb2.ControllerGetCapabilitiesRequest()
        ),
        "node": call_ok(client.node.NodeGetCapabilities, csi_pb2.NodeGetCapabilitiesRequest()),
    }
    return {
        service: {item.rpc.Type.Name(item.rpc.type) for item in response.capabilities}
        for service, response in responses.items()
    }


def everything_but(*switched_off: str) -> dict[str, set[str]]:
    return {service: {*NAMES[service]} - {*switched_off} for service in ("controller", "node")}


def test_disabled_capability_is_neither_advertised_nor_implemented(serve: Serve) -> None:
    with serve(scenario=SCENARIO.format("")).connect() as client:
        assert advertised(client) == everything_but()

    variables = {"MOCKDRIVER_CAPABILITY": "controller.GET_NODE_INFO=off"}
    off = SCENARIO.format("node: {NODE_INFO_FROM_CONTROLLER: false}")
    with serve(variables=variables, scenario=off).connect() as client:
        assert advertised(client) == everything_but("GET_NODE_INFO", "NODE_INFO_FROM_CONTROLLER")
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-1")
        result = call(client.controller.ControllerGetNodeInfo, request)
        assert result.code == "UNIMPLEMENTED"
        assert "controller.GET_NODE_INFO" in result.message
        # Without NODE_INFO_FROM_CONTROLLER, NodeGetInfo ignores `controller_get_node_info` and
        # returns its full response, including the volume limit.
        flagged = csi_pb2.NodeGetInfoRequest(controller_get_node_info=True)
        info = call_ok(client.node.NodeGetInfo, flagged)
        assert info == call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
        assert info.max_volumes_per_node == 9


def test_capability_flag_overrides_environment_and_scenario(serve: Serve) -> None:
    off = "GET_NODE_INFO: false, CREATE_DELETE_VOLUME: false, PUBLISH_UNPUBLISH_VOLUME: false"
    server = serve(
        *("--capability", "GET_NODE_INFO=on"),
        variables={"MOCKDRIVER_CAPABILITY": "GET_NODE_INFO=off CREATE_DELETE_VOLUME=on"},
        scenario=SCENARIO.format(f"controller: {{{off}}}"),
    )

    with server.connect() as client:
        # click reads an option from flags or from the environment, and never merges the two.
        expected = everything_but("CREATE_DELETE_VOLUME", "PUBLISH_UNPUBLISH_VOLUME")
        assert advertised(client) == expected

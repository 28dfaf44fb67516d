"""Each command in docs/guides/what-to-test.md has the effect that its row describes."""

from __future__ import annotations

import shlex

import pytest
from click.testing import CliRunner

from csi_spec import csi_pb2
from mockdriver.cli import main
from mockdriver.co.calling import call
from tests.docs.tables import codes_in, tables
from tests.requests import CAPABILITY, publish
from tests.waiting import wait_until

NODE = "i-worker-1"
VOLUME = f"{NODE}-published-1"

COMMANDS = {
    code for _, cells in tables("docs/guides/what-to-test.md") for code in codes_in(cells[-1])
}

REQUESTS = {
    "capabilities": ("Controller", "ControllerGetCapabilities", {}),
    "flagged": ("Node", "NodeGetInfo", {"controller_get_node_info": True}),
    "unflagged": ("Node", "NodeGetInfo", {}),
    "lookup": ("Controller", "ControllerGetNodeInfo", {"node_id": NODE}),
    "publish": (
        "Controller",
        "ControllerPublishVolume",
        {"volume_id": VOLUME, "node_id": NODE, "volume_capability": CAPABILITY},
    ),
    "stage": (
        "Node",
        "NodeStageVolume",
        {"volume_id": VOLUME, "staging_target_path": "/staging", "volume_capability": CAPABILITY},
    ),
    "unpublish": (
        "Controller",
        "ControllerUnpublishVolume",
        {"volume_id": VOLUME, "node_id": NODE},
    ),
    "unpublish-foreign": ("Controller", "ControllerUnpublishVolume", {"volume_id": "vol-foreign"}),
    "snapshot": ("Controller", "CreateSnapshot", {"source_volume_id": VOLUME, "name": "s"}),
    "expand": (
        "Controller",
        "ControllerExpandVolume",
        {"volume_id": VOLUME, "capacity_range": {"required_bytes": 2**40}},
    ),
    "modify": ("Controller", "ControllerModifyVolume", {"volume_id": VOLUME}),
    "node-expand": ("Node", "NodeExpandVolume", {"volume_id": VOLUME, "volume_path": "/target"}),
    "metadata": ("SnapshotMetadata", "GetMetadataAllocated", {"snapshot_id": "s"}),
}

FLAGGED = "NodeGetInfo request.controller_get_node_info=true"
# Maps the arguments of each `ctl expect` command to two call sequences: one that satisfies it and
# one that does not. Each word is a key of REQUESTS, or `overfill`, which publishes to a full node.
EXPECTATIONS = {
    f"{FLAGGED} then ControllerGetNodeInfo": ("flagged lookup", "lookup flagged"),
    f"{FLAGGED} never": ("unflagged", "flagged"),
    f"{FLAGGED} then NodeGetInfo request.controller_get_node_info=false": (
        "flagged unflagged",
        "unflagged flagged",
    ),
    "NodeGetInfo exactly=1": ("flagged lookup lookup", "flagged flagged"),
    "ControllerGetNodeInfo never": ("unflagged", "lookup"),
    "ControllerGetNodeInfo at_least=2": ("lookup lookup", "lookup"),
    "ControllerGetNodeInfo exactly=1": ("lookup", "lookup lookup"),
    "ControllerUnpublishVolume request.volume_id=vol-foreign never": (
        "unpublish",
        "unpublish-foreign",
    ),
    "ControllerPublishVolume code=RESOURCE_EXHAUSTED then ControllerGetNodeInfo": (
        "overfill lookup",
        "publish lookup",
    ),
    "note=teardown-order never": ("unpublish", "stage unpublish"),
}


CLOUD_COMMANDS = ("ctl add-eni", "ctl attach", "ctl call", "ctl fill", "ctl load")


def commands(*prefixes):
    return sorted(command for command in COMMANDS if command.startswith(prefixes))


def run(server, command):
    return CliRunner().invoke(main, [*shlex.split(command), "--endpoint", str(server.path)])


def method_and_request(client, name):
    service, rpc, fields = REQUESTS[name]
    return client.rpc(service, rpc), getattr(csi_pb2, f"{rpc}Request")(**fields)


def advertised_capabilities(server):
    with server.connect() as client:
        responses = [
            client.identity.GetPluginCapabilities(csi_pb2.GetPluginCapabilitiesRequest()),
            client.controller.ControllerGetCapabilities(csi_pb2.ControllerGetCapabilitiesRequest()),
            client.node.NodeGetCapabilities(csi_pb2.NodeGetCapabilitiesRequest()),
        ]
    return {word for response in responses for word in str(response).split()}


def test_every_checklist_command_is_covered_by_a_test():
    prefixes = ["serve --capability", "serve --node-info-reply misleading", "play"]
    prefixes += [*CLOUD_COMMANDS, "ctl expect", "ctl fail", "ctl hold"]

    assert set(commands(*prefixes)) == COMMANDS


@pytest.mark.parametrize("command", commands("serve --capability"))
def test_capability_option_changes_the_advertised_capabilities(serve, command):
    options = shlex.split(command)[1:]
    switches = dict(option.split("=") for option in options[1::2])

    default, changed = advertised_capabilities(serve()), advertised_capabilities(serve(*options))

    for name, state in switches.items():
        assert (name in default, name in changed) == (state == "off", state == "on")


def test_misleading_node_info_reply_makes_the_node_disagree_with_the_controller(serve):
    with serve("--node-info-reply", "misleading").connect() as client:
        node = call(*method_and_request(client, "flagged")).response
        controller = call(*method_and_request(client, "lookup")).response

    assert node.max_volumes_per_node not in (0, controller.max_volumes_per_node)
    assert node.accessible_topology.segments
    assert node.accessible_topology != controller.accessible_topology


@pytest.mark.parametrize("command", commands("ctl fail", "ctl hold"))
def test_documented_fault_triggers_on_the_next_call(serve, command):
    server = serve()
    assert run(server, command).exit_code == 0

    with server.connect() as client:
        requests = [method_and_request(client, name) for name in REQUESTS]
        calls = [method.future(request) for method, request in requests]

        def triggered():
            if "exit=137" in command:
                return server.process.poll() == 137
            return run(server, "ctl expect fault=*").exit_code == 0

        wait_until(triggered, "the fault")
        for pending in calls:
            pending.cancel()


@pytest.mark.parametrize("command", commands(*CLOUD_COMMANDS))
def test_documented_cloud_command_changes_the_exported_state(serve, command):
    server = serve()
    before = run(server, "ctl export").output

    assert run(server, command).exit_code == 0

    assert run(server, "ctl export").output != before


@pytest.mark.parametrize("command", commands("ctl expect"))
@pytest.mark.parametrize("exit_code", [0, 1], ids=["satisfied", "violated"])
def test_documented_ctl_expect_command_passes_correct_calls_and_fails_incorrect_calls(
    serve, command, exit_code
):
    server = serve("--node-mounts", "none")
    with server.connect() as client:
        for name in EXPECTATIONS[command.removeprefix("ctl expect ")][exit_code].split():
            if name == "overfill":
                run(server, f"ctl fill {NODE}")
                run(server, "ctl call AddDisk vol-new zone=region-1a")
                call(client.controller.ControllerPublishVolume, publish("vol-new", NODE))
            else:
                call(*method_and_request(client, name))

    assert run(server, command).exit_code == exit_code


@pytest.mark.parametrize("command", commands("play"))
def test_each_story_in_the_documented_checklist_passes(command):
    assert CliRunner().invoke(main, shlex.split(command)).exit_code == 0

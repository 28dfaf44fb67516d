"""Each command in docs/guides/what-to-test.md has the effect that its row describes."""

from __future__ import annotations

import re
import shlex

import grpc
import pytest
from click.testing import CliRunner

from csi_spec import csi_pb2
from mockdriver.cli import main
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from tests.docs.tables import codes_in, tables
from tests.requests import CAPABILITY, publish
from tests.waiting import TIMEOUT_SECONDS

NODE = "i-worker-1"
VOLUME = f"{NODE}-published-1"

RECIPES = {cells[0]: cells[-1] for _, cells in tables("docs/guides/what-to-test.md")}
COMMANDS = {code for recipe in RECIPES.values() for code in codes_in(recipe)}

REQUESTS = {
    "flagged": ("Node", "NodeGetInfo", {"controller_get_node_info": True}),
    "unflagged": ("Node", "NodeGetInfo", {}),
    "lookup": ("Controller", "ControllerGetNodeInfo", {"node_id": NODE}),
    "lookup-new": ("Controller", "ControllerGetNodeInfo", {"node_id": "i-new"}),
    "publish-new": (
        "Controller",
        "ControllerPublishVolume",
        {"volume_id": "vol-new", "node_id": NODE, "volume_capability": CAPABILITY},
    ),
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
    "node-expand": ("Node", "NodeExpandVolume", {"volume_id": VOLUME, "volume_path": "/staging"}),
    "metadata": ("SnapshotMetadata", "GetMetadataAllocated", {"snapshot_id": "s"}),
    "volume-health": ("Controller", "ControllerGetVolumeHealth", {"volume_id": VOLUME}),
    "storage-health": ("Node", "NodeGetStorageHealth", {}),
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

# Maps a part of each situation to the calls of a CO, and to a pattern for their results. A call
# that ends in `&` must block.
OUTCOMES = {
    "`node_id` is empty": ("flagged", "^OK $"),
    "`node_id` changes": ("flagged lookup-new", "i-new.*; OK max_volumes_per_node: 24 .*region-1a"),
    "is resized": ("lookup", "max_volumes_per_node: 8 "),
    "interface takes a slot": ("lookup", "max_volumes_per_node: 22 "),
    "fails twice": ("lookup lookup lookup", "UNAVAILABLE; UNAVAILABLE; OK"),
    "does not exist": ("flagged lookup", f"{NODE}.*; NOT_FOUND"),
    "is slow": ("lookup&", "blocked"),
    "`UNIMPLEMENTED`": ("lookup", "UNIMPLEMENTED"),
    "crashes": ("lookup flagged", "UNAVAILABLE; UNAVAILABLE"),
    "rate limits": ("lookup " * 5 + "lookup&", "(OK [^;]*; ){5}blocked"),
    "No limit": ("lookup", "^OK accessible_topology"),
    "is negative": ("lookup", "max_volumes_per_node: -5 "),
    "32 bits": ("lookup", "max_volumes_per_node: 3000000000 "),
    "exceed the limit": ("lookup", "max_volumes_per_node: 1 .*vol-boot.*vol-manual"),
    "omits": ("lookup", "max_volumes_per_node: 13 (?!.*published_volumes)"),
    "three times": ("lookup", '("a".*){3}'),
    "still listed": ("unpublish lookup", f"^OK ; .*{VOLUME}"),
    "out-of-band disk": ("lookup", "vol-foreign"),
    "has the label": ("lookup", '"topology.kubernetes.io/zone" value: "other"'),
    "zone changes": ("lookup", "region-1b"),
    "No topology": ("lookup", "^OK (?!.*accessible_topology)"),
    "not a valid label": ("lookup", "with blanks!"),
    "unpublished during": ("lookup& publish-new", "blocked; OK"),
    "detach starts before": ("unpublish& lookup&", "blocked; blocked"),
    "is unregistered": ("lookup&", "blocked"),
    "refresh enabled": ("publish-new", "RESOURCE_EXHAUSTED"),
    "refresh disabled": ("publish-new", "RESOURCE_EXHAUSTED"),
    "node is full": ("publish-new lookup", "RESOURCE_EXHAUSTED; UNAVAILABLE"),
    "gets stuck": ("publish-new& lookup", "blocked; .*vol-filler-13"),
    "An attach fails": ("publish-new publish-new", "UNAVAILABLE; OK"),
    "not ready": ("snapshot", "^OK (?!.*ready_to_use)"),
    "CreateSnapshot response": ("snapshot snapshot", "UNAVAILABLE; OK"),
    "lacks capacity": ("expand", "RESOURCE_EXHAUSTED"),
    "Node expansion": ("stage" + " node-expand" * 3, "INTERNAL; INTERNAL; OK"),
    "unknown parameter": ("modify", "INVALID_ARGUMENT"),
    "metadata stream": ("metadata metadata", "UNAVAILABLE; OK"),
    "data loss": ("volume-health", "DATA_LOSS"),
    "storage backend": ("storage-health", "STORAGE_UNREACHABLE"),
}

SETUP_COMMANDS = ("ctl add-eni", "ctl attach", "ctl call", "ctl fill", "ctl fail", "ctl hold")
SETUPS = [
    pytest.param(situation, setup, id=", ".join(setup))
    for situation, recipe in RECIPES.items()
    for alternative in recipe.split(" or ")
    if (setup := [code for code in codes_in(alternative) if code.startswith(SETUP_COMMANDS)])
]


def commands(*prefixes):
    return sorted(command for command in COMMANDS if command.startswith(prefixes))


def run(driver, command):
    return CliRunner().invoke(main, [*shlex.split(command), "--endpoint", driver.endpoint])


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
    prefixes += [*SETUP_COMMANDS, "ctl expect"]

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


def result_of(client, name):
    method, request = method_and_request(client, name.removesuffix("&"))
    try:
        response = method(request, timeout=0.3 if name.endswith("&") else TIMEOUT_SECONDS)
    except grpc.RpcError as error:
        return error.code().name.replace("DEADLINE_EXCEEDED", "blocked")
    return f"OK {' '.join(str(response).split())}"


@pytest.mark.mockdriver(node_mounts="none")
@pytest.mark.parametrize(("situation", "setup"), SETUPS)
def test_recipe_causes_the_situation_of_its_row(mockdriver, situation, setup):
    [(names, pattern)] = [outcome for part, outcome in OUTCOMES.items() if part in situation]
    resources = ["ctl call AddDisk vol-new", f"ctl call AddDiskSnapshot id=s disk={VOLUME}"]
    for command in ["ctl call StopClock", *resources, *setup]:
        result = run(mockdriver, f"{command} --strict")
        assert result.exit_code == 0, result.output

    with CsiClient(mockdriver.socket) as client:
        results = "; ".join(result_of(client, name) for name in names.split())

    assert re.search(pattern, results), results


@pytest.mark.mockdriver(node_mounts="none")
@pytest.mark.parametrize("command", commands("ctl expect"))
@pytest.mark.parametrize("exit_code", [0, 1], ids=["satisfied", "violated"])
def test_documented_ctl_expect_command_passes_correct_calls_and_fails_incorrect_calls(
    mockdriver, command, exit_code
):
    with CsiClient(mockdriver.socket) as client:
        for name in EXPECTATIONS[command.removeprefix("ctl expect ")][exit_code].split():
            if name == "overfill":
                run(mockdriver, f"ctl fill {NODE}")
                run(mockdriver, "ctl call AddDisk vol-new zone=region-1a")
                call(client.controller.ControllerPublishVolume, publish("vol-new", NODE))
            else:
                call(*method_and_request(client, name))

    assert run(mockdriver, command).exit_code == exit_code


@pytest.mark.parametrize("command", commands("play"))
def test_each_story_in_the_documented_checklist_passes(command):
    assert CliRunner().invoke(main, shlex.split(command)).exit_code == 0

"""How `mockdriver ctl` builds requests from arguments, and its shell completion."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator
from random import Random
from typing import Any

import pytest
from click.shell_completion import ShellComplete
from google.protobuf.json_format import MessageToDict, MessageToJson
from google.protobuf.message import Message

from mockdriver.cli import main
from mockdriver.cli.ctl import ctl as ctl_command
from mockdriver.cli.ctl import requests
from mockdriver.cli.ctl.session import Session
from mockdriver.control.v1 import cloud_pb2, faults_pb2
from tests.cli.ctl.runner import ctl
from tests.client.fake_control import FakeControl
from tests.random_messages import fill
from tests.seeds import seeds

RPCS = Session("/nowhere.sock").rpcs


def args_of(message: Message, path: str = "") -> Iterator[str]:
    """Yield the `ctl` arguments that build a message, as `field.path=value` or `field=JSON`."""
    data = json.loads(MessageToJson(message, preserving_proto_field_name=True))
    for field, value in message.ListFields():
        name = f"{path}{field.name}"
        if isinstance(value, Message) and value.ListFields():
            yield from args_of(value, f"{name}.")
        elif isinstance(data[field.name], str):
            yield f"{name}={data[field.name]}"
        else:
            yield f"{name}={json.dumps(data[field.name])}"


@pytest.mark.parametrize("name", RPCS)
def test_every_request_can_be_built_from_arguments(name: str) -> None:
    for seed in seeds(30):
        expected = fill(RPCS[name].request_type(), Random(seed))

        assert requests.read(RPCS[name], args_of(expected)) == expected


@pytest.mark.parametrize(
    ("args", "rpc", "request_"),
    [
        ("instances i-*", "ListInstances", {"id": "i-*"}),
        ("instances type=t zone=a", "ListInstances", {"type": "t", "zone": "a"}),
        ("instances i-1", "GetInstance", {"id": "i-1"}),
        (
            "attach i d force wait",
            "Attach",
            {"instance": "i", "disk": "d", "force": True, "wait": True},
        ),
        ("detach i d", "Detach", {"instance": "i", "disk": "d"}),
        (
            "fail Probe code=ABORTED times=2 request.a.b=c=d reply.x=3 reply.y=z",
            "CreateFault",
            {
                "fault": {
                    "rpc": "Probe",
                    "code": "ABORTED",
                    "times": "2",
                    "request": {"a.b": "c=d"},
                    "reply": {"x": "3", "y": '"z"'},
                }
            },
        ),
        (
            """fail Probe 'reply={"a":null,"b":3,"c":"3","e":[]}' 'request={"f":3,"g":true}'""",
            "CreateFault",
            {
                "fault": {
                    "rpc": "Probe",
                    "request": {"f": "3", "g": "true"},
                    "reply": {"a": "null", "b": "3", "c": "3", "e": "[]"},
                }
            },
        ),
        (
            "fail attach error=Throttled before=f",
            "CreateFault",
            {"fault": {"cloud_api": "attach", "error": "Throttled"}, "before": "f"},
        ),
        ("hold Probe", "CreateFault", {"fault": {"rpc": "Probe", "hold": "Probe"}}),
        ("faults flaky", "GetFault", {"name": "flaky"}),
        ("volumes vol-1", "GetDisk", {"id": "vol-1"}),
        ("volumes vol-* instance=i", "ListDisks", {"id": "vol-*", "instance": "i"}),
        (
            "calls Node* code=!OK request.volume_id=v limit=5",
            "ListCalls",
            {"filter": {"rpc": "Node*", "code": "!OK", "request": {"volume_id": "v"}}, "limit": 5},
        ),
        ("calls 7", "GetCall", {"sequence": "7"}),
        ("call 7", "GetCall", {"sequence": "7"}),
        ("calls -f Probe", "WatchCalls", {"filter": {"rpc": "Probe"}, "from_start": True}),
        ("call WatchCalls Probe", "WatchCalls", {"filter": {"rpc": "Probe"}}),
        ("expect Probe", "ExpectCalls", {"filter": {"rpc": "Probe"}, "at_least": "1"}),
        ("expect Probe never", "ExpectCalls", {"filter": {"rpc": "Probe"}, "never": True}),
        (
            "expect Probe code=OK then NodeGetInfo node_id=i",
            "ExpectCalls",
            {
                "in_this_order": [
                    {"rpc": "Probe", "code": "OK"},
                    {"rpc": "NodeGetInfo", "node_id": "i"},
                ]
            },
        ),
        ("reset cloud faults", "Reset", {"parts": ["cloud", "faults"]}),
        ("load three-zones", "LoadScenario", {"name": "three-zones"}),
        ("export mine", "ExportScenario", {"name": "mine"}),
        ("call Clock.AdvanceClock 30s", "AdvanceClock", {"by": "30s"}),
        ("call SetQuota attach 5", "SetQuota", {"api": "attach", "quota": {"burst": "5"}}),
        ("""call AddDisk '{"id": "d"}' tags.a=b""", "AddDisk", {"id": "d", "tags": {"a": "b"}}),
    ],
)
@pytest.mark.parametrize("output", ["table", "json"])
def test_command_sends_the_expected_request(
    fake: FakeControl, args: str, rpc: str, request_: dict[str, Any], output: str
) -> None:
    result = ctl(*shlex.split(args), "--output", output, at=fake)

    *earlier, (called_rpc, message) = fake.requests
    assert [name for name, _ in earlier] == (["CountCalls"] if rpc == "WatchCalls" else [])
    assert (called_rpc, MessageToDict(message, preserving_proto_field_name=True)) == (rpc, request_)
    assert result.exit_code == (1 if rpc == "ExpectCalls" else 0), result.stderr


@pytest.mark.parametrize(
    ("args", "problem"),
    [
        ("frob", 'unknown command "frob"; expected one of: instances, volumes'),
        ("call Atach", 'did you mean "Attach"?'),
        ("call Cloud.Atach", 'did you mean "Cloud.Attach"?'),
        ("call ListSnapshots", "State.ListSnapshots or Controller.ListSnapshots"),
        ("attach instanc=i", 'did you mean "instance"?'),
        ("attach i d e", 'unexpected argument "e"; expected FIELD=VALUE'),
        ("attach instance.id=i", "instance has no fields"),
        ("attach i d force=maybe", "true or false"),
        ("call AddDisk d size_gib=big", "size_gib"),
        ("call AddDisk {", "is not valid JSON"),
        ("call AddInstance i attached=[a", "is not valid JSON"),
        ("call AddDisk d tags=3", "expected a JSON object"),
        ("hold", "missing argument RPC"),
        ("load", "expected one argument"),
        ("load none.json", "No such file"),
        ("load nowhere/none.yaml", "No such file"),
    ],
)
def test_invalid_arguments_are_usage_errors_and_send_no_request(
    fake: FakeControl, args: str, problem: str
) -> None:
    result = ctl(*shlex.split(args), at=fake)

    assert (result.exit_code, fake.requests) == (2, [])
    assert problem in result.stderr


def test_load_prefers_a_built_in_scenario_to_an_executable_of_the_same_name(
    fake, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "csi-sanity").write_bytes(b"\x7fELF\x02\x01\x01\0")
    (tmp_path / "csi-sanity").chmod(0o755)

    assert ctl("load", "csi-sanity", at=fake).exit_code == 0
    assert fake.requests[0][1].name == "csi-sanity"


@pytest.mark.parametrize("name", ctl_command.commands)
def test_help_examples_cause_no_usage_error(fake: FakeControl, name: str) -> None:
    for example in re.findall(r"^  ctl (.*)$", ctl(name, "--help").stdout, re.MULTILINE):
        brief = re.sub(r"--duration \S+", "--duration 10ms", example)
        result = ctl(*shlex.split(brief, comments=True), at=fake)

        assert "Usage: " not in result.stderr, result.stderr


# ------------------------------------------------------------------------------------- completion


def completions(fake: FakeControl, *args: str, incomplete: str = "") -> list[str]:
    """Return the shell completions for a partly typed argument."""
    shell = ShellComplete(main, {}, "mockdriver", "_MOCKDRIVER_COMPLETE")
    args = ["ctl", "--endpoint", str(fake.path), *args]
    return [item.value for item in shell.get_completions(args, incomplete)]


@pytest.fixture
def cloud(fake: FakeControl) -> FakeControl:
    """A fake control API with a few resources."""
    fake.responses["ListInstances"] = cloud_pb2.ListInstancesResponse(
        instances=[cloud_pb2.Instance(id="i-1"), cloud_pb2.Instance(id="j-1")]
    )
    fake.responses["ListDisks"] = cloud_pb2.ListDisksResponse(disks=[cloud_pb2.Disk(id="vol-1")])
    snapshots = [cloud_pb2.DiskSnapshot(id="snap-1")]
    fake.responses["ListDiskSnapshots"] = cloud_pb2.ListDiskSnapshotsResponse(snapshots=snapshots)
    fake.responses["ListFaults"] = faults_pb2.ListFaultsResponse(
        faults=[faults_pb2.Fault(name="f")]
    )
    fake.responses["ListInstanceTypes"] = cloud_pb2.ListInstanceTypesResponse(
        instance_types=[cloud_pb2.InstanceType(name="large")]
    )
    return fake


@pytest.mark.parametrize(
    ("args", "incomplete", "expected"),
    [
        ("", "inst", ["instances"]),
        ("call", "Atta", ["Attach"]),
        ("call", "Cloud.Att", ["Cloud.Attach"]),
        ("attach", "i-", ["i-1"]),
        ("attach i-1", "v", ["vol-1"]),
        ("attach i-1 vol-1", "f", ["force"]),
        ("call Attach", "disk=", ["disk=vol-1"]),
        ("call Attach disk =", "v", ["vol-1"]),  # bash splits `disk=v` into three words.
        ("call Attach disk", "=", ["vol-1"]),
        ("call RemoveDisk", "v", ["vol-1"]),
        ("call DeleteFault", "", ["f", "name="]),
        ("call ChangeInstance i-1", "type=", ["type=large"]),
        ("fail", "ControllerGetN", ["ControllerGetNodeInfo"]),
        ("fail Probe", "code=UNAV", ["code=UNAVAILABLE"]),
        ("calls", "node_id=i", ["node_id=i-1"]),
        ("call ControllerGetNodeInfo", "i", ["i-1"]),
        ("call Controller.DeleteSnapshot", "s", ["snap-1", "snapshot_id=", "secrets="]),
        ("call CreateVolumeGroupSnapshot g", "source_volume_ids=", ["source_volume_ids=vol-1"]),
        (
            "call CreateVolume",
            "volume_capabilities.access_mode.mode=MULTI_NODE_S",
            ["volume_capabilities.access_mode.mode=MULTI_NODE_SINGLE_WRITER"],
        ),
        ("load", "three", ["three-zones"]),
        ("call AddDisk d", "size_g", ["size_gib=", "size_gib=..."]),
        ("call AddDisk d", "z", ["zone=", "zone=..."]),
        ("call Attach", "d", ["disk=", "disk=vol-1"]),
        ("call Frob", "x", []),
    ],
)
def test_completion_offers_commands_fields_and_resource_ids(
    cloud: FakeControl, args: str, incomplete: str, expected: list[str]
) -> None:
    assert completions(cloud, *args.split(), incomplete=incomplete) == expected


def test_completion_without_a_server_offers_static_values(fake: FakeControl) -> None:
    fake.path = fake.path.with_name("none.sock")

    assert completions(fake, "attach", incomplete="i") == []
    assert completions(fake, "fail", incomplete="Prob") == ["Probe"]

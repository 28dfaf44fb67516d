"""Go programs can parse the log lines of `--log-format kubernetes-e2e`.

The checker, tools/go/e2e-lines, compares each line with encoding/json's output for the same call.
It also parses the line as Kubernetes' e2e suite does, and decodes it into the CSI types.
"""

from __future__ import annotations

import base64
import json
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any

import grpc
import pytest
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.driver.rpcs import RPCS
from mockdriver.endpoint import grpc_target
from mockdriver.journal import Entry
from mockdriver.journal.log_lines import LogFormat, call_line
from tests.conftest import Serve
from tests.journal.small_journal import SmallJournal
from tests.random_messages import fill
from tests.requests import CAPABILITY, create, publish
from tests.serving import ServerHandle
from tests.waiting import TIMEOUT_SECONDS
from tools.go_programs import program

pytestmark = pytest.mark.go

TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"

SCENARIO = """
scenario: one-node
cloud:
  instance_types: {t: {slots: 25}}
  instances:
    - {id: i-1, type: t, zone: a, attached: [vol-manual]}
"""


def line_of(entry: Entry) -> str:
    return call_line(entry, LogFormat.KUBERNETES_E2E, 0)


@dataclass(frozen=True)
class SentCall:
    """A call as the client saw it."""

    method: str
    request: bytes
    response: bytes = b""
    code: int = 0
    message: str = ""

    def input(self, line: str) -> str:
        """Return the checker's input for this call and its log line."""
        return json.dumps(
            {
                "Line": line,
                "Method": self.method,
                "Request": base64.b64encode(self.request).decode(),
                "Response": base64.b64encode(self.response).decode(),
                "Code": self.code,
                "Message": self.message,
            }
        )


@pytest.fixture(scope="module")
def checker() -> Path:
    return program("e2e-lines")


def run_checker(checker: Path, sent: Iterable[SentCall], lines: Iterable[str]) -> str:
    """Return the checker's output for these calls and their log lines."""
    text = "\n".join(call.input(line) for call, line in zip(sent, lines, strict=True))
    result = subprocess.run([checker], input=text, capture_output=True, text=True, check=False)
    assert result.stderr == ""
    return result.stdout


# ----------------------------------------------------------------------------- running server


class Recorder:
    """Makes calls over a socket and records the serialized messages."""

    def __init__(self, channel: grpc.Channel) -> None:
        self.sent: list[SentCall] = []
        self._channel = channel

    def call(self, rpc: str, request: Message) -> Any:
        """Make a call; return its response, or None if it failed."""
        service = next(
            name
            for name, found in csi_pb2.DESCRIPTOR.services_by_name.items()
            if rpc in found.methods_by_name
        )
        method, body = f"/csi.v1.{service}/{rpc}", request.SerializeToString()
        try:
            stub: Any = self._channel.unary_unary(method)
            response = stub(body, timeout=TIMEOUT_SECONDS)
        except grpc.RpcError as error:
            failed: Any = error  # the exception is also a grpc.Call
            number = failed.code().value[0]
            self.sent.append(SentCall(method, body, code=number, message=failed.details()))
            return None
        self.sent.append(SentCall(method, body, response))
        return getattr(csi_pb2, f"{rpc}Response").FromString(response)


SECRETS = {"password": "swordfish", "user": ""}
CONTEXT = {TOKENS: '{"": "swordfish"}', "csi.storage.k8s.io/pod.name": "pod-1"}
BLOCK = csi_pb2.VolumeCapability(block=csi_pb2.VolumeCapability.BlockVolume())
NOTHING = csi_pb2.VolumeCapability()
NO_FIELDS = (
    *("GetPluginInfo", "GetPluginCapabilities", "Probe", "ControllerGetCapabilities"),
    *("NodeGetCapabilities", "GetCapacity", "ListVolumes", "ListSnapshots"),
    *("ControllerListVolumeHealth", "GroupControllerGetCapabilities", "NodeGetStorageHealth"),
)


def make_calls(recorder: Recorder, directory: Path) -> None:
    """Call every RPC at least once, including some calls that fail."""
    call = recorder.call
    for rpc in NO_FIELDS:
        call(rpc, getattr(csi_pb2, f"{rpc}Request")())
    for flag in (False, True):
        call("NodeGetInfo", csi_pb2.NodeGetInfoRequest(controller_get_node_info=flag))
    volume = call("CreateVolume", create('<p> & "v" ä\u2028', secrets=SECRETS)).volume.volume_id
    call("CreateVolume", create("v", parameters={"unknown": "<b>"}))
    call("ControllerPublishVolume", publish(volume, "i-1", secrets=SECRETS, volume_context=CONTEXT))
    call("ControllerPublishVolume", publish(volume, "i-none"))
    for node_id in ("i-1", "i-none"):
        call("ControllerGetNodeInfo", csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id))
    query_and_modify(volume, recorder)
    take_snapshots(volume, recorder)
    use_on_node(volume, recorder, directory)
    call(
        "ControllerUnpublishVolume",
        csi_pb2.ControllerUnpublishVolumeRequest(volume_id=volume, node_id="i-1", secrets=SECRETS),
    )
    call("DeleteVolume", csi_pb2.DeleteVolumeRequest(volume_id=volume, secrets=SECRETS))


def take_snapshots(volume: str, recorder: Recorder) -> None:
    """Create, read and delete a snapshot and a group snapshot."""
    call, secrets = recorder.call, SECRETS
    taken = call(
        "CreateSnapshot",
        csi_pb2.CreateSnapshotRequest(name="s", source_volume_id=volume, secrets=secrets),
    )
    id = taken.snapshot.snapshot_id
    call("GetSnapshot", csi_pb2.GetSnapshotRequest(snapshot_id=id))
    call("GetMetadataAllocated", csi_pb2.GetMetadataAllocatedRequest(snapshot_id=id))
    delta = csi_pb2.GetMetadataDeltaRequest(base_snapshot_id=id, target_snapshot_id=id)
    call("GetMetadataDelta", delta)
    call("DeleteSnapshot", csi_pb2.DeleteSnapshotRequest(snapshot_id=id, secrets=secrets))
    group = call(
        "CreateVolumeGroupSnapshot",
        csi_pb2.CreateVolumeGroupSnapshotRequest(name="g", source_volume_ids=[volume]),
    ).group_snapshot
    for rpc in ("GetVolumeGroupSnapshot", "DeleteVolumeGroupSnapshot"):
        request = getattr(csi_pb2, f"{rpc}Request")(
            group_snapshot_id=group.group_snapshot_id,
            snapshot_ids=[snapshot.snapshot_id for snapshot in group.snapshots],
        )
        call(rpc, request)


def query_and_modify(volume: str, recorder: Recorder) -> None:
    """Read, expand, modify and validate a volume."""
    recorder.call("ControllerGetVolume", csi_pb2.ControllerGetVolumeRequest(volume_id=volume))
    recorder.call("ListVolumes", csi_pb2.ListVolumesRequest(max_entries=1))
    health = csi_pb2.ControllerGetVolumeHealthRequest(volume_id=volume)
    recorder.call("ControllerGetVolumeHealth", health)
    capacity = csi_pb2.CapacityRange(required_bytes=2**35)
    for expand in (
        csi_pb2.ControllerExpandVolumeRequest(volume_id=volume, capacity_range=capacity),
        csi_pb2.ControllerExpandVolumeRequest(volume_id=volume),
    ):
        recorder.call("ControllerExpandVolume", expand)
    modify = csi_pb2.ControllerModifyVolumeRequest(
        volume_id=volume, mutable_parameters={"iops": "<1>"}
    )
    recorder.call("ControllerModifyVolume", modify)
    for capabilities in ([CAPABILITY], [CAPABILITY, BLOCK, NOTHING]):
        request = csi_pb2.ValidateVolumeCapabilitiesRequest(
            volume_id=volume, volume_capabilities=capabilities
        )
        recorder.call("ValidateVolumeCapabilities", request)


def use_on_node(volume: str, recorder: Recorder, directory: Path) -> None:
    """Stage, publish, inspect, unpublish and unstage a volume."""
    call, target = recorder.call, str(directory / "pod" / "target")
    for name in ("staging", "pod"):
        (directory / name).mkdir()
    staged: Any = {"volume_id": volume, "staging_target_path": str(directory / "staging")}
    stage = csi_pb2.NodeStageVolumeRequest(
        **staged, volume_capability=CAPABILITY, volume_context=CONTEXT, secrets=SECRETS
    )
    call("NodeStageVolume", stage)
    node_publish = csi_pb2.NodePublishVolumeRequest(
        volume_id=volume,
        staging_target_path=staged["staging_target_path"],
        target_path=target,
        volume_capability=CAPABILITY,
        volume_context=CONTEXT,
        secrets=SECRETS,
    )
    call("NodePublishVolume", node_publish)
    stats = csi_pb2.NodeGetVolumeStatsRequest(volume_id=volume, volume_path=target)
    call("NodeGetVolumeStats", stats)
    expand = csi_pb2.NodeExpandVolumeRequest(volume_id=volume, volume_path=target, secrets=SECRETS)
    call("NodeExpandVolume", expand)
    call("NodeGetVolumeHealth", csi_pb2.NodeGetVolumeHealthRequest(volume_id=volume))
    unpublish = csi_pb2.NodeUnpublishVolumeRequest(volume_id=volume, target_path=target)
    call("NodeUnpublishVolume", unpublish)
    call("NodeUnstageVolume", csi_pb2.NodeUnstageVolumeRequest(**staged))


def call_lines(server: ServerHandle) -> list[str]:
    """Stop the server and return the log lines of its calls."""
    assert server.stop() == 0
    return [line for line in server.log().split("\n") if "gRPCCall:" in line]


def test_go_parses_the_log_line_of_every_rpc(checker: Path, serve: Serve) -> None:
    server = serve("--log-format", "kubernetes-e2e", scenario=SCENARIO)
    with grpc.insecure_channel(grpc_target(server.path)) as channel:
        recorder = Recorder(channel)
        make_calls(recorder, server.directory)
    sent = recorder.sent

    succeeded = {call.method.rpartition("/")[2] for call in sent if call.code == 0}
    assert succeeded == {rpc.name for rpc in RPCS}
    assert {call.code for call in sent} >= {0, 3, 5}
    assert run_checker(checker, sent, call_lines(server)) == f"{len(sent)} lines are right\n"


# -------------------------------------------------------------------------- random messages


def methods() -> list[tuple[str, str]]:
    """Return the service and name of every unary CSI RPC."""
    return [
        (service.name, method.name)
        for service in csi_pb2.DESCRIPTOR.services_by_name.values()
        for method in service.methods
        if not method.server_streaming
    ]


def recorded(service: str, rpc: str, request: Message, response: Message) -> Entry:
    small = SmallJournal()
    return small.end(small.begin(request, rpc, service=service), response=response)


def test_go_parses_randomly_filled_messages(checker: Path) -> None:
    sent, lines = [], []
    for service, rpc in methods():
        for seed in range(20):
            random = Random(f"{rpc} {seed}")
            request = fill(getattr(csi_pb2, f"{rpc}Request")(), random)
            response = fill(getattr(csi_pb2, f"{rpc}Response")(), random)
            lines.append(line_of(recorded(service, rpc, request, response)))
            sent.append(
                SentCall(
                    f"/csi.v1.{service}/{rpc}",
                    request.SerializeToString(),
                    response.SerializeToString(),
                )
            )

    assert run_checker(checker, sent, lines) == f"{len(sent)} lines are right\n"
    assert len({line.partition('"Request"')[0] for line in lines}) == len(methods())


@pytest.mark.parametrize("code", [code for code in grpc.StatusCode if code.value[0] > 0])
@pytest.mark.parametrize("message", ["", "no <such> disk: 'vol-1'\n"])
def test_go_parses_error_codes_and_messages(
    checker: Path, code: grpc.StatusCode, message: str
) -> None:
    small = SmallJournal()
    number = code.value[0]
    entry = small.end(small.begin(b""), code.name, number=number, message=message)
    sent = SentCall("/csi.v1.Controller/DeleteVolume", b"", code=number, message=message)

    assert run_checker(checker, [sent], [line_of(entry)]) == "1 lines are right\n"


# -------------------------------------------------------------------- the checker itself

VALID_LINE = (
    'gRPCCall: {"Method":"/csi.v1.Controller/ControllerPublishVolume","Request":{"volume_id":"v",'
    '"volume_capability":{"AccessType":{"Mount":{}},"access_mode":{"mode":1}}},'
    '"Response":{},"Error":"","FullError":null}'
)


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("gRPCCall", "call"),
        ("volume_id", "volumeId"),
        ('"v"', '"w"'),
        ("AccessType", "access_type"),
        ('{"AccessType":{"Mount":{}},', '{"mount":{},'),
        ("Mount", "Block"),
        ('"mode":1', '"mode":"SINGLE_NODE_WRITER"'),
        ('"mode":1', '"mode":2'),
        ('{"volume_id"', '{"readonly":false,"volume_id"'),
        ('"Response":{}', '"Response":null'),
        ('"Error":""', '"Error":"none"'),
        ('"FullError":null', '"FullError":{"code":5}'),
        ("ControllerPublishVolume", "ControllerUnpublishVolume"),
    ],
)
def test_go_log_checker_rejects_an_incorrect_log_line(
    checker: Path, right: str, wrong: str
) -> None:
    assert right in VALID_LINE
    request = publish("v", "")
    sent = SentCall("/csi.v1.Controller/ControllerPublishVolume", request.SerializeToString())

    assert run_checker(checker, [sent], [VALID_LINE]) == "1 lines are right\n"
    output = run_checker(checker, [sent], [VALID_LINE.replace(right, wrong)])
    assert output.endswith("\n0 lines are right\n")
    assert output.startswith(f"{sent.method}: as it would be written")

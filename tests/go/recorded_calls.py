"""Makes a call of every kind, and records the requests and responses."""

from __future__ import annotations

import base64
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc
from google.protobuf.message import Message

from csi_spec import csi_pb2
from tests.requests import CAPABILITY, create, publish
from tests.waiting import TIMEOUT_SECONDS

TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"

SCENARIO = """
scenario: one-node
cloud:
  instance_types: {t: {slots: 25}}
  instances:
    - {id: i-1, type: t, zone: a, attached: [vol-manual]}
"""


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

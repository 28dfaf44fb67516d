"""CSI request builders and calls that tests of several packages share."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from csi_spec import csi_pb2
from mockdriver.co.csi_client import CsiClient
from tests.waiting import TIMEOUT_SECONDS

_Mode = csi_pb2.VolumeCapability.AccessMode
_PublishedVolume = csi_pb2.ControllerGetNodeInfoResponse.PublishedVolume

CAPABILITY = csi_pb2.VolumeCapability(
    mount=csi_pb2.VolumeCapability.MountVolume(),
    access_mode=csi_pb2.VolumeCapability.AccessMode(mode=_Mode.SINGLE_NODE_WRITER),
)


def publish(volume_id: str, node_id: str, **fields: Any) -> csi_pb2.ControllerPublishVolumeRequest:
    """Return a request to publish a volume on a node."""
    return csi_pb2.ControllerPublishVolumeRequest(
        volume_id=volume_id, node_id=node_id, volume_capability=CAPABILITY, **fields
    )


def create(name: str, **fields: Any) -> csi_pb2.CreateVolumeRequest:
    """Return a request to create a volume."""
    return csi_pb2.CreateVolumeRequest(name=name, volume_capabilities=[CAPABILITY], **fields)


def call_ok(method: Callable[..., Any], request: Any, **options: Any) -> Any:
    """Call an RPC with the standard test timeout. Raises grpc.RpcError if it fails."""
    return method(request, timeout=TIMEOUT_SECONDS, **options)


def is_ready(client: CsiClient, **options: Any) -> bool:
    """Return the `ready` field of a Probe response."""
    return bool(call_ok(client.identity.Probe, csi_pb2.ProbeRequest(), **options).ready.value)


def volumes(*ids: str) -> list[_PublishedVolume]:
    """Return the `published_volumes` entries for these volume IDs."""
    return [_PublishedVolume(volume_id=id) for id in ids]


def volume_ids_in(info: csi_pb2.ControllerGetNodeInfoResponse) -> list[str]:
    """Return the volume IDs in a ControllerGetNodeInfo response."""
    return [volume.volume_id for volume in info.published_volumes]


def published_ids(client: CsiClient, node_id: str) -> list[str]:
    """Call ControllerGetNodeInfo and return the IDs of the node's published volumes."""
    request = csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id)
    return volume_ids_in(call_ok(client.controller.ControllerGetNodeInfo, request))


def begin_publish(client: CsiClient, volume_id: str, node_id: str) -> Any:
    """Start a ControllerPublishVolume call and return its future."""
    method: Any = client.controller.ControllerPublishVolume
    return method.future(publish(volume_id, node_id), timeout=TIMEOUT_SECONDS)

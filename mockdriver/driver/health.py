"""Converts the health conditions of disks and instances to CSI messages."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from csi_spec import csi_pb2
from mockdriver.cloud import Disk

_Backend = csi_pb2.NodeGetStorageHealthResponse.StorageBackendHealth

_VOLUME_STATUS = {"STORAGE_DEGRADED": "DEGRADED", "STORAGE_UNREACHABLE": "INACCESSIBLE"}
"""Maps the status of a node's storage to the status of the volumes on that node."""


def of_volume(disk: Disk, storage: Mapping[str, str] | None = None) -> csi_pb2.VolumeHealth:
    """Return a volume's health conditions.

    `storage` holds the conditions of a node's storage backend, which also apply to its volumes.
    """
    messages = {(status, reason): message for reason, status, message in _conditions(disk.health)}
    for reason, status, message in _conditions(storage or {}):
        # CSI allows one entry per status and reason. If both the disk and the node report it, keep
        # the disk's message, which is more specific.
        key = _VOLUME_STATUS[status], reason
        messages[key] = messages.get(key) or message
    health = csi_pb2.VolumeHealth(volume_id=disk.id)
    for (status, reason), message in messages.items():
        health.health_statuses.add(
            status=_volume_status_number(status), reason=reason, message=message
        )
    return health


def of_storage(storage: Mapping[str, str]) -> csi_pb2.NodeGetStorageHealthResponse:
    return csi_pb2.NodeGetStorageHealthResponse(
        backend_health=[
            _Backend(
                status=csi_pb2.StorageHealthErrorType.Value(status), reason=reason, message=message
            )
            for reason, status, message in _conditions(storage)
        ]
    )


def _conditions(health: Mapping[str, str]) -> Iterator[tuple[str, str, str]]:
    """Yield the reason, status and message of each condition."""
    for reason, text in health.items():
        status, _, message = text.partition(": ")
        yield reason, status, message


_volume_status_number = csi_pb2.VolumeHealthErrorType.Value

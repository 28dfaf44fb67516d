"""Build manifests for volumes, claims, StorageClasses, VolumeAttachments and CSIDrivers."""

from __future__ import annotations

import hashlib
from typing import Any

from cluster.objects.kinds import (
    ATTACHMENT,
    CLAIM,
    CSI_DRIVER,
    STORAGE_CLASS,
    VOLUME,
    Json,
)

SIZE = "1Gi"
STATIC_CLASS = "by-hand"
"""The class name of statically provisioned volumes. No such StorageClass object exists."""


def persistent_volume(
    name: str, *, driver: str, disk: str, claim: tuple[str, str] | None = None, **spec: Any
) -> Json:
    """Return a PersistentVolume for an existing disk, reserved for `claim` (namespace, name)."""
    reference = {} if claim is None else {"claimRef": {"namespace": claim[0], "name": claim[1]}}
    return VOLUME.manifest(
        name,
        spec={
            "capacity": {"storage": SIZE},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": STATIC_CLASS,
            "persistentVolumeReclaimPolicy": "Retain",
            "csi": {"driver": driver, "volumeHandle": disk},
            **reference,
            **spec,
        },
    )


def volume_attachment(volume: str, *, driver: str, disk: str, node: str) -> Json:
    """Return a VolumeAttachment with the name that the attach/detach controller would use."""
    spec = {"attacher": driver, "nodeName": node, "source": {"persistentVolumeName": volume}}
    return ATTACHMENT.manifest(attachment_name(disk, driver, node), spec=spec)


def attachment_name(disk: str, driver: str, node: str) -> str:
    return "csi-" + hashlib.sha256(f"{disk}{driver}{node}".encode()).hexdigest()


def claim_of_volume(name: str, volume: str) -> Json:
    """Return a claim that binds to a specific PersistentVolume."""
    return _claim(name, storageClassName=STATIC_CLASS, volumeName=volume)


def claim_of_class(name: str, storage_class: str) -> Json:
    """Return a claim for dynamic provisioning."""
    return _claim(name, storageClassName=storage_class)


def storage_class(name: str, *, driver: str, wait: bool = True) -> Json:
    """Return a StorageClass. Its binding mode is WaitForFirstConsumer if `wait`, else Immediate."""
    mode = "WaitForFirstConsumer" if wait else "Immediate"
    return STORAGE_CLASS.manifest(
        name, provisioner=driver, volumeBindingMode=mode, allowVolumeExpansion=True
    )


def csi_driver(name: str, **spec: Any) -> Json:
    """Return a CSIDriver. `spec` holds the fields that differ from the defaults."""
    return CSI_DRIVER.manifest(name, spec={"attachRequired": True, **spec})


def _claim(name: str, **spec: Any) -> Json:
    request = {"requests": {"storage": SIZE}}
    return CLAIM.manifest(
        name, spec={"accessModes": ["ReadWriteOnce"], "resources": request, **spec}
    )


def node_affinity(key: str, value: str) -> Json:
    """Return a node affinity that restricts a volume to nodes with this label."""
    expression = {"key": key, "operator": "In", "values": [value]}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}

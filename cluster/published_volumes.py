"""Create the Kubernetes objects for the volumes that a scenario lists as already published."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping

from cluster.api import Api
from cluster.objects.kinds import ATTACHMENT, VOLUME
from cluster.objects.volumes import persistent_volume, volume_attachment
from mockdriver.client import ControlClient


def create_published_volumes(
    api: Api, control: ControlClient, driver: str, node_names: Mapping[str, str]
) -> None:
    """Create a PersistentVolume and a VolumeAttachment for each published disk.

    Without them, the disks would count as non-CSI attachments. `node_names` maps instance IDs to
    node names. Each VolumeAttachment is marked as attached, so that csi-attacher does not call
    ControllerPublishVolume for it, which could trigger the scenario's faults.
    """
    for instance, node in node_names.items():
        for attachment in control.cloud.GetInstance(id=instance).attachments:
            if attachment.out_of_band:
                continue
            volume = _volume_name(attachment.disk)
            if api.find(VOLUME, volume) is None:
                api.create(persistent_volume(volume, driver=driver, disk=attachment.disk))
            manifest = volume_attachment(volume, driver=driver, disk=attachment.disk, node=node)
            manifest["metadata"] |= {
                "finalizers": [f"external-attacher/{driver.replace('.', '-')}"],
                "annotations": {"csi.alpha.kubernetes.io/node-id": instance},
            }
            name = api.create(manifest)["metadata"]["name"]
            api.patch(ATTACHMENT, f"{name}/status", {"status": {"attached": True}})


def is_dns_label(text: str) -> bool:
    return re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", text) is not None


def _volume_name(disk: str) -> str:
    return disk if is_dns_label(disk) else f"pv-{hashlib.sha256(disk.encode()).hexdigest()[:16]}"

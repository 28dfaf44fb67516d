"""Kubernetes inline ephemeral volumes, which exist from NodePublish until NodeUnpublish.

The kubelet generates their IDs and never creates, attaches or stages them.
"""

from __future__ import annotations

import re

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.mounts.mount_table import INLINE_SIZE_BYTES

ID_PREFIX = "csi-"

_CONTEXT_KEY = "csi.storage.k8s.io/ephemeral"
_KUBELET_ID = re.compile(ID_PREFIX + "[0-9a-f]{64}")


def is_requested(request: csi_pb2.NodePublishVolumeRequest) -> bool:
    if _CONTEXT_KEY in request.volume_context:
        return request.volume_context[_CONTEXT_KEY] == "true"
    # The kubelet sends the context key only with podInfoOnMount. Without the key, recognize an
    # inline volume by the format of its ID.
    return not request.staging_target_path and bool(_KUBELET_ID.fullmatch(request.volume_id))


def as_disk(volume_id: str) -> Disk:
    """Describe an inline volume as a disk, which is not part of the cloud."""
    return Disk(id=volume_id, zone="", size_gib=INLINE_SIZE_BYTES // 1024**3)

"""Lets NodeStageVolume attach a disk, for `driver.attach_on_stage`.

With `attachRequired: false`, Kubernetes never calls ControllerPublishVolume. The node then attaches
the disk itself, so the disk still needs a slot, and must be in the node's zone.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from csi_spec import csi_pb2
from mockdriver.cloud.errors import NotAttached
from mockdriver.driver import access
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.node_metadata import NodeMetadata

_NODE_TAG = "csi-attached-by-node"
"""Marks the attachments that NodeUnstageVolume removes."""


class StageAttachments:
    def __init__(self, context: DriverContext, metadata: NodeMetadata) -> None:
        self._cloud = context.client
        self._any_zone = not context.has_topology
        self._metadata = metadata

    @contextmanager
    def attached(
        self, volume_id: str, capability: csi_pb2.VolumeCapability, caller: RpcContext
    ) -> Iterator[None]:
        """Attach a disk for the `with` block that stages it.

        If the block fails, the disk is detached again, because a CO need not unstage a volume after
        a final error.
        """
        node_id, existing = self._metadata.node_id(), self._metadata.attachment(volume_id)
        if existing is not None and (existing.pending is None or _NODE_TAG not in existing.tags):
            yield
            return
        tags = {
            **access.publish_tags(capability.access_mode.mode, readonly=False),
            _NODE_TAG: "true",
        }
        attachment = self._cloud.attach(
            volume_id, node_id, caller, tags=tags, any_zone=self._any_zone
        )
        self._cloud.wait_until_attached(attachment, caller)
        self._cloud.record_write(node_id, volume_id, attachment)
        try:
            yield
        except Exception:
            self.detach(volume_id, caller)
            raise

    def detach(self, volume_id: str, caller: RpcContext) -> None:
        """Detach a disk, unless someone else has attached it."""
        attachment = self._metadata.attachment(volume_id)
        if attachment is not None and _NODE_TAG in attachment.tags:
            with suppress(NotAttached):
                detaching = self._cloud.detach(volume_id, attachment.instance, caller)
                self._cloud.wait_until_detached(detaching, caller)
            self._cloud.record_write(attachment.instance, volume_id, None)

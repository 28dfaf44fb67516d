"""Lets NodeStageVolume attach a disk, for `driver.attach_on_stage`.

With `attachRequired: false`, Kubernetes never calls ControllerPublishVolume. The node then attaches
the disk itself, so the disk still needs a slot, and must be in the node's zone.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from mockdriver.cloud.errors import NotAttached
from mockdriver.driver import access
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.node_metadata import NodeMetadata


class StageAttachments:
    def __init__(self, context: DriverContext, metadata: NodeMetadata) -> None:
        self._cloud = context.client
        self._any_zone = not context.has_topology
        self._metadata = metadata

    @contextmanager
    def attached(self, volume_id: str, caller: RpcContext) -> Iterator[None]:
        """Attach a disk for the `with` block that stages it.

        If the block fails, the disk is detached again, because a CO need not unstage a volume after
        a final error.
        """
        node_id, existing = self._metadata.node_id(), self._metadata.attachment(volume_id)
        if existing and not (existing.pending and access.is_attached_by_node(existing.tags)):
            yield
            return
        attachment = self._cloud.attach(
            volume_id, node_id, caller, tags=access.NODE_TAGS, any_zone=self._any_zone
        )
        self._cloud.wait_until_attached(attachment, caller)
        self._cloud.record_write(node_id, volume_id, attachment)
        try:
            yield
        except Exception:
            self.detach(volume_id, caller)
            raise

    def detach(self, volume_id: str, caller: RpcContext) -> None:
        """Detach a disk, unless someone else has attached or published it."""
        attachment = self._metadata.attachment(volume_id)
        if attachment is not None and access.is_attached_by_node(attachment.tags):
            with suppress(NotAttached):
                detaching = self._cloud.detach(volume_id, attachment.instance, caller)
                self._cloud.wait_until_detached(detaching, caller)
            self._cloud.record_write(attachment.instance, volume_id, None)

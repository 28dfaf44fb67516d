"""Lets NodeStageVolume attach a disk, for `driver.attach_on_stage`.

With `attachRequired: false`, Kubernetes never calls ControllerPublishVolume. The node then attaches
the disk itself, so the disk still needs a slot, and must be in the node's zone.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from csi_spec import csi_pb2
from mockdriver.cloud import AttachmentState
from mockdriver.driver import access, attachments, status
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.node_metadata import NodeMetadata
from mockdriver.request_errors import AttachmentChanged


class StageAttachments:
    def __init__(self, context: DriverContext, metadata: NodeMetadata) -> None:
        self._context = context
        self._metadata = metadata

    @contextmanager
    def attached(
        self, request: csi_pb2.NodeStageVolumeRequest, caller: RpcContext
    ) -> Iterator[None]:
        """Attach a disk for the `with` block that stages it.

        A CO need not unstage a volume after a final error, so such an error detaches the disk.
        """
        context, node_id = self._context, self._metadata.node_id()
        volume_id, capability = request.volume_id, request.volume_capability
        try:
            if not self._is_attached_by_others(volume_id):
                context.check_file_system_modes("volume_capability", [capability])
                tags = access.stage_tags(capability.access_mode.mode)
                attachments.attach(
                    context, volume_id, node_id, caller, capability=capability, tags=tags
                )
            yield
        except Exception as error:
            if self._is_final(error):
                self._roll_back(volume_id, caller, error)
            raise

    def detach(self, volume_id: str, caller: RpcContext) -> None:
        """Detach a disk, unless it is staged, or someone else has attached or published it."""
        node_id, existing = self._metadata.node_id(), self._metadata.attachment(volume_id)
        if existing is not None:
            _, staging_paths = self._context.mounts.paths_of(volume_id, node_id)
            if staging_paths or not access.is_attached_by_node(existing.tags):
                return
            attachments.detach(self._context, volume_id, node_id, caller)
        # Record this even if the disk was gone, because an earlier call may have timed out.
        self._context.client.record_write(node_id, volume_id, None)

    def _is_attached_by_others(self, volume_id: str) -> bool:
        existing = self._metadata.attachment(volume_id)
        return (
            existing is not None
            and existing.state in (AttachmentState.ATTACHING, AttachmentState.ATTACHED)
            and not access.is_attached_by_node(existing.tags)
        )

    def _roll_back(self, volume_id: str, caller: RpcContext, cause: Exception) -> None:
        """Detach the disk of a failed stage, or else raise an error that is not final."""
        try:
            self.detach(volume_id, caller)
        except Exception as error:
            if self._is_final(error):
                raise AttachmentChanged(f"{cause}; detaching the disk failed: {error}") from error
            raise

    def _is_final(self, error: Exception) -> bool:
        codes = status.codes_of(self._context.config.error_mapping)
        code, _ = status.status_of(error, "NodeStageVolume", codes)
        return code.name not in status.NOT_FINAL

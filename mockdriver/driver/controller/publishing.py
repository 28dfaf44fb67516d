"""Controller RPCs that attach and detach volumes."""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.cloud.errors import DiskNotFound
from mockdriver.driver import access, attachments
from mockdriver.driver.capabilities import PUBLISH_READONLY
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.in_flight import RpcContext


class PublishingRpcs(ControllerBase):
    def ControllerPublishVolume(
        self, request: csi_pb2.ControllerPublishVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerPublishVolumeResponse:
        """Attach a disk and wait until it is attached.

        `cloud.attaching.attach` defines the order of the checks. A repeated call succeeds, even on
        a full node. The main errors are:

        * RESOURCE_EXHAUSTED: the node has no free slot. A CO should then refresh the node's limit.
        * NOT_FOUND: the volume or the node does not exist.
        * FAILED_PRECONDITION: the volume is attached elsewhere or is in another zone.
        * ALREADY_EXISTS: it is attached here with another access mode, type or readonly flag.
        * ABORTED: another operation on the volume is in progress.
        """
        self._check_modes_supported([request.volume_capability], "volume_capability")
        # Without PUBLISH_READONLY, the driver ignores the readonly field.
        supports_readonly = PUBLISH_READONLY in self._capabilities
        tags = access.publish_tags(
            request.volume_capability.access_mode.mode, request.readonly and supports_readonly
        )
        access_type = "block" if request.volume_capability.HasField("block") else "mount"
        attachments.attach(
            self._context,
            request.volume_id,
            request.node_id,
            caller,
            capability=request.volume_capability,
            tags={**tags, access.ACCESS_TYPE: access_type},
        )
        return csi_pb2.ControllerPublishVolumeResponse()

    def ControllerUnpublishVolume(
        self, request: csi_pb2.ControllerUnpublishVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerUnpublishVolumeResponse:
        """Detach a disk from one node, or from all if node_id is empty, and wait for the detach.

        The call succeeds if the disk or the node does not exist, or if the disk is not attached
        (CSI spec, ControllerUnpublishVolume). It also succeeds for a boot disk, which stays
        attached. It returns ABORTED if another operation on the volume is in progress.
        """
        node_ids = self._nodes_to_detach(request, caller)
        if len(node_ids) > 1:
            # Count this call toward the limit on blocked calls now. Otherwise it could be rejected
            # at that limit after detaching only some of the nodes.
            caller.reserve()
        for node_id in node_ids:
            attachments.detach(self._context, request.volume_id, node_id, caller)
        self._cloud.record_write(request.node_id, request.volume_id, None)
        return csi_pb2.ControllerUnpublishVolumeResponse()

    def _nodes_to_detach(
        self, request: csi_pb2.ControllerUnpublishVolumeRequest, caller: RpcContext
    ) -> list[str]:
        if request.node_id:
            return [request.node_id]
        try:
            description = self._cloud.describe_disk(request.volume_id, caller)
        except DiskNotFound:
            return []
        return [attachment.instance for attachment in description.attachments]

"""Controller RPCs that attach and detach volumes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import Attachment, Disk
from mockdriver.cloud.errors import (
    AttachedElsewhere,
    BootDiskInUse,
    DiskNotFound,
    InstanceNotFound,
    NotAttached,
)
from mockdriver.driver import access
from mockdriver.driver.capabilities import PUBLISH_READONLY
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.in_flight import RpcContext
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import IncompatibleRepeat, NotUsable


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

        def precondition(disk: Disk, others: Sequence[Attachment]) -> None:
            # The cloud runs this under its lock, so the check and the attach are atomic.
            if disk.boot:  # A boot disk is not a volume.
                raise DiskNotFound([disk.id])
            # If readonly is ignored, the driver cannot know whether this node will write.
            new_tags = tags if supports_readonly else {**tags, access.READONLY: "unknown"}
            conflicting = [
                item.instance
                for item in others
                if access.in_conflict(new_tags, access.known_access(item.tags))
            ]
            if conflicting:
                raise AttachedElsewhere(disk.id, conflicting)
            access.check_multi_node(disk, request.volume_capability)

        def is_first_publish(
            disk: Disk, existing: Attachment, others: Sequence[Attachment]
        ) -> bool:
            # The first publish of a declared volume sets its access, if the disk allows that.
            if not access.is_declared(existing.tags):
                return False
            try:
                precondition(disk, [item for item in others if access.ACCESS_TYPE in item.tags])
            except (DiskNotFound, AttachedElsewhere, NotUsable):
                return False
            return True

        attachment = self._cloud.attach(
            request.volume_id,
            request.node_id,
            caller,
            precondition=precondition,
            any_zone=not self._context.has_topology,
            tags={**tags, access.ACCESS_TYPE: access_type},
            replaces_tags=is_first_publish,
        )
        # Attachments from a scenario or an older state file have no access type.
        if attachment.tags.get(access.ACCESS_TYPE, access_type) != access_type:
            raise IncompatibleRepeat(
                f"volume {single_quoted(request.volume_id)} is already published on node "
                f"{single_quoted(request.node_id)} with an access type other than {access_type}"
            )
        if any(attachment.tags.get(key) != value for key, value in tags.items()):
            raise IncompatibleRepeat(
                f"volume {single_quoted(request.volume_id)} is published on node "
                f"{single_quoted(request.node_id)} with {_describe_access(attachment.tags)}, "
                f"but the request has {_describe_access(tags)}"
            )
        self._cloud.wait_until_attached(attachment, caller)
        self._cloud.record_write(request.node_id, request.volume_id, attachment)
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
            try:
                detaching = self._cloud.detach(request.volume_id, node_id, caller)
            except (DiskNotFound, InstanceNotFound, NotAttached, BootDiskInUse):
                continue
            self._cloud.wait_until_detached(detaching, caller)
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


def _describe_access(tags: Mapping[str, str]) -> str:
    mode = tags.get(access.ACCESS_MODE, "none")  # The control API can remove tags.
    return f"access mode {mode} and readonly {tags.get(access.READONLY, 'none')}"

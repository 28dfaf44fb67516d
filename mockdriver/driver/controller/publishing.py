"""Controller RPCs that attach and detach volumes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import (
    Attachment,
    Disk,
)
from mockdriver.cloud.errors import (
    AttachedElsewhere,
    BootDiskInUse,
    DiskNotFound,
    InstanceNotFound,
    NotAttached,
    quoted,
)
from mockdriver.driver import access
from mockdriver.driver.capabilities import (
    PUBLISH_READONLY,
)
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.errors import (
    IncompatibleRepeat,
)
from mockdriver.driver.in_flight import RpcContext


class PublishingRpcs(ControllerBase):
    def ControllerPublishVolume(
        self, request: csi_pb2.ControllerPublishVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerPublishVolumeResponse:
        """Attach a disk and wait until it is attached.

        The cloud decides, in the order of `cloud.attaching.attach`. A repeat is OK, also on a full
        node; with another access mode or readonly flag it is ALREADY_EXISTS.
        """
        self._refuse_unknown_modes([request.volume_capability], "volume_capability")
        # Without the capability the driver is one that has never heard of the field.
        knows_readonly = PUBLISH_READONLY in self._capabilities
        tags = access.publish_tags(
            request.volume_capability.access_mode.mode, request.readonly and knows_readonly
        )
        access_type = "block" if request.volume_capability.HasField("block") else "mount"

        def precondition(disk: Disk, others: Sequence[Attachment]) -> None:
            if disk.boot:  # which is no volume
                raise DiskNotFound([disk.id])
            # Where `readonly` is not known, nobody can say here which node writes.
            use = tags if knows_readonly else {**tags, access.READONLY: "unknown"}
            in_the_way = [
                item.instance for item in others if access.exclude_each_other(use, item.tags)
            ]
            if in_the_way:
                raise AttachedElsewhere(disk.id, in_the_way)
            access.refuse_past_volume(disk, request.volume_capability)

        attachment = self._cloud.attach(
            request.volume_id,
            request.node_id,
            caller,
            precondition=precondition,
            any_zone=not self._context.has_topology,
            tags={**tags, access.ACCESS_TYPE: access_type},
        )
        # Attachments from a scenario or an older state file have no access type.
        if attachment.tags.get(access.ACCESS_TYPE, access_type) != access_type:
            raise IncompatibleRepeat(
                f"volume {quoted(request.volume_id)} is already published on node "
                f"{quoted(request.node_id)} with an access type other than {access_type}"
            )
        if any(attachment.tags.get(key) != value for key, value in tags.items()):
            raise IncompatibleRepeat(
                f"volume {quoted(request.volume_id)} is published on node "
                f"{quoted(request.node_id)} with {_readable(attachment.tags)}, "
                f"but the request has {_readable(tags)}"
            )
        self._cloud.wait_until_attached(attachment, caller)
        self._cloud.record_write(request.node_id, request.volume_id, attachment)
        return csi_pb2.ControllerPublishVolumeResponse()

    def ControllerUnpublishVolume(
        self, request: csi_pb2.ControllerUnpublishVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerUnpublishVolumeResponse:
        """Detach a disk and wait until it is gone; without node_id from every node.

        What is not attached, or not there at all, is unpublished already (CSI spec,
        ControllerUnpublishVolume). So is a boot disk, which is no volume, and stays.
        """
        node_ids = self._nodes_to_leave(request, caller)
        if len(node_ids) > 1:
            caller.reserve()  # Overload must not reject the call between two detaches.
        for node_id in node_ids:
            try:
                leaving = self._cloud.detach(request.volume_id, node_id, caller)
            except (DiskNotFound, InstanceNotFound, NotAttached, BootDiskInUse):
                continue
            self._cloud.wait_until_detached(leaving, caller)
        self._cloud.record_write(request.node_id, request.volume_id, None)
        return csi_pb2.ControllerUnpublishVolumeResponse()

    def _nodes_to_leave(
        self, request: csi_pb2.ControllerUnpublishVolumeRequest, caller: RpcContext
    ) -> list[str]:
        if request.node_id:
            return [request.node_id]
        try:
            description = self._cloud.describe_disk(request.volume_id, caller)
        except DiskNotFound:
            return []
        return [attachment.instance for attachment in description.attachments]


def _readable(tags: Mapping[str, str]) -> str:
    mode = tags.get(access.ACCESS_MODE, "none")  # an operator can take a tag away
    return f"access mode {mode} and readonly {tags.get(access.READONLY, 'none')}"

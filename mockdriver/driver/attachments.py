"""Attaches and detaches a volume, for the controller and for a node with `attach_on_stage`."""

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
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import IncompatibleRepeat, NotUsable


def attach(
    context: DriverContext,
    volume_id: str,
    node_id: str,
    caller: RpcContext,
    *,
    capability: csi_pb2.VolumeCapability,
    tags: Mapping[str, str],
) -> None:
    """Attach a disk and wait until it is attached. `tags` record the requested access."""

    def precondition(disk: Disk, others: Sequence[Attachment]) -> None:
        # The cloud runs this under its lock, so the check and the attach are atomic.
        if disk.boot:  # A boot disk is not a volume.
            raise DiskNotFound([disk.id])
        # If readonly is ignored, the driver cannot know whether this node will write.
        supports_readonly = PUBLISH_READONLY in context.config.capabilities
        new_tags = tags if supports_readonly else {**tags, access.READONLY: "unknown"}
        conflicting = [
            item.instance
            for item in others
            if access.in_conflict(new_tags, access.known_access(item.tags))
        ]
        if conflicting:
            raise AttachedElsewhere(disk.id, conflicting)
        access.check_multi_node(disk, capability)

    def sets_access(disk: Disk, existing: Attachment, others: Sequence[Attachment]) -> bool:
        # Until a CO has published the volume here, a request sets any access that the disk allows.
        if not (access.is_declared(existing.tags) or access.is_attached_by_node(existing.tags)):
            return False
        try:
            precondition(disk, [item for item in others if access.is_from_request(item.tags)])
        except (DiskNotFound, AttachedElsewhere, NotUsable):
            return False
        return True

    attachment = context.client.attach(
        volume_id,
        node_id,
        caller,
        precondition=precondition,
        any_zone=not context.has_topology,
        tags=tags,
        replaces_tags=sets_access,
    )
    _require_same_access(attachment, tags)
    context.client.wait_until_attached(attachment, caller)
    context.client.record_write(node_id, volume_id, attachment)


def detach(context: DriverContext, volume_id: str, node_id: str, caller: RpcContext) -> None:
    """Detach a disk and wait for the detach. Do nothing unless it is an attached volume."""
    try:
        detaching = context.client.detach(volume_id, node_id, caller)
    except (DiskNotFound, InstanceNotFound, NotAttached, BootDiskInUse):
        return
    context.client.wait_until_detached(detaching, caller)


def _require_same_access(attachment: Attachment, tags: Mapping[str, str]) -> None:
    # A stage requests only an access mode. An attachment from a scenario or an older state file
    # has no access type either.
    access_type = tags.get(access.ACCESS_TYPE)
    if access_type and attachment.tags.get(access.ACCESS_TYPE, access_type) != access_type:
        raise IncompatibleRepeat(
            f"volume {single_quoted(attachment.disk)} is already published on node "
            f"{single_quoted(attachment.instance)} with an access type other than {access_type}"
        )
    compared = (access.ACCESS_MODE, access.READONLY) if access_type else (access.ACCESS_MODE,)
    if any(attachment.tags.get(key) != tags[key] for key in compared):
        raise IncompatibleRepeat(
            f"volume {single_quoted(attachment.disk)} is published on node "
            f"{single_quoted(attachment.instance)} with {_describe_access(attachment.tags)}, "
            f"but the request has {_describe_access(tags)}"
        )


def _describe_access(tags: Mapping[str, str]) -> str:
    mode = tags.get(access.ACCESS_MODE, "none")  # The control API can remove tags.
    return f"access mode {mode} and readonly {tags.get(access.READONLY, 'none')}"

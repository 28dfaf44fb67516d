"""Access modes and access types: validation, compatibility, and the tags that record them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.driver.capabilities import VOLUME_MOUNT_GROUP, Capabilities, Capability
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField, NotUsable
from mockdriver.scenario.build import PUBLISHED_TAGS

_Mode = csi_pb2.VolumeCapability.AccessMode

MULTI_NODE = frozenset(
    {_Mode.MULTI_NODE_READER_ONLY, _Mode.MULTI_NODE_SINGLE_WRITER, _Mode.MULTI_NODE_MULTI_WRITER}
)
NEEDS_SINGLE_NODE_MULTI_WRITER = frozenset(
    {_Mode.SINGLE_NODE_SINGLE_WRITER, _Mode.SINGLE_NODE_MULTI_WRITER}
)
SEVERAL_TARGETS = MULTI_NODE | {_Mode.SINGLE_NODE_MULTI_WRITER}
"""The modes that allow several target paths on one node (CSI spec, NodePublishVolume)."""


def name_of(mode: int) -> str:
    return _Mode.Mode.Name(_Mode.Mode.ValueType(mode))


_MULTI_NODE_NAMES = frozenset(map(name_of, MULTI_NODE))

SINGLE_NODE = "can be attached to only one node at a time, because its max_attachments is 1"
"""Completes an error message about a volume that does not support multi-node access modes."""

ACCESS_MODE = "csi-access-mode"
ACCESS_TYPE = "csi-access-type"
READONLY = "csi-readonly"
"""ControllerPublishVolume stores its request in these attachment tags, which survive a restart."""


_BY_NODE = "csi-attached-by-node"


def stage_tags(access_mode: _Mode.Mode.ValueType) -> Mapping[str, str]:
    """Return the tags of an attachment that NodeStageVolume makes. A publish can take it over."""
    return {ACCESS_MODE: name_of(access_mode), READONLY: "unknown", _BY_NODE: "true"}


def is_from_request(tags: Mapping[str, str]) -> bool:
    """Return whether a publish or a stage has set these tags."""
    return ACCESS_TYPE in tags or _BY_NODE in tags


def is_attached_by_node(tags: Mapping[str, str]) -> bool:
    return _BY_NODE in tags and ACCESS_TYPE not in tags


def publish_tags(access_mode: _Mode.Mode.ValueType, readonly: bool) -> Mapping[str, str]:
    return {ACCESS_MODE: name_of(access_mode), READONLY: "true" if readonly else "false"}


def is_out_of_band(tags: Mapping[str, str]) -> bool:
    """Return whether the attachment with these tags was made outside CSI.

    ControllerPublishVolume tags every attachment that it creates or finds already in place, so only
    an out-of-band attachment has no access mode tag.
    """
    return ACCESS_MODE not in tags


def is_declared(tags: Mapping[str, str]) -> bool:
    """Return whether a scenario lists an attachment as published, and no CO has published it since.

    Its access mode and readonly flag are then only placeholders. A real publish also records the
    access type.
    """
    return ACCESS_TYPE not in tags and PUBLISHED_TAGS.items() <= tags.items()


def known_access(tags: Mapping[str, str]) -> Mapping[str, str]:
    """Return an attachment's tags for `in_conflict`, which must not see placeholders."""
    return {} if is_declared(tags) else tags


def check_modes_supported(
    field: str,
    volume_capabilities: Iterable[csi_pb2.VolumeCapability],
    capabilities: Capabilities,
    required: Capability,
) -> None:
    """Raise InvalidField for an access mode that requires a capability that is off.

    `required` is the SINGLE_NODE_MULTI_WRITER capability of the controller or of the node. Without
    it, the driver rejects the modes SINGLE_NODE_SINGLE_WRITER and SINGLE_NODE_MULTI_WRITER, like a
    driver that predates them.
    """
    if required in capabilities:
        return
    for capability in volume_capabilities:
        mode = capability.access_mode.mode
        if mode in NEEDS_SINGLE_NODE_MULTI_WRITER:
            raise InvalidField(
                f"{field}.access_mode.mode",
                f"{name_of(mode)} needs the capability {required}, which is off",
            )


def check_single_node_file_systems(
    field: str, volume_capabilities: Iterable[csi_pb2.VolumeCapability], *, allow_read_only: bool
) -> None:
    """Raise InvalidField for a file system volume with a multi-node access mode."""
    rejected = MULTI_NODE - {_Mode.MULTI_NODE_READER_ONLY} if allow_read_only else MULTI_NODE
    for capability in volume_capabilities:
        mode = capability.access_mode.mode
        if mode in rejected and capability.HasField("mount"):
            raise InvalidField(
                f"{field}.access_mode.mode",
                f"{name_of(mode)} requires a block volume (driver.reject_multi_node_file_systems)",
            )


def without_unknown_fields(
    volume_capability: csi_pb2.VolumeCapability, capabilities: Capabilities
) -> csi_pb2.VolumeCapability:
    """Return a copy without unknown fields and without fields whose capability is off."""
    copy = csi_pb2.VolumeCapability()
    copy.CopyFrom(volume_capability)
    copy.DiscardUnknownFields()
    if copy.mount.volume_mount_group and VOLUME_MOUNT_GROUP not in capabilities:
        copy.mount.ClearField("volume_mount_group")
    return copy


def check_multi_node(disk: Disk, volume_capability: csi_pb2.VolumeCapability) -> None:
    """Raise NotUsable for a multi-node access mode on a disk that allows only one attachment."""
    if wants_many_nodes([volume_capability]) and disk.max_attachments == 1:
        raise NotUsable(
            f"volume_capability.access_mode.mode: volume {single_quoted(disk.id)} {SINGLE_NODE}"
        )


def in_conflict(*attachment_tags: Mapping[str, str]) -> bool:
    """Return whether attachments of one volume to different nodes conflict, given their tags.

    The strictest access mode decides, regardless of order. An out-of-band attachment has no access
    mode, so it conflicts only with single-node modes.
    """
    modes = {tags[ACCESS_MODE] for tags in attachment_tags if ACCESS_MODE in tags}
    if not modes <= _MULTI_NODE_NAMES:
        return True
    return "MULTI_NODE_SINGLE_WRITER" in modes and sum(map(_is_writer, attachment_tags)) > 1


def _is_writer(tags: Mapping[str, str]) -> bool:
    return tags.get(READONLY) == "false" and tags.get(ACCESS_MODE) != "MULTI_NODE_READER_ONLY"


def wants_many_nodes(volume_capabilities: Iterable[csi_pb2.VolumeCapability]) -> bool:
    return any(item.access_mode.mode in MULTI_NODE for item in volume_capabilities)

"""Access modes and access types: which there are, which get along, and how they are remembered."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.cloud.errors import quoted
from mockdriver.driver.capabilities import VOLUME_MOUNT_GROUP, Capabilities, Capability
from mockdriver.driver.errors import InvalidField, NotUsable

_Mode = csi_pb2.VolumeCapability.AccessMode

MULTI_NODE = frozenset(
    {_Mode.MULTI_NODE_READER_ONLY, _Mode.MULTI_NODE_SINGLE_WRITER, _Mode.MULTI_NODE_MULTI_WRITER}
)
NEEDS_SINGLE_NODE_MULTI_WRITER = frozenset(
    {_Mode.SINGLE_NODE_SINGLE_WRITER, _Mode.SINGLE_NODE_MULTI_WRITER}
)
SEVERAL_TARGETS = MULTI_NODE | {_Mode.SINGLE_NODE_MULTI_WRITER}
"""Modes in which a volume can be published at several paths of one node (CSI spec,
NodePublishVolume, second table)."""


def name_of(mode: int) -> str:
    return _Mode.Mode.Name(_Mode.Mode.ValueType(mode))


_MULTI_NODE_NAMES = frozenset(map(name_of, MULTI_NODE))

ACCESS_MODE = "csi-access-mode"
ACCESS_TYPE = "csi-access-type"
READONLY = "csi-readonly"
"""Tags of the attachments that ControllerPublishVolume makes: the driver keeps no state itself."""


def publish_tags(access_mode: _Mode.Mode.ValueType, readonly: bool) -> Mapping[str, str]:
    return {ACCESS_MODE: name_of(access_mode), READONLY: "true" if readonly else "false"}


def is_out_of_band(tags: Mapping[str, str]) -> bool:
    """Tell whether an attachment was made, and not adopted, by somebody else than the driver."""
    return ACCESS_MODE not in tags


def refuse_unknown_modes(
    field: str,
    volume_capabilities: Iterable[csi_pb2.VolumeCapability],
    capabilities: Capabilities,
    needed: Capability,
) -> None:
    """Raise InvalidField for a mode that only drivers with the capability `needed` know.

    Without SINGLE_NODE_MULTI_WRITER a driver is one that was written before these modes were.
    """
    if needed in capabilities:
        return
    for capability in volume_capabilities:
        mode = capability.access_mode.mode
        if mode in NEEDS_SINGLE_NODE_MULTI_WRITER:
            raise InvalidField(
                f"{field}.access_mode.mode",
                f"{name_of(mode)} needs the capability {needed}, which is off",
            )


def known(
    volume_capability: csi_pb2.VolumeCapability, capabilities: Capabilities
) -> csi_pb2.VolumeCapability:
    """Return a copy without the fields that this driver has never heard of."""
    copy = csi_pb2.VolumeCapability()
    copy.CopyFrom(volume_capability)
    copy.DiscardUnknownFields()
    if copy.mount.volume_mount_group and VOLUME_MOUNT_GROUP not in capabilities:
        copy.mount.ClearField("volume_mount_group")
    return copy


def refuse_past_volume(disk: Disk, volume_capability: csi_pb2.VolumeCapability) -> None:
    """Raise NotUsable for a mode of several nodes where the volume can be on one only."""
    if wants_many_nodes([volume_capability]) and disk.max_attachments == 1:
        raise NotUsable(
            f"volume_capability.access_mode.mode: volume {quoted(disk.id)} can be attached to "
            "only one node at a time"
        )


def exclude_each_other(*uses: Mapping[str, str]) -> bool:
    """Tell whether a volume can only be on one of the nodes that it has, or gets, these tags on.

    The strictest mode decides, whichever came first. What was attached out of band has none, so it
    is in the way of the modes for a single node alone.
    """
    modes = {use[ACCESS_MODE] for use in uses if ACCESS_MODE in use}
    if not modes <= _MULTI_NODE_NAMES:
        return True
    return "MULTI_NODE_SINGLE_WRITER" in modes and sum(map(_writes, uses)) > 1


def _writes(use: Mapping[str, str]) -> bool:
    return use.get(READONLY) == "false" and use.get(ACCESS_MODE) != "MULTI_NODE_READER_ONLY"


def wants_many_nodes(volume_capabilities: Iterable[csi_pb2.VolumeCapability]) -> bool:
    return any(item.access_mode.mode in MULTI_NODE for item in volume_capabilities)

"""Computes a node's volume limit for the controller-side and node-side flows of KEP-6011."""

from __future__ import annotations

from typing import NamedTuple

from mockdriver.cloud import InstanceDescription, InstanceType, slots
from mockdriver.driver.access import is_out_of_band


class NodeInfo(NamedTuple):
    """A node's volume limit and attached volumes. A limit of 0 means unspecified."""

    max_volumes_per_node: int
    published_volumes: tuple[str, ...]


def controller_side_limit(
    description: InstanceDescription, type_: InstanceType, *, lists_volumes: bool = True
) -> NodeInfo:
    """Return the limit and the volumes that ControllerGetNodeInfo reports.

    Only devices without a volume ID, such as network interfaces, are subtracted from the limit.
    Every disk that uses a slot is listed, no matter who attached it, so that the CO can subtract
    the disks that it does not manage (KEP-6011, "volume classification").

    The KEP also lets a driver omit the list. It must then subtract those disks itself.
    """
    if not lists_volumes:
        return NodeInfo(node_side_limit(description, type_), ())
    return NodeInfo(
        max_volumes_per_node=slots.max_volumes_per_node(type_, len(description.network_interfaces)),
        published_volumes=tuple([item.disk for item in description.attachments_using_slots(type_)]),
    )


def node_side_limit(description: InstanceDescription, type_: InstanceType) -> int:
    """Return the limit that NodeGetInfo reports without controller_get_node_info.

    The CO gets no list of volumes in this flow, so the driver itself subtracts out-of-band
    attachments, which it recognizes because they lack the driver's tags. Volumes that the CO
    published do not change the limit.
    """
    limit = slots.max_volumes_per_node(type_, len(description.network_interfaces))
    if limit == 0:
        return 0
    out_of_band = sum(
        is_out_of_band(item.tags) for item in description.attachments_using_slots(type_)
    )
    return slots.at_least_one(limit - out_of_band)


def guessed_limit(type_: InstanceType) -> int:
    """Return the limit that a node without cloud credentials derives from its instance type.

    The node cannot see what is attached, so it assumes one network interface and a boot disk.
    """
    limit = slots.max_volumes_per_node(type_, network_interfaces=1)
    if limit == 0:
        return 0
    return slots.at_least_one(limit - slots.disks_using_slots(type_, disks=1, boot_disks=1))

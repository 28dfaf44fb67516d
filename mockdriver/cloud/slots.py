"""Pure functions that count used slots and compute volume limits.

A *slot* is one unit of an instance's attachment capacity. Attached disks, GPUs and local disks each
use one. The instance type determines whether the boot disk and network interfaces do too.
"""

from __future__ import annotations

from mockdriver.cloud.resources import InstanceType

UNTYPED = InstanceType(name="", slots=None)
"""The instance type used for an instance that has no type. It sets no slot limit."""


def disks_using_slots(type_: InstanceType, *, disks: int, boot_disks: int) -> int:
    """Return how many attached disks use a slot. `disks` includes the `boot_disks`."""
    return disks if type_.boot_disk_uses_slot else disks - boot_disks


def interfaces_using_slots(type_: InstanceType, network_interfaces: int) -> int:
    if not type_.network_interfaces_share_slots:
        return 0
    return network_interfaces if type_.first_interface_uses_slot else max(0, network_interfaces - 1)


def reserved_slots(type_: InstanceType, network_interfaces: int) -> int:
    """Return the slots that network interfaces, GPUs and local disks use."""
    return interfaces_using_slots(type_, network_interfaces) + type_.gpus + type_.local_disks


def slot_users(type_: InstanceType, *, disks: int, boot_disks: int, network_interfaces: int) -> int:
    """Return the number of slots in use. Adding interfaces can push it above the limit."""
    return disks_using_slots(type_, disks=disks, boot_disks=boot_disks) + reserved_slots(
        type_, network_interfaces
    )


def max_volumes_per_node(type_: InstanceType, network_interfaces: int) -> int:
    """Return the limit that the SP reports: all slots minus the reserved ones.

    In KEP-6011, the SP subtracts the slots of network interfaces, and the CO subtracts those of
    attached disks. In CSI, 0 means that there is no limit, so an instance whose slots are all
    reserved reports 1.
    """
    if type_.slots is None:
        return 0
    return at_least_one(type_.slots - reserved_slots(type_, network_interfaces))


def at_least_one(limit: int) -> int:
    """Return `limit`, but at least 1, because the CO interprets 0 as unlimited."""
    return max(1, limit)

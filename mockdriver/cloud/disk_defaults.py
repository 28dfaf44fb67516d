"""Gives a declared or added disk the type and zones that CreateVolume would give it."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from mockdriver.cloud.resources import Disk, Instance
from mockdriver.cloud.store import Store


def zones_in_use_first(store: Store) -> list[str]:
    """Return all zones, starting with those that have an instance or a disk."""
    return sorted((zone.name for zone in store.zones), key=lambda name: not store.zone_users(name))


def replicas_of(store: Store, disk: Disk) -> int:
    """Return the number of zones that a new disk of the same type would span."""
    type_ = store.disk_types.get(disk.type or "")
    return 1 if type_ is None else type_.replicas


def with_replicas(store: Store, disk: Disk, preferred: Iterable[str] = ()) -> Disk:
    """Return a zonal disk of a regional type with as many zones as the type asks for."""
    replicas = replicas_of(store, disk)
    if replicas == 1 or disk.replica_zones:
        return disk
    zones = tuple(dict.fromkeys((disk.zone, *preferred, *zones_in_use_first(store))))
    return replace(disk, replica_zones=zones[1:replicas])


def as_provisioned(store: Store, disk: Disk, instance: Instance) -> Disk:
    """Return a disk with the default disk type, as if the CO had created it for an instance.

    If the instance refuses that type, the CO must have chosen another, so the disk gets none.
    """
    type_, limits = store.region.default_disk_type, store.type_of(instance).disk_types
    if type_ is None or (limits and not limits.get(type_)):
        return disk
    return with_replicas(store, replace(disk, type=type_))


def give_default_type(store: Store, disk_id: str, instance_id: str) -> None:
    """Apply `as_provisioned` to a published disk, even if that exceeds the type's limit."""
    if store.region.default_disk_type is not None:
        store.change_disk(as_provisioned(store, store.disks[disk_id], store.instances[instance_id]))

"""Facts about the region that the controller gets without a cloud API call.

A real driver has most of them from its configuration or from built-in tables. Here they are read
from the simulated cloud, because a test can change them. These reads are never throttled, delayed,
recorded in the journal or matched by faults.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from mockdriver.cloud import Cloud, DiskType
from mockdriver.driver import disk_types


class RegionInfo:
    def __init__(self, cloud: Cloud) -> None:
        self._cloud = cloud

    @property
    def name(self) -> str:
        return self._cloud.region

    def zones(self) -> list[str]:
        return self._cloud.zones()

    def zones_in_use_first(self) -> list[str]:
        """Return all zones, starting with those that have an instance or a disk."""
        with self._cloud.core as store:
            names = [zone.name for zone in store.zones]
            return sorted(names, key=lambda name: not store.zone_users(name))

    def zone_of_first_instance(self) -> str | None:
        with self._cloud.core as store:
            return next((instance.zone for _, instance in store.instances.after(0)), None)

    def available_bytes(self, zones: Iterable[str]) -> list[int]:
        """Return the free capacity of each zone."""
        with self._cloud.core as store:
            return [store.available_bytes(zone) for zone in zones]

    def has_topology_keys(self, keys: Iterable[str]) -> bool:
        """Return whether each lowercase key is an extra topology key of an instance or a type."""
        with self._cloud.core as store:
            return all(store.has_topology_key(key) for key in keys)

    def node_segments(self) -> list[tuple[str, frozenset[tuple[str, str]]]]:
        """Return each distinct pair of a zone and the extra segments of a node in it."""
        pairs = []
        with self._cloud.core as store:
            for instance in store.instances:
                extra = {**store.type_of(instance).topology, **instance.topology}
                pairs.append((instance.zone, frozenset((k.lower(), v) for k, v in extra.items())))
        return list(dict.fromkeys(pairs))

    def disk_type(self, name: str) -> DiskType | None:
        with self._cloud.core as store:
            return store.disk_types.get(name)

    def choose_disk_type(self, parameters: Mapping[str, str]) -> tuple[str | None, int]:
        """Return a new disk's type and its number of replicas. Raises InvalidField."""
        with self._cloud.core as store:
            return disk_types.choose(store, parameters)

    def has_disk(self, id: str) -> bool:
        with self._cloud.core as store:
            return id in store.disks

    def last_disk_position(self) -> int:
        """Return the highest position that a page token for disks can hold."""
        with self._cloud.core as store:
            return store.disks.last_position

    def last_snapshot_position(self) -> int:
        """Return the highest position that a page token for snapshots can hold."""
        with self._cloud.core as store:
            return store.snapshots.last_position

"""Facts about the region that the controller gets without a cloud API call.

A real driver has most of them from its configuration or from built-in tables. Here they are read
from the simulated cloud, because a test can change them. These reads are never throttled, delayed,
recorded in the journal or matched by faults.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from mockdriver.cloud import Cloud, DiskType, Instance, InstanceType, Region
from mockdriver.cloud.disk_defaults import zones_in_use_first
from mockdriver.cloud.store import Store
from mockdriver.driver import disk_types
from mockdriver.driver.disk_types import Choices
from mockdriver.scenario.cloud_model import InstanceTemplate
from mockdriver.scenario.provider_model import Provider, provider


class RegionInfo:
    def __init__(self, cloud: Cloud, template: InstanceTemplate | None = None) -> None:
        self._cloud = cloud
        self._template_zones = () if template is None else template.zones
        # A CO can know a node that joins at its first call before the cloud has its instance.
        self._template = template if template is not None and template.auto_join else None

    @property
    def name(self) -> str:
        return self._cloud.region

    @property
    def settings(self) -> Region:
        return self._cloud.settings

    @property
    def provider(self) -> Provider:
        return provider(self.settings.provider)

    def zones(self) -> list[str]:
        return self._cloud.zones()

    def new_zones(self, names: Iterable[str]) -> list[str]:
        """Return the `names` that the cloud does not have, but would add for a new disk.

        A default zone that is missing was removed on purpose, and so was a missing zone that still
        has resources. Neither is added again.
        """
        with self._cloud.core as store:
            if store.region.zones_are_fixed:
                return []
            return [
                name
                for name in dict.fromkeys(names)
                if name not in store.zones
                and self.provider.is_further_zone(name, store.region.region)
                and not store.zone_users(name)
            ]

    def zones_in_use_first(self) -> list[str]:
        """Return all zones, starting with those that have an instance or a disk."""
        return self._cloud.inspect(zones_in_use_first)

    def first_instance(self) -> Instance | None:
        with self._cloud.core as store:
            return next((instance for _, instance in store.instances.after(0)), None)

    def zone_of_first_instance(self) -> str | None:
        """Return the zone of the oldest instance, or else the first zone in which one can join."""
        if (first := self.first_instance()) is not None:
            return first.zone
        candidates = self._template_zones or (self.settings.default_zone,)
        return next((zone for zone in candidates if zone in self.zones()), None)

    def _future_nodes(self, store: Store) -> list[Instance]:
        """Return a nameless instance for each zone in which a node can join at its first call."""
        if (template := self._template) is None:
            return []
        zones = template.zones or (store.region.default_zone,)
        return [
            Instance("", zone, template.type, topology=template.topology)
            for zone in zones
            if zone in store.zones
        ]

    def available_bytes(self, zones: Iterable[str], types: Choices) -> tuple[int, int]:
        """Return the free capacity for `types` in `zones`, and the size of the largest new disk."""
        total = largest = 0
        with self._cloud.core as store:
            quotas = {
                name: left // replicas
                for name, replicas in types.items()
                if (left := store.quota_left_bytes(name)) is not None
            }
            unused_quotas = dict(quotas)
            for zone in zones:
                in_zone = unused = store.available_bytes(zone)
                for name in types:
                    limit = store.type_available_bytes(zone, name)
                    free = in_zone if limit is None else min(limit, in_zone)
                    largest = max(largest, min(free, quotas.get(name, free)))
                    share = min(free, unused, unused_quotas.get(name, free))
                    total, unused = total + share, unused - share
                    if name in quotas:
                        unused_quotas[name] -= share
        return total, largest

    def has_topology_keys(self, keys: Iterable[str]) -> bool:
        """Return whether every key is a topology key that a node or a type declares.

        The keys must be in lowercase. The driver's own zone and region keys do not count.
        """
        of_template = {key.lower() for key in self._template.topology} if self._template else ()
        with self._cloud.core as store:
            return all(key in of_template or store.has_topology_key(key) for key in keys)

    def nodes(self) -> list[tuple[Instance, InstanceType]]:
        with self._cloud.core as store:
            instances = (*store.instances, *self._future_nodes(store))
            return [(instance, store.type_of(instance)) for instance in instances]

    def disk_type(self, name: str) -> DiskType | None:
        with self._cloud.core as store:
            return store.disk_types.get(name)

    def choose_disk_types(
        self, parameters: Mapping[str, str], mutable_parameters: Mapping[str, str]
    ) -> Choices:
        """Return the types that a new disk may have. Raises InvalidField."""
        with self._cloud.core as store:
            return disk_types.choose(store, parameters, mutable_parameters)

    def mutable_disk_type(self, mutable_parameters: Mapping[str, str]) -> DiskType | None:
        """Return the type that mutable parameters select, if any. Raises InvalidField."""
        with self._cloud.core as store:
            return store.disk_types.get(disk_types.mutable_type(store, mutable_parameters) or "")

    def has_disk(self, id: str) -> bool:
        with self._cloud.core as store:
            return id in store.disks

    def last_disk_position(self) -> int:
        """Return the highest list position assigned to a disk, for validating page tokens."""
        with self._cloud.core as store:
            return store.disks.last_position

    def last_snapshot_position(self) -> int:
        """Return the highest list position assigned to a snapshot, for validating page tokens."""
        with self._cloud.core as store:
            return store.snapshots.last_position

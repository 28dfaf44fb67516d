"""Finds the settings of one resource that have no effect.

The checks read the cloud's records, so a scenario and the control API get the same messages.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from mockdriver.cloud import Disk, DiskSnapshot, DiskType, Instance, InstanceType, Region
from mockdriver.cloud.disk_defaults import replicas_of
from mockdriver.cloud.store import Store
from mockdriver.message_text import quoted
from mockdriver.scenario.cloud_model import InstanceTemplate
from mockdriver.scenario.driver_model import DriverModel, is_topology_value
from mockdriver.scenario.flags import Flags, limit_notices
from mockdriver.scenario.locations import zone_in_id
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.errors import NOTICE, WARNING, Message, unknown_name

Messages = Iterator[Message]

_PLACEHOLDER = re.compile(r"(?<!\$)\{(n|node|id|index|zone|region)\}", re.IGNORECASE)


class ResourceWarnings:
    def __init__(self, store: Store, driver: DriverModel, flags: Flags) -> None:
        self._attach_limit = flags.attach_limit
        self._store = store
        self._provider = provider(store.region.provider)
        self._instance_key = driver.topology_keys and driver.topology_keys.instance
        keys = driver.topology_keys or self._provider.topology_keys
        self._zone_keys = (
            [keys.zone, *keys.zone_aliases] if keys else [f"topology.{driver.name}/zone"]
        )
        self._region_key = keys.region if keys else f"topology.{driver.name}/region"

    def of(self, resource: object) -> Messages:
        """Check a record of the store, or an instance template."""
        yield from limit_notices(resource, self._store, self._attach_limit)
        match resource:
            case Region():
                yield from self._settings(resource)
            case InstanceType():
                yield from self._instance_type(resource)
            case DiskType():
                yield from self._disk_type(resource)
            case Instance():
                yield from self._instance(resource)
            case InstanceTemplate():
                yield from self.zones("zones", resource.zones)
                yield from self._topology(resource.topology, *resource.zones)
                for pattern in resource.auto_join:
                    yield from self._instance_segment("auto_join", re.sub("[*?]", "0", pattern))
            case Disk():
                yield from self._disk(resource)
            case DiskSnapshot():
                yield from self._snapshot(resource)

    def _settings(self, region: Region) -> Messages:
        transitions = region.transitions
        takes_time = transitions.attach.begin(0.0) or transitions.detach.begin(0.0)
        if region.one_operation_per_instance and not takes_time:
            text = "has no effect until transitions make an attach or detach take time"
            yield Message(
                "one_operation_per_instance", f"{text}; a delay in api does not count", NOTICE
            )
        if (
            region.disk_type_parameter != Region().disk_type_parameter
            and not self._store.disk_types
        ):
            yield Message("disk_type_parameter", "has no effect without disk_types", NOTICE)

    def _instance_type(self, type_: InstanceType) -> Messages:
        yield from self._topology(type_.topology)
        if not (type_.first_interface_uses_slot or type_.network_interfaces_share_slots):
            text = "has no effect without network_interfaces_share_slots"
            yield Message("first_interface_uses_slot", text, WARNING)
        if type_.slots is None and self._provider.type_by_rule(type_.name) is None:
            for key in ("gpus", "local_disks", "network_interfaces_share_slots"):
                if getattr(type_, key) > getattr(self._provider.slot_rules, key):
                    yield Message(key, "has no effect without slots", WARNING)

    def _disk_type(self, type_: DiskType) -> Messages:
        yield from self._topology(type_.topology)
        for real in self._provider.cloud.disk_types:
            if real != type_.name and real.lower() == type_.name.lower():
                yield Message(
                    "", f"this defines a new type, and does not change {quoted(real)}", NOTICE
                )

    def _instance(self, instance: Instance) -> Messages:
        yield from self._location(instance)
        for item in self._store.attachments_on(instance.id):
            if zone_in_id(item.disk):
                yield from zone_in_id_notices(self._store, "", self._store.disks[item.disk])
        yield from self._topology(instance.topology, instance.zone)
        type_, key = self._store.type_of(instance), self._instance_key
        if key not in instance.topology and key not in type_.topology:
            yield from self._instance_segment("id", instance.id)
        for name, limit in type_.disk_types.items():
            if (users := self._store.disk_type_users(instance, name)) > limit:
                text = f"the instance has {users} disks of type {quoted(name)}"
                yield Message("type", f"{text}, but its limit is {limit}", NOTICE)

    def _instance_segment(self, key: str, id: str) -> Messages:
        if self._instance_key and not is_topology_value(id):
            text = f"{quoted(id)} is not a valid topology value, so the node omits"
            yield Message(
                key, f"{text} {quoted(self._instance_key)} (driver.topology_keys.instance)", WARNING
            )

    def _disk(self, disk: Disk) -> Messages:
        yield from self._location(disk)
        yield from self.zones("replica_zones", disk.replica_zones)
        if disk.replica_zones and len(disk.zones) == 1:
            yield Message(
                "replica_zones", "names only the disk's own zone, so the disk is zonal", WARNING
            )
        if replicas_of(self._store, disk) > 1 and len(self._store.zones) == 1:
            yield Message("type", "the type is regional, but the cloud has only one zone", NOTICE)
        if disk.boot and disk.max_attachments > 1:
            yield Message("max_attachments", "has no effect on a boot disk", WARNING)

    def _snapshot(self, snapshot: DiskSnapshot) -> Messages:
        region = self._store.region
        for zone in snapshot.zones:
            is_further = self._provider.is_further_zone(zone, region.region)
            if zone not in self._store.zones and (region.zones_are_fixed or not is_further):
                known = (item.name for item in self._store.zones)
                yield Message("zones", unknown_name("zone", zone, known), NOTICE)

    def _location(self, resource: Instance | Disk) -> Messages:
        yield from self.zones("zone", [resource.zone])
        yield from zone_in_id_notices(self._store, "id", resource)

    def zones(self, key: str, zones: Iterable[str]) -> Messages:
        region = self._store.region.region
        for zone in zones:
            yield from placeholders(key, [zone])
            if self._provider.is_in_other_region(zone, region):
                text = f"{quoted(zone)} is not in the cloud's region, {quoted(region)}"
                yield Message(key, f"{text}; cloud.region sets the region", NOTICE)

    def _topology(self, segments: Mapping[str, str], *zones: str) -> Messages:
        """Check the extra segments of a resource that is in `zones`, or else in any zone."""
        yield from placeholders("topology", segments.values())
        for key, value in segments.items():
            ignored = f"{quoted(value)} is ignored, because {quoted(key)} always reports the"
            if key in self._zone_keys:
                possible = set(zones) or {zone.name for zone in self._store.zones}
                if possible != {value}:
                    # The nodes of a type or a template may all be in the zone that it names.
                    severity = NOTICE if value in possible and not zones else WARNING
                    yield Message("topology", f"{ignored} zone; set the zone instead", severity)
            elif key == self._region_key and value != self._store.region.region:
                yield Message("topology", f"{ignored} region; set cloud.region instead", WARNING)


def zone_in_id_notices(store: Store, key: str, resource: Instance | Disk | None) -> Messages:
    if resource is None or (named := zone_in_id(resource.id)) == resource.zone:
        return
    if named in store.zones or provider(store.region.provider).region_of(named):
        text = f"{quoted(resource.id)} names the zone {quoted(named)}"
        yield Message(key, f"{text}, but is in {quoted(resource.zone)}", NOTICE)


def placeholders(key: str, values: Iterable[str]) -> Messages:
    """Warn about a placeholder, such as `{n}`, that nothing has replaced."""
    if match := next(filter(None, map(_PLACEHOLDER.search, values)), None):
        yield Message(
            key,
            f"{match[0]} is not replaced in {quoted(match.string)}; {{n}} works in the IDs of "
            "an instance with a count, and {node} in the template's boot_disk",
            WARNING,
        )

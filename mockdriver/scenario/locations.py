"""Derives zones and the region from the names in a scenario.

With a provider, `zone: eu-west-2a` selects the region `eu-west-2`, and the ID
`projects/p/zones/us-central1-c/instances/n` selects the zone `us-central1-c`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from mockdriver.cloud.store import Store
from mockdriver.scenario.cloud_model import CloudModel, NewInstance
from mockdriver.scenario.plans import default_zone_of
from mockdriver.scenario.provider_model import provider


def zone_in_id(id: str) -> str:
    """Return the zone in an ID such as `projects/p/zones/ZONE/disks/d`, or ""."""
    return id.partition("/zones/")[2].partition("/")[0]


def zone_for(store: Store, id: str, disks: Sequence[str] = ()) -> str:
    """Return the zone of a resource that is added without one. `disks` will be attached to it."""
    region = store.region
    if zone := usable_zone_in_ids(store, [id, *disks]):
        existing = filter(None, map(store.disks.get, disks))
        return next((disk.zone for disk in existing if zone not in disk.zones), zone)
    # In a state file of 0.6.0 or earlier, the default can be a zone that the cloud never had.
    if region.default_zone == f"{region.region}a" and region.default_zone not in store.zones:
        return next((instance.zone for instance in store.instances), region.default_zone)
    return region.default_zone


def usable_zone_in_ids(store: Store, ids: Iterable[str]) -> str | None:
    """Return the first zone in the IDs that the cloud has or can add."""
    region = store.region
    zones = [zone.name for zone in store.zones]
    return _first_usable(ids, zones, region.provider, is_fixed=region.zones_are_fixed)


def _first_usable(
    ids: Iterable[str], known: Collection[str], provider_name: str, *, is_fixed: bool
) -> str | None:
    for zone in filter(None, map(zone_in_id, ids)):
        if zone in known or (not is_fixed and provider(provider_name).region_of(zone)):
            return zone
    return None


def listed_disks(instance: NewInstance) -> list[str]:
    """Return the IDs of the disks that an instance names."""
    ids = [instance.boot_disk] if isinstance(instance.boot_disk, str) else []
    for disks in (instance.attached, instance.published):
        if not isinstance(disks, int):
            ids += disks
    return ids


def located(cloud: CloudModel, *, instances_follow_disks: bool = True) -> CloudModel:
    """Fill in the zones that IDs name, and the region that zones name, unless they are set."""
    profile, result = provider(cloud.provider), _with_zones_of_ids(cloud, instances_follow_disks)
    zones = [zone for zone in dict.fromkeys(_named_zones(result)) if profile.region_of(zone)]
    regions = [profile.region_of(zone) for zone in zones]
    update = {}
    if zones and "region" not in cloud.model_fields_set and profile.cloud.region not in regions:
        update["region"] = regions[0]
    is_only_in_ids = len(zones) == 1 and not any(_named_zones(cloud))
    # If no listed node is in the region's first zone, a template without zones joins pasted ones.
    template_follows = (
        cloud.instance_template is not None
        and not cloud.instance_template.zones
        and any(zone_in_id(item.id or "") and not item.zone for item in cloud.instances)
        and zones[:1] == [default_zone_of(result.model_copy(update={"instance_template": None}))]
    )
    if (update or is_only_in_ids or template_follows) and not (cloud.zones or cloud.default_zone):
        update["default_zone"] = zones[0]  # Resources without a zone stay next to the pasted one.
    return result.model_copy(update=update) if update or result != cloud else cloud


def _with_zones_of_ids(cloud: CloudModel, instances_follow_disks: bool) -> CloudModel:
    """Put resources in the zones of their IDs, but never apart from what is attached to them."""
    known = set(_named_zones(cloud))
    is_fixed = bool(cloud.zones) and cloud.zones_are_fixed is not False
    disks_of = _attached_disks(cloud)
    placed = {disk.id: disk.zone for disk in cloud.disks if disk.zone}
    for item, ids in zip(cloud.instances, disks_of, strict=True):
        if item.zone:
            placed |= dict.fromkeys(ids, item.zone)

    def zone_of(id: str, disks: Sequence[str]) -> str | None:
        zone = _first_usable([id, *disks], known, cloud.provider, is_fixed=is_fixed)
        if zone:
            zone = next((placed[disk] for disk in disks if disk in placed), zone)
            placed.update(dict.fromkeys(disks, zone))
        return zone

    instances = list(cloud.instances)
    for index, item in enumerate(instances):
        followed = disks_of[index] if instances_follow_disks else ()
        if not (item.zone or item.zones) and (zone := zone_of(item.id or "", followed)):
            instances[index] = item.model_copy(update={"zone": zone})
    disks = list(cloud.disks)
    for index, disk in enumerate(disks):
        if not disk.zone and (zone := zone_of("", [disk.id])):
            disks[index] = disk.model_copy(update={"zone": zone})
    return cloud.model_copy(update={"instances": tuple(instances), "disks": tuple(disks)})


def _attached_disks(cloud: CloudModel) -> list[list[str]]:
    """Return the IDs of the zonal disks that must be in the zone of each entry of `instances`."""
    profile = provider(cloud.provider)
    types = {name: profile.disk_type(name, model) for name, model in cloud.disk_types.items()}
    wide = {name for name, item in (profile.cloud.disk_types | types).items() if item.replicas > 1}
    regional = {disk.id for disk in cloud.disks if disk.replica_zones or disk.type in wide}
    others: dict[str | None, list[str]] = {}
    for attachment in cloud.attachments:
        if not attachment.force:
            others.setdefault(attachment.instance, []).append(attachment.disk)
    return [
        [id for id in (*listed_disks(item), *others.get(item.id, ())) if id not in regional]
        for item in cloud.instances
    ]


def _named_zones(cloud: CloudModel) -> Iterator[str]:
    yield from filter(None, (cloud.default_zone, *cloud.zones))
    for instance in cloud.instances:
        yield from filter(None, (instance.zone, *instance.zones))
    if cloud.instance_template is not None:
        yield from cloud.instance_template.zones
    for disk in cloud.disks:
        yield from filter(None, (disk.zone, *disk.replica_zones))

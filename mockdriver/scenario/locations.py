"""Derives zones and the region from the names in a scenario.

With a provider, `zone: eu-west-2a` selects the region `eu-west-2`, and the ID
`projects/p/zones/us-central1-c/instances/n` selects the zone `us-central1-c`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TypeVar

from mockdriver.cloud import Cloud
from mockdriver.scenario.cloud_model import CloudModel, DiskModel, InstanceModel
from mockdriver.scenario.provider_model import provider

_Resource = TypeVar("_Resource", InstanceModel, DiskModel)


def zone_in_id(id: str) -> str:
    """Return the zone in an ID such as `projects/p/zones/ZONE/disks/d`, or ""."""
    return id.partition("/zones/")[2].partition("/")[0]


def usable_zone_in_id(cloud: Cloud, id: str) -> str | None:
    """Return the zone in an ID, if the cloud has that zone or can add it."""
    zone, region = zone_in_id(id), cloud.settings
    is_further = provider(region.provider).is_further_zone(zone, region.region)
    return zone if (is_further and not region.zones_are_fixed) or zone in cloud.zones() else None


def located(cloud: CloudModel) -> CloudModel:
    """Fill in the zones that IDs name, and the region that zones name, unless they are set."""
    profile, known = provider(cloud.provider), set(_named_zones(cloud))
    instances = tuple(_with_zone_of_id(item, cloud, known) for item in cloud.instances)
    disks = tuple(_with_zone_of_id(item, cloud, known) for item in cloud.disks)
    result = cloud.model_copy(update={"instances": instances, "disks": disks})
    zones = [zone for zone in dict.fromkeys(_named_zones(result)) if profile.region_of(zone)]
    regions = [profile.region_of(zone) for zone in zones]
    update = {}
    if zones and "region" not in cloud.model_fields_set and profile.cloud.region not in regions:
        update["region"] = regions[0]
    if not update and (instances, disks) == (cloud.instances, cloud.disks):
        return cloud
    if zones and not (cloud.zones or cloud.default_zone):
        update["default_zone"] = zones[0]  # Resources without a zone stay next to the others.
    return result.model_copy(update=update)


def _with_zone_of_id(resource: _Resource, cloud: CloudModel, known: Collection[str]) -> _Resource:
    zone = zone_in_id(resource.id or "")
    if not zone or resource.zone or getattr(resource, "zones", None):
        return resource
    if zone in known or provider(cloud.provider).region_of(zone):
        return resource.model_copy(update={"zone": zone})
    return resource


def _named_zones(cloud: CloudModel) -> Iterator[str]:
    yield from filter(None, (cloud.default_zone, *cloud.zones))
    for instance in cloud.instances:
        yield from filter(None, (instance.zone, *instance.zones))
    if cloud.instance_template is not None:
        yield from cloud.instance_template.zones
    for disk in cloud.disks:
        yield from filter(None, (disk.zone, *disk.replica_zones))

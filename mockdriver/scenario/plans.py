"""Expands the counts in a `cloud` section into instances and devices, each with its ID."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from mockdriver.cloud import Instance, Region
from mockdriver.cloud.ids import format_id
from mockdriver.scenario.cloud_model import MAX_INSTANCES, MAX_RESOURCES, CloudModel, NewInstance
from mockdriver.scenario.codec import record
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.errors import InvalidInput

NUMBER_PLACEHOLDER = "{n}"
"""Expands to 1, 2, 3 and so on in the IDs of a `cloud.instances` entry that sets `count`."""


class InstancePlan(NamedTuple):
    """An instance to create, with the IDs of its network interfaces and disks.

    `source` is the index of the `cloud.instances` entry that defines the instance.
    """

    instance: Instance
    network_interfaces: tuple[str, ...]
    boot_disk: str | None
    attached: tuple[str, ...]
    published: tuple[str, ...]
    source: int = 0
    default_boot_disk: bool = False

    def disks(self) -> Iterator[tuple[str, str]]:
        """Yield the scenario key and ID of each disk, in attachment order."""
        if self.boot_disk is not None:
            yield "boot_disk", self.boot_disk
        for id in self.attached:
            yield "attached", id
        for id in self.published:
            yield "published", id

    def disk_ids(self) -> tuple[str, ...]:
        boot = () if self.boot_disk is None else (self.boot_disk,)
        return boot + self.attached + self.published

    def with_boot_disk_of(self, region: Region) -> InstancePlan:
        """Return the plan with the provider's boot disk, unless the model chose otherwise."""
        if self.default_boot_disk and (boot_disk := region.default_boot_disk(self.instance)):
            return self._replace(boot_disk=boot_disk, default_boot_disk=False)
        return self


class CloudPlan(NamedTuple):
    """A `cloud` section with the provider's defaults filled in, and its instances."""

    model: CloudModel
    instances: list[InstancePlan]
    default_zone: str


def plan_cloud(model: CloudModel) -> CloudPlan:
    """Return the plan for a `cloud` section. Raises InvalidInput if it exceeds a limit."""
    for count, limit, noun in (
        (sum(item.count or 1 for item in model.instances), MAX_INSTANCES, "instances"),
        (_resource_count(model), MAX_RESOURCES, "resources"),
    ):
        if count > limit:
            raise InvalidInput((), f"the cloud has {count} {noun}; the limit is {limit}")
    profile, default_zone = provider(model.provider), default_zone_of(model)
    model = profile.complete(model, default_zone)
    return CloudPlan(model, list(_plan_instances(model, default_zone)), default_zone)


def _plan_instances(cloud: CloudModel, default_zone: str) -> Iterator[InstancePlan]:
    """Yield the instances of a `cloud` section, with the boot disks that its provider adds."""
    region = Region(cloud.region, id_formats=provider(cloud.provider).id_formats)
    position, template = 0, region.id_formats.instance
    for source, model in enumerate(cloud.instances):
        zones = model.zones or (model.zone or default_zone,)
        for number in range(model.count_from, model.count_from + (model.count or 1)):
            position += 1
            id_number = None if model.count is None else number
            zone = zones[(number - model.count_from) % len(zones)]
            if model.id is None:
                id = format_id(template, str(position), region=cloud.region, zone=zone)
            else:
                id = _expand_number(model.id, id_number)
            plan = plan_instance(model, id, zone=zone, number=id_number, source=source)
            yield plan.with_boot_disk_of(region)


def plan_instance(
    model: NewInstance, id: str, *, zone: str, number: int | None = None, source: int = 0
) -> InstancePlan:
    """Return the plan for one instance, generating device IDs where the model gives only a count.

    `zone` applies if the model sets no zone. `number` replaces `{n}` in device IDs.
    """
    boot_disk = f"{id}-boot" if model.boot_disk is True else model.boot_disk
    return InstancePlan(
        record(Instance, model, id=id, zone=model.zone or zone),
        _ids(model.network_interfaces, id, "eni", number),
        _expand_number(boot_disk, number) if boot_disk else None,
        _ids(model.attached, id, "attached", number),
        _ids(model.published, id, "published", number),
        source,
        default_boot_disk=model.boot_disk in (None, True),
    )


def default_zone_of(cloud: CloudModel) -> str:
    """Return the zone of the resources that name none.

    Unless the file chooses it, this is the region's first zone or, if every node is in another
    zone, that of the first node.
    """
    if cloud.default_zone or cloud.zones:
        return cloud.default_zone or cloud.zones[0]
    profile = provider(cloud.provider)
    region = cloud.region if "region" in cloud.model_fields_set else profile.cloud.region
    first = next(iter(profile.zones), "{region}a").format(region=region)
    in_use = [
        zone
        for item in cloud.instances
        for zone in item.zones[: item.count] or [item.zone or first]
    ]
    if cloud.instance_template is not None:
        in_use += cloud.instance_template.zones or [first]
    return first if first in in_use or not in_use else in_use[0]


def _resource_count(cloud: CloudModel) -> int:
    """Count the resources that a `cloud` section describes, without creating them."""
    count = len(cloud.disks) + len(cloud.snapshots) + len(cloud.attachments)
    default_boot_disk = provider(cloud.provider).id_formats.boot_disk
    for model in cloud.instances:
        lists = (model.network_interfaces, model.attached, model.published)
        devices = sum(item if isinstance(item, int) else len(item) for item in lists)
        boot_disk = default_boot_disk if model.boot_disk is None else model.boot_disk
        count += (model.count or 1) * (1 + devices + bool(boot_disk))
    return count


def _ids(
    count_or_ids: int | tuple[str, ...], instance: str, suffix: str, number: int | None
) -> tuple[str, ...]:
    if isinstance(count_or_ids, int):
        return tuple([f"{instance}-{suffix}-{n}" for n in range(1, count_or_ids + 1)])
    if number is None:
        return count_or_ids
    return tuple([_expand_number(id, number) for id in count_or_ids])


def _expand_number(text: str, number: int | None) -> str:
    return text if number is None else text.replace(NUMBER_PLACEHOLDER, str(number))

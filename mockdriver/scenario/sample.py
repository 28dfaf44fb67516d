"""Selects the few instances of a large cloud that can reveal its errors.

With `count` or YAML aliases, a short file describes a cloud that takes seconds to build. Its
instances mostly differ only in their IDs, so building a sample finds an error much sooner.

An error in the sample is also an error in the whole cloud, because the sample omits only resources
that nothing else needs. The reverse is not guaranteed, so the whole cloud is still checked.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Hashable, Sequence

from mockdriver.scenario.cloud_model import CloudModel
from mockdriver.scenario.plans import CloudPlan, InstancePlan, resource_count
from mockdriver.validation.field_types import MAX_ID_BYTES, MAX_VOLUME_ID_BYTES

_DEVICES_KEPT = 300
"""How much of each list of devices is kept. This is enough to fill any real instance type."""

_MAX_SUSPECTS = 2_000
"""The limit on the repeated or overlong IDs that are followed up."""


def sample_instances(cloud: CloudPlan) -> list[InstancePlan] | None:
    """Return one instance of each shape, and the instances that have a significant ID.

    Returns None if the sample would not be much smaller than the cloud.
    """
    model, plans = cloud
    budget = resource_count(model) // 4
    budget -= len(model.disks) + len(model.attachments) + len(model.snapshots)
    if budget < 0:
        return None
    significant = _significant_ids(model, plans)
    shapes = set[Hashable]()
    sample = []
    for index, plan in enumerate(plans):
        shape = _shape(plan)
        if shape not in shapes or index in significant:
            shapes.add(shape)
            ids = significant.get(index, ())
            sample.append(
                plan._replace(
                    network_interfaces=_shortened(plan.network_interfaces, ids),
                    attached=_shortened(plan.attached, ids),
                    published=_shortened(plan.published, ids),
                )
            )
    size = sum(1 + len(plan.disk_ids()) + len(plan.network_interfaces) for plan in sample)
    return sample if size <= budget else None


def _shape(plan: InstancePlan) -> Hashable:
    """Return what decides whether an instance with unique IDs can be created."""
    disks = min(len(plan.attached) + len(plan.published), _DEVICES_KEPT)
    return plan.instance.type, plan.instance.zone, plan.boot_disk is None, disks


def _shortened(ids: tuple[str, ...], significant: Collection[str]) -> tuple[str, ...]:
    return (*ids[:_DEVICES_KEPT], *(id for id in ids[_DEVICES_KEPT:] if id in significant))


def _significant_ids(cloud: CloudModel, plans: Sequence[InstancePlan]) -> dict[int, set[str]]:
    """Return the IDs that are repeated, too long or named in other sections, by index of plan."""
    named_instances = {item.instance for item in cloud.attachments}
    named_disks = {
        *(item.id for item in cloud.disks),
        *(item.disk for item in cloud.attachments),
        *(item.disk for item in cloud.snapshots),
    }
    significant = defaultdict[int, set[str]](set)
    for named, max_bytes, ids_by_plan in (
        (named_instances, MAX_ID_BYTES, ((plan.instance.id,) for plan in plans)),
        (named_disks, MAX_VOLUME_ID_BYTES, (plan.disk_ids() for plan in plans)),
        ((), MAX_VOLUME_ID_BYTES, (plan.network_interfaces for plan in plans)),
    ):
        first_use: dict[str, int] = {}
        suspects = 0
        for index, ids in enumerate(ids_by_plan):
            for id in ids:
                is_suspect = id in first_use or len(id.encode()) > max_bytes
                first = first_use.setdefault(id, index)
                suspects += is_suspect
                if (id in named and first == index) or (is_suspect and suspects <= _MAX_SUSPECTS):
                    significant[first].add(id)
                    significant[index].add(id)
    return significant

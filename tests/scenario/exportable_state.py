"""Extracts the part of a cloud's state that a scenario file can represent, for comparisons."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from mockdriver.cloud import Attachment, Cloud, DiskSnapshot, Transition


def exportable_state(cloud: Cloud) -> dict[str, Any]:
    """Return the cloud's state in a form that an export and a reload must leave unchanged.

    Values that a scenario file cannot represent are adjusted as the export adjusts them. For
    example, a pending transition is reduced to its remaining time.
    """
    snapshot = cloud.snapshot()
    store = snapshot.store
    region = store.region
    existing = [zone.name for zone in store.zones]
    zones = list(
        dict.fromkeys([*existing, *(item.zone for item in (*store.instances, *store.disks))])
    )
    if region.zones_are_fixed and zones and region.default_zone not in zones:
        region = replace(region, default_zone=zones[0])
    types = {type_.name: type_.name for type_ in store.instance_types}
    return {
        "region": region,
        "zones": zones or [region.default_zone],
        "instance_types": list(store.instance_types),
        "instances": [
            (
                replace(item, type=types.get(item.type or "")),
                [interface.id for interface in store.interfaces_on(item.id)],
            )
            for item in store.instances
        ],
        "disks": {disk.id: disk for disk in store.disks},
        "attachments": {
            (item.disk, item.instance): _attachment(item, snapshot.taken_seconds)
            for item in store.attachments
        },
        "snapshots": {
            item.id: (replace(item, pending=None), _remaining(item, snapshot.taken_seconds))
            for item in store.snapshots
        },
    }


def _attachment(item: Attachment, now_seconds: float) -> tuple[Any, ...]:
    return item.state, dict(item.tags), _remaining(item, now_seconds)


def _remaining(item: Attachment | DiskSnapshot, now_seconds: float) -> Transition | None:
    remaining = None if item.pending is None else item.pending.remaining(now_seconds)
    if remaining is not None and remaining.after_seconds is not None:
        remaining = replace(remaining, after_seconds=round(remaining.after_seconds, 6))
    return remaining

"""Ranks instances by slot usage."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from math import inf

from mockdriver.cloud import InstanceState
from mockdriver.cloud.store import Store
from mockdriver.control.diagnostics.shown_names import ELLIPSIS, Search
from mockdriver.control.v1 import diagnostics_pb2 as pb
from mockdriver.faults.pattern import Pattern

NEARLY_FULL = 0.8


def rank_instances(
    store: Store, request: pb.SearchInstancesRequest, problems: Mapping[str, pb.NodeProblems]
) -> tuple[list[str], pb.SlotUsage, list[str]]:
    """Return the IDs of the matching instances, and the slot usage and types of all instances.

    Unless the request sets `unsorted`, the instances in `problems` come first, then the fullest.
    """
    id_pattern, usage = Pattern(request.id.replace(ELLIPSIS, "*") or "*"), Counter[str]()
    holders = _holders(store, request.volume_id) if request.volume_id else None
    ranks: dict[str, tuple[int, float, int]] = {}
    types: set[str | None] = set()
    for instance in store.instances:
        types.add(instance.type)
        slots, used = store.type_of(instance).slots, store.slot_users(instance)
        fraction = _fraction(used, slots)
        usage["unlimited" if slots is None else _level(fraction)] += 1
        usage["stopped"] += instance.state is InstanceState.STOPPED
        if slots is not None:
            usage["slots"] += slots
            usage["slot_users"] += used
        if (
            (id_pattern.matches(instance.id) or id_pattern.matches(instance.id.rpartition("/")[2]))
            and request.type in ("", instance.type)
            and request.zone in ("", instance.zone)
            and (holders is None or instance.id in holders)
        ):
            ranks[instance.id] = (-_severity(problems.get(instance.id)), -fraction, -used)
    ids = list(ranks) if request.unsorted else sorted(ranks, key=ranks.__getitem__)
    totals = pb.SlotUsage(**{name: min(count, 2**63 - 1) for name, count in usage.items()})
    return ids, totals, sorted(filter(None, types))


def _severity(problems: pb.NodeProblems | None) -> int:
    if problems is None:
        return 0
    return 3 if problems.violations else 2 if problems.warnings else 1


def _fraction(used: int, slots: int | None) -> float:
    if slots is None:
        return 0.0
    if slots == 0:
        return inf if used else 1.0
    return used / slots


def _level(fraction: float) -> str:
    if fraction >= 1:
        return "full" if fraction == 1 else "over_limit"
    return "nearly_full" if fraction >= NEARLY_FULL else "available"


def _holders(store: Store, text: str) -> set[str]:
    """Return the instances that have a disk whose ID, CSI name or claim contains `text`."""
    return {
        attachment.instance
        for disk in filter(Search(text).finds_volume, store.disks)
        for attachment in store.attachments_of(disk.id)
    }

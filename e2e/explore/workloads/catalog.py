"""All Kubernetes workloads."""

from __future__ import annotations

from collections.abc import Mapping

from e2e.explore.workloads import (
    nodes,
    other_driver,
    placement,
    pods,
    provisioning,
    resizing,
    snapshots,
    volume_health,
)
from e2e.explore.workloads.definition import FamilyName, Workload

_MODULES = (provisioning, pods, resizing, snapshots, nodes, placement, other_driver, volume_health)

WORKLOADS: Mapping[str, Workload] = {
    value.name: value
    for module in _MODULES
    for value in vars(module).values()
    if isinstance(value, Workload)
}


def default_names(family: FamilyName = FamilyName.ERRORS, *, everything: bool = False) -> list[str]:
    """Return the workloads that a family of faults explores if the user names none."""
    return [
        name
        for name, workload in WORKLOADS.items()
        if family in workload.families and (everything or workload.is_default)
    ]

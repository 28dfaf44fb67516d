"""Inject errors into CSI calls. This family is the default."""

from __future__ import annotations

from collections.abc import Sequence

from e2e.explore.families import omitted_fields
from e2e.explore.families.family import Family
from e2e.explore.run import foreign_metadata
from e2e.explore.run.run_record import faulted_components, offer_faults, sidecar_names
from e2e.explore.workloads.definition import FamilyName, Workload
from mockdriver.explore.kinds import DEFAULT_KINDS

GENERAL_KINDS = (*foreign_metadata.KINDS, omitted_fields.KIND)
"""The kinds that last for a whole run. They run only with --component, --kind or --only."""


class Errors(Family):
    name = FamilyName.ERRORS
    runs_per_call = 1

    @property
    def options(self) -> list[str]:
        return []

    def kinds(self, workload: Workload) -> Sequence[str]:
        unready = ["unready-snapshot"] if workload.has_snapshots else []
        return [*(kind.name for kind in DEFAULT_KINDS), *unready, *workload.custom_kinds]

    def custom_kinds(self, workload: Workload) -> Sequence[str]:
        return [*workload.custom_kinds, *GENERAL_KINDS]


def offer_general_faults() -> None:
    sidecars = sorted(set(faulted_components()) & set(sidecar_names()))
    late = foreign_metadata.late_faults(sidecars)
    offer_faults([foreign_metadata.FAULT, *late, omitted_fields.FAULT])


def general_kinds(workload: Workload) -> list[str]:
    """Return those of GENERAL_KINDS that --component injects into a workload."""
    kinds = [foreign_metadata.KIND]
    if FamilyName.API in workload.gates[workload.tested_programs[0]]:
        kinds.append(foreign_metadata.LATE_KIND)
    if workload.checks_optional_fields:
        kinds.append(omitted_fields.KIND)
    return kinds

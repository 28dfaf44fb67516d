"""Inject errors into CSI calls. This family is the default."""

from __future__ import annotations

from collections.abc import Sequence

from e2e.explore.families.family import Family
from e2e.explore.workloads.definition import FamilyName, Workload
from mockdriver.explore.kinds import DEFAULT_KINDS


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
        return workload.custom_kinds

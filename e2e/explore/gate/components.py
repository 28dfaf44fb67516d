"""The sidecars that --component can select."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from cluster import snapshots
from cluster.users import ATTACHER, PROVISIONER, RESIZER, SNAPSHOTTER
from e2e.explore.workloads.catalog import WORKLOADS
from e2e.explore.workloads.definition import FamilyName, Workload

DEFAULT_KUBERNETES = "1.34.3"
"""The release that --component installs, unless KUBERNETES is set."""


class Component(NamedTuple):
    """The programs of one repository. The workloads' `gates` name the first."""

    programs: Sequence[str]

    def workload_names(self) -> list[str]:
        return [name for name, workload in WORKLOADS.items() if self.programs[0] in workload.gates]

    def with_faults(self, names: Sequence[str], family: FamilyName) -> list[str]:
        """Return those of the workloads that get the faults of this family."""
        return [name for name in names if family in WORKLOADS[name].gates[self.programs[0]]]

    def adapt(self, workload: Workload) -> Workload:
        """Return the workload without the kubelets and sidecars that this component can spare."""
        sidecars = [
            name for name in workload.sidecars if name in self.programs or not workload.adapts
        ]
        return workload._replace(
            sidecars=sidecars, real_nodes=False, bare_nodes=True, tested_programs=self.programs
        )


COMPONENTS = {
    name: Component(programs)
    for programs in ([ATTACHER], [PROVISIONER], [RESIZER], [SNAPSHOTTER, snapshots.CONTROLLER])
    for name in programs
}

"""What the supervisor needs to know about a family of faults."""

from __future__ import annotations

from collections.abc import Sequence
from fnmatch import fnmatchcase

from cluster import snapshots
from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from e2e.explore.run import components
from e2e.explore.workloads.definition import FamilyName, Workload
from mockdriver.explore.rpcs import RPCS


class Family:
    """A family of faults. Each subclass overrides what its faults need."""

    name: FamilyName
    help: str
    sidecar_flags: Sequence[str] = ()
    min_patience_seconds = 0
    runs_per_call = 0
    """How many runs one kind of fault makes for each CSI call."""
    is_exclusive = False
    """Whether the faults hit a controller that the cluster's workloads share."""

    @property
    def options(self) -> list[str]:
        """The options of `make explore` that select this family."""
        return [f"--{self.name}"]

    def kinds(self, workload: Workload) -> Sequence[str]:
        """Return the kinds of fault to inject, unless the user passes --kind."""
        return [*self.custom_kinds(workload), *self.actions(workload)]

    def custom_kinds(self, workload: Workload) -> Sequence[str]:
        """Return the kinds that a run injects itself."""
        return ()

    def actions(self, workload: Workload) -> Sequence[str]:
        """Return the actions that run while a call is held."""
        return ()

    def faulted_components(self, workload: Workload, rpcs: Sequence[str]) -> list[str]:
        """Return the components that get API and startup faults: those that call one of `rpcs`.

        Every workload provisions a volume, for example, but not all need faults in csi-provisioner.
        """
        selected = [rpc for rpc in RPCS if any(fnmatchcase(rpc, pattern) for pattern in rpcs)]
        names = {name for rpc in selected for name in components.callers(rpc)}
        return sorted(names | ({snapshots.CONTROLLER} if workload.has_snapshots else set()))

    def before_driver(self, cluster: Cluster, environment: DriverEnvironment) -> None:
        """Prepare an environment that has no driver, nodes or sidecars yet."""

    def after_driver(self, environment: DriverEnvironment) -> None:
        """Prepare an environment that has a driver, but no sidecars yet."""

    def after_exploration(self, cluster: Cluster) -> None:
        """Undo the changes to the cluster, before the environment stops."""

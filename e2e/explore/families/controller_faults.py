"""Inject the API faults into kube-controller-manager."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.cluster import Cluster
from cluster.control_plane import CONTROLLER_MANAGER
from cluster.driver_environment import DriverEnvironment
from e2e.explore.families import api_faults
from e2e.explore.families.family import Family
from e2e.explore.run import api_proxy
from e2e.explore.workloads.definition import FamilyName, Workload


class ControllerFaults(Family):
    name = FamilyName.CONTROLLERS
    help = "inject the API faults into kube-controller-manager, by default for mount"
    # The PersistentVolume controller repeats a failed write only at its resync, every 15 seconds.
    min_patience_seconds = 40
    is_exclusive = True

    def custom_kinds(self, workload: Workload) -> Sequence[str]:
        return api_faults.KINDS

    def faulted_components(self, workload: Workload, rpcs: Sequence[str]) -> list[str]:
        return [CONTROLLER_MANAGER]

    def before_driver(self, cluster: Cluster, environment: DriverEnvironment) -> None:
        cluster.restart_controllers(api_proxy.url(environment.directory))

    def after_exploration(self, cluster: Cluster) -> None:
        cluster.restart_controllers()

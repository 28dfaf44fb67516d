"""Inject faults between the components and the API server, through tools/go/api-proxy.

The run without faults shows which watches and writes a workload has. A fault's name gives the
component, the verb, the resource and the position, as in `csi-resizer/patch/persistentvolumes:2:
lost-write`.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.objects.kinds import Json
from cluster.waiting import WaitTimeout
from e2e.explore.families.family import Family
from e2e.explore.run import api_proxy, foreign_metadata
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import (
    current_fault,
    current_fault_kind,
    faulted_components,
    offer_faults,
    report_fault_reached,
    run_record,
    sidecar_names,
)
from e2e.explore.workloads.definition import FamilyName, Workload

_MISSED_DELETION = "missed-deletion"
KINDS = ("delayed-watch", "failed-write", "lost-write", "conflicting-write", _MISSED_DELETION)

_HEARTBEAT = "kubelet/patch/nodes/status"
_MAX_HEARTBEATS = 3
"""The kubelet repeats this write every second, so only the first few get faults."""


class ApiFaults(Family):
    name = FamilyName.API
    help = (
        "delay or expire each watch of a component, and make each write fail, time out or conflict"
    )

    def custom_kinds(self, workload: Workload) -> Sequence[str]:
        return KINDS

    def parts(self, workload: Workload) -> int:
        return 3 if workload.has_snapshots else 1  # A snapshot takes many writes.

    def before_driver(self, cluster: Cluster, environment: DriverEnvironment) -> None:
        environment.proxy_kubelets(api_proxy.port(environment.directory))


def begin() -> None:
    api_proxy.set_fault(current_fault())


def end(run: CurrentRun) -> Json:
    """Remove the fault, and tell `mockdriver explore` about it. Return what the proxy saw."""
    if current_fault_kind() == _MISSED_DELETION:
        _wait_for_new_watch(run)
    # The other controller obstructs nothing, so it also checks the writes of the cleanup.
    remains = current_fault_kind() in foreign_metadata.KINDS
    observed = api_proxy.set_fault(current_fault() if remains else "")
    offer_faults(sorted(filter(_is_offered, observed["faults"])))
    if observed["reached"]:
        report_fault_reached()
    return observed


def _wait_for_new_watch(run: CurrentRun) -> None:
    """Keep the run going until the component has listed again, which reveals the deletion."""
    with run_record() as record:
        record.needs_restart = True  # Otherwise, its backoff would grow with each such run.
    with suppress(WaitTimeout):
        run.patience.wait_until(lambda: not api_proxy.observed()["expired"], "a new watch")


def _is_offered(fault: str) -> bool:
    target, position, kind = fault.split(":")
    if target == _HEARTBEAT and int(position) > _MAX_HEARTBEATS:
        return False
    component = target.partition("/")[0]
    if kind == _MISSED_DELETION and component not in sidecar_names():
        return False  # Only the sidecars restart after this fault.
    return component in faulted_components()

"""Restart each component while the whole driver is slow or unavailable.

These faults also hit the identity and capability calls, which a component makes only at startup.
A fault's name gives the component, as in `csi-attacher/start:1:slow-driver`.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from cluster.users import KUBELET
from e2e.explore.families.family import Family
from e2e.explore.run import components
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import (
    current_fault,
    current_fault_kind,
    faulted_components,
    offer_faults,
    report_fault_reached,
    run_record,
)
from e2e.explore.workloads.definition import FamilyName, Workload
from mockdriver.client import ControlError
from mockdriver.control.v1.faults_pb2 import Fault

_NAME = "e2e-startup"
_FAULTS = {
    # Sidecars allow one second for a call or two at startup.
    "slow-driver": Fault(name=_NAME, rpc="*", delay="350ms", optional=True),
    "unavailable-driver": Fault(name=_NAME, rpc="*", code="UNAVAILABLE", times=3, optional=True),
}
KINDS = tuple(_FAULTS)


class StartupFaults(Family):
    name = FamilyName.STARTUP
    help = "restart each sidecar or kubelet while the whole driver is slow or unavailable"

    def custom_kinds(self, workload: Workload) -> Sequence[str]:
        return KINDS


def begin(run: CurrentRun) -> None:
    """Apply the current run's fault if it is one of these, and restart its component."""
    names = {KUBELET, *components.driver_clients()}
    if not current_fault():
        offered = sorted(names & set(faulted_components()))
        offer_faults(f"{name}/start:1:{kind}" for name in offered for kind in KINDS)
    name, kind = current_fault().partition("/")[0], current_fault_kind()
    if kind not in KINDS or name not in names:
        return
    sidecars = components.restarted_sidecars()
    run.control.faults.CreateFault(fault=_FAULTS[kind])
    with run_record() as record:
        if name == KUBELET:
            components.kill_kubelet(next(iter(run.nodes)), record)
        else:
            components.kill(name, sidecars[name], record)
        if kind == "unavailable-driver":
            record.disconnected += components.driver_clients()
    report_fault_reached()


def end(run: CurrentRun) -> None:
    if current_fault_kind() in KINDS:
        with suppress(ControlError):  # The component was not running, so there is no fault.
            run.control.faults.DeleteFault(name=_NAME)

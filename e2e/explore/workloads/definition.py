"""What defines a workload.

The steps are unaware of the injected faults. They create objects with unique names, and wait for
each step while it makes progress.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple

from cluster.objects.kinds import Json
from cluster.users import PROVISIONER, SNAPSHOTTER
from e2e.explore.run.patience import PATIENCE_SECONDS
from e2e.explore.workloads.objects import Objects

Steps = Callable[[Objects], None]

MANY_CLAIMS = 12
RECREATE_NODE = ["recreate-node", "replace-node"]
DEFAULT_TIMING = {
    "nodeStatusUpdateFrequency": "10s",
    "nodeStatusReportFrequency": "5m",
    "volumeStatsAggPeriod": "1m",
}
"""The kubelet's defaults. Other nodes report each second, which hides a wait for a report."""


class FamilyName(StrEnum):
    """A family of faults. Each value except the first is also an option of `make explore`."""

    ERRORS = "errors"
    ACTIONS = "actions"
    API = "api-faults"
    STARTUP = "startup-faults"
    CONTROLLERS = "controller-faults"


ERRORS, ACTIONS, API, STARTUP = (
    FamilyName.ERRORS,
    FamilyName.ACTIONS,
    FamilyName.API,
    FamilyName.STARTUP,
)
ALL_FAULTS = (ERRORS, ACTIONS, API, STARTUP)
"""The families that concern a sidecar."""
NO_FAULTS: Sequence[FamilyName] = ()


class Workload(NamedTuple):
    """A workload's steps, and the setup that they need. csi-provisioner always runs."""

    name: str
    steps: Steps
    rpcs: Sequence[str]
    """Patterns for the RPCs that get faults, unless the user passes --rpc.

    The components that call these RPCs get the API and startup faults.
    """
    sidecars: Sequence[str] = ()
    """Additional sidecars. csi-snapshotter brings snapshot-controller with it."""
    nodes: Sequence[str] = ("i-1",)
    """The instances that become nodes. csi-provisioner takes the topology from them."""
    real_nodes: bool = False
    bare_nodes: bool = False
    """Whether the nodes have no kubelet. Nodes that are neither real nor bare are hollow."""
    gates: Mapping[str, Sequence[FamilyName]] = {}
    """The sidecars whose --component runs this workload, and the faults that each injects."""
    adapts: bool = False
    """Whether the steps use whichever sidecars run, so that --component starts only its own."""
    tested_programs: Sequence[str] = ()
    """The programs of --component, which alone get API and startup faults."""
    scenario: str = ""
    """The user's scenario, which replaces scenario.yaml."""
    classes: Sequence[Json] = ()
    """The user's classes and Secrets."""
    driver_flags: Sequence[str] = ()
    """Options of `mockdriver serve`."""
    driver_spec: Mapping[str, object] = {}
    """Fields of the CSIDriver."""
    waits_for_consumer: bool = False
    """Whether the StorageClass is WaitForFirstConsumer."""
    node_actions: Sequence[str] = ()
    """The actions that change a node. If there is only one node, it must not stay deleted."""
    program_flags: Mapping[str, Sequence[str]] = {}
    """Additional flags by program. Those of the control plane apply to all workloads."""
    kubelet_settings: Mapping[str, object] = {}
    """Fields of the KubeletConfiguration of real nodes."""
    options: Sequence[str] = ()
    """Options of `mockdriver explore`."""
    max_calls: int | None = None
    """How many CSI calls get faults, if the later ones are like the first."""
    patience_seconds: int = PATIENCE_SECONDS
    """How long a step may make no progress. It must exceed the periods that the workload awaits."""
    families: Sequence[FamilyName] = ALL_FAULTS
    """The families that include this workload if the user names none."""
    is_default: bool = False
    """Whether it also runs without --everything."""
    custom_kinds: Sequence[str] = ()
    """The kinds of fault that the steps inject themselves. They belong to the family of errors."""
    checks_controller_cache: bool = False
    """Whether snapshot-controller runs with the cache mutation detector, as all other sidecars do.

    The pinned version fails that check at every deletion. Its restart would hide other bugs.
    """
    checks_optional_fields: bool = False
    """Whether --component also runs it with responses that omit their optional fields."""
    has_resident_volume: bool = False
    """Whether the node has an attached CSI volume in all runs, which must not lower its limit."""

    @property
    def has_snapshots(self) -> bool:
        return SNAPSHOTTER in self.sidecars


def workload(**setup: Any) -> Callable[[Steps], Workload]:
    """Make a function a workload with the same name. `setup` has the other fields of Workload."""
    return lambda steps: Workload(steps.__name__.replace("_", "-"), steps, **setup)


def sidecar_workload(
    gates: Mapping[str, Sequence[FamilyName]], **setup: Any
) -> Callable[[Steps], Workload]:
    """Define a workload on bare nodes, which runs only with --component or if the user names it."""
    sidecars = [name for name in gates if name != PROVISIONER]
    setup = {"rpcs": ["*"], "sidecars": sidecars, **setup}
    return workload(gates=gates, bare_nodes=True, families=(), **setup)

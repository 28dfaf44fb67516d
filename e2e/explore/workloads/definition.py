"""The workloads that can be explored, the setup of each, and the families of faults."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple

from e2e.explore.run.patience import PATIENCE_SECONDS


class Faults(StrEnum):
    """A family of faults. Each value except the first is also an option of `make explore`."""

    ERRORS = "errors"
    ACTIONS = "actions"
    API = "api-faults"
    STARTUP = "startup-faults"
    CONTROLLERS = "controller-faults"

    @property
    def options(self) -> list[str]:
        """The options of `make explore` that select this family."""
        return [] if self is Faults.ERRORS else [f"--{self}"]


_NOT_CONTROLLERS = tuple(faults for faults in Faults if faults is not Faults.CONTROLLERS)


class Exploration(NamedTuple):
    """The setup for one workload in kubernetes_workloads.py. csi-provisioner always runs."""

    rpcs: Sequence[str]
    """Patterns for the RPCs that get faults, unless the user passes --rpc.

    The components that call these RPCs get the API and startup faults.
    """
    sidecars: Sequence[str] = ()
    """Additional sidecars. csi-snapshotter brings snapshot-controller with it."""
    nodes: Sequence[str] = ("i-1",)
    """The instances that become nodes. csi-provisioner takes the topology from them."""
    real_nodes: bool = False
    driver_flags: Sequence[str] = ()
    """Options of `mockdriver serve`."""
    driver_spec: Mapping[str, object] = {}
    """Fields of the CSIDriver."""
    waits_for_consumer: bool = False
    """Whether the StorageClass is WaitForFirstConsumer."""
    node_actions: Sequence[str] = ()
    """The actions that delete a node. If there is only one node, it must be recreated."""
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
    families: Sequence[Faults] = _NOT_CONTROLLERS
    """The families that include this workload if the user names none."""
    has_health: bool = False
    """Whether the workload offers the unusual responses of volume_health.py as faults."""
    has_resident_volume: bool = False
    """Whether the node has an attached CSI volume in all runs, which must not lower its limit."""

    @property
    def has_snapshots(self) -> bool:
        return "csi-snapshotter" in self.sidecars


RESIDENT = "resident-"
"""The prefix of a resident volume's disk ID and PersistentVolume name."""

SCENARIO = """
scenario: explore
cloud:
  zones: [a, b]
  instance_types:
    t: {slots: 64}
    small: {slots: 4, network_interfaces_share_slots: true}
  instances:
    - {id: i-1, type: t, zone: a}
    - {id: i-2, type: t, zone: a}
    - {id: i-3, type: t, zone: b}
    - {id: i-4, type: t, zone: b}
    - {id: i-small, type: small, zone: a}
"""

_ATTACHER, _RESIZER, _SNAPSHOTTER = ["csi-attacher"], ["csi-resizer"], ["csi-snapshotter"]
_FOUR_NODES = ["i-1", "i-2", "i-3", "i-4"]
_LOOKUPS = ["ControllerGetNodeInfo", "NodeGetInfo"]
_RECREATE = ["recreate-node", "replace-node"]
_DELETE = ["delete-node", "delete-node-and-kill", "delete-node-and-workload"]
_HEALTH_GATE = ["--feature-gates=CSIVolumeHealth=true"]
_DEFAULT_TIMING = {
    "nodeStatusUpdateFrequency": "10s",
    "nodeStatusReportFrequency": "5m",
    "volumeStatsAggPeriod": "1m",
}
"""The kubelet's defaults. Other nodes report each second, which hides a wait for a report."""

DEFAULT_EXPLORATIONS: Mapping[str, Exploration] = {
    "provision": Exploration(["*"]),
    "mount": Exploration(["Node*Volume"], _ATTACHER, real_nodes=True, families=list(Faults)),
    "move": Exploration(["ControllerUnpublishVolume"], _ATTACHER, ["i-1", "i-2"], real_nodes=True),
    "block": Exploration(["ControllerPublishVolume", "Node*Volume"], _ATTACHER, real_nodes=True),
    "expand": Exploration(["*ExpandVolume"], _ATTACHER + _RESIZER, real_nodes=True),
    "snapshot": Exploration(["*Snapshot"], _SNAPSHOTTER),
    "restore": Exploration(["CreateVolume"], _SNAPSHOTTER),
    "clone": Exploration(["CreateVolume", "DeleteVolume"]),
    "register": Exploration(_LOOKUPS, node_actions=_RECREATE, has_resident_volume=True),
}
"""The workloads that run if the user names none."""

EXPLORATIONS: Mapping[str, Exploration] = {
    **DEFAULT_EXPLORATIONS,
    "group": Exploration(["*GroupSnapshot"], _SNAPSHOTTER),
    "modify": Exploration(["ControllerModifyVolume"], _RESIZER),
    "offline": Exploration(
        ["*ExpandVolume"],
        _ATTACHER + _RESIZER,
        real_nodes=True,
        driver_flags=["--capability=ONLINE=off", "--capability=OFFLINE=on"],
    ),
    "inline": Exploration(
        ["Node*Volume"],
        _ATTACHER,
        real_nodes=True,
        driver_spec={"volumeLifecycleModes": ["Persistent", "Ephemeral"], "podInfoOnMount": True},
    ),
    "shared": Exploration(["Node*ublishVolume"], _ATTACHER, real_nodes=True),
    "topology": Exploration(
        ["CreateVolume"],
        _ATTACHER,
        _FOUR_NODES,
        waits_for_consumer=True,
        node_actions=_DELETE + _RECREATE,
    ),
    "capacity": Exploration(
        ["CreateVolume", "DeleteVolume"],
        _ATTACHER,
        _FOUR_NODES,
        driver_spec={"storageCapacity": True},
        waits_for_consumer=True,
        program_flags={
            "csi-provisioner": [
                "--enable-capacity",
                "--capacity-ownerref-level=-1",
                "--capacity-poll-interval=3s",
            ]
        },
        families=[Faults.ERRORS, Faults.API, Faults.STARTUP],
    ),
    "many": Exploration(
        ["CreateVolume"],
        _ATTACHER,
        max_calls=1,
        families=[Faults.ERRORS, Faults.ACTIONS, Faults.STARTUP],
    ),
    "expand-many": Exploration(
        ["ControllerExpandVolume"],
        _RESIZER,
        driver_flags=["--capability=node.EXPAND_VOLUME=off"],
        max_calls=1,
        families=[Faults.ERRORS],
    ),
    "second-driver": Exploration(
        ["CreateVolume", "ControllerPublishVolume", "CreateSnapshot"],
        _ATTACHER + _RESIZER + _SNAPSHOTTER,
        families=[Faults.STARTUP],
    ),
    "republish": Exploration(
        ["NodePublishVolume"],
        _ATTACHER,
        driver_spec={"requiresRepublish": True},
        options=["--enable=removed-target"],
        families=[Faults.ERRORS],
    ),
    "health": Exploration(
        ["NodeUnpublishVolume"],
        _ATTACHER,
        real_nodes=True,
        program_flags={"kube-apiserver": _HEALTH_GATE, "kubelet": _HEALTH_GATE},
        kubelet_settings={"volumeStatsAggPeriod": "1s"},
        families=[Faults.ERRORS, Faults.API],
        has_health=True,
    ),
    "default-timing": Exploration(
        ["ControllerPublishVolume"],
        _ATTACHER,
        real_nodes=True,
        kubelet_settings=_DEFAULT_TIMING,
        patience_seconds=30,
        families=[Faults.ERRORS, Faults.ACTIONS],
    ),
    "resync": Exploration(
        ["*Snapshot"],
        _SNAPSHOTTER,
        program_flags={"csi-snapshotter": ["--resync-period=4s"]},
        families=[Faults.ERRORS, Faults.ACTIONS],
    ),
    "refresh": Exploration(
        ["*Get*Info"],
        nodes=["i-small"],
        real_nodes=True,
        driver_spec={"nodeAllocatableUpdatePeriodSeconds": 10},  # The API's minimum.
        node_actions=_RECREATE,
        patience_seconds=40,
        has_resident_volume=True,
    ),
    "full": Exploration(
        _LOOKUPS,
        _ATTACHER,
        ["i-small"],
        real_nodes=True,
        # With such a long period, only RESOURCE_EXHAUSTED causes a refresh.
        driver_spec={"nodeAllocatableUpdatePeriodSeconds": 10_000_000},
        kubelet_settings=_DEFAULT_TIMING,
        patience_seconds=30,
        max_calls=3,  # Each retry of the attach causes another lookup.
        has_resident_volume=True,
        node_actions=_RECREATE,
    ),
}


def default_names(faults: Faults, *, everything: bool) -> list[str]:
    """Return the workloads that a family of faults explores if the user names none."""
    explorations = EXPLORATIONS if everything else DEFAULT_EXPLORATIONS
    return [name for name, exploration in explorations.items() if faults in exploration.families]

"""The workloads that can be explored, the setup of each, and the families of faults."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple


class Faults(StrEnum):
    """A family of faults. Each value except the first is also an option of `make explore`."""

    ERRORS = "errors"
    ACTIONS = "actions"
    API = "api-faults"
    STARTUP = "startup-faults"


class Exploration(NamedTuple):
    """The setup for one workload in kubernetes_workloads.py. csi-provisioner always runs."""

    rpcs: Sequence[str]
    """Patterns for the RPCs that get faults, unless the user passes --rpc."""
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
    """Whether the StorageClass is WaitForFirstConsumer. Only then can an action delete a node."""

    @property
    def has_snapshots(self) -> bool:
        return "csi-snapshotter" in self.sidecars


SCENARIO = """
scenario: explore
cloud:
  zones: [a, b]
  instance_types: {t: {slots: 64}}
  instances:
    - {id: i-1, type: t, zone: a}
    - {id: i-2, type: t, zone: a}
    - {id: i-3, type: t, zone: b}
    - {id: i-4, type: t, zone: b}
"""

_ATTACHER, _RESIZER, _SNAPSHOTTER = ["csi-attacher"], ["csi-resizer"], ["csi-snapshotter"]

DEFAULT_EXPLORATIONS: Mapping[str, Exploration] = {
    "provision": Exploration(["*"]),
    "mount": Exploration(["Node*Volume"], _ATTACHER, real_nodes=True),
    "move": Exploration(["ControllerUnpublishVolume"], _ATTACHER, ["i-1", "i-2"], real_nodes=True),
    "block": Exploration(["ControllerPublishVolume", "Node*Volume"], _ATTACHER, real_nodes=True),
    "expand": Exploration(["*ExpandVolume"], _ATTACHER + _RESIZER, real_nodes=True),
    "snapshot": Exploration(["*Snapshot"], _SNAPSHOTTER),
    "restore": Exploration(["CreateVolume"], _SNAPSHOTTER),
    "clone": Exploration(["CreateVolume", "DeleteVolume"]),
    "register": Exploration(["ControllerGetNodeInfo", "NodeGetInfo"]),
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
        ["CreateVolume"], _ATTACHER, ["i-1", "i-2", "i-3", "i-4"], waits_for_consumer=True
    ),
}

"""Prepare a driver environment for a workload, and build the command that explores it."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from types import ModuleType
from typing import NamedTuple

from e2e.cluster.cluster import Cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.explore import actions, kubernetes_workloads, stuck_objects
from e2e.explore.run_record import DIRECTORY_VARIABLE
from e2e.explore.workload_objects import PATIENCE_VARIABLE
from e2e.objects.kinds import CRD, GROUP_CLASS, SNAPSHOT_CLASS
from e2e.objects.volumes import csi_driver, storage_class

SCENARIO = """
scenario: explore
cloud:
  instance_types: {t: {slots: 64}}
  instances: [{id: i-1, type: t}, {id: i-2, type: t}]
"""


class Exploration(NamedTuple):
    """The setup for one workload in kubernetes_workloads.py.

    `rpcs` are patterns for the RPCs that get faults, unless the user passes --rpc. `nodes` are the
    instances that need real nodes. csi-provisioner always runs, and csi-attacher runs if `nodes` is
    not empty. `sidecars` lists any additional sidecars. `snapshots` starts the snapshot controller
    and csi-snapshotter. `driver_flags` go to `mockdriver serve`. `inline` lets pods use the driver
    for inline volumes.
    """

    rpcs: Sequence[str]
    nodes: Sequence[str] = ()
    sidecars: Sequence[str] = ()
    snapshots: bool = False
    driver_flags: Sequence[str] = ()
    inline: bool = False


DEFAULT_EXPLORATIONS: Mapping[str, Exploration] = {
    "provision": Exploration(["*"]),
    "mount": Exploration(["Node*Volume"], ["i-1"]),
    "move": Exploration(["ControllerUnpublishVolume"], ["i-1", "i-2"]),
    "block": Exploration(["ControllerPublishVolume", "Node*Volume"], ["i-1"]),
    "expand": Exploration(["*ExpandVolume"], ["i-1"], ["csi-resizer"]),
    "snapshot": Exploration(["*Snapshot"], snapshots=True),
    "restore": Exploration(["CreateVolume"], snapshots=True),
    "clone": Exploration(["CreateVolume", "DeleteVolume"]),
    "register": Exploration(["ControllerGetNodeInfo", "NodeGetInfo"]),
}
"""The workloads that run if the user names none."""

_OFFLINE = ("--capability=ONLINE=off", "--capability=OFFLINE=on")

EXPLORATIONS: Mapping[str, Exploration] = {
    **DEFAULT_EXPLORATIONS,
    "group": Exploration(["*GroupSnapshot"], snapshots=True),
    "modify": Exploration(["ControllerModifyVolume"], sidecars=["csi-resizer"]),
    "offline": Exploration(["*ExpandVolume"], ["i-1"], ["csi-resizer"], driver_flags=_OFFLINE),
    "inline": Exploration(["Node*Volume"], ["i-1"], inline=True),
    "shared": Exploration(["Node*ublishVolume"], ["i-1"]),
}

_INLINE_SPEC = {"volumeLifecycleModes": ["Persistent", "Ephemeral"], "podInfoOnMount": True}
_RETRY_FLAGS = ("--retry-interval-max=2s",)
"""Limits the sidecars' backoff, so that a pending retry is not mistaken for a leak."""

_ACTION_FLAGS = ("--timeout=1m",)
"""Keeps a sidecar from giving up on a held call while a slow action runs."""

_ACTION_PATIENCE_SECONDS = 30
"""A step must also outlast the restart of a kubelet."""

_POLL_SECONDS = 0.2


def prepare(
    cluster: Cluster, environment: DriverEnvironment, name: str, *, with_actions: bool = False
) -> None:
    """Start the driver, nodes and sidecars that the workload `name` needs.

    Also creates its CSIDriver, its StorageClass and, if needed, its snapshot classes.
    """
    exploration, driver = EXPLORATIONS[name], environment.driver_name
    environment.namespace.create(csi_driver(driver, **_INLINE_SPEC if exploration.inline else {}))
    environment.namespace.create(storage_class(environment.name, driver=driver, wait=False))
    if exploration.nodes:
        environment.start_real_nodes(exploration.nodes)
    scenario = environment.directory / "scenario.yaml"
    scenario.write_text(SCENARIO, encoding="utf-8")
    environment.start_driver(scenario, exploration.driver_flags)
    if not exploration.nodes:
        environment.start_nodes(["i-1"])  # The provisioner takes the topology from a node.
    flags = [*_RETRY_FLAGS, *(_ACTION_FLAGS if with_actions else ())]
    attacher = ["csi-attacher"] if exploration.nodes else []
    for sidecar in ("csi-provisioner", *attacher, *exploration.sidecars):
        environment.start_sidecar(sidecar, flags)
    if exploration.snapshots:
        _start_snapshotter(cluster, environment)


def _start_snapshotter(cluster: Cluster, environment: DriverEnvironment) -> None:
    if cluster.api.find(CRD, "volumesnapshots.snapshot.storage.k8s.io") is None:
        cluster.start_snapshot_controller(_RETRY_FLAGS)
    for kind in (SNAPSHOT_CLASS, GROUP_CLASS):
        environment.namespace.create(
            kind.manifest(environment.name, driver=environment.driver_name, deletionPolicy="Delete")
        )
    environment.start_sidecar("csi-snapshotter", _RETRY_FLAGS)


def explore_command(
    cluster: Cluster,
    environment: DriverEnvironment,
    name: str,
    options: Sequence[str],
    *,
    with_actions: bool = False,
) -> list[str]:
    """Return the `mockdriver explore` command. `options` override the defaults."""
    given = {option.partition("=")[0] for option in options}
    variables: dict[str, object] = {
        "KUBECONFIG": cluster.kubeconfig,
        "KUBELET_DIRECTORY": environment.nodes[0].directory,
        DIRECTORY_VARIABLE: environment.directory,
    }
    defaults = [f"--rpc={rpc}" for rpc in EXPLORATIONS[name].rpcs if "--rpc" not in given]
    if with_actions:
        defaults += _action_options(environment.name)
        defaults += [f"--kind={action}" for action in actions.ACTIONS if "--kind" not in given]
    if with_actions and PATIENCE_VARIABLE not in os.environ:
        variables[PATIENCE_VARIABLE] = _ACTION_PATIENCE_SECONDS
    return [
        *("env", *(f"{variable}={value}" for variable, value in variables.items())),
        *(sys.executable, "-m", "mockdriver", "explore", f"--endpoint={environment.socket}"),
        *("--strict", "--preset=kubernetes", "--settle=20s", "--timeout=5m"),
        *defaults,
        *options,
        *("--", sys.executable, "-m", kubernetes_workloads.__name__, name, environment.name),
    ]


def _action_options(namespace: str) -> list[str]:
    def command(module: ModuleType, *arguments: str) -> str:
        return shlex.join([sys.executable, "-m", module.__name__, *arguments, namespace])

    return [
        *(f"--while-held={name}={command(actions, name)}" for name in actions.ACTIONS),
        f"--check={command(stuck_objects)}",
    ]


def wait_and_restart(
    exploration: subprocess.Popen[bytes], environments: Sequence[DriverEnvironment]
) -> None:
    """Wait for an exploration to end, and meanwhile restart the processes that actions kill."""
    while exploration.poll() is None:
        for environment in environments:
            environment.restart_exited(killed_nodes=True)
        time.sleep(_POLL_SECONDS)

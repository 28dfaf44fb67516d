"""Prepare a driver environment for a workload, and build the command that explores it."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import yaml

from e2e.cluster.cluster import Cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.explore import kubernetes_workloads
from e2e.explore.kubernetes_workloads import SNAPSHOT_CLASS
from e2e.objects.kinds import CRD
from e2e.objects.volumes import csi_driver, storage_class
from tools.bootstrap import ROOT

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
    and csi-snapshotter.
    """

    rpcs: Sequence[str]
    nodes: Sequence[str] = ()
    sidecars: Sequence[str] = ()
    snapshots: bool = False


EXPLORATIONS: Mapping[str, Exploration] = {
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

_SNAPSHOT_RBAC = ROOT / "deploy/components/snapshots/rbac.yaml"
_RETRY_FLAGS = ("--retry-interval-max=2s",)
"""Limits the sidecars' backoff, so that a pending retry is not mistaken for a leak."""


def prepare(cluster: Cluster, environment: DriverEnvironment, name: str) -> None:
    """Start the driver, nodes and sidecars that the workload `name` needs.

    Also creates its CSIDriver, its StorageClass and, if needed, its VolumeSnapshotClass.
    """
    exploration, driver = EXPLORATIONS[name], environment.driver_name
    environment.namespace.create(csi_driver(driver))
    environment.namespace.create(storage_class(environment.name, driver=driver, wait=False))
    if exploration.nodes:
        environment.start_real_nodes(exploration.nodes)
    scenario = environment.directory / "scenario.yaml"
    scenario.write_text(SCENARIO, encoding="utf-8")
    environment.start_driver(scenario)
    if not exploration.nodes:
        environment.start_nodes(["i-1"])  # The provisioner takes the topology from a node.
    attacher = ["csi-attacher"] if exploration.nodes else []
    for sidecar in ("csi-provisioner", *attacher, *exploration.sidecars):
        environment.start_sidecar(sidecar, _RETRY_FLAGS)
    if exploration.snapshots:
        _start_snapshotter(cluster, environment)


def _start_snapshotter(cluster: Cluster, environment: DriverEnvironment) -> None:
    if cluster.api.find(CRD, "volumesnapshots.snapshot.storage.k8s.io") is None:
        cluster.start_snapshot_controller(_RETRY_FLAGS)
    manifest = SNAPSHOT_CLASS.manifest(
        environment.name, driver=environment.driver_name, deletionPolicy="Delete"
    )
    cluster.api.request("POST", SNAPSHOT_CLASS.path(None), manifest)
    rbac = yaml.safe_load_all(_SNAPSHOT_RBAC.read_text(encoding="utf-8"))
    rules = [rule for role in rbac for rule in role.get("rules", ())]
    kubeconfig = cluster.create_account(f"{environment.name}-snapshotter", rules)
    flags = (f"--kubeconfig={kubeconfig}", f"--csi-address={environment.socket}", *_RETRY_FLAGS)
    command = cluster.programs.command("csi-snapshotter", "--v=4", *flags)
    environment.processes.start("csi-snapshotter", command)


def explore_command(
    cluster: Cluster, environment: DriverEnvironment, name: str, options: Sequence[str]
) -> list[str]:
    """Return the `mockdriver explore` command. `options` override the defaults."""
    has_rpcs = any(option.partition("=")[0] == "--rpc" for option in options)
    return [
        *(sys.executable, "-m", "mockdriver", "explore", f"--endpoint={environment.socket}"),
        *("--strict", "--preset=kubernetes", "--settle=20s", "--timeout=5m"),
        *(f"--rpc={rpc}" for rpc in EXPLORATIONS[name].rpcs if not has_rpcs),
        *options,
        *("--", "env", f"KUBECONFIG={cluster.kubeconfig}"),
        f"KUBELET_DIRECTORY={environment.nodes[0].directory}",
        *(sys.executable, "-m", kubernetes_workloads.__name__, name, environment.name),
    ]

"""Build the `mockdriver explore` command for a workload whose components are running."""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections.abc import Sequence
from fnmatch import fnmatchcase
from types import ModuleType

from cluster import snapshots
from cluster.cluster import Cluster
from cluster.control_plane import CONTROLLER_MANAGER
from cluster.driver_environment import DriverEnvironment
from e2e.explore import run_workload
from e2e.explore.families import actions, api_faults, startup_faults
from e2e.explore.run import components, fork_client
from e2e.explore.run.current_run import NODES_VARIABLE
from e2e.explore.run.patience import PATIENCE_VARIABLE
from e2e.explore.run.run_record import COMPONENTS_VARIABLE, DIRECTORY_VARIABLE, SIDECARS_VARIABLE
from e2e.explore.supervisor.setup import fork_socket
from e2e.explore.verdicts import settling
from e2e.explore.workloads import volume_health
from e2e.explore.workloads.definition import EXPLORATIONS, Exploration, Faults
from mockdriver.explore.kinds import DEFAULT_KINDS
from mockdriver.explore.rpcs import RPCS

_CUSTOM_KINDS = {
    Faults.API: api_faults.KINDS,
    Faults.CONTROLLERS: api_faults.KINDS,
    Faults.STARTUP: startup_faults.KINDS,
}

_POINTS = 3
"""An action runs before a call, after it, and after a timeout."""

_CONTROLLER_PATIENCE_SECONDS = 40
"""The PersistentVolume controller repeats a failed write only at its resync, every 15 seconds."""


def explore_command(
    cluster: Cluster,
    environment: DriverEnvironment,
    name: str,
    options: Sequence[str],
    faults: Faults = Faults.ERRORS,
) -> list[str]:
    """Return the `mockdriver explore` command. `options` override the defaults."""

    def command(module: ModuleType, *arguments: str) -> list[str]:
        client = [sys.executable, "-I", "-S", fork_client.__file__, str(fork_socket(environment))]
        return [*client, module.__name__, *arguments, environment.name]

    exploration = EXPLORATIONS[name]
    given = {option.partition("=")[0] for option in options}
    rpcs = ["*"] if "--rpc" in given else exploration.rpcs
    sidecars = {sidecar.name for sidecar in environment.sidecars}
    variables = {
        "KUBECONFIG": cluster.kubeconfig,
        DIRECTORY_VARIABLE: environment.directory,
        NODES_VARIABLE: json.dumps({node.instance: node.name for node in environment.nodes}),
        SIDECARS_VARIABLE: ",".join(sidecars - {snapshots.CONTROLLER}),
        COMPONENTS_VARIABLE: ",".join(faulted_components(exploration, rpcs, faults)),
        PATIENCE_VARIABLE: os.environ.get(PATIENCE_VARIABLE) or _patience(exploration, faults),
    }
    defaults = [f"--rpc={rpc}" for rpc in rpcs if "--rpc" not in given]
    kinds: Sequence[str] = _CUSTOM_KINDS.get(faults, ())
    defaults += [f"--custom-kind={kind}" for kind in kinds]
    if faults is Faults.ACTIONS:
        kinds = [*actions.GENERAL_ACTIONS, *exploration.node_actions]
        defaults += [f"--while-held={kind}={shlex.join(command(actions, kind))}" for kind in kinds]
    elif faults is Faults.ERRORS and exploration.has_snapshots:
        kinds = [*(kind.name for kind in DEFAULT_KINDS), "unready-snapshot"]
    elif faults is Faults.ERRORS and exploration.has_health:
        kinds = [*(kind.name for kind in DEFAULT_KINDS), volume_health.KIND]
        defaults.append(f"--custom-kind={volume_health.KIND}")
    defaults += [f"--kind={kind}" for kind in kinds if "--kind" not in given]
    if exploration.max_calls and faults not in _CUSTOM_KINDS and "--only" not in given:
        per_call = _POINTS * len(kinds) if faults is Faults.ACTIONS else len(kinds or DEFAULT_KINDS)
        defaults.append(f"--max-runs={exploration.max_calls * per_call}")
    endpoint = environment.driver.socket
    return [
        *("env", *(f"{variable}={value}" for variable, value in variables.items())),
        *(sys.executable, "-m", "mockdriver", "explore", f"--endpoint={endpoint}"),
        *(f"--workload={name}", "--strict", "--preset=kubernetes", "--timeout=15m"),
        *(f"--settle-command={shlex.join(command(settling))}", "--settle=0s"),
        *defaults,
        *exploration.options,
        *options,
        *("--", *command(run_workload, name)),
    ]


def faulted_components(exploration: Exploration, rpcs: Sequence[str], faults: Faults) -> list[str]:
    """Return the components that get API and startup faults: those that call one of `rpcs`.

    Every workload provisions a volume, for example, but not all need faults in csi-provisioner.
    """
    if faults is Faults.CONTROLLERS:
        return [CONTROLLER_MANAGER]
    selected = [rpc for rpc in RPCS if any(fnmatchcase(rpc, pattern) for pattern in rpcs)]
    names = {name for rpc in selected for name in components.callers(rpc)}
    return sorted(names | ({snapshots.CONTROLLER} if exploration.has_snapshots else set()))


def _patience(exploration: Exploration, faults: Faults) -> int:
    minimum = _CONTROLLER_PATIENCE_SECONDS if faults is Faults.CONTROLLERS else 0
    return max(exploration.patience_seconds, minimum)

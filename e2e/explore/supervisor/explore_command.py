"""Build the `mockdriver explore` command for a workload whose components are running."""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections.abc import Sequence
from types import ModuleType

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from e2e.explore import run_workload
from e2e.explore.families import actions
from e2e.explore.families.catalog import ERRORS
from e2e.explore.families.family import Family
from e2e.explore.run import fork_client
from e2e.explore.run.current_run import NODES_VARIABLE
from e2e.explore.run.patience import PATIENCE_VARIABLE
from e2e.explore.run.run_record import COMPONENTS_VARIABLE, DIRECTORY_VARIABLE, SIDECARS_VARIABLE
from e2e.explore.supervisor.setup import fork_socket
from e2e.explore.verdicts import settling
from e2e.explore.workloads.catalog import WORKLOADS


def explore_command(
    cluster: Cluster,
    environment: DriverEnvironment,
    name: str,
    options: Sequence[str],
    family: Family = ERRORS,
) -> list[str]:
    """Return the `mockdriver explore` command. `options` override the defaults."""

    def command(module: ModuleType, *arguments: str) -> list[str]:
        client = [sys.executable, "-I", "-S", fork_client.__file__, str(fork_socket(environment))]
        return [*client, module.__name__, *arguments, environment.name]

    workload = WORKLOADS[name]
    given = {option.partition("=")[0] for option in options}
    rpcs = ["*"] if "--rpc" in given else workload.rpcs
    sidecars = {sidecar.name for sidecar in environment.sidecars}
    patience = max(workload.patience_seconds, family.min_patience_seconds)
    variables = {
        "KUBECONFIG": cluster.kubeconfig,
        DIRECTORY_VARIABLE: environment.directory,
        NODES_VARIABLE: json.dumps({node.instance: node.name for node in environment.nodes}),
        SIDECARS_VARIABLE: ",".join(sidecars),
        COMPONENTS_VARIABLE: ",".join(family.faulted_components(workload, rpcs)),
        PATIENCE_VARIABLE: os.environ.get(PATIENCE_VARIABLE) or patience,
    }
    defaults = [f"--rpc={rpc}" for rpc in rpcs if "--rpc" not in given]
    defaults += [f"--custom-kind={kind}" for kind in family.custom_kinds(workload)]
    for action in family.actions(workload):
        defaults.append(f"--while-held={action}={shlex.join(command(actions, action))}")
    kinds = family.kinds(workload)
    defaults += [f"--kind={kind}" for kind in kinds if "--kind" not in given]
    if workload.max_calls and family.runs_per_call and "--only" not in given:
        defaults.append(f"--max-runs={workload.max_calls * family.runs_per_call * len(kinds)}")
    endpoint = environment.driver.socket
    return [
        *("env", *(f"{variable}={value}" for variable, value in variables.items())),
        *(sys.executable, "-m", "mockdriver", "explore", f"--endpoint={endpoint}"),
        *(f"--workload={name}", "--strict", "--preset=kubernetes", "--timeout=15m"),
        *(f"--settle-command={shlex.join(command(settling))}", "--settle=0s"),
        *defaults,
        *workload.options,
        *options,
        *("--", *command(run_workload, name)),
    ]

"""Run a local Kubernetes cluster with mockdriver until Ctrl-C. This is `make cluster`.

The first instances of the scenario become nodes. Where containers can run, the driver is installed
from the manifests in deploy/. With --empty, the cluster has two real nodes and no driver. All files
are removed when the cluster stops.
"""

from __future__ import annotations

import argparse
import json
import shlex
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from cluster.builds.node_images import DEBIAN
from cluster.builds.real_node import unavailable_reason
from cluster.cluster import Cluster, running_cluster
from cluster.driver_environment import DriverEnvironment
from cluster.installation import DRIVER_NAME, Installation
from cluster.objects.volumes import csi_driver, storage_class
from cluster.prepare import cluster_parts, prepare
from cluster.processes import UnexpectedExit
from cluster.programs import ProgramNotFound, Programs
from cluster.published_volumes import create_published_volumes, is_dns_label
from cluster.run_directory import RunDirectory, run_directory
from cluster.services import cluster_dns
from cluster.signals import handle_termination_signals
from cluster.waiting import WaitTimeout, wait_until
from mockdriver import testing
from mockdriver.scenario import shipped
from mockdriver.scenario.loader import load
from mockdriver.scenario.model import LoadedScenario
from mockdriver.validation.errors import ScenarioErrors
from tools.go_programs import BINARIES

MAX_NODES = 5
"""The maximum number of nodes. Each needs at least 100 MiB."""

NAME = "mock"
"""The name of the environment, its namespace and its StorageClass."""
PERIOD_SECONDS = 10
"""The CSIDriver's nodeAllocatableUpdatePeriodSeconds. This is the API server's minimum."""

_DEFAULT_NODES = ("node-1", "node-2")
_HOW_TO_STOP = "Ctrl-C here stops the cluster and removes its files."
_POLL_SECONDS = 1
_REGISTRATION_SECONDS = 60
_MAX_CONFIG_MAP_BYTES = 250_000
"""The size limit for a scenario that is installed as a ConfigMap.

`kubectl apply` copies the ConfigMap into an annotation, which is limited to 256 KiB.
"""


def main(arguments: list[str]) -> int:
    """Run a cluster until a termination signal arrives, and return the exit code."""
    parser = argparse.ArgumentParser(prog="make cluster", description=__doc__)
    parser.add_argument("scenario", nargs="?", metavar="SCENARIO")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--empty", action="store_true", help="install no driver")
    kind.add_argument("--hollow", action="store_true", help="use nodes that run no containers")
    parser.add_argument("--build", action="store_true", help="first build what the cluster needs")
    options = parser.parse_args(arguments)
    handle_termination_signals()
    try:
        scenario = load(options.scenario or shipped.DEFAULT)
        if not scenario.instances and scenario.instance_template is None:
            parser.error(
                f"SCENARIO {options.scenario!r} has no nodes; "
                "add cloud.instances or cloud.instance_template"
            )
        if options.empty and options.scenario:
            parser.error("EMPTY=1 installs no driver, so it cannot be combined with SCENARIO")
        programs = Programs.from_environment()
        if options.build:
            parts = cluster_parts(programs, hollow=options.hollow, empty=options.empty)
            prepare(programs, parts, tools=["grpcurl"])
            handle_termination_signals()  # The build has replaced the handlers.
        hollow_reason = "HOLLOW=1 is set" if options.hollow else unavailable_reason()
        with run_directory() as directory:
            try:
                if options.empty:
                    _run_empty(programs, directory)
                else:
                    _run(scenario, programs, directory, hollow_reason)
            except (UnexpectedExit, WaitTimeout):
                directory.keep_logs()
                print(f"logs of all programs: {directory.move_logs()}", file=sys.stderr)
                raise
    except (UnexpectedExit, WaitTimeout, ProgramNotFound, ScenarioErrors) as error:
        print(f"cluster: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\nstopped", flush=True)
    return 0


def _run_empty(programs: Programs, directory: RunDirectory) -> None:
    """Run a cluster in which the user installs the driver."""
    with (
        running_cluster(directory, programs) as cluster,
        cluster.driver_environment(NAME) as environment,
        cluster_dns(cluster.api, environment.real),
    ):
        environment.start_standard_nodes(_DEFAULT_NODES)
        print(_empty_instructions(cluster, environment), flush=True)
        while True:
            cluster.processes.require_running()
            environment.processes.require_running()
            time.sleep(_POLL_SECONDS)


def _run(
    scenario: LoadedScenario, programs: Programs, directory: RunDirectory, hollow_reason: str | None
) -> None:
    """Run the cluster. `hollow_reason` is the reason to use hollow nodes, if there is one."""
    names = node_names(scenario.instances[:MAX_NODES])
    with (
        running_cluster(directory, programs) as cluster,
        cluster.driver_environment(NAME, driver_name=scenario.driver.name) as environment,
    ):
        file = environment.directory / "scenario.yaml"
        file.write_text(scenario.text, encoding="utf-8")
        with testing.start(file, strict=False) as initial_state:
            create_published_volumes(
                cluster.api, initial_state.control, environment.driver_name, names
            )

        installation = None
        if hollow_reason is None and _fits_manifests(scenario):
            environment.node_names = names or node_names(_DEFAULT_NODES)
            environment.start_standard_nodes(list(environment.node_names))
            installation = Installation(
                cluster,
                environment,
                ["kep-6011", "shared-data"] if _refreshes_limits(programs) else ["shared-data"],
                scenario.text,
                control_on_socket=True,
            )
            installation.apply(registered=False)
        else:
            environment.node_names = names or node_names(["node-1"])
            _start_on_host(environment, file, hollow=hollow_reason is not None)
        _wait_for_registration(environment)
        socket = environment.socket if installation is None else installation.socket
        print(_instructions(cluster, environment, scenario, socket, hollow_reason), flush=True)
        while True:
            cluster.processes.require_running()
            environment.restart_exited()
            if installation is not None:
                installation.link_socket()
            time.sleep(_POLL_SECONDS)


def node_names(instances: Sequence[str]) -> dict[str, str]:
    """Name the nodes after their instances, or number them if any id is not a valid name."""
    if all(map(is_dns_label, instances)):
        return {id: id for id in instances}
    return {id: f"node-{number}" for number, id in enumerate(instances, start=1)}


def _refreshes_limits(programs: Programs) -> bool:
    """Return whether the cluster runs the kep-6011 component, which sets a refresh period.

    The pinned Kubernetes runs it even with GATE=off, and its kubelets then do the refresh.
    """
    return programs.gate or programs.release is None


def _fits_manifests(scenario: LoadedScenario) -> bool:
    # The manifests in deploy/ hard-code the driver's name and store the scenario in a ConfigMap.
    # Their agents use the node name as the instance ID, so each ID must be a valid node name.
    return (
        scenario.driver.name == DRIVER_NAME
        and all(map(is_dns_label, scenario.instances[:MAX_NODES]))
        and len(json.dumps(scenario.text)) <= _MAX_CONFIG_MAP_BYTES
    )


def _wait_for_registration(environment: DriverEnvironment) -> None:
    def all_registered() -> bool:
        environment.restart_exited()
        return all(node.registered(environment.driver_name) for node in environment.nodes)

    with suppress(WaitTimeout):  # a fault or a stopped instance can prevent registration
        wait_until(all_registered, "all nodes are registered", _REGISTRATION_SECONDS)


def _start_on_host(environment: DriverEnvironment, scenario: Path, *, hollow: bool) -> None:
    name, instances = environment.driver_name, list(environment.node_names)
    environment.namespace.create(
        csi_driver(name, nodeAllocatableUpdatePeriodSeconds=PERIOD_SECONDS)
    )
    environment.namespace.create(storage_class(NAME, driver=name))
    if not hollow:
        environment.start_real_nodes(instances)
    # If the scenario has only an instance_template, --node creates the instance from it.
    environment.start_driver(scenario, ["--seed=0", f"--node={instances[0]}"], registered=False)
    for sidecar in ("csi-attacher", "csi-provisioner", "csi-resizer"):
        environment.start_sidecar(sidecar)
    if hollow:
        environment.start_nodes(instances, registered=False)


def _exports(cluster: Cluster) -> str:
    """Return the shell commands that give another terminal kubectl, grpcurl and mockdriver."""
    kubectl = Path(cluster.programs.command("kubectl")[0])
    path = ":".join(map(str, (kubectl.parent, BINARIES, Path(sys.executable).parent)))
    return f"""\
export KUBECONFIG={shlex.quote(str(cluster.kubeconfig))}
export PATH={shlex.quote(path)}:$PATH"""


def _empty_instructions(cluster: Cluster, environment: DriverEnvironment) -> str:
    return f"""
The cluster is running without a driver. docs/deploy.md shows how to install one.
Nodes: {", ".join(node.name for node in environment.nodes)}
Logs: {environment.processes.logs.parent}

Try in another terminal:

{_exports(cluster)}

kubectl get nodes

{_HOW_TO_STOP}"""


def _instructions(
    cluster: Cluster,
    environment: DriverEnvironment,
    scenario: LoadedScenario,
    socket: Path,
    hollow_reason: str | None,
) -> str:
    nodes = environment.nodes
    effect = "Without a periodic refresh, the count stays the same."
    if _refreshes_limits(cluster.programs):
        effect = f"The count drops within about {PERIOD_SECONDS} seconds."
    lines = [f"  {node.name} (instance {node.instance})" for node in nodes]
    if pending := [node.name for node in nodes if not node.registered(environment.driver_name)]:
        lines.append(f"  Not registered yet: {', '.join(pending)}. Check `mockdriver ctl calls`.")
    if len(scenario.instances) > len(nodes):
        lines.append(f"  Instances without a node: {len(scenario.instances) - len(nodes)}")
    if hollow_reason is not None:
        lines.append(f"  The nodes are hollow and run no containers: {hollow_reason}.")
    node_list = "\n".join(lines)
    return f"""
The cluster is running the driver {environment.driver_name} with the scenario {scenario.name}.
Nodes:
{node_list}
Logs: {environment.processes.logs.parent}

Try in another terminal:

{_exports(cluster)}
export SOCKET={shlex.quote(str(socket))}
export MOCKDRIVER_ENDPOINT=$SOCKET

kubectl get csinode -o 'custom-columns=NODE:.metadata.name,COUNT:.spec.drivers[0].allocatable.count'
# Attach a disk out of band. {effect}
mockdriver ctl attach {shlex.quote(nodes[0].instance)} by-hand
# Make the next two attach requests fail.
mockdriver ctl fail ControllerPublishVolume code=UNAVAILABLE times=2
kubectl apply -f - <<'END'
{FIRST_POD}END
kubectl wait --for=condition=Ready --timeout=2m pod/first
{"" if hollow_reason else "kubectl exec first -- cat /data/began"}
kubectl get volumeattachments,persistentvolumes
grpcurl -plaintext -unix $SOCKET csi.v1.Controller/ListVolumes

{_HOW_TO_STOP}"""


FIRST_POD = f"""\
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: first}}
spec:
  storageClassName: {NAME}
  accessModes: [ReadWriteOnce]
  resources: {{requests: {{storage: 1Gi}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: first}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: {DEBIAN}
      command: [sh, -c, "date >>/data/began; exec sleep infinity"]
      volumeMounts: [{{name: data, mountPath: /data}}]
  volumes:
    - name: data
      persistentVolumeClaim: {{claimName: first}}
"""
"""An example pod and claim for the user to paste."""


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

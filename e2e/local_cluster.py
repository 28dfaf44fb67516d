"""Run a local Kubernetes cluster with mockdriver until Ctrl-C. This is `make cluster`.

The first instances of the scenario become nodes. Where containers can run, the driver is installed
from the manifests in deploy/. All files are removed when the cluster stops.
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

from e2e.cluster.cluster import Cluster, running_cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.cluster.installation import DRIVER_NAME, Installation
from e2e.cluster.processes import EndedEarly
from e2e.cluster.programs import NoSuchProgram, Programs
from e2e.cluster.published_volumes import create_published_volumes, is_dns_label
from e2e.cluster.run_directory import RunFolder, run_folder
from e2e.cluster.signals import interrupt_at_ending_signals
from e2e.cluster.waiting import NotSeen, wait_until
from e2e.objects.volumes import csi_driver, storage_class
from mockdriver import testing
from mockdriver.scenario import shipped
from mockdriver.scenario.loader import load
from mockdriver.scenario.model import LoadedScenario
from mockdriver.validation.errors import ScenarioErrors
from tools.go_programs import BINARIES
from tools.node_images import DEBIAN
from tools.real_node import what_is_missing

NODES = 5
"""The maximum number of nodes. Each needs at least 100 MiB."""

BENCH = "mock"
PERIOD_SECONDS = 10
"""The refresh period of the allocatable count. The API server allows no less."""

_LOOK_EVERY_SECONDS = 1
_REGISTRATION_SECONDS = 60
_MAX_CONFIG_MAP_BYTES = 250_000
"""`kubectl apply` copies the ConfigMap into an annotation, which is limited to 256 KiB."""


def main(arguments: list[str]) -> int:
    """Run a cluster until a signal ends it; return the exit code of the program."""
    parser = argparse.ArgumentParser(prog="make cluster", description=__doc__)
    parser.add_argument("scenario", nargs="?", default=shipped.DEFAULT, metavar="SCENARIO")
    parser.add_argument("--hollow", action="store_true", help="use nodes that run no containers")
    given = parser.parse_args(arguments)
    interrupt_at_ending_signals()
    try:
        scenario = load(given.scenario)
        if not scenario.instances and scenario.instance_template is None:
            parser.error(
                f"SCENARIO {given.scenario!r} has no nodes; "
                "add cloud.instances or cloud.instance_template"
            )
        missing = "HOLLOW=1 is set" if given.hollow else what_is_missing()
        programs = Programs.from_environment()
        with run_folder() as folder:
            try:
                _run(scenario, programs, folder, missing)
            except (EndedEarly, NotSeen):
                folder.keep_logs()
                print(f"logs of all programs: {folder.move_logs()}", file=sys.stderr)
                raise
    except (EndedEarly, NotSeen, NoSuchProgram, ScenarioErrors) as problem:
        print(f"cluster: {problem}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\nstopped", flush=True)
    return 0


def _run(
    scenario: LoadedScenario, programs: Programs, folder: RunFolder, missing: str | None
) -> None:
    """Run the cluster. `missing` is the reason to use hollow nodes, if there is one."""
    names = node_names(scenario.instances[:NODES])
    with (
        running_cluster(folder, programs) as cluster,
        cluster.bench(BENCH, driver_name=scenario.driver.name) as bench,
    ):
        file = bench.folder / "scenario.yaml"
        file.write_text(scenario.text, encoding="utf-8")
        with testing.start(file) as initial_state:
            create_published_volumes(cluster.api, initial_state.control, bench.driver_name, names)

        installation = None
        if missing is None and _fits_manifests(scenario):
            bench.node_names = names or node_names(["node-1", "node-2"])
            bench.start_standard_nodes(list(bench.node_names))
            installation = Installation(
                cluster, bench, ["kep-6011", "shared-data"], scenario.text, control_on_socket=True
            )
            installation.apply(registered=False)
        else:
            bench.node_names = names or node_names(["node-1"])
            _start_on_host(bench, file, hollow=missing is not None)
        _wait_for_registration(bench)
        socket = bench.socket if installation is None else installation.socket
        print(_what_to_try(cluster, bench, scenario, socket, missing), flush=True)
        while True:
            cluster.processes.require_running()
            bench.go_on()
            if installation is not None:
                installation.link_socket()
            time.sleep(_LOOK_EVERY_SECONDS)


def node_names(instances: Sequence[str]) -> dict[str, str]:
    """Name the nodes after their instances, or number them if any id is not a valid name."""
    if all(map(is_dns_label, instances)):
        return {id: id for id in instances}
    return {id: f"node-{number}" for number, id in enumerate(instances, start=1)}


def _fits_manifests(scenario: LoadedScenario) -> bool:
    # The manifests fix the driver's name, and an agent finds its instance by node name.
    return (
        scenario.driver.name == DRIVER_NAME
        and all(map(is_dns_label, scenario.instances[:NODES]))
        and len(json.dumps(scenario.text)) <= _MAX_CONFIG_MAP_BYTES
    )


def _wait_for_registration(bench: DriverEnvironment) -> None:
    def all_registered() -> bool:
        bench.go_on()
        return all(node.registered(bench.driver_name) for node in bench.nodes)

    with suppress(NotSeen):  # a fault or a stopped instance can prevent it intentionally
        wait_until(all_registered, "all nodes are registered", _REGISTRATION_SECONDS)


def _start_on_host(bench: DriverEnvironment, scenario: Path, *, hollow: bool) -> None:
    name, instances = bench.driver_name, list(bench.node_names)
    bench.namespace.create(csi_driver(name, nodeAllocatableUpdatePeriodSeconds=PERIOD_SECONDS))
    bench.namespace.create(storage_class(BENCH, driver=name))
    if not hollow:
        bench.start_real_nodes(instances)
    # --node creates the instance if the scenario has only a template.
    bench.start_driver(scenario, ["--seed=0", f"--node={instances[0]}"], registered=False)
    for sidecar in ("csi-attacher", "csi-provisioner", "csi-resizer"):
        bench.start_sidecar(sidecar)
    if hollow:
        bench.start_nodes(instances, registered=False)


def _what_to_try(
    cluster: Cluster,
    bench: DriverEnvironment,
    scenario: LoadedScenario,
    socket: Path,
    missing: str | None,
) -> str:
    nodes = bench.nodes
    kubectl = Path(cluster.programs.command("kubectl")[0])
    path = ":".join(map(str, (kubectl.parent, BINARIES, Path(sys.executable).parent)))
    lines = [f"  {node.name} (instance {node.instance})" for node in nodes]
    if pending := [node.name for node in nodes if not node.registered(bench.driver_name)]:
        lines.append(f"  Not registered yet: {', '.join(pending)}. Check `mockdriver ctl calls`.")
    if len(scenario.instances) > len(nodes):
        lines.append(f"  Instances without a node: {len(scenario.instances) - len(nodes)}")
    if missing is not None:
        lines.append(f"  The nodes are hollow and run no containers: {missing}.")
    node_list = "\n".join(lines)
    return f"""
The cluster is running the driver {bench.driver_name} with the scenario {scenario.name}.
Nodes:
{node_list}
Logs: {bench.processes.logs.parent}

Try in another terminal:

export KUBECONFIG={shlex.quote(str(cluster.kubeconfig))}
export PATH={shlex.quote(path)}:$PATH
export SOCKET={shlex.quote(str(socket))}
export MOCKDRIVER_ENDPOINT=$SOCKET

kubectl get csinode -o 'custom-columns=NODE:.metadata.name,COUNT:.spec.drivers[0].allocatable.count'
# Attach a disk out of band. The count drops within about {PERIOD_SECONDS} seconds.
mockdriver ctl attach {shlex.quote(nodes[0].instance)} by-hand
# Make the next two attach requests fail.
mockdriver ctl fail ControllerPublishVolume code=UNAVAILABLE times=2
kubectl apply -f - <<'END'
{FIRST_POD}END
kubectl wait --for=condition=Ready --timeout=2m pod/first
{"" if missing else "kubectl exec first -- cat /data/began"}
kubectl get volumeattachments,persistentvolumes
grpcurl -plaintext -unix $SOCKET csi.v1.Controller/ListVolumes

Ctrl-C here stops the cluster and removes its files."""


FIRST_POD = f"""\
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: first}}
spec:
  storageClassName: {BENCH}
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
"""A pod with a claim, to be pasted."""


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

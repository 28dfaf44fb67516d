"""Measure node registration on real Kubernetes.

The first part compares the traditional flow (NodeGetInfo) with KEP-6011's controller-side flow
(ControllerGetNodeInfo). The second part registers 1,000 nodes with node-info-sidecar.

Run `make kubernetes` first. docs/project/measurements.md describes the method.
"""

from __future__ import annotations

import argparse
import json
import time
from concurrent.futures import ThreadPoolExecutor

from benchmarks.processes import peak_mib
from cluster.cluster import Cluster, running_cluster
from cluster.driver_environment import DriverEnvironment
from cluster.namespace import ENVIRONMENT_LABEL
from cluster.objects.kinds import CSI_NODE, NODE, POD, Json
from cluster.objects.volumes import csi_driver
from cluster.programs import Programs
from cluster.run_directory import run_directory
from cluster.waiting import wait_until

_SLOTS = 8
_PODS = 6
_POD_INTERVAL_SECONDS = 3
_NO_PERIODIC_REFRESH = 10_000_000


def measure_flow(cluster: Cluster, *, controller_side: bool) -> None:
    """Measure how long a node takes to register, and to correct a stale volume limit.

    After registration, out-of-band disks fill all slots but one, which makes the CSINode's count
    stale. The benchmark then creates pods that each need a volume, and measures the time from the
    first RESOURCE_EXHAUSTED error to the corrected count.
    """
    disks = [f"vol-{number}" for number in range(_PODS)]
    with cluster.driver_environment() as environment:
        environment.gate = controller_side
        _start_driver(environment, instances=1, disks=disks)
        namespace, driver = environment.namespace, environment.driver
        period = {"nodeAllocatableUpdatePeriodSeconds": _NO_PERIODIC_REFRESH}
        namespace.create(csi_driver(driver.name, **period))
        if controller_side:
            environment.start_node_info()
        environment.start_sidecar("csi-attacher").process.wait_for_log("Starting CSI attacher")

        started = time.monotonic()
        (node,) = environment.start_nodes(["i-1"])
        registration = time.monotonic() - started
        registration_calls = _cloud_calls(environment)

        for disk in disks:
            namespace.claim_disk(disk)
        # Leave one slot free, because a limit of zero in NodeGetInfo means no limit.
        for number in range(_SLOTS - 2):
            driver.control.cloud.attach("i-1", f"manual-{number}")

        def create_pods() -> None:
            for disk in disks:
                namespace.start_pod(disk, claims=[disk])
                time.sleep(_POD_INTERVAL_SECONDS)

        with ThreadPoolExecutor(1) as pool:
            workload = pool.submit(create_pods)
            driver.control.calls(code="RESOURCE_EXHAUSTED").wait(timeout_seconds=60)
            started = time.monotonic()
            wait_until(lambda: node.allocatable_count(driver.name) == 1, "a corrected count", 300)
            correction = time.monotonic() - started
            calls = _cloud_calls(environment) - registration_calls
            workload.result()
        scheduled = sum("nodeName" in pod["spec"] for pod in cluster.api.all(POD, namespace.name))

    print(f"{'controller-side' if controller_side else 'traditional'} flow")
    print(f"  kubelet start to Ready and registered: {registration:.1f} s (SLO: 30 s)")
    print(f"  RESOURCE_EXHAUSTED to corrected count: {correction:.2f} s (SLO: 10 s)")
    print(f"  overcommitted pods: {scheduled - 1} of {_PODS}")
    print(f"  cloud calls: {registration_calls} to register, {calls} until the correction")


def measure_scale(cluster: Cluster, nodes: int) -> None:
    """Measure how long node-info-sidecar takes to register a backlog of nodes.

    No kubelets run. The benchmark creates the Node and CSINode objects, each with a pending entry
    in `spec.driverRegistrations`, and then starts the sidecar.
    """
    with cluster.driver_environment() as environment:
        _start_driver(environment, instances=nodes, disks=[])
        for number in range(1, nodes + 1):
            name = environment.node_name(f"i-{number}")
            metadata = {"name": name, "labels": {ENVIRONMENT_LABEL: environment.name}}
            cluster.api.create(NODE.manifest(name, metadata=metadata))
            registration = {"name": environment.driver_name, "nodeID": f"i-{number}"}
            cluster.api.create(
                CSI_NODE.manifest(name, spec={"driverRegistrations": [registration]})
            )

        last = cluster.api.all(CSI_NODE)[-1]["metadata"]["name"]

        def all_registered() -> bool:
            # Listing all nodes on every poll would compete with the sidecar for the API server.
            if not cluster.api.get(CSI_NODE, last)["spec"]["drivers"]:
                return False
            specs = [csinode["spec"] for csinode in cluster.api.all(CSI_NODE)]
            counts = [entry["allocatable"]["count"] for s in specs for entry in s["drivers"] or []]
            return counts == [_SLOTS - 1] * nodes

        started = time.monotonic()
        sidecar = environment.start_node_info()
        wait_until(all_registered, "all nodes are registered", 600)
        seconds = time.monotonic() - started
        print(f"{nodes} pending nodes")
        print(f"  sidecar start to last registration: {seconds:.1f} s (target: 30 s)")
        print(f"  peak sidecar memory: {peak_mib(sidecar.process.pid):.0f} MiB (target: 200 MiB)")


def _start_driver(environment: DriverEnvironment, instances: int, disks: list[str]) -> None:
    cloud: Json = {
        "instance_types": {"t": {"slots": _SLOTS}},
        "instances": [{"id": "i-{n}", "count": instances, "type": "t", "boot_disk": "boot-{n}"}],
        "disks": [{"id": disk} for disk in disks],
    }
    scenario = environment.directory / "scenario.yaml"
    scenario.write_text(json.dumps({"scenario": "benchmark", "cloud": cloud}), encoding="utf-8")
    environment.start_driver(scenario, ["--nodes=i-1"], node_info=False)


def _cloud_calls(environment: DriverEnvironment) -> int:
    return sum(api.calls for api in environment.driver.control.cloud.ListApis().apis)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=["flows", "scale"], help="run one of the two parts")
    parser.add_argument("--nodes", type=int, default=1000, help="node count for the scale part")
    options = parser.parse_args()
    with (
        run_directory() as directory,
        running_cluster(directory, Programs.from_environment()) as cluster,
    ):
        if options.only != "scale":
            measure_flow(cluster, controller_side=True)
            measure_flow(cluster, controller_side=False)
        if options.only != "flows":
            measure_scale(cluster, options.nodes)


if __name__ == "__main__":
    main()

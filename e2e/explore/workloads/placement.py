"""The workloads that provision a volume in the zone of its pod."""

from __future__ import annotations

from cluster.objects.kinds import (
    CAPACITY,
    CSI_NODE,
    NODE,
    STORAGE_CLASS,
    Json,
)
from cluster.users import ATTACHER, PROVISIONER
from e2e.explore.run import components
from e2e.explore.workloads.definition import (
    ACTIONS,
    API,
    ERRORS,
    MANY_CLAIMS,
    NO_FAULTS,
    RECREATE_NODE,
    STARTUP,
    sidecar_workload,
    workload,
)
from e2e.explore.workloads.objects import Objects, fresh_name
from e2e.explore.workloads.rejections import rejected

_FOUR_NODES = ["i-1", "i-2", "i-3", "i-4"]
CAPACITY_FLAGS = [
    "--enable-capacity",
    "--capacity-ownerref-level=-1",
    "--capacity-poll-interval=3s",
]
_DELETE_NODE = ["delete-node", "delete-node-and-kill", "delete-node-and-workload"]


@workload(
    rpcs=["CreateVolume"],
    sidecars=[ATTACHER],
    nodes=_FOUR_NODES,
    waits_for_consumer=True,
    node_actions=_DELETE_NODE + RECREATE_NODE,
    gates={PROVISIONER: [ERRORS, ACTIONS, API]},
)
def topology(objects: Objects) -> None:
    """Let the scheduler select a node in the last node's zone, before the volume exists."""
    labels = topology_of(objects, node=-1)
    objects.running_pod_in(objects.claim(), labels)


def topology_of(objects: Objects, node: int) -> dict[str, str]:
    """Return the driver's labels on a node. `node` is an index into the run's nodes."""
    name = list(objects.run.nodes.values())[node]
    labels = objects.api.get(NODE, name)["metadata"]["labels"]
    keys = (objects.run.registration(name) or {}).get("topologyKeys") or ()
    return {key: labels[key] for key in keys}


@workload(
    rpcs=["CreateVolume", "DeleteVolume"],
    sidecars=[ATTACHER],
    nodes=_FOUR_NODES,
    driver_spec={"storageCapacity": True},
    waits_for_consumer=True,
    program_flags={PROVISIONER: CAPACITY_FLAGS},
    families=[ERRORS, API, STARTUP],
    gates={PROVISIONER: [STARTUP]},
    checks_optional_fields=True,
)
def capacity(objects: Objects) -> None:
    topology.steps(objects)


@sidecar_workload({PROVISIONER: NO_FAULTS}, nodes=_FOUR_NODES)
def allowed_topologies(objects: Objects) -> None:
    """Provision with each binding mode, with and without a class that allows only one zone."""
    labels = topology_of(objects, node=0)
    terms = [{"matchLabelExpressions": [{"key": k, "values": [v]} for k, v in labels.items()]}]
    for mode in ("Immediate", "WaitForFirstConsumer"):
        for allowed in ([], terms if labels else []):
            variant = f"{mode.lower()}{len(allowed)}"
            objects.use_class(
                STORAGE_CLASS, variant, volumeBindingMode=mode, allowedTopologies=allowed
            )
            objects.bound_claim()


@sidecar_workload(
    {PROVISIONER: NO_FAULTS},
    nodes=_FOUR_NODES,
    program_flags={PROVISIONER: ["--strict-topology", "--immediate-topology=false"]},
)
def strict_topology(objects: Objects) -> None:
    allowed_topologies.steps(objects)


@sidecar_workload({PROVISIONER: NO_FAULTS}, nodes=["i-1", "i-3"])
def missing_plugin(objects: Objects) -> None:
    """Provision while a node still has its labels, but no longer the driver."""
    objects.api.patch(CSI_NODE, list(objects.run.nodes.values())[-1], {"spec": {"drivers": []}})
    objects.pause("without a node's plugin")
    allowed_topologies.steps(objects)


@sidecar_workload(
    {PROVISIONER: [ERRORS]}, rpcs=["CreateVolume"], nodes=["i-1", "i-rack"], max_calls=1
)
def mixed_keys(objects: Objects) -> None:
    """Provision while one node reports an additional topology key, as during a driver's upgrade."""
    for claim in [objects.claim() for _ in range(MANY_CLAIMS)]:
        objects.wait_until_bound(claim)


@sidecar_workload({PROVISIONER: NO_FAULTS}, sidecars=[ATTACHER], waits_for_consumer=True)
def reschedule(objects: Objects) -> None:
    """Run a pod whose first selected node has no capacity."""
    with objects.run.control.faults.add(
        "CreateVolume", code="RESOURCE_EXHAUSTED", times=1, optional=True
    ):
        objects.running_pod(objects.claim())


@sidecar_workload(
    {PROVISIONER: [API]},
    nodes=["i-1", "i-3"],
    driver_spec={"storageCapacity": True},
    waits_for_consumer=True,
    program_flags={PROVISIONER: CAPACITY_FLAGS},
)
def capacity_changes(objects: Objects) -> None:
    """Add and remove a class and a zone's only node, and wait for the capacities to follow."""
    instance, node = list(objects.run.nodes.items())[-1]
    zones = len({str(topology_of(objects, index)) for index in (0, -1)})

    def capacities() -> list[Json]:
        return objects.run.objects_of(CAPACITY)

    def wait_for(count: int, state: str) -> None:
        objects.wait_for_step(CAPACITY, "list", state, lambda: len(capacities()) == count)

    wait_for(zones, "is complete")
    manifest = objects.api.get(STORAGE_CLASS, objects.namespace) | STORAGE_CLASS.manifest(
        fresh_name()
    )
    name = objects.create(STORAGE_CLASS, manifest)
    wait_for(2 * zones, "has the class")
    objects.delete(STORAGE_CLASS, name)
    wait_for(zones, "lacks the class")
    objects.api.delete(NODE, node)
    objects.api.delete(CSI_NODE, node)
    wait_for(1, "lacks the zone")
    objects.run.register_bare_node(instance)
    wait_for(zones, "has the zone")
    objects.api.delete(CAPACITY, capacities()[0]["metadata"]["name"], objects.namespace)
    wait_for(zones, "is restored")


@sidecar_workload(
    {PROVISIONER: NO_FAULTS},
    nodes=["i-1", "i-3"],
    driver_spec={"storageCapacity": True},
    waits_for_consumer=True,
    program_flags={PROVISIONER: CAPACITY_FLAGS},
)
def capacity_repairs(objects: Objects) -> None:
    """Disturb the capacities, their nodes and their class. The provisioner must restore them."""
    run, api = objects.run, objects.api
    instance, node = list(run.nodes.items())[-1]
    objects.wait_for_step(CAPACITY, "list", "is filled", lambda: run.objects_of(CAPACITY))
    api.patch(CSI_NODE, node, {"spec": {"drivers": []}})
    objects.pause("without a node's plugin")
    run.register_bare_node(instance)
    labels = topology_of(objects, node=-1)
    api.patch(NODE, node, {"metadata": {"labels": dict.fromkeys(labels)}})
    objects.pause("without a node's labels")
    api.patch(NODE, node, {"metadata": {"labels": labels}})
    api.patch(STORAGE_CLASS, run.namespace, {"metadata": {"labels": {"changed": fresh_name()}}})
    with rejected(objects, "GetCapacity", "UNAVAILABLE"):
        objects.bound_claim()
    for item in run.objects_of(CAPACITY):
        metadata = item["metadata"]
        api.patch(CAPACITY, metadata["name"], {"capacity": "1Gi"}, run.namespace)
        duplicate = CAPACITY.manifest(fresh_name())
        duplicate["metadata"]["labels"] = metadata["labels"]
        api.create(item | duplicate, run.namespace)
    objects.pause("after the repair")
    components.restart_sidecars()
    objects.bound_claim()

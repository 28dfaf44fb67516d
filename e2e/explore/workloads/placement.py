"""The workloads that provision a volume in the zone of its pod."""

from __future__ import annotations

from cluster.objects.kinds import NODE
from cluster.users import ATTACHER, PROVISIONER
from e2e.explore.workloads.definition import (
    RECREATE_NODE,
    FamilyName,
    workload,
)
from e2e.explore.workloads.objects import Objects

_FOUR_NODES = ["i-1", "i-2", "i-3", "i-4"]
_DELETE_NODE = ["delete-node", "delete-node-and-kill", "delete-node-and-workload"]


@workload(
    rpcs=["CreateVolume"],
    sidecars=[ATTACHER],
    nodes=_FOUR_NODES,
    waits_for_consumer=True,
    node_actions=_DELETE_NODE + RECREATE_NODE,
)
def topology(objects: Objects) -> None:
    """Let the scheduler select a node in the last node's zone, before the volume exists."""
    node = list(objects.run.nodes.values())[-1]
    labels = objects.api.get(NODE, node)["metadata"]["labels"]
    keys = (objects.run.registration(node) or {})["topologyKeys"]
    objects.running_pod_in(objects.claim(), {key: labels[key] for key in keys})


@workload(
    rpcs=["CreateVolume", "DeleteVolume"],
    sidecars=[ATTACHER],
    nodes=_FOUR_NODES,
    driver_spec={"storageCapacity": True},
    waits_for_consumer=True,
    program_flags={
        PROVISIONER: [
            "--enable-capacity",
            "--capacity-ownerref-level=-1",
            "--capacity-poll-interval=3s",
        ]
    },
    families=[FamilyName.ERRORS, FamilyName.API, FamilyName.STARTUP],
)
def capacity(objects: Objects) -> None:
    topology.steps(objects)

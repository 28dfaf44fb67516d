"""Nodes without a kubelet, which consist of a Node and a CSINode.

That is all that a controller sidecar sees of a node. Pods are scheduled to such a node and get
their volumes attached, but never start. It needs neither root nor a build of Kubernetes.
"""

from __future__ import annotations

import json
from contextlib import closing, suppress
from datetime import UTC, datetime
from pathlib import Path

from cluster.api import Api, ApiError
from cluster.namespace import ENVIRONMENT_LABEL
from cluster.objects.kinds import CSI_NODE, NODE, Json
from cluster.waiting import wait_until
from mockdriver.testing.csi_stubs import CsiStubs

CONTROLLER_FLAG = "--node-monitor-grace-period=8760h"
"""Keeps kube-controller-manager from tainting a node that sends no heartbeats."""

HOSTNAME_LABEL = "kubernetes.io/hostname"

_READY = {"type": "Ready", "status": "True"}


def register(api: Api, name: str, instance: str, driver: str, directory: Path) -> None:
    """Create or restore a node's objects from NodeGetInfo, as a kubelet would.

    `directory` is that of the driver environment, and has the environment's name.
    """
    sockets = json.loads((directory / "nodes" / "index.json").read_bytes())
    with closing(CsiStubs(directory / "nodes" / sockets[instance], dict)) as plugin:
        info = plugin.node.NodeGetInfo()
    topology = dict(info.accessible_topology.segments)
    labels = {HOSTNAME_LABEL: name, ENVIRONMENT_LABEL: directory.name, **topology}
    node = api.find(NODE, name) or api.create(_node(name, labels))
    entry: Json = {"name": driver, "nodeID": info.node_id, "topologyKeys": sorted(topology)}
    if info.max_volumes_per_node:
        entry["allocatable"] = {"count": info.max_volumes_per_node}
    csi_node = CSI_NODE.manifest(name, spec={"drivers": [entry]})
    owner = {"apiVersion": "v1", "kind": NODE.name, "name": name, "uid": node["metadata"]["uid"]}
    csi_node["metadata"]["ownerReferences"] = [owner]
    if api.find(CSI_NODE, name):
        api.patch(CSI_NODE, name, csi_node)
    else:
        api.create(csi_node)
    wait_until(lambda: not api.get(NODE, name)["spec"].get("taints"), f"{name} is schedulable")


def report_status(api: Api, name: str) -> None:
    """Update a node's status, if the node exists.

    In Kubernetes 1.34, a volume whose attach has failed is detached only after such an update.
    """
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    with suppress(ApiError):
        api.patch(
            NODE,
            f"{name}/status",
            {"status": {"conditions": [_READY | {"lastHeartbeatTime": now}]}},
        )


def _node(name: str, labels: Json) -> Json:
    status = {"capacity": {"pods": "110"}, "conditions": [_READY]}
    annotations = {"volumes.kubernetes.io/controller-managed-attach-detach": "true"}
    node = NODE.manifest(name, status=status)
    node["metadata"] |= {"labels": labels, "annotations": annotations}
    return node

"""Ordinary Kubernetes workloads: `python -m e2e.explore.kubernetes_workloads NAME NAMESPACE`.

The workloads are unaware of the injected faults. Each creates objects with unique names, waits a
limited time for each step, and deletes its objects. NAMESPACE is also the name of the StorageClass
and the snapshot classes, and the value of the label that selects the workload's nodes.
"""

from __future__ import annotations

import argparse
import os
from contextlib import suppress
from pathlib import Path

from e2e.cluster.waiting import wait_until
from e2e.explore.workload_objects import PATIENCE_SECONDS, Cancelled, Objects, connect
from e2e.objects.kinds import (
    CLAIM,
    CSI_NODE,
    POD,
    SNAPSHOT,
)

_EXPANDED = {"storage": "2Gi"}


def provision(objects: Objects) -> None:
    objects.bound_claim()


def mount(objects: Objects) -> None:
    objects.running_pod(objects.claim())


def move(objects: Objects) -> None:
    claim = objects.claim()
    objects.delete(POD, objects.running_pod(claim, node=0))
    objects.running_pod(claim, node=1)


def block(objects: Objects) -> None:
    objects.running_pod(objects.claim(volumeMode="Block"), block=True)


def expand(objects: Objects) -> None:
    claim = objects.bound_claim()
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    _finish_expansion(objects, claim)


def offline(objects: Objects) -> None:
    """Expand a volume that is in use, which the driver can do only after the pod has stopped."""
    claim = objects.claim()
    first = objects.running_pod(claim)
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    objects.delete(POD, first)
    _finish_expansion(objects, claim)


def _finish_expansion(objects: Objects, claim: str) -> None:
    objects.wait(
        CLAIM,
        claim,
        "awaits the node",
        lambda status: (
            status.get("allocatedResourceStatuses") == {"storage": "NodeResizePending"}
            or status["capacity"] == _EXPANDED
        ),
    )
    objects.running_pod(claim)
    objects.wait(CLAIM, claim, "is expanded", lambda status: status["capacity"] == _EXPANDED)


def modify(objects: Objects) -> None:
    old, new = objects.attributes_class(iops="3000"), objects.attributes_class(iops="4000")
    claim = objects.bound_claim(volumeAttributesClassName=old)
    objects.change_claim(claim, volumeAttributesClassName=new)
    objects.wait(
        CLAIM,
        claim,
        "is modified",
        lambda status: status.get("currentVolumeAttributesClassName") == new,
    )


def inline(objects: Objects) -> None:
    objects.running_pod_with_inline_volume()


def shared(objects: Objects) -> None:
    """Use one volume in two pods on one node."""
    claim = objects.claim()
    objects.running_pod(claim)
    objects.running_pod(claim)


def snapshot(objects: Objects) -> None:
    objects.ready_snapshot(objects.bound_claim())


def group(objects: Objects) -> None:
    objects.ready_group_snapshot([objects.bound_claim(), objects.bound_claim()])


def restore(objects: Objects) -> None:
    name = objects.ready_snapshot(objects.bound_claim())
    api_group = SNAPSHOT.version.partition("/")[0]
    objects.bound_claim(dataSource={"apiGroup": api_group, "kind": SNAPSHOT.name, "name": name})


def clone(objects: Objects) -> None:
    objects.bound_claim(dataSource={"kind": CLAIM.name, "name": objects.bound_claim()})


def register(objects: Objects) -> None:
    """Register the node plugin again, as after an upgrade, and wait for its volume limit."""
    (socket,) = Path(os.environ["KUBELET_DIRECTORY"]).glob("plugins_registry/*.sock")
    (node,) = objects.nodes()
    before = objects.api.get(CSI_NODE, node)["metadata"]["resourceVersion"]

    def has_new_limit() -> bool:
        current = objects.api.get(CSI_NODE, node)
        drivers = current["spec"].get("drivers") or ()
        is_new = current["metadata"]["resourceVersion"] != before
        return is_new and any("allocatable" in driver for driver in drivers)

    socket.unlink()  # The kubelet unregisters the plugin, which then recreates its socket.
    wait_until(has_new_limit, f"{node} has a volume limit again", PATIENCE_SECONDS)


WORKLOADS = {
    workload.__name__: workload
    for workload in (
        *(provision, mount, move, block, expand, snapshot, restore, clone, register),
        *(group, modify, offline, inline, shared),
    )
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=WORKLOADS)
    parser.add_argument("namespace")
    options = parser.parse_args()
    with Objects(connect(), options.namespace) as objects, suppress(Cancelled):
        WORKLOADS[options.name](objects)


if __name__ == "__main__":
    main()

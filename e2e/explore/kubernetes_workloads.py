"""Ordinary Kubernetes workloads: `python -m e2e.explore.kubernetes_workloads NAME NAMESPACE`.

The workloads are unaware of the injected faults. Each creates objects with unique names, waits a
limited time for each step, and deletes its objects. NAMESPACE is also the name of the StorageClass
and the VolumeSnapshotClass, and the value of the label that selects the workload's nodes.
"""

from __future__ import annotations

import argparse
import json
import os
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from e2e.cluster.api import Api
from e2e.cluster.namespace import ENVIRONMENT_LABEL
from e2e.cluster.waiting import wait_until
from e2e.objects.kinds import CLAIM, CSI_NODE, NODE, POD, VOLUME, Json, Kind
from e2e.objects.pods import pod
from e2e.objects.volumes import claim_of_class

SNAPSHOT = Kind("VolumeSnapshot", "snapshot.storage.k8s.io/v1", "volumesnapshots", namespaced=True)
SNAPSHOT_CLASS = Kind("VolumeSnapshotClass", SNAPSHOT.version, "volumesnapshotclasses")

PATIENCE_SECONDS = float(os.environ.get("MOCKDRIVER_E2E_PATIENCE_SECONDS", "15"))
"""The time after which a workload gives up on a step. Raise it on a busy machine."""

_HOSTNAME_LABEL = "kubernetes.io/hostname"


class Objects(ExitStack):
    """Creates objects, and deletes them in reverse order on exit."""

    def __init__(self, api: Api, namespace: str) -> None:
        super().__init__()
        self.api = api
        self.namespace = namespace

    def claim(self, **spec: object) -> str:
        manifest = claim_of_class(_fresh_name(), self.namespace)
        manifest["spec"] |= spec
        return self._create(CLAIM, manifest)

    def bound_claim(self, **spec: object) -> str:
        name = self.claim(**spec)
        self.wait(CLAIM, name, "is bound", lambda status: status.get("phase") == "Bound")
        return name

    def running_pod(self, claim: str, node: int = 0, *, block: bool = False) -> str:
        """Start a pod that uses the claim, wait until it is running, and return its name.

        `node` is an index into `nodes()`.
        """
        selector = {_HOSTNAME_LABEL: self.nodes()[node]}
        # With a grace period of 0, the API server would not wait for the kubelet's cleanup.
        manifest = pod(
            _fresh_name(), claims=[claim], node_selector=selector, terminationGracePeriodSeconds=1
        )
        if block:
            (container,) = manifest["spec"]["containers"]
            del container["volumeMounts"]
            container["volumeDevices"] = [{"name": claim, "devicePath": "/dev/volume"}]
        name = self._create(POD, manifest)
        self.wait(POD, name, "is running", lambda status: status.get("phase") == "Running")
        return name

    def ready_snapshot(self, claim: str) -> str:
        spec = {
            "volumeSnapshotClassName": self.namespace,
            "source": {"persistentVolumeClaimName": claim},
        }
        name = self._create(SNAPSHOT, SNAPSHOT.manifest(_fresh_name(), spec=spec))
        self.wait(SNAPSHOT, name, "is ready", lambda status: status.get("readyToUse"))
        return name

    def wait(self, kind: Kind, name: str, state: str, condition: Callable[[Json], object]) -> None:
        """Wait until the object's status meets the condition."""
        wait_until(
            lambda: condition(self.api.get(kind, name, self.namespace).get("status", {})),
            f"{kind.name} {name} {state}",
            PATIENCE_SECONDS,
        )

    def delete(self, kind: Kind, name: str) -> None:
        """Delete an object and wait until it is gone. For a claim, wait for its volume too."""
        spec = (self.api.find(kind, name, self.namespace) or {}).get("spec", {})
        self.api.delete(kind, name, self.namespace)
        self._wait_until_deleted(kind, name)
        if kind is CLAIM and "volumeName" in spec:
            self._wait_until_deleted(VOLUME, spec["volumeName"])

    def _wait_until_deleted(self, kind: Kind, name: str) -> None:
        wait_until(
            lambda: self.api.find(kind, name, self.namespace) is None,
            f"{kind.name} {name} is deleted",
            PATIENCE_SECONDS,
        )

    def _create(self, kind: Kind, manifest: Json) -> str:
        name: str = manifest["metadata"]["name"]
        self.callback(self.delete, kind, name)
        self.api.request("POST", kind.path(self.namespace), manifest)
        return name

    def nodes(self) -> list[str]:
        labels = [node["metadata"]["labels"] for node in self.api.all(NODE)]
        return sorted(
            label[_HOSTNAME_LABEL]
            for label in labels
            if label.get(ENVIRONMENT_LABEL) == self.namespace
        )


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
    claim, size = objects.bound_claim(), {"storage": "2Gi"}
    patch = {"spec": {"resources": {"requests": size}}}
    objects.api.patch(CLAIM, claim, patch, objects.namespace)
    objects.wait(
        CLAIM,
        claim,
        "awaits the node",
        lambda status: (
            status.get("allocatedResourceStatuses") == {"storage": "NodeResizePending"}
            or status["capacity"] == size
        ),
    )
    objects.running_pod(claim)
    objects.wait(CLAIM, claim, "is expanded", lambda status: status["capacity"] == size)


def snapshot(objects: Objects) -> None:
    objects.ready_snapshot(objects.bound_claim())


def restore(objects: Objects) -> None:
    name = objects.ready_snapshot(objects.bound_claim())
    group = SNAPSHOT.version.partition("/")[0]
    objects.bound_claim(dataSource={"apiGroup": group, "kind": SNAPSHOT.name, "name": name})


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
    for workload in (provision, mount, move, block, expand, snapshot, restore, clone, register)
}


def _fresh_name() -> str:
    return f"w-{uuid.uuid4().hex[:8]}"


def _connect() -> Api:
    """Connect with $KUBECONFIG, in the format that the local cluster writes."""
    config = json.loads(Path(os.environ["KUBECONFIG"]).read_text(encoding="utf-8"))
    cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    return Api(cluster["server"], user["token"], Path(cluster["certificate-authority"]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=WORKLOADS)
    parser.add_argument("namespace")
    options = parser.parse_args()
    with Objects(_connect(), options.namespace) as objects:
        WORKLOADS[options.name](objects)


if __name__ == "__main__":
    main()

"""Create, await and delete the Kubernetes objects of a workload."""

from __future__ import annotations

import json
import os
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from e2e.cluster.api import Api
from e2e.cluster.namespace import ENVIRONMENT_LABEL
from e2e.cluster.waiting import WaitTimeout, wait_until
from e2e.explore.run_record import run_record
from e2e.objects.kinds import (
    ATTRIBUTES_CLASS,
    CLAIM,
    GROUP_SNAPSHOT,
    KINDS,
    NODE,
    POD,
    SNAPSHOT,
    STORAGE_CLASS,
    VOLUME,
    Json,
    Kind,
)
from e2e.objects.pods import pod
from e2e.objects.volumes import claim_of_class

PATIENCE_VARIABLE = "MOCKDRIVER_E2E_PATIENCE_SECONDS"
PATIENCE_SECONDS = float(os.environ.get(PATIENCE_VARIABLE, "15"))
"""The time after which a workload gives up on a step. Raise it on a busy machine."""

_HOSTNAME_LABEL = "kubernetes.io/hostname"


class Cancelled(Exception):
    """An action deleted the workload's objects, so the workload must stop."""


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
        manifest = self._pod([claim], node)
        if block:
            (container,) = manifest["spec"]["containers"]
            del container["volumeMounts"]
            container["volumeDevices"] = [{"name": claim, "devicePath": "/dev/volume"}]
        return self._run(manifest)

    def running_pod_with_inline_volume(self) -> str:
        manifest = self._pod([], node=0)
        (container,) = manifest["spec"]["containers"]
        container["volumeMounts"] = [{"name": "inline", "mountPath": "/volumes/inline"}]
        manifest["spec"]["volumes"] = [{"name": "inline", "csi": {"driver": self.driver()}}]
        return self._run(manifest)

    def _pod(self, claims: list[str], node: int) -> Json:
        selector = {_HOSTNAME_LABEL: self.nodes()[node]}
        # With a grace period of 0, the API server would not wait for the kubelet's cleanup.
        return pod(
            _fresh_name(), claims=claims, node_selector=selector, terminationGracePeriodSeconds=1
        )

    def _run(self, manifest: Json) -> str:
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

    def ready_group_snapshot(self, claims: list[str]) -> str:
        name = _fresh_name()
        labels = {"group": name}
        for claim in claims:
            self.api.patch(CLAIM, claim, {"metadata": {"labels": labels}}, self.namespace)
        spec = {
            "volumeGroupSnapshotClassName": self.namespace,
            "source": {"selector": {"matchLabels": labels}},
        }
        self._create(GROUP_SNAPSHOT, GROUP_SNAPSHOT.manifest(name, spec=spec))
        self.wait(GROUP_SNAPSHOT, name, "is ready", lambda status: status.get("readyToUse"))
        return name

    def attributes_class(self, **parameters: str) -> str:
        manifest = ATTRIBUTES_CLASS.manifest(
            _fresh_name(), driverName=self.driver(), parameters=parameters
        )
        return self._create(ATTRIBUTES_CLASS, manifest)

    def change_claim(self, claim: str, **spec: object) -> None:
        self.api.patch(CLAIM, claim, {"spec": spec}, self.namespace)

    def wait(self, kind: Kind, name: str, state: str, condition: Callable[[Json], object]) -> None:
        """Wait until the object's status meets the condition. Raises Cancelled or WaitTimeout.

        An action restarts the time limit, so that its own duration does not count.
        """
        description = f"{kind.name} {name} {state}"
        with run_record() as record:
            had_acted = record.has_acted

        def poll() -> str | None:
            with run_record() as record:
                if record.is_cancelled:
                    raise Cancelled
                if record.has_acted and not had_acted:
                    return "interrupted"
                status = self.api.get(kind, name, self.namespace).get("status", {})
                return "met" if condition(status) else None

        try:
            result = wait_until(poll, description, PATIENCE_SECONDS)
        except WaitTimeout as error:
            self._record_stall(str(error))
            raise
        if result == "interrupted":
            self.wait(kind, name, state, condition)

    def _record_stall(self, step: str) -> None:
        """Record the step as stalled, unless it may have failed because a source is gone."""
        with run_record() as record:
            for kind, name in record.created:
                found = self.api.find(KINDS[kind], name, self.namespace)
                if found is None:
                    return
                if "deletionTimestamp" in found["metadata"]:
                    step += f", while {kind} {name} is Terminating"
            record.stall = step

    def delete(self, kind: Kind, name: str) -> None:
        """Delete an object and wait until it is gone. For a claim, wait for its volume too."""
        spec = (self.api.find(kind, name, self.namespace) or {}).get("spec", {})
        self.api.delete(kind, name, self.namespace)
        self._wait_until_deleted(kind, name)
        with run_record() as record:
            record.created = [entry for entry in record.created if entry[1] != name]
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
        with run_record() as record:
            if record.is_cancelled or record.has_lost_sources:
                raise Cancelled
            self.callback(self.delete, kind, name)
            self.api.create(manifest, self.namespace)
            record.created.append((kind.name, name))
        return name

    def driver(self) -> str:
        return str(self.api.get(STORAGE_CLASS, self.namespace)["provisioner"])

    def nodes(self) -> list[str]:
        labels = [node["metadata"]["labels"] for node in self.api.all(NODE)]
        return sorted(
            label[_HOSTNAME_LABEL]
            for label in labels
            if label.get(ENVIRONMENT_LABEL) == self.namespace
        )


def _fresh_name() -> str:
    return f"w-{uuid.uuid4().hex[:8]}"


def connect() -> Api:
    """Connect with $KUBECONFIG, in the format that the local cluster writes."""
    config = json.loads(Path(os.environ["KUBECONFIG"]).read_text(encoding="utf-8"))
    cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    return Api(cluster["server"], user["token"], Path(cluster["certificate-authority"]))

"""Create, await and delete the Kubernetes objects of a workload."""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from typing import Any

from cluster.bare_nodes import HOSTNAME_LABEL
from cluster.namespace import ENVIRONMENT_LABEL
from cluster.objects.kinds import (
    ATTACHMENT,
    ATTRIBUTES_CLASS,
    CLAIM,
    GROUP_CLASS,
    GROUP_SNAPSHOT,
    KINDS,
    POD,
    SNAPSHOT,
    SNAPSHOT_CLASS,
    STORAGE_CLASS,
    VOLUME,
    Json,
    Kind,
)
from cluster.objects.pods import pod
from cluster.objects.volumes import claim_of_class, is_retained
from cluster.waiting import WaitTimeout
from e2e.explore.run import evidence, facts
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import (
    current_fault,
    current_fault_kind,
    has_bare_nodes,
    report_problem,
    run_record,
)
from mockdriver.explore import kinds as fault_kinds

SELECTED_NODE = "volume.kubernetes.io/selected-node"

_PAUSE_SECONDS = 2.0
"""Long enough for a controller to retry, to spin, or to do what it must not."""

_CACHE_SECONDS = 0.5
"""Longer than the usual lag of a cache."""

_POD_BACKOFF_SECONDS = 15
"""The kubelet's longest pause after a failed sync of a pod.

A sync can fail without any fault, because the API server may not yet let the node read the claim.
"""


class Cancelled(Exception):
    """An action deleted the workload's objects, so the workload must stop."""


class Objects(ExitStack):
    """Creates objects, and deletes them in reverse order on exit."""

    def __init__(self, run: CurrentRun) -> None:
        super().__init__()
        self.run = run
        self.api = run.api
        self.namespace = run.namespace
        self.classes = dict.fromkeys((STORAGE_CLASS, SNAPSHOT_CLASS, GROUP_CLASS), run.namespace)
        """The class of each kind that new objects get."""
        self._is_deletion_stuck = False

    def claim(self, **spec: object) -> str:
        manifest = claim_of_class(fresh_name(), self.classes[STORAGE_CLASS])
        manifest["spec"] |= spec
        return self.create(CLAIM, manifest)

    def bound_claim(self, **spec: object) -> str:
        return self.wait_until_bound(self.claim(**spec))

    def wait_until_bound(self, name: str) -> str:
        """Wait for a claim without a pod. If its class waits for one, select the first node."""
        storage_class = self.api.find(STORAGE_CLASS, self.classes[STORAGE_CLASS]) or {}
        if storage_class.get("volumeBindingMode") == "WaitForFirstConsumer":
            annotations = {SELECTED_NODE: next(iter(self.run.nodes.values()))}
            self.api.patch(CLAIM, name, {"metadata": {"annotations": annotations}}, self.namespace)
        self.wait(CLAIM, name, "is bound", lambda status: status.get("phase") == "Bound")
        return name

    def running_pod(self, claim: str, node: int = 0, *, block: bool = False) -> str:
        """Start a pod that uses the claim, wait until it is running, and return its name.

        `node` is an index into the run's nodes.
        """
        manifest = self._pod([claim], node)
        if block:
            (container,) = manifest["spec"]["containers"]
            del container["volumeMounts"]
            container["volumeDevices"] = [{"name": claim, "devicePath": "/dev/volume"}]
        return self._run(manifest)

    def pod(self, claims: list[str]) -> str:
        """Create a pod that uses the claims on the first node, without waiting."""
        return self.create(POD, self._pod(claims, node=0))

    def running_pod_in(self, claim: str, labels: Mapping[str, str]) -> str:
        """Start a pod on any node with these labels, and wait until it is running."""
        manifest = self._pod([claim], node=0)
        manifest["spec"]["nodeSelector"] = {ENVIRONMENT_LABEL: self.namespace, **labels}
        return self._run(manifest)

    def running_pod_with_inline_volume(self) -> str:
        manifest = self._pod([], node=0)
        (container,) = manifest["spec"]["containers"]
        container["volumeMounts"] = [{"name": "inline", "mountPath": "/volumes/inline"}]
        manifest["spec"]["volumes"] = [{"name": "inline", "csi": {"driver": self.run.driver}}]
        return self._run(manifest)

    def _pod(self, claims: list[str], node: int) -> Json:
        selector = {HOSTNAME_LABEL: list(self.run.nodes.values())[node]}
        # With a grace period of 0, the API server would not wait for the kubelet's cleanup.
        seconds = 0 if has_bare_nodes() else 1
        return pod(
            fresh_name(),
            claims=claims,
            node_selector=selector,
            terminationGracePeriodSeconds=seconds,
        )

    def _run(self, manifest: Json) -> str:
        return self.wait_until_running(self.create(POD, manifest))

    def wait_until_running(self, name: str) -> str:
        if has_bare_nodes():
            self.wait_for_step(POD, name, "is attached", lambda: self._is_attached(name))
        else:
            self.wait(POD, name, "is running", lambda status: status.get("phase") == "Running")
        return name

    def _is_attached(self, name: str) -> bool:
        """Return whether a pod has a node and its attachments, so that a kubelet could start it."""
        spec = self.get(POD, name)["spec"]
        attached = {
            item["spec"]["source"].get("persistentVolumeName")
            for item in self.run.objects_of(ATTACHMENT)
            if item["status"]["attached"] and item["spec"]["nodeName"] == spec.get("nodeName")
        }
        claims = (self.get(CLAIM, volume["name"]) for volume in spec["volumes"])
        return all(claim["spec"].get("volumeName", "") in attached for claim in claims)

    def snapshot(self, claim: str, **fields: object) -> str:
        spec = {
            "volumeSnapshotClassName": self.classes[SNAPSHOT_CLASS],
            "source": {"persistentVolumeClaimName": claim},
            **fields,
        }
        return self.create(SNAPSHOT, SNAPSHOT.manifest(fresh_name(), spec=spec))

    def ready_snapshot(self, claim: str, **fields: object) -> str:
        return self.wait_until_ready(SNAPSHOT, self.snapshot(claim, **fields))

    def group_snapshot(self, claims: list[str], **fields: object) -> str:
        name = fresh_name()
        labels = {"group": name}
        for claim in claims:
            self.api.patch(CLAIM, claim, {"metadata": {"labels": labels}}, self.namespace)
        spec = {
            "volumeGroupSnapshotClassName": self.classes[GROUP_CLASS],
            "source": {"selector": {"matchLabels": labels}},
            **fields,
        }
        return self.create(GROUP_SNAPSHOT, GROUP_SNAPSHOT.manifest(name, spec=spec))

    def ready_group_snapshot(self, claims: list[str], **fields: object) -> str:
        return self.wait_until_ready(GROUP_SNAPSHOT, self.group_snapshot(claims, **fields))

    def wait_until_ready(self, kind: Kind, name: str) -> str:
        self.wait(kind, name, "is ready", lambda status: status.get("readyToUse"))
        return name

    def use_class(self, kind: Kind, variant: str, **fields: Any) -> str:
        """Give later objects a copy of the usual class with other fields. It outlives the run."""
        name = self.classes[kind] = f"{self.namespace}-{variant}"
        if self.api.find(kind, name) is None:
            usual = self.api.get(kind, self.namespace)
            parameters = usual.get("parameters", {}) | fields.get("parameters", {})
            self.api.create(usual | kind.manifest(name, **fields) | {"parameters": parameters})
            time.sleep(_CACHE_SECONDS)
        return name

    def get(self, kind: Kind, name: str) -> Json:
        """Return an object. Raises Cancelled if an action has deleted it."""
        found = self.api.find(kind, name, self.namespace)
        if found is None:
            if not current_fault():
                report_problem(f"mismatch/deleted-{kind.name}", f"{name} has disappeared")
            raise Cancelled
        return found

    def volume_of(self, claim: str) -> Json:
        return self.get(VOLUME, self.get(CLAIM, claim)["spec"]["volumeName"])

    def pause(self, moment: str) -> None:
        """Let the controllers work on the current state, and record it for a comparison."""
        time.sleep(_PAUSE_SECONDS)
        facts.note_objects(self.run, moment)

    def expect(self, subject: str, condition: object, problem: str) -> None:
        """Report a problem unless the condition holds, or an action has deleted objects."""
        with run_record() as record:
            if not (condition or record.is_cancelled or record.has_lost_sources):
                report_problem(f"mismatch/{subject}", problem)

    def attributes_class(self, **parameters: str) -> str:
        manifest = ATTRIBUTES_CLASS.manifest(
            fresh_name(), driverName=self.run.driver, parameters=parameters
        )
        return self.create(ATTRIBUTES_CLASS, manifest)

    def change_claim(self, claim: str, **spec: object) -> None:
        self.api.patch(CLAIM, claim, {"spec": spec}, self.namespace)

    def wait(self, kind: Kind, name: str, state: str, condition: Callable[[Json], object]) -> None:
        """Wait until the object's status meets the condition. Raises Cancelled or WaitTimeout."""
        self.wait_for_step(
            kind, name, state, lambda: condition(self.get(kind, name).get("status", {}))
        )

    def wait_for_step(
        self, kind: Kind, name: str, state: str, is_met: Callable[[], object]
    ) -> None:
        """Wait until an object is in a state, and report a stall if it never gets there."""
        has_acted = False

        def poll() -> object:
            nonlocal has_acted
            with run_record() as record:
                if record.is_cancelled:
                    raise Cancelled
                has_acted = record.has_acted
                return is_met()

        description = f"{kind.name} {name} {state}"
        backoff = _POD_BACKOFF_SECONDS if kind is POD else 0
        try:
            self.run.patience.wait_until(poll, description, lambda: [has_acted], backoff)
        except WaitTimeout as error:
            self._report_stall(f"stalled/{kind.name}-{state.replace(' ', '-')}", str(error))
            raise

    def _report_stall(self, problem: str, description: str) -> None:
        """Report a stall, unless the fault or a deleted source explains it."""
        evidence.save_objects("objects-at-stall", self.run.objects())
        fault = fault_kinds.KINDS.get(current_fault_kind())
        rpc = current_fault().partition(":")[0]
        if fault is not None and not fault_kinds.Injection(rpc, 1, fault).is_survivable:
            return
        with run_record() as record:
            for kind, name in record.created:
                found = self.api.find(KINDS[kind], name, self.namespace)
                if found is None:
                    return
                if "deletionTimestamp" in found["metadata"]:
                    description += f", while {kind} {name} is Terminating"
        report_problem(problem, description)

    def delete(self, kind: Kind, name: str) -> None:
        """Delete an object and wait until it is gone. For a claim, wait for its volume too."""
        spec = (self.api.find(kind, name, self.namespace) or {}).get("spec", {})
        self.api.delete(kind, name, self.namespace)
        self._wait_until_deleted(kind, name)
        with run_record() as record:
            record.created = [entry for entry in record.created if entry[1] != name]
        if kind is CLAIM and "volumeName" in spec:
            volume = self.api.find(VOLUME, spec["volumeName"])
            if volume and not is_retained(volume):
                self._wait_until_deleted(VOLUME, spec["volumeName"])

    def _wait_until_deleted(self, kind: Kind, name: str) -> None:
        """Wait, unless the order of deletion is lost. The settling step reports what remains."""
        with run_record() as record:
            if self._is_deletion_stuck or record.is_cancelled:
                return
        try:
            self.run.patience.wait_until(
                lambda: self.api.find(kind, name, self.namespace) is None,
                f"{kind.name} {name} is deleted",
            )
        except WaitTimeout:
            self._is_deletion_stuck = True
            raise

    def create(self, kind: Kind, manifest: Json) -> str:
        name: str = manifest["metadata"]["name"]
        with run_record() as record:
            if record.is_cancelled or record.has_lost_sources:
                raise Cancelled
            self.callback(self.delete, kind, name)
            created = self.api.create(manifest, self.namespace)
            record.identities.append((kind.name, name, created["metadata"]["uid"]))
            record.created.append((kind.name, name))
        return name


def fresh_name() -> str:
    return f"w-{uuid.uuid4().hex[:8]}"

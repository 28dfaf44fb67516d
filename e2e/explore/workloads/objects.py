"""Create, await and delete the Kubernetes objects of a workload."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Mapping
from contextlib import ExitStack

from cluster.objects.kinds import (
    ATTRIBUTES_CLASS,
    CLAIM,
    GROUP_SNAPSHOT,
    KINDS,
    POD,
    SNAPSHOT,
    VOLUME,
    Json,
    Kind,
)
from cluster.objects.pods import pod
from cluster.objects.volumes import claim_of_class
from cluster.waiting import WaitTimeout
from e2e.explore.run import evidence
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import current_fault, current_fault_kind, report_problem, run_record
from mockdriver.explore import kinds as fault_kinds

_HOSTNAME_LABEL = "kubernetes.io/hostname"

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
        self._is_deletion_stuck = False

    def claim(self, **spec: object) -> str:
        manifest = claim_of_class(fresh_name(), self.namespace)
        manifest["spec"] |= spec
        return self._create(CLAIM, manifest)

    def bound_claim(self, **spec: object) -> str:
        return self.wait_until_bound(self.claim(**spec))

    def wait_until_bound(self, name: str) -> str:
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
        return self._create(POD, self._pod(claims, node=0))

    def running_pod_in(self, claim: str, labels: Mapping[str, str]) -> str:
        """Start a pod on any node with these labels, and wait until it is running."""
        manifest = self._pod([claim], node=0)
        manifest["spec"]["nodeSelector"] = dict(labels)
        return self._run(manifest)

    def running_pod_with_inline_volume(self) -> str:
        manifest = self._pod([], node=0)
        (container,) = manifest["spec"]["containers"]
        container["volumeMounts"] = [{"name": "inline", "mountPath": "/volumes/inline"}]
        manifest["spec"]["volumes"] = [{"name": "inline", "csi": {"driver": self.run.driver}}]
        return self._run(manifest)

    def _pod(self, claims: list[str], node: int) -> Json:
        selector = {_HOSTNAME_LABEL: list(self.run.nodes.values())[node]}
        # With a grace period of 0, the API server would not wait for the kubelet's cleanup.
        return pod(
            fresh_name(), claims=claims, node_selector=selector, terminationGracePeriodSeconds=1
        )

    def _run(self, manifest: Json) -> str:
        return self.wait_until_running(self._create(POD, manifest))

    def wait_until_running(self, name: str) -> str:
        self.wait(POD, name, "is running", lambda status: status.get("phase") == "Running")
        return name

    def ready_snapshot(self, claim: str) -> str:
        spec = {
            "volumeSnapshotClassName": self.namespace,
            "source": {"persistentVolumeClaimName": claim},
        }
        name = self._create(SNAPSHOT, SNAPSHOT.manifest(fresh_name(), spec=spec))
        self.wait(SNAPSHOT, name, "is ready", lambda status: status.get("readyToUse"))
        return name

    def ready_group_snapshot(self, claims: list[str]) -> str:
        name = fresh_name()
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
            fresh_name(), driverName=self.run.driver, parameters=parameters
        )
        return self._create(ATTRIBUTES_CLASS, manifest)

    def change_claim(self, claim: str, **spec: object) -> None:
        self.api.patch(CLAIM, claim, {"spec": spec}, self.namespace)

    def wait(self, kind: Kind, name: str, state: str, condition: Callable[[Json], object]) -> None:
        """Wait until the object's status meets the condition. Raises Cancelled or WaitTimeout."""

        def is_met() -> object:
            found = self.api.find(kind, name, self.namespace)
            if found is None:
                raise Cancelled  # An action deleted it as a source.
            return condition(found.get("status", {}))

        self.wait_for_step(kind, name, state, is_met)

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

    def _create(self, kind: Kind, manifest: Json) -> str:
        name: str = manifest["metadata"]["name"]
        with run_record() as record:
            if record.is_cancelled or record.has_lost_sources:
                raise Cancelled
            self.callback(self.delete, kind, name)
            self.api.create(manifest, self.namespace)
            record.created.append((kind.name, name))
        return name


def fresh_name() -> str:
    return f"w-{uuid.uuid4().hex[:8]}"

"""The Kubernetes objects of one test: a namespace, and its driver's cluster-scoped objects."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from cluster.api import Api
from cluster.objects.events import event_lines
from cluster.objects.kinds import (
    ATTACHMENT,
    CLAIM,
    CSI_DRIVER,
    CSI_NODE,
    EVENT,
    KINDS,
    NAMESPACE,
    NODE,
    POD,
    SERVICE_ACCOUNT,
    STORAGE_CLASS,
    VOLUME,
    Json,
    Kind,
)
from cluster.objects.pods import pod
from cluster.objects.volumes import claim_of_volume, persistent_volume, volume_attachment
from cluster.waiting import wait_for_value, wait_until

ENVIRONMENT_LABEL = "e2e.mockdriver.example.com/environment"
"""The node label whose value is the name of the DriverEnvironment that started the node.

A test's pods select this label, so that they run only on that test's nodes.
"""


class Namespace:
    """A test's namespace, with helpers for the objects that the test creates.

    Cluster-scoped objects belong to the test if they refer to the driver named `driver`. Nodes
    belong to it if their ENVIRONMENT_LABEL is `name`.
    """

    def __init__(self, api: Api, name: str, driver: str) -> None:
        self.api = api
        self.name = name
        self.driver = driver
        api.create(NAMESPACE.manifest(name))
        # The API server rejects pods until the default ServiceAccount exists.
        wait_until(lambda: self.find(SERVICE_ACCOUNT, "default"), f"{name} has a ServiceAccount")

    def create(self, manifest: Json) -> Json:
        """Create an object. Raises ApiError if the API server rejects it."""
        return self.api.create(manifest, self._namespace_for(KINDS[manifest["kind"]]))

    def find(self, kind: Kind, name: str) -> Json | None:
        """Return an object, or None if it does not exist."""
        return self.api.find(kind, name, self._namespace_for(kind))

    def get(self, kind: Kind, name: str) -> Json:
        """Return an object. Raises ApiError if it does not exist."""
        return self.api.get(kind, name, self._namespace_for(kind))

    def delete(self, kind: Kind, name: str) -> None:
        """Request the deletion of an object, without waiting."""
        self.api.delete(kind, name, self._namespace_for(kind))

    def delete_and_wait(self, kind: Kind, name: str) -> None:
        """Delete an object, and wait until it no longer exists."""
        self.delete(kind, name)
        wait_until(lambda: self.find(kind, name) is None, f"{kind.name} {name} is gone")

    def volume_name(self, disk: str) -> str:
        """Return the PersistentVolume name for a disk. It is unique across namespaces."""
        return f"{self.name}-{disk}"

    def claim_disk(self, disk: str, **spec: Any) -> None:
        """Create a PersistentVolume for an existing disk, and a bound claim named after the disk.

        `spec` holds additional fields of the PersistentVolume.
        """
        volume = self.volume_name(disk)
        claim = (self.name, disk)
        self.create(persistent_volume(volume, driver=self.driver, disk=disk, claim=claim, **spec))
        self.create(claim_of_volume(disk, volume))
        wait_until(
            lambda: self.get(CLAIM, disk)["status"].get("phase") == "Bound", f"{disk} is bound"
        )

    def attach(self, disk: str, node: str) -> str:
        """Create a PersistentVolume and a VolumeAttachment, and return the attachment's name."""
        volume = self.volume_name(disk)
        self.create(persistent_volume(volume, driver=self.driver, disk=disk))
        created = self.create(volume_attachment(volume, driver=self.driver, disk=disk, node=node))
        return str(created["metadata"]["name"])

    def wait_for_attachment(self, disk: str) -> Json:
        """Return the disk's VolumeAttachment, after waiting until it is attached."""
        return self._wait_for_status(disk, lambda status: status.get("attached"), "is attached")

    def wait_for_attach_error(self, disk: str, containing: str = "rpc error") -> Json:
        """Return the disk's VolumeAttachment, once its attach error contains this text.

        The default matches any failed CSI call. The first error is not always from the driver:
        csi-attacher starts before its CSINode cache has synced, and then reports a missing CSINode.
        """
        return self._wait_for_status(
            disk,
            lambda status: containing in status.get("attachError", {}).get("message", ""),
            f"has an attach error that contains {containing!r}",
        )

    def start_pod(self, name: str, *, claims: Sequence[str], **spec: Any) -> None:
        """Create a pod that uses these claims and runs on this test's nodes, without waiting."""
        selector = {ENVIRONMENT_LABEL: self.name, **spec.pop("nodeSelector", {})}
        self.create(pod(name, claims=claims, node_selector=selector, **spec))

    def pod_conditions(self, name: str) -> dict[str, Json]:
        """Return the conditions of a pod by type."""
        status = (self.find(POD, name) or {}).get("status", {})
        return {condition["type"]: condition for condition in status.get("conditions", [])}

    def is_ready(self, name: str) -> bool:
        """Return whether a pod is Ready, which implies that its volumes are published."""
        return self.pod_conditions(name).get("Ready", {}).get("status") == "True"

    def wait_until_ready(self, *names: str) -> None:
        """Wait until these pods are Ready."""
        wait_until(
            lambda: all(self.is_ready(name) for name in names),
            f"Ready: {', '.join(names)}",
        )

    def wait_until_unschedulable(self, name: str, reason: str) -> None:
        """Wait until the scheduler gives this reason. It can give others while its caches lag."""

        def is_reported() -> bool:
            scheduled = self.pod_conditions(name).get("PodScheduled", {})
            return scheduled.get("status") == "False" and reason in scheduled.get("message", "")

        wait_until(is_reported, f"the scheduler reports: {reason}")

    def node_of(self, name: str) -> str | None:
        """Return the node that a pod is scheduled on, if any."""
        node: str | None = self.get(POD, name)["spec"].get("nodeName")
        return node

    def attachments(self) -> list[Json]:
        """Return the VolumeAttachments of this test's driver."""
        return [
            item for item in self.api.all(ATTACHMENT) if item["spec"]["attacher"] == self.driver
        ]

    def attachment_of(self, disk: str) -> Json | None:
        """Return a disk's VolumeAttachment, or None."""
        volume = self.volume_name(disk)
        return next(
            (
                item
                for item in self.attachments()
                if item["spec"]["source"]["persistentVolumeName"] == volume
            ),
            None,
        )

    def wait_until_nothing_is_attached(self) -> None:
        """Wait until this test's driver has no VolumeAttachments."""
        wait_until(lambda: not self.attachments(), "no VolumeAttachment is left")

    def events(self) -> list[str]:
        """Return one line per Event in the namespace, oldest first, for failure reports."""
        return event_lines(self.api.all(EVENT, self.name))

    def nodes(self) -> list[Json]:
        """Return this test's Nodes."""
        return [
            item
            for item in self.api.all(NODE)
            if item["metadata"].get("labels", {}).get(ENVIRONMENT_LABEL) == self.name
        ]

    def csinode_events(self, node: str) -> list[Json]:
        """Return the Events of a CSINode, from any namespace and either Events API."""
        query = f"fieldSelector=involvedObject.kind=CSINode,involvedObject.name={node}"
        events: list[Json] = self.api.request("GET", f"{EVENT.path(None)}?{query}").json()["items"]
        return events

    def clean_up(self) -> None:
        """Force-delete the test's objects. Stop the kubelets, sidecars and driver first."""
        for kind in (POD, CLAIM):
            for item in self.api.all(kind, self.name):
                self.api.delete(kind, item["metadata"]["name"], self.name, force=True)
        for item in self.attachments():
            self.api.delete(ATTACHMENT, item["metadata"]["name"], force=True)
        for item in self.api.all(VOLUME):
            if item["spec"].get("csi", {}).get("driver") == self.driver:
                self.api.delete(VOLUME, item["metadata"]["name"], force=True)
        for item in self.api.all(STORAGE_CLASS):
            if item["provisioner"] == self.driver:
                self.api.delete(STORAGE_CLASS, item["metadata"]["name"])
        for item in self.nodes():
            self.api.delete(CSI_NODE, item["metadata"]["name"])
            self.api.delete(NODE, item["metadata"]["name"], force=True)
        self.api.delete(CSI_DRIVER, self.driver)
        self.api.delete(NAMESPACE, self.name)

    def _wait_for_status(self, disk: str, matches: Callable[[Json], object], state: str) -> Json:
        return wait_for_value(
            lambda: self.attachment_of(disk) or {},
            lambda attachment: matches(attachment.get("status", {})),
            f"the VolumeAttachment of {disk} {state}",
        )

    def _namespace_for(self, kind: Kind) -> str | None:
        return self.name if kind.namespaced else None

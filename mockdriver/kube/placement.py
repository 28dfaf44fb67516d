"""Keeps the controller on the node that has its state file.

The state file is on a hostPath PersistentVolume. While the driver is installed, the nodeAffinity of
that PV keeps the pod on the right node. Uninstalling deletes the PV, so the node is also recorded
on a Lease, which survives because it is not part of the manifests. The record is a Lease rather
than a ConfigMap because a Lease can be created with PUT, which lets RBAC restrict the permission to
one object name.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple, Protocol
from urllib.parse import quote

from mockdriver.kube.api import KubeApi, KubeApiError
from mockdriver.message_text import quoted
from mockdriver.runtime import WallRuntime

_HOSTNAME = "kubernetes.io/hostname"
_PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"

_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
_RECORD = "mockdriver-placement"
"""The name of the Lease that records which node has the state file.

It has one annotation for each installation of the driver. The key is the name of the PV, and the
value is NODE_NAME/NODE_UID.
"""

_ANNOTATE = f"kubectl -n kube-system annotate --overwrite lease {_RECORD}"

SCHEDULER_SECONDS = 2.0
"""The time that the scheduler gets to see a new nodeAffinity before the pod is replaced."""


class CannotStart(Exception):
    """The controller must not start on this node."""


class Output(Protocol):
    """Shows a message to the user. `err` marks a warning."""

    def __call__(self, message: str, *, err: bool = False) -> None: ...


class Controller(NamedTuple):
    """The controller's pod, and the path of the state file in it."""

    pod: str
    state_file: Path
    driver_name: str | None


def pin_state_volume(
    api: KubeApi, claim: str, node: str, controller: Controller | None, show: Output
) -> None:
    """Pin a claim's hostPath volume to `node`. Raises CannotStart or KubeApiError.

    With `controller`, first check that no other node has the state file, and record this one.
    """
    volume = _bound_volume(api, claim)
    if "hostPath" not in volume.spec or (volume.is_pinned and controller is None):
        show(f"Volume {volume.name} is unchanged.")
        return
    here = api.request("GET", f"/api/v1/nodes/{quote(node)}")["metadata"] | {"name": node}
    if controller is not None:
        pod, state_file, driver_name = controller
        placement = _Placement(api, volume, pod, here, state_file.exists(), driver_name, show)
        placement.check_and_record()
    _pin(api, volume, here, show)


@dataclass(frozen=True)
class _Volume:
    name: str
    spec: dict[str, Any]

    @property
    def is_pinned(self) -> bool:
        return "nodeAffinity" in self.spec


def _bound_volume(api: KubeApi, claim: str) -> _Volume:
    claims = f"/api/v1/namespaces/{api.namespace}/persistentvolumeclaims"
    name = api.request("GET", f"{claims}/{quote(claim)}")["spec"].get("volumeName")
    if not name:
        raise CannotStart(f"claim {quoted(claim)} is not bound to a volume")
    return _Volume(name, api.request("GET", f"/api/v1/persistentvolumes/{name}")["spec"])


def _pin(api: KubeApi, volume: _Volume, node: dict[str, Any], show: Output) -> None:
    if volume.is_pinned:
        show(f"Volume {volume.name} is unchanged.")
        return
    patch = {"spec": {"nodeAffinity": _affinity(node)}}
    api.request("PATCH", f"/api/v1/persistentvolumes/{volume.name}", patch)
    show(f"Volume {volume.name} is pinned to node {node['name']}.")


def _affinity(node: dict[str, Any]) -> dict[str, Any]:
    hostname = node.get("labels", {}).get(_HOSTNAME)
    if hostname is None:
        raise CannotStart(f"node {quoted(node['name'])} has no {_HOSTNAME} label")
    match = {"key": _HOSTNAME, "operator": "In", "values": [hostname]}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [match]}]}}


def _find(api: KubeApi, collection: str, name: str) -> dict[str, Any] | None:
    """Return the metadata of an object, or None if it does not exist."""
    items = api.request("GET", f"{collection}?fieldSelector=metadata.name={quote(name)}")["items"]
    return items[0]["metadata"] if items else None


@dataclass(frozen=True)
class _Placement:
    """Checks that the controller pod was scheduled to the node that has its state file.

    `node` is the metadata of the Node that runs the pod, and `has_state` is whether the state file
    exists on that node.
    """

    api: KubeApi
    volume: _Volume
    pod: str
    node: dict[str, Any]
    has_state: bool
    driver_name: str | None
    show: Output

    def check_and_record(self) -> None:
        """Record this node if the controller may start on it. Otherwise, raise CannotStart."""
        lease = _find(self.api, _LEASES, _RECORD)
        recorded = (lease or {}).get("annotations", {}).get(self.volume.name, "")
        name, _, uid = recorded.partition("/")
        if name and name != self.node["name"]:
            self._check_other_node(name)
        if not self.has_state:
            self._check_empty_start(name, uid)

        metadata = {"annotations": {self.volume.name: f"{self.node['name']}/{self.node['uid']}"}}
        # The PUT fails if another installation has just created the Lease. The kubelet then
        # restarts this init container, which finds the Lease and patches it.
        method = "PUT" if lease is None else "PATCH"
        self.api.request(method, f"{_LEASES}/{_RECORD}", {"metadata": metadata | {"name": _RECORD}})

    def _check_other_node(self, name: str) -> None:
        """Handle a pod that is not on `name`, the node that the Lease records.

        If that node exists and the volume is not pinned elsewhere, pin the volume to it and delete
        the pod, so that its replacement starts there. Return normally only if the user has moved
        both the volume and the state file to this node. All other cases raise CannotStart.
        """
        node = _find(self.api, "/api/v1/nodes", name)
        problem = f"the state file is on node {quoted(name)}"
        if node is not None and self.volume.spec.get("nodeAffinity") in (None, _affinity(node)):
            _pin(self.api, self.volume, node, self.show)
            WallRuntime().sleep(SCHEDULER_SECONDS)
            self.api.request("DELETE", self._pod_path)
            raise CannotStart(f"{problem}; a new pod will start there")
        if self.volume.is_pinned and self.has_state:
            return
        if node is None:
            raise self._refuse(f"{problem}, which no longer exists")
        here = quoted(self.node["name"])
        raise self._refuse(f"{problem}, but the volume's nodeAffinity selected node {here}")

    def _check_empty_start(self, recorded_name: str, recorded_uid: str) -> None:
        missing = f"node {quoted(self.node['name'])} has no state file"
        if recorded_name and recorded_uid != self.node["uid"]:
            raise self._refuse(f"{missing}, so it is not the machine that held the state")
        if recorded_name or self._driver_has_volumes():
            warning = (
                f"{missing}, so the controller starts with an empty cloud. If another node has one "
                f"in {self.volume.spec['hostPath']['path']}, uninstall the driver, run "
                f"`{_ANNOTATE} {self.volume.name}=NODE` and install it again."
            )
            self.show(f"Warning: {warning}", err=True)
            self._emit_event(warning)

    def _driver_has_volumes(self) -> bool:
        return self.driver_name is not None and any(
            volume["metadata"].get("annotations", {}).get(_PROVISIONED_BY) == self.driver_name
            for volume in self.api.request("GET", "/api/v1/persistentvolumes?limit=500")["items"]
        )

    def _refuse(self, problem: str) -> CannotStart:
        message = (
            f"{problem}. To start with an empty cloud, run `{_ANNOTATE} {self.volume.name}-` and "
            f"`kubectl -n {self.api.namespace} delete pod {self.pod}`."
        )
        self._emit_event(message)
        return CannotStart(message)

    def _emit_event(self, message: str) -> None:
        with suppress(KubeApiError):  # The Event is optional: the message is also logged.
            pod = self.api.request("GET", self._pod_path)["metadata"]
            now = f"{datetime.fromtimestamp(WallRuntime().epoch_seconds, UTC):%Y-%m-%dT%H:%M:%SZ}"
            event = {
                "metadata": {"generateName": f"{self.pod}."},
                "involvedObject": {"apiVersion": "v1", "kind": "Pod"}
                | {key: pod[key] for key in ("namespace", "name", "uid")},
                "source": {"component": "pin-volume"},
                "type": "Warning",
                "reason": "StateNotFound",
                "message": message,
                "firstTimestamp": now,
                "lastTimestamp": now,
            }
            self.api.request("POST", f"/api/v1/namespaces/{self.api.namespace}/events", event)

    @property
    def _pod_path(self) -> str:
        return f"/api/v1/namespaces/{self.api.namespace}/pods/{quote(self.pod)}"

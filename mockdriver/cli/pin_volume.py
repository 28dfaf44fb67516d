"""``mockdriver pin-volume``, which keeps the controller on the node that has its state file.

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
from typing import Any
from urllib.parse import quote

import click

from mockdriver.cli.options import option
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


@click.command(hidden=True)
@option("--claim", required=True, metavar="NAME", help="A bound claim in this pod's namespace.")
@option("--node", required=True, metavar="NAME", help="The node that runs this pod.")
@option("--pod", metavar="NAME", help="This pod. It is deleted if the state is on another node.")
@option(
    "--state-file",
    # The file may belong to another user. Only its existence matters.
    type=click.Path(path_type=Path, readable=False),
    help="The state file on the volume. With this and --pod, the node is recorded for reinstalls.",
)
@option("--driver-name", metavar="NAME", help="Warn if this driver has volumes but no state.")
def pin_volume(
    claim: str, node: str, pod: str | None, state_file: Path | None, driver_name: str | None
) -> None:
    """Pin a hostPath volume to the node that first uses it.

    The controller's init container runs this command, so that the scheduler always returns the pod
    to the node that has its state. An existing nodeAffinity is left unchanged.
    """
    if (pod is None) != (state_file is None):
        raise click.UsageError("--pod and --state-file must be used together")
    try:
        api = KubeApi()
        volume = _bound_volume(api, claim)
        if "hostPath" not in volume.spec or (volume.is_pinned and pod is None):
            click.echo(f"Volume {volume.name} is unchanged.")
            return
        here = api.request("GET", f"/api/v1/nodes/{quote(node)}")["metadata"] | {"name": node}
        if pod is not None and state_file is not None:
            _Placement(api, volume, pod, here, state_file.exists(), driver_name).check_and_record()
        _pin(api, volume, here)
    except KubeApiError as error:
        raise click.ClickException(str(error)) from None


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
        raise click.ClickException(f"claim {quoted(claim)} is not bound to a volume")
    return _Volume(name, api.request("GET", f"/api/v1/persistentvolumes/{name}")["spec"])


def _pin(api: KubeApi, volume: _Volume, node: dict[str, Any]) -> None:
    if volume.is_pinned:
        click.echo(f"Volume {volume.name} is unchanged.")
        return
    patch = {"spec": {"nodeAffinity": _affinity(node)}}
    api.request("PATCH", f"/api/v1/persistentvolumes/{volume.name}", patch)
    click.echo(f"Volume {volume.name} is pinned to node {node['name']}.")


def _affinity(node: dict[str, Any]) -> dict[str, Any]:
    hostname = node.get("labels", {}).get(_HOSTNAME)
    if hostname is None:
        raise click.ClickException(f"node {quoted(node['name'])} has no {_HOSTNAME} label")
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

    def check_and_record(self) -> None:
        """Record this node if the controller may start on it. Otherwise, raise ClickException."""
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
        both the volume and the state file to this node. All other cases raise ClickException.
        """
        node = _find(self.api, "/api/v1/nodes", name)
        problem = f"the state file is on node {quoted(name)}"
        if node is not None and self.volume.spec.get("nodeAffinity") in (None, _affinity(node)):
            _pin(self.api, self.volume, node)
            clock = WallRuntime()
            clock.wait(clock.event(), clock.now() + SCHEDULER_SECONDS)
            self.api.request("DELETE", self._pod_path)
            raise click.ClickException(f"{problem}; a new pod will start there")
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
            click.echo(f"Warning: {warning}", err=True)
            self._emit_event(warning)

    def _driver_has_volumes(self) -> bool:
        return self.driver_name is not None and any(
            volume["metadata"].get("annotations", {}).get(_PROVISIONED_BY) == self.driver_name
            for volume in self.api.request("GET", "/api/v1/persistentvolumes?limit=500")["items"]
        )

    def _refuse(self, problem: str) -> click.ClickException:
        message = (
            f"{problem}. To start with an empty cloud, run `{_ANNOTATE} {self.volume.name}-` and "
            f"`kubectl -n {self.api.namespace} delete pod {self.pod}`."
        )
        self._emit_event(message)
        return click.ClickException(message)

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

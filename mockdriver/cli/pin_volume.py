"""``mockdriver pin-volume``."""

from __future__ import annotations

from urllib.parse import quote

import click

from mockdriver.cli.options import option
from mockdriver.message_text import quoted
from mockdriver.relay.kube_api import KubeApi, KubeApiError

_HOSTNAME = "kubernetes.io/hostname"


@click.command()
@option("--claim", required=True, metavar="NAME", help="A bound claim in this pod's namespace.")
@option("--node", required=True, metavar="NAME", help="The node that runs this pod.")
def pin_volume(claim: str, node: str) -> None:
    """Pin a hostPath volume to the node that first uses it.

    The controller's init container runs this command, so that the scheduler always returns the pod
    to the node that has its state. An existing nodeAffinity is left unchanged.
    """
    try:
        click.echo(_pin(KubeApi(), claim, node))
    except KubeApiError as error:
        raise click.ClickException(str(error)) from None


def _pin(api: KubeApi, claim: str, node: str) -> str:
    claims = f"/api/v1/namespaces/{api.namespace}/persistentvolumeclaims"
    name = api.request("GET", f"{claims}/{quote(claim)}")["spec"].get("volumeName")
    if not name:
        raise click.ClickException(f"claim {quoted(claim)} is not bound to a volume")
    path = f"/api/v1/persistentvolumes/{name}"
    spec = api.request("GET", path)["spec"]
    if "nodeAffinity" in spec or "hostPath" not in spec:
        return f"Volume {name} is unchanged."
    labels = api.request("GET", f"/api/v1/nodes/{quote(node)}")["metadata"].get("labels", {})
    if _HOSTNAME not in labels:
        raise click.ClickException(f"node {quoted(node)} has no {_HOSTNAME} label")
    match = {"key": _HOSTNAME, "operator": "In", "values": [labels[_HOSTNAME]]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [match]}]}}
    api.request("PATCH", path, {"spec": {"nodeAffinity": affinity}})
    return f"Volume {name} is pinned to node {node}."

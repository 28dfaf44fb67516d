"""Install the volume snapshot CRDs, which are not part of core Kubernetes."""

from __future__ import annotations

from functools import partial

import yaml

from cluster.api import Api
from cluster.builds.kubernetes_programs import SIDECARS
from cluster.objects.kinds import CRD, Json
from cluster.waiting import wait_until

CONTROLLER = "snapshot-controller"
"""The cluster-wide controller. Each driver also runs a csi-snapshotter sidecar."""

_CRD_MODULE = "github.com/kubernetes-csi/external-snapshotter/client/v8"
"""The Go module that contains the CRD manifests."""


def create_snapshot_crds(api: Api) -> None:
    """Create the CRDs for snapshots, group snapshots and their classes, and wait for them.

    Call this before starting csi-provisioner, which looks for the CRDs only at startup.
    """
    files = sorted((SIDECARS.source_of(_CRD_MODULE) / "config" / "crd").glob("*storage.k8s.io_*"))
    for crd in [api.create(yaml.safe_load(file.read_bytes())) for file in files]:
        name = crd["metadata"]["name"]
        wait_until(partial(_is_served, api, name), f"{name} are served")


def _is_served(api: Api, name: str) -> bool:
    status: Json = api.get(CRD, name).get("status", {})
    return any(
        condition["type"] == "Established" and condition["status"] == "True"
        for condition in status.get("conditions") or []
    )

"""Build Pod manifests."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from cluster.builds.node_images import DEBIAN
from cluster.objects.kinds import POD, Json


def pod(
    name: str,
    *,
    claims: Sequence[str],
    node_selector: Mapping[str, str],
    script: str = "exec sleep infinity",
    **spec: Any,
) -> Json:
    """Return a pod with a container that mounts these claims; `spec` holds additional fields.

    On a hollow node the script does not run.
    """
    mounts = [{"name": claim, "mountPath": f"/volumes/{claim}"} for claim in claims]
    volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims]
    return POD.manifest(
        name,
        spec={
            "nodeSelector": dict(node_selector),
            "containers": [
                {
                    "name": "main",
                    "image": DEBIAN,
                    "imagePullPolicy": "IfNotPresent",
                    "command": ["sh", "-c", script],
                    "volumeMounts": mounts,
                }
            ],
            "volumes": volumes,
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 0,
            "automountServiceAccountToken": False,
            **spec,
        },
    )

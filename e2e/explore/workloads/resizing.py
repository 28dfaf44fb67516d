"""The workloads that expand or modify a volume."""

from __future__ import annotations

from cluster.objects.kinds import CLAIM, POD
from cluster.users import ATTACHER, RESIZER
from e2e.explore.workloads.definition import (
    MANY_CLAIMS,
    FamilyName,
    workload,
)
from e2e.explore.workloads.objects import Objects

_EXPANDED = {"storage": "2Gi"}


@workload(rpcs=["*ExpandVolume"], sidecars=[ATTACHER, RESIZER], real_nodes=True, is_default=True)
def expand(objects: Objects) -> None:
    claim = objects.bound_claim()
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    _finish_expansion(objects, claim)


@workload(
    rpcs=["*ExpandVolume"],
    sidecars=[ATTACHER, RESIZER],
    real_nodes=True,
    driver_flags=["--capability=ONLINE=off", "--capability=OFFLINE=on"],
)
def offline(objects: Objects) -> None:
    """Expand a volume that is in use, which the driver can do only after the pod has stopped."""
    claim = objects.claim()
    first = objects.running_pod(claim)
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    objects.delete(POD, first)
    _finish_expansion(objects, claim)


@workload(
    rpcs=["ControllerExpandVolume"],
    sidecars=[RESIZER],
    driver_flags=["--capability=node.EXPAND_VOLUME=off"],
    max_calls=1,
    families=[FamilyName.ERRORS],
)
def expand_many(objects: Objects) -> None:
    """Expand many volumes at once, with a driver that needs no expansion on the node."""
    claims = [objects.claim() for _ in range(MANY_CLAIMS)]
    for claim in claims:
        objects.wait_until_bound(claim)
    for claim in claims:
        objects.change_claim(claim, resources={"requests": _EXPANDED})
    for claim in claims:
        _wait_until_expanded(objects, claim)


def _finish_expansion(objects: Objects, claim: str) -> None:
    objects.wait(
        CLAIM,
        claim,
        "awaits the node",
        lambda status: (
            status.get("allocatedResourceStatuses") == {"storage": "NodeResizePending"}
            or status["capacity"] == _EXPANDED
        ),
    )
    objects.running_pod(claim)
    _wait_until_expanded(objects, claim)


def _wait_until_expanded(objects: Objects, claim: str) -> None:
    objects.wait(CLAIM, claim, "is expanded", lambda status: status["capacity"] == _EXPANDED)


@workload(rpcs=["ControllerModifyVolume"], sidecars=[RESIZER])
def modify(objects: Objects) -> None:
    old, new = objects.attributes_class(iops="3000"), objects.attributes_class(iops="4000")
    claim = objects.bound_claim(volumeAttributesClassName=old)
    objects.change_claim(claim, volumeAttributesClassName=new)
    objects.wait(
        CLAIM,
        claim,
        "is modified",
        lambda status: status.get("currentVolumeAttributesClassName") == new,
    )

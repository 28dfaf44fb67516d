"""The workloads that expand or modify a volume."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.objects.kinds import (
    CLAIM,
    POD,
    Json,
)
from cluster.users import ATTACHER, PROVISIONER, RESIZER
from e2e.explore.run import facts
from e2e.explore.run.run_record import has_bare_nodes
from e2e.explore.workloads.definition import (
    ALL_FAULTS,
    API,
    ERRORS,
    MANY_CLAIMS,
    NO_FAULTS,
    sidecar_workload,
    workload,
)
from e2e.explore.workloads.objects import Objects
from e2e.explore.workloads.rejections import rejected
from mockdriver.explore.call_identity import subject

_EXPANDED_GIB = 2
_EXPANDED = {"storage": f"{_EXPANDED_GIB}Gi"}


@workload(
    rpcs=["*ExpandVolume"],
    sidecars=[ATTACHER, RESIZER],
    real_nodes=True,
    is_default=True,
    gates={RESIZER: ALL_FAULTS},
)
def expand(objects: Objects) -> None:
    expand_claim(objects, objects.bound_claim())


def expand_claim(objects: Objects, claim: str) -> None:
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    _finish_expansion(objects, claim)


@workload(
    rpcs=["*ExpandVolume"],
    sidecars=[ATTACHER, RESIZER],
    real_nodes=True,
    driver_flags=["--capability=ONLINE=off", "--capability=OFFLINE=on"],
    gates={RESIZER: [ERRORS, API]},
)
def offline(objects: Objects) -> None:
    """Expand a volume that is in use, which the driver can do only after the pod has stopped."""
    claim = objects.claim()
    first = objects.running_pod(claim)
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    objects.pause("while the volume is in use")
    objects.delete(POD, first)
    _finish_expansion(objects, claim)


@workload(
    rpcs=["ControllerExpandVolume"],
    sidecars=[RESIZER],
    driver_flags=["--capability=node.EXPAND_VOLUME=off"],
    max_calls=1,
    families=[ERRORS],
    gates={RESIZER: [ERRORS]},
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
        lambda status: _awaits_node(status) or status["capacity"] == _EXPANDED,
    )
    if not has_bare_nodes():
        objects.running_pod(claim)
    elif _awaits_node(objects.get(CLAIM, claim)["status"]):
        facts.note_objects(objects.run, "before the node's expansion")
        _expand_as_kubelet(objects, claim)
    _wait_until_expanded(objects, claim)


def _awaits_node(status: Json) -> bool:
    return status.get("allocatedResourceStatuses") == {"storage": "NodeResizePending"}


def _expand_as_kubelet(objects: Objects, claim: str) -> None:
    """Do the node's part of an expansion, for a node without a kubelet."""
    spec = objects.volume_of(claim)["spec"]
    if not objects.run.has_capability("EXPAND_VOLUME"):
        objects.run.control.cloud.ChangeDisk(id=spec["csi"]["volumeHandle"], size_gib=_EXPANDED_GIB)
    status = {"capacity": spec["capacity"], "allocatedResourceStatuses": None, "conditions": None}
    objects.api.patch(CLAIM, f"{claim}/status", {"status": status}, objects.namespace)


def _wait_until_expanded(objects: Objects, claim: str) -> None:
    objects.wait(CLAIM, claim, "is expanded", lambda status: status["capacity"] == _EXPANDED)


@workload(
    rpcs=["ControllerModifyVolume"],
    sidecars=[RESIZER],
    gates={RESIZER: ALL_FAULTS, PROVISIONER: NO_FAULTS},
)
def modify(objects: Objects) -> None:
    old, new = objects.attributes_class(iops="3000"), objects.attributes_class(iops="4000")
    modify_claim(objects, objects.bound_claim(volumeAttributesClassName=old), new)


def modify_claim(objects: Objects, claim: str, new: str) -> None:
    objects.change_claim(claim, volumeAttributesClassName=new)
    objects.wait(
        CLAIM,
        claim,
        "is modified",
        lambda status: status.get("currentVolumeAttributesClassName") == new,
    )


@sidecar_workload(
    {RESIZER: [API]}, driver_flags=["--capability=controller.EXPAND_VOLUME=off", "--role=all"]
)
def expand_on_node(objects: Objects) -> None:
    expand.steps(objects)


@sidecar_workload(
    {RESIZER: [ERRORS, API]},
    rpcs=["ControllerExpandVolume", "ControllerModifyVolume"],
    driver_flags=["--capability=node.EXPAND_VOLUME=off"],
)
def expand_and_modify(objects: Objects) -> None:
    """Change a claim's size and its attributes class in one write."""
    new = objects.attributes_class(iops="4000")
    claim = objects.bound_claim()
    objects.change_claim(claim, resources={"requests": _EXPANDED}, volumeAttributesClassName=new)
    modify_claim(objects, claim, new)
    _wait_until_expanded(objects, claim)


@sidecar_workload({RESIZER: NO_FAULTS})
def expand_rejected(objects: Objects) -> None:
    """Recover from a size that the driver refuses by asking for less, and wait out other errors."""
    claim = objects.bound_claim()
    too_large = {"capacity_range.required_bytes": f">{_EXPANDED_GIB}Gi"}
    faults = objects.run.control.faults
    with faults.add(
        "ControllerExpandVolume",
        request=too_large,
        code="OUT_OF_RANGE",
        message="too large",
        optional=True,
    ):
        objects.change_claim(claim, resources={"requests": {"storage": "100Gi"}})
        objects.wait(CLAIM, claim, "is infeasible", lambda status: "Infeasible" in str(status))
        objects.pause("while the size is too large")
        expand_claim(objects, claim)
    for code in ("INTERNAL", "DEADLINE_EXCEEDED"):
        claim = objects.bound_claim()
        with rejected(objects, "ControllerExpandVolume", code):
            objects.change_claim(claim, resources={"requests": _EXPANDED})
            if code == "DEADLINE_EXCEEDED":  # The retries must keep the first size.
                _wait_for_response(objects, claim, code)
                objects.change_claim(claim, resources={"requests": {"storage": "1536Mi"}})
        _finish_expansion(objects, claim)


def _wait_for_response(objects: Objects, claim: str, code: str) -> None:
    """Wait until the latest call for a claim's volume has returned this code."""
    disk = objects.volume_of(claim)["spec"]["csi"]["volumeHandle"]

    def has_returned() -> bool:
        codes = [call.code for call in objects.run.calls() if subject(call) == disk]
        return codes[-1:] == [code]

    objects.wait_for_step(CLAIM, claim, f"gets {code}", has_returned)


@sidecar_workload({RESIZER: NO_FAULTS})
def modify_rejected(objects: Objects) -> None:
    """Leave a class that is missing, invalid or failing, for the old class or another one."""
    old, new, last = (objects.attributes_class(iops=iops) for iops in ("3000", "4000", "5000"))
    invalid = objects.attributes_class(unknown="true")
    claim = objects.bound_claim(volumeAttributesClassName=old)
    first = objects.bound_claim()
    for wrong, label in (("missing", "missing"), (invalid, "invalid")):
        for name in (claim, first):
            objects.change_claim(name, volumeAttributesClassName=wrong)
        objects.pause(f"while the class is {label}")
        objects.change_claim(claim, volumeAttributesClassName=old)
        objects.change_claim(first, volumeAttributesClassName=None)
        objects.pause(f"after leaving the {label} class")
    reverted = objects.bound_claim(volumeAttributesClassName=old)
    next_classes = {claim: last, reverted: old, first: None}
    _change_after_timeout(objects, new, next_classes)
    for name in next_classes:
        modify_claim(objects, name, last)


def _change_after_timeout(
    objects: Objects, new: str, next_classes: Mapping[str, str | None]
) -> None:
    """Give each claim its next class while the outcome of a change to `new` is unknown."""
    with rejected(
        objects, "ControllerModifyVolume", "DEADLINE_EXCEEDED", volumes=len(next_classes)
    ):
        for claim in next_classes:
            objects.change_claim(claim, volumeAttributesClassName=new)
        for claim, name in next_classes.items():
            _wait_for_response(objects, claim, "DEADLINE_EXCEEDED")
            objects.change_claim(claim, volumeAttributesClassName=name)
    for claim in next_classes:
        _wait_for_response(objects, claim, "OK")


@sidecar_workload(
    {RESIZER: NO_FAULTS},
    driver_flags=[
        "--role=all",
        *(
            f"--capability={name}=off"
            for name in ("controller.EXPAND_VOLUME", "node.EXPAND_VOLUME", "ONLINE")
        ),
    ],
)
def modify_only(objects: Objects) -> None:
    modify.steps(objects)

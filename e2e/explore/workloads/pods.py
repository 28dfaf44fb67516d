"""The workloads that use volumes in pods."""

from __future__ import annotations

from cluster.objects.kinds import POD
from cluster.users import ATTACHER
from e2e.explore.workloads.definition import (
    DEFAULT_TIMING,
    MANY_CLAIMS,
    FamilyName,
    workload,
)
from e2e.explore.workloads.objects import Objects


@workload(
    rpcs=["Node*Volume"],
    sidecars=[ATTACHER],
    real_nodes=True,
    families=list(FamilyName),
    is_default=True,
)
def mount(objects: Objects) -> None:
    objects.running_pod(objects.claim())


@workload(
    rpcs=["ControllerUnpublishVolume"],
    sidecars=[ATTACHER],
    nodes=["i-1", "i-2"],
    real_nodes=True,
    is_default=True,
)
def move(objects: Objects) -> None:
    claim = objects.claim()
    objects.delete(POD, objects.running_pod(claim, node=0))
    objects.running_pod(claim, node=1)


@workload(
    rpcs=["ControllerPublishVolume", "Node*Volume"],
    sidecars=[ATTACHER],
    real_nodes=True,
    is_default=True,
)
def block(objects: Objects) -> None:
    objects.running_pod(objects.claim(volumeMode="Block"), block=True)


@workload(
    rpcs=["Node*Volume"],
    sidecars=[ATTACHER],
    real_nodes=True,
    driver_spec={"volumeLifecycleModes": ["Persistent", "Ephemeral"], "podInfoOnMount": True},
)
def inline(objects: Objects) -> None:
    objects.running_pod_with_inline_volume()


@workload(rpcs=["Node*ublishVolume"], sidecars=[ATTACHER], real_nodes=True)
def shared(objects: Objects) -> None:
    """Use one volume in two pods on one node."""
    claim = objects.claim()
    objects.running_pod(claim)
    objects.running_pod(claim)


@workload(
    rpcs=["CreateVolume"],
    sidecars=[ATTACHER],
    max_calls=1,
    families=[FamilyName.ERRORS, FamilyName.ACTIONS, FamilyName.STARTUP],
)
def many(objects: Objects) -> None:
    """Provision and attach many volumes at once."""
    objects.wait_until_running(objects.pod([objects.claim() for _ in range(MANY_CLAIMS)]))


@workload(
    rpcs=["NodePublishVolume"],
    sidecars=[ATTACHER],
    driver_spec={"requiresRepublish": True},
    options=["--enable=removed-target"],
    families=[FamilyName.ERRORS],
)
def republish(objects: Objects) -> None:
    """Update a running pod, which makes the kubelet publish its volume again."""
    pod = objects.running_pod(objects.claim())
    mark = objects.run.calls()[-1].sequence
    objects.api.patch(POD, pod, {"metadata": {"labels": {"updated": "true"}}}, objects.namespace)

    def is_republished() -> bool:
        later = [call for call in objects.run.calls() if call.sequence > mark]
        return any((call.rpc, call.code) == ("NodePublishVolume", "OK") for call in later)

    objects.wait_for_step(POD, pod, "is republished", is_republished)


@workload(
    rpcs=["ControllerPublishVolume"],
    sidecars=[ATTACHER],
    real_nodes=True,
    kubelet_settings=DEFAULT_TIMING,
    patience_seconds=30,
    families=[FamilyName.ERRORS, FamilyName.ACTIONS],
)
def default_timing(objects: Objects) -> None:
    mount.steps(objects)

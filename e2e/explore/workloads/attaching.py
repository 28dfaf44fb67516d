"""The workloads that only attach volumes."""

from __future__ import annotations

from cluster.objects.kinds import (
    ATTACHMENT,
    POD,
)
from cluster.objects.volumes import (
    volume_attachment,
)
from cluster.users import ATTACHER, PROVISIONER
from e2e.explore.workloads.definition import (
    ACTIONS,
    ALL_FAULTS,
    ERRORS,
    NO_FAULTS,
    sidecar_workload,
)
from e2e.explore.workloads.objects import Objects
from e2e.explore.workloads.rejections import rejected

_RPCS = ["Controller*ublishVolume"]
_RECONCILE_FLAGS = {ATTACHER: ["--reconcile-sync=1s", "--max-entries=1", "--resync=3s"]}


@sidecar_workload(
    {ATTACHER: ALL_FAULTS}, rpcs=_RPCS, node_actions=["remove-plugin", "recreate-node"]
)
def attach(objects: Objects) -> None:
    objects.running_pod(objects.bound_claim())


@sidecar_workload(
    {ATTACHER: [ERRORS, ACTIONS]},
    rpcs=["ControllerPublishVolume"],
    node_actions=["detach-disks"],
    max_calls=1,
    program_flags=_RECONCILE_FLAGS,
    checks_optional_fields=True,
)
def reconcile(objects: Objects) -> None:
    """Attach a volume with an attacher that compares it with several pages of ListVolumes."""
    objects.bound_claim()
    objects.running_pod(objects.bound_claim())
    objects.pause("after a reconciliation")


@sidecar_workload({ATTACHER: NO_FAULTS}, program_flags=_RECONCILE_FLAGS)
def reattach(objects: Objects) -> None:
    """Detach a disk out of band when the attacher is idle, so that no repeated call repairs it."""
    reconcile.steps(objects)
    objects.run.detach_disks()


@sidecar_workload({ATTACHER: [ERRORS], PROVISIONER: NO_FAULTS}, rpcs=_RPCS, nodes=["i-1", "i-2"])
def multi_node(objects: Objects) -> None:
    """Use a volume on two nodes, and then only on the second."""
    claim = objects.bound_claim(accessModes=["ReadWriteMany"])
    first = objects.running_pod(claim, node=0)
    objects.running_pod(claim, node=1)
    objects.delete(POD, first)
    objects.pause("after the first detach")


@sidecar_workload(
    {ATTACHER: NO_FAULTS, PROVISIONER: NO_FAULTS},
    program_flags={PROVISIONER: ["--controller-publish-readonly"]},
)
def access_modes(objects: Objects) -> None:
    modes = ("ReadWriteOnce", "ReadWriteOncePod", "ReadOnlyMany", "ReadWriteMany")
    objects.wait_until_running(
        objects.pod([objects.bound_claim(accessModes=[mode]) for mode in modes])
    )


@sidecar_workload({ATTACHER: NO_FAULTS})
def attach_rejected(objects: Objects) -> None:
    for code in ("RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED"):
        with rejected(objects, "ControllerPublishVolume", code):
            pod = objects.pod([objects.bound_claim()])
        objects.wait_until_running(pod)
    with rejected(objects, "ControllerUnpublishVolume", "NOT_FOUND"):
        objects.delete(POD, pod)
    objects.pause("after the detach")


@sidecar_workload({ATTACHER: NO_FAULTS})
def inline_spec(objects: Objects) -> None:
    """Attach a volume that its VolumeAttachment describes, as for a migrated inline volume."""
    spec = objects.volume_of(objects.bound_claim())["spec"]
    node = next(iter(objects.run.nodes.values()))
    manifest = volume_attachment(
        "", driver=objects.run.driver, disk=spec["csi"]["volumeHandle"], node=node
    )
    inline = {field: spec[field] for field in ("csi", "accessModes")}
    manifest["spec"]["source"] = {"inlineVolumeSpec": inline}
    name = objects.create(ATTACHMENT, manifest)
    objects.wait(ATTACHMENT, name, "is attached", lambda status: status["attached"])
    objects.delete(ATTACHMENT, name)

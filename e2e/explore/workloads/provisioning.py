"""The workloads that provision volumes."""

from __future__ import annotations

from cluster.objects.kinds import (
    CLAIM,
    SNAPSHOT,
    STORAGE_CLASS,
    VOLUME,
    Json,
)
from cluster.users import ATTACHER, PROVISIONER, SNAPSHOTTER
from e2e.explore.workloads.definition import (
    ACTIONS,
    ALL_FAULTS,
    API,
    ERRORS,
    NO_FAULTS,
    sidecar_workload,
    workload,
)
from e2e.explore.workloads.objects import Objects
from e2e.explore.workloads.rejections import rejected

_INVALID_PARAMETERS = (
    {"csi.storage.k8s.io/unknown": "true"},
    {"csi.storage.k8s.io/fstype": "ext4", "fstype": "xfs"},
    {"csi.storage.k8s.io/provisioner-secret-name": "without-namespace"},
    {"csi.storage.k8s.io/secret-name": "missing", "csi.storage.k8s.io/secret-namespace": "default"},
    {"csi.storage.k8s.io/secret-name": "${unknown}", "csi.storage.k8s.io/secret-namespace": "a"},
)


@workload(rpcs=["*"], is_default=True, gates={PROVISIONER: ALL_FAULTS})
def provision(objects: Objects) -> None:
    objects.bound_claim()


@workload(
    rpcs=["CreateVolume", "DeleteVolume"],
    is_default=True,
    gates={PROVISIONER: [ERRORS, ACTIONS, API]},
    checks_optional_fields=True,
)
def clone(objects: Objects) -> None:
    objects.bound_claim(dataSource={"kind": CLAIM.name, "name": objects.bound_claim()})


@workload(
    rpcs=["CreateVolume"],
    sidecars=[SNAPSHOTTER],
    is_default=True,
    gates={PROVISIONER: [ERRORS, ACTIONS, API], SNAPSHOTTER: [ACTIONS]},
    checks_optional_fields=True,
)
def restore(objects: Objects) -> None:
    objects.bound_claim(dataSource=snapshot_source(objects.ready_snapshot(objects.bound_claim())))


def snapshot_source(name: str) -> Json:
    return {"apiGroup": SNAPSHOT.version.partition("/")[0], "kind": SNAPSHOT.name, "name": name}


@sidecar_workload({PROVISIONER: [API]})
def retain(objects: Objects) -> None:
    """Delete a claim whose class retains the volume, and bind the volume to another."""
    objects.use_class(STORAGE_CLASS, "retain", reclaimPolicy="Retain")
    claim = objects.bound_claim()
    volume = objects.volume_of(claim)["metadata"]["name"]
    objects.delete(CLAIM, claim)
    objects.pause("after the claim's deletion")
    is_deleted = any(call.rpc == "DeleteVolume" for call in objects.run.calls())
    objects.expect("retained", not is_deleted, f"the disk of {volume} was deleted")
    objects.api.patch(VOLUME, volume, {"spec": {"claimRef": None}})
    objects.wait(VOLUME, volume, "is available", lambda status: status["phase"] == "Available")
    objects.bound_claim(volumeName=volume)


@sidecar_workload({PROVISIONER: [ERRORS], ATTACHER: NO_FAULTS}, rpcs=["DeleteVolume"])
def volume_first(objects: Objects) -> None:
    """Change an attached volume's reclaim policy and back, and delete it before its claim."""
    claim = objects.bound_claim()
    objects.running_pod(claim)
    volume = objects.volume_of(claim)["metadata"]["name"]
    for policy in ("Retain", "Delete"):
        objects.api.patch(VOLUME, volume, {"spec": {"persistentVolumeReclaimPolicy": policy}})
        objects.pause(f"with the policy {policy}")
    objects.api.delete(VOLUME, volume)
    objects.pause("after the volume's deletion")


@sidecar_workload({PROVISIONER: NO_FAULTS}, sidecars=[SNAPSHOTTER])
def invalid_claims(objects: Objects) -> None:
    """Create claims that the provisioner must refuse, or leave to a volume populator."""
    large = {"requests": {"storage": "2Gi"}}
    source = objects.bound_claim(resources=large)
    specs: list[Json] = [
        {"selector": {"matchLabels": {"tier": "fast"}}},
        {"dataSourceRef": {"apiGroup": "example.com", "kind": "Backup", "name": "daily"}},
        {"volumeAttributesClassName": "missing"},
    ]
    for data in (
        {"kind": CLAIM.name, "name": source},
        snapshot_source(objects.ready_snapshot(source)),
    ):
        specs += [
            {"dataSource": data},  # It is smaller than its source.
            {"dataSource": data, "resources": large, "volumeMode": "Block"},
            {"dataSource": data | {"name": "missing"}},
        ]
    for number, parameters in enumerate(_INVALID_PARAMETERS):
        name = objects.use_class(STORAGE_CLASS, f"invalid{number}", parameters=parameters)
        specs.append({"storageClassName": name})
    claims = [objects.claim(**{"storageClassName": objects.namespace, **spec}) for spec in specs]
    objects.pause("with invalid claims")
    for claim, spec in zip(claims, specs, strict=True):
        is_pending = objects.get(CLAIM, claim)["status"]["phase"] == "Pending"
        objects.expect("invalid-claim", is_pending, f"a claim with {spec} got a volume")


@sidecar_workload({PROVISIONER: NO_FAULTS})
def provision_rejected(objects: Objects) -> None:
    objects.use_class(STORAGE_CLASS, "immediate", volumeBindingMode="Immediate")
    with rejected(objects, "CreateVolume", "INVALID_ARGUMENT"):
        claim = objects.claim()
    objects.delete(CLAIM, claim)  # The provisioner would not retry it for five minutes.
    with rejected(objects, "CreateVolume", "RESOURCE_EXHAUSTED"):
        claim = objects.claim()
    objects.wait_until_bound(claim)
    with rejected(objects, "DeleteVolume", "FAILED_PRECONDITION"):
        objects.api.delete(CLAIM, claim, objects.namespace)
    objects.delete(CLAIM, claim)

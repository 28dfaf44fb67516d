"""Create the objects of another CSI driver and an NFS volume, which the sidecars must ignore."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence

from cluster.objects.kinds import ATTRIBUTES_CLASS, KINDS, SNAPSHOT_CONTENT, Json
from cluster.objects.volumes import (
    claim_of_class,
    persistent_volume,
    storage_class,
    volume_attachment,
)
from cluster.users import ATTACHER, RESIZER, SNAPSHOTTER
from e2e.explore.run.run_record import run_record
from e2e.explore.workloads.definition import FamilyName, workload
from e2e.explore.workloads.objects import Objects, fresh_name
from mockdriver.client import Call

_DRIVER = "other.example.com"


@workload(
    rpcs=["CreateVolume", "ControllerPublishVolume", "CreateSnapshot"],
    sidecars=[ATTACHER, RESIZER, SNAPSHOTTER],
    families=[FamilyName.STARTUP],
)
def second_driver(objects: Objects) -> None:
    """Use a volume while the objects of another driver wait for their own sidecars."""
    _create_objects(objects)
    claim = objects.claim()
    objects.running_pod(claim)
    objects.ready_snapshot(claim)


def _create_objects(objects: Objects) -> None:
    """Leave work for each of the other driver's sidecars, which do not run."""
    namespace, disk = objects.namespace, f"other-{fresh_name()}"
    class_name, bound, nfs, pending, released, content = (fresh_name() for _ in range(6))

    def create(manifest: Json) -> Json:
        kind, name = KINDS[manifest["kind"]], manifest["metadata"]["name"]
        objects.callback(objects.api.delete, kind, name, namespace, force=True)
        return objects.api.create(manifest, namespace)

    create(storage_class(class_name, driver=_DRIVER, wait=False))
    to_provision = create(claim_of_class(pending, class_name))
    with run_record() as record:
        record.foreign_ids += [disk, to_provision["metadata"]["uid"]]
    create(_released_volume(released, disk, namespace))
    create(_snapshot_content(content, disk, namespace))
    create(
        persistent_volume(
            bound, driver=_DRIVER, disk=disk, claim=(namespace, bound), storageClassName=class_name
        )
    )
    node = next(iter(objects.run.nodes.values()))
    create(volume_attachment(bound, driver=_DRIVER, disk=disk, node=node))
    create(_nfs_volume(nfs, class_name, namespace))
    create(ATTRIBUTES_CLASS.manifest(class_name, driverName=_DRIVER, parameters={"iops": "1"}))
    for name in (bound, nfs):
        claim = claim_of_class(name, class_name)
        claim["spec"]["volumeName"] = name
        create(claim)
        objects.wait_until_bound(name)
        objects.change_claim(
            name, resources={"requests": {"storage": "2Gi"}}, volumeAttributesClassName=class_name
        )


def _nfs_volume(name: str, class_name: str, namespace: str) -> Json:
    """Return a volume without a CSI source. No pod uses it, so its server need not exist."""
    volume = persistent_volume(
        name,
        driver=_DRIVER,
        disk=name,
        claim=(namespace, name),
        storageClassName=class_name,
        nfs={"server": "nfs.invalid", "path": "/"},
    )
    del volume["spec"]["csi"]
    return volume


def _released_volume(name: str, disk: str, namespace: str) -> Json:
    """Return a volume whose claim is gone, so that its provisioner should delete it."""
    volume = persistent_volume(
        name,
        driver=_DRIVER,
        disk=disk,
        claimRef={"namespace": namespace, "name": name, "uid": name},
        persistentVolumeReclaimPolicy="Delete",
    )
    volume["metadata"]["annotations"] = {"pv.kubernetes.io/provisioned-by": _DRIVER}
    return volume


def _snapshot_content(name: str, disk: str, namespace: str) -> Json:
    spec = {
        "driver": _DRIVER,
        "deletionPolicy": "Delete",
        "source": {"snapshotHandle": disk},
        "volumeSnapshotRef": {"namespace": namespace, "name": name},
    }
    return SNAPSHOT_CONTENT.manifest(name, spec=spec)


def foreign_calls(calls: Sequence[Call], foreign_ids: Sequence[str]) -> Iterator[str]:
    """Describe each call whose request contains one of the other driver's IDs."""
    for call in calls:
        request = json.dumps(call.request)
        if found := next((id for id in foreign_ids if id in request), None):
            yield f"call {call.sequence}, {call.rpc}, is for {found}, which is another driver's"

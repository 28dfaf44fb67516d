"""The workloads that import a volume or snapshot that already exists in the cloud."""

from __future__ import annotations

from contextlib import closing

from cluster.objects.kinds import (
    GROUP_SNAPSHOT,
    KINDS,
    SNAPSHOT,
    STORAGE_CLASS,
    VOLUME,
    Json,
    Kind,
)
from cluster.objects.volumes import (
    node_affinity,
    persistent_volume,
)
from cluster.users import PROVISIONER, SNAPSHOTTER
from e2e.explore.run.run_record import environment_directory
from e2e.explore.workloads.definition import (
    API,
    NO_FAULTS,
    sidecar_workload,
)
from e2e.explore.workloads.objects import Objects, fresh_name
from e2e.explore.workloads.placement import topology_of
from e2e.explore.workloads.provisioning import snapshot_source
from e2e.explore.workloads.setups import EVERY_SIDECAR, use_secrets, use_volume
from mockdriver.testing.csi_stubs import CsiStubs


@sidecar_workload(EVERY_SIDECAR, adapts=True)
def static_volume(objects: Objects) -> None:
    run, name = objects.run, fresh_name()
    zone = run.control.cloud.GetInstance(id=next(iter(run.nodes))).zone
    run.control.cloud.AddDisk(id=name, zone=zone, size_gib=1)
    storage_class = objects.use_class(
        STORAGE_CLASS, "static", reclaimPolicy="Delete", mountOptions=[]
    )
    volume = persistent_volume(
        name,
        driver=run.driver,
        disk=name,
        storageClassName=storage_class,
        persistentVolumeReclaimPolicy="Delete",
    )
    volume["metadata"]["annotations"] = {"pv.kubernetes.io/provisioned-by": run.driver}
    volume["spec"]["csi"] |= {"fsType": "ext4", "volumeAttributes": {"pool": "old"}}
    for key, value in topology_of(objects, node=0).items():
        if value == zone:
            volume["spec"]["nodeAffinity"] = node_affinity(key, value)
    objects.create(VOLUME, volume)
    objects.wait(VOLUME, name, "is available", lambda status: status["phase"] == "Available")
    use_volume(objects, volumeName=name)


@sidecar_workload({SNAPSHOTTER: [API], PROVISIONER: NO_FAULTS}, checks_optional_fields=True)
def static_snapshot(objects: Objects) -> None:
    """Import a snapshot, and restore it."""
    use_secrets(objects)
    handle = objects.run.control.cloud.AddDiskSnapshot(id=fresh_name(), size_gib=1).id
    name = _import(objects, SNAPSHOT, {"snapshotHandle": handle})
    objects.bound_claim(dataSource=snapshot_source(name))


@sidecar_workload({SNAPSHOTTER: NO_FAULTS}, checks_optional_fields=True)
def static_group(objects: Objects) -> None:
    use_secrets(objects)
    disk = objects.volume_of(objects.bound_claim())["spec"]["csi"]["volumeHandle"]
    with closing(CsiStubs(environment_directory() / "csi.sock", dict)) as driver:
        group = driver.group_controller.CreateVolumeGroupSnapshot(
            name=fresh_name(), source_volume_ids=[disk]
        ).group_snapshot
    handles = {
        "volumeGroupSnapshotHandle": group.group_snapshot_id,
        "volumeSnapshotHandles": [member.snapshot_id for member in group.snapshots],
    }
    _import(objects, GROUP_SNAPSHOT, {"groupSnapshotHandles": handles})
    objects.pause("after the import")


def _import(objects: Objects, kind: Kind, source: Json) -> str:
    """Create a content with this source and its snapshot of `kind`, and wait until it is ready."""
    name = fresh_name()
    content, class_kind = KINDS[f"{kind.name}Content"], KINDS[f"{kind.name}Class"]
    field = kind.name.replace("Volume", "volume")
    spec = {
        "driver": objects.run.driver,
        "deletionPolicy": "Delete",
        "source": source,
        f"{field}Ref": {"namespace": objects.namespace, "name": name},
        f"{field}ClassName": objects.classes[class_kind],
    }
    objects.create(content, content.manifest(name, spec=spec))
    objects.create(kind, kind.manifest(name, spec={"source": {f"{field}ContentName": name}}))
    return objects.wait_until_ready(kind, name)

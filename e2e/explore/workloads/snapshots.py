"""The workloads that take snapshots."""

from __future__ import annotations

import time

from cluster.objects.kinds import (
    CLAIM,
    GROUP_CLASS,
    GROUP_CONTENT,
    GROUP_SNAPSHOT,
    SNAPSHOT,
    SNAPSHOT_CLASS,
    SNAPSHOT_CONTENT,
)
from cluster.users import SNAPSHOTTER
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
from e2e.explore.workloads.provisioning import snapshot_source
from e2e.explore.workloads.rejections import rejected

_GROUP_LIFETIME_SECONDS = 0.5
"""Longer than the usual lag of a cache, so that a race with the deletion needs a fault."""


@workload(
    rpcs=["*Snapshot"], sidecars=[SNAPSHOTTER], is_default=True, gates={SNAPSHOTTER: ALL_FAULTS}
)
def snapshot(objects: Objects) -> None:
    objects.ready_snapshot(objects.bound_claim())


@workload(
    rpcs=["*Snapshot"],
    sidecars=[SNAPSHOTTER],
    program_flags={SNAPSHOTTER: ["--resync-period=4s"]},
    families=[ERRORS, ACTIONS],
    gates={SNAPSHOTTER: [ERRORS]},
)
def resync(objects: Objects) -> None:
    snapshot.steps(objects)


@workload(
    rpcs=["*GroupSnapshot"], sidecars=[SNAPSHOTTER], gates={SNAPSHOTTER: [ERRORS, ACTIONS, API]}
)
def group(objects: Objects) -> None:
    objects.ready_group_snapshot([objects.bound_claim(), objects.bound_claim()])
    time.sleep(_GROUP_LIFETIME_SECONDS)


@sidecar_workload({SNAPSHOTTER: NO_FAULTS}, checks_controller_cache=True)
def controller_cache(objects: Objects) -> None:
    """Take both kinds of snapshot, with the cache mutation detector in snapshot-controller."""
    take_both(objects, objects.bound_claim())


def take_both(objects: Objects, claim: str) -> None:
    objects.ready_snapshot(claim)
    objects.ready_group_snapshot([claim])
    objects.pause("with both kinds of snapshot")


@sidecar_workload({SNAPSHOTTER: NO_FAULTS})
def retain_snapshots(objects: Objects) -> None:
    """Delete a snapshot and a group snapshot whose classes retain the contents."""
    for kind in (SNAPSHOT_CLASS, GROUP_CLASS):
        objects.use_class(kind, "retain", deletionPolicy="Retain")
    claim = objects.bound_claim()
    single, whole = objects.ready_snapshot(claim), objects.ready_group_snapshot([claim])
    objects.pause("before the deletion")
    objects.delete(SNAPSHOT, single)
    objects.delete(GROUP_SNAPSHOT, whole)
    objects.pause("after the deletion")
    deletions = [call.rpc for call in objects.run.calls() if call.rpc.startswith("Delete")]
    objects.expect("retained", not deletions, f"the driver got {', '.join(deletions)}")


@sidecar_workload({SNAPSHOTTER: NO_FAULTS})
def default_classes(objects: Objects) -> None:
    """Take snapshots that name no class, and restore a member of the group."""
    for kind in (SNAPSHOT_CLASS, GROUP_CLASS):
        key = f"{kind.version.partition('.')[0]}.storage.kubernetes.io/is-default-class"
        objects.api.patch(kind, objects.namespace, {"metadata": {"annotations": {key: "true"}}})
    claim = objects.bound_claim()
    objects.ready_group_snapshot([claim], volumeGroupSnapshotClassName=None)
    for member in objects.run.objects_of(SNAPSHOT):
        name = objects.wait_until_ready(SNAPSHOT, member["metadata"]["name"])
        objects.bound_claim(dataSource=snapshot_source(name))
    objects.ready_snapshot(claim, volumeSnapshotClassName=None)


@sidecar_workload({SNAPSHOTTER: NO_FAULTS})
def content_first(objects: Objects) -> None:
    """Delete the source claim and the contents before the snapshots."""
    claim = objects.bound_claim()
    take_both(objects, claim)
    objects.delete(CLAIM, claim)
    for kind in (SNAPSHOT_CONTENT, GROUP_CONTENT):
        for content in objects.run.objects_of(kind):
            objects.api.delete(kind, content["metadata"]["name"])
    objects.pause("after the contents' deletion")


@sidecar_workload({SNAPSHOTTER: NO_FAULTS})
def invalid_snapshots(objects: Objects) -> None:
    """Create snapshots whose source, class or content is missing."""
    unbound = objects.claim(storageClassName="missing")
    claims = [objects.bound_claim(), objects.bound_claim()]
    for source in ("missing", unbound):
        objects.snapshot(source)
    for sources in ([], [unbound]):
        objects.group_snapshot(sources)
    for claim, name in zip(claims, ("missing", None), strict=True):
        objects.snapshot(claim, volumeSnapshotClassName=name)
        objects.group_snapshot([claim], volumeGroupSnapshotClassName=name)
    objects.snapshot("", source={"volumeSnapshotContentName": "missing"})
    objects.group_snapshot([], source={"volumeGroupSnapshotContentName": "missing"})
    objects.pause("with invalid snapshots")


@sidecar_workload({SNAPSHOTTER: NO_FAULTS})
def snapshot_rejected(objects: Objects) -> None:
    claim = objects.bound_claim()
    with rejected(objects, "CreateSnapshot", "INVALID_ARGUMENT"):
        single = objects.snapshot(claim)
    objects.wait_until_ready(SNAPSHOT, single)
    with rejected(objects, "CreateVolumeGroupSnapshot", "INVALID_ARGUMENT"):
        whole = objects.group_snapshot([claim])
    objects.wait_until_ready(GROUP_SNAPSHOT, whole)
    with rejected(objects, "DeleteSnapshot", "FAILED_PRECONDITION"):
        objects.api.delete(SNAPSHOT, single, objects.namespace)
    objects.delete(SNAPSHOT, single)
    with rejected(objects, "DeleteVolumeGroupSnapshot", "FAILED_PRECONDITION"):
        objects.api.delete(GROUP_SNAPSHOT, whole, objects.namespace)
    objects.delete(GROUP_SNAPSHOT, whole)

"""The workloads that provision volumes."""

from __future__ import annotations

from cluster.objects.kinds import CLAIM, SNAPSHOT
from cluster.users import SNAPSHOTTER
from e2e.explore.workloads.definition import (
    workload,
)
from e2e.explore.workloads.objects import Objects


@workload(rpcs=["*"], is_default=True)
def provision(objects: Objects) -> None:
    objects.bound_claim()


@workload(rpcs=["CreateVolume", "DeleteVolume"], is_default=True)
def clone(objects: Objects) -> None:
    objects.bound_claim(dataSource={"kind": CLAIM.name, "name": objects.bound_claim()})


@workload(rpcs=["CreateVolume"], sidecars=[SNAPSHOTTER], is_default=True)
def restore(objects: Objects) -> None:
    name = objects.ready_snapshot(objects.bound_claim())
    api_group = SNAPSHOT.version.partition("/")[0]
    objects.bound_claim(dataSource={"apiGroup": api_group, "kind": SNAPSHOT.name, "name": name})

"""The workloads that take snapshots."""

from __future__ import annotations

import time

from cluster.users import SNAPSHOTTER
from e2e.explore.workloads.definition import (
    FamilyName,
    workload,
)
from e2e.explore.workloads.objects import Objects

_GROUP_LIFETIME_SECONDS = 0.5
"""Longer than the usual lag of a cache, so that a race with the deletion needs a fault."""


@workload(rpcs=["*Snapshot"], sidecars=[SNAPSHOTTER], is_default=True)
def snapshot(objects: Objects) -> None:
    objects.ready_snapshot(objects.bound_claim())


@workload(
    rpcs=["*Snapshot"],
    sidecars=[SNAPSHOTTER],
    program_flags={SNAPSHOTTER: ["--resync-period=4s"]},
    families=[FamilyName.ERRORS, FamilyName.ACTIONS],
)
def resync(objects: Objects) -> None:
    snapshot.steps(objects)


@workload(rpcs=["*GroupSnapshot"], sidecars=[SNAPSHOTTER])
def group(objects: Objects) -> None:
    objects.ready_group_snapshot([objects.bound_claim(), objects.bound_claim()])
    time.sleep(_GROUP_LIFETIME_SECONDS)

"""Ordinary Kubernetes workloads: `python -m e2e.explore.run_workload NAME NAMESPACE`.

The workloads are unaware of the injected faults. Each creates objects with unique names, waits
for each step while it makes progress, and deletes its objects. NAMESPACE is also the name of the
StorageClass and the snapshot classes, and the value of the label that selects the workload's nodes.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable, Mapping

from cluster.api import ApiError
from cluster.objects.kinds import CLAIM, NODE, POD, SNAPSHOT
from cluster.waiting import WaitTimeout
from e2e.explore.families import api_faults, startup_faults
from e2e.explore.run.current_run import CurrentRun, current_run
from e2e.explore.run.run_record import report_problem, run_record
from e2e.explore.verdicts import agreement
from e2e.explore.workloads import other_driver, volume_health
from e2e.explore.workloads.nodes import full, refresh, register
from e2e.explore.workloads.objects import Cancelled, Objects

_EXPANDED = {"storage": "2Gi"}
_MANY_CLAIMS = 12

_GROUP_LIFETIME_SECONDS = 0.5
"""Longer than the usual lag of a cache, so that a race with the deletion needs a fault."""


def provision(objects: Objects) -> None:
    objects.bound_claim()


def mount(objects: Objects) -> None:
    objects.running_pod(objects.claim())


def move(objects: Objects) -> None:
    claim = objects.claim()
    objects.delete(POD, objects.running_pod(claim, node=0))
    objects.running_pod(claim, node=1)


def block(objects: Objects) -> None:
    objects.running_pod(objects.claim(volumeMode="Block"), block=True)


def expand(objects: Objects) -> None:
    claim = objects.bound_claim()
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    _finish_expansion(objects, claim)


def offline(objects: Objects) -> None:
    """Expand a volume that is in use, which the driver can do only after the pod has stopped."""
    claim = objects.claim()
    first = objects.running_pod(claim)
    objects.change_claim(claim, resources={"requests": _EXPANDED})
    objects.delete(POD, first)
    _finish_expansion(objects, claim)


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


def inline(objects: Objects) -> None:
    objects.running_pod_with_inline_volume()


def shared(objects: Objects) -> None:
    """Use one volume in two pods on one node."""
    claim = objects.claim()
    objects.running_pod(claim)
    objects.running_pod(claim)


def topology(objects: Objects) -> None:
    """Let the scheduler select a node in the last node's zone, before the volume exists."""
    node = list(objects.run.nodes.values())[-1]
    labels = objects.api.get(NODE, node)["metadata"]["labels"]
    keys = (objects.run.registration(node) or {})["topologyKeys"]
    objects.running_pod_in(objects.claim(), {key: labels[key] for key in keys})


def snapshot(objects: Objects) -> None:
    objects.ready_snapshot(objects.bound_claim())


def group(objects: Objects) -> None:
    objects.ready_group_snapshot([objects.bound_claim(), objects.bound_claim()])
    time.sleep(_GROUP_LIFETIME_SECONDS)


def restore(objects: Objects) -> None:
    name = objects.ready_snapshot(objects.bound_claim())
    api_group = SNAPSHOT.version.partition("/")[0]
    objects.bound_claim(dataSource={"apiGroup": api_group, "kind": SNAPSHOT.name, "name": name})


def clone(objects: Objects) -> None:
    objects.bound_claim(dataSource={"kind": CLAIM.name, "name": objects.bound_claim()})


def many(objects: Objects) -> None:
    """Provision and attach many volumes at once."""
    objects.wait_until_running(objects.pod([objects.claim() for _ in range(_MANY_CLAIMS)]))


def expand_many(objects: Objects) -> None:
    """Expand many volumes at once, with a driver that needs no expansion on the node."""
    claims = [objects.claim() for _ in range(_MANY_CLAIMS)]
    for claim in claims:
        objects.wait_until_bound(claim)
    for claim in claims:
        objects.change_claim(claim, resources={"requests": _EXPANDED})
    for claim in claims:
        _wait_until_expanded(objects, claim)


def second_driver(objects: Objects) -> None:
    """Use a volume while the objects of another driver wait for their own sidecars."""
    other_driver.create_objects(objects)
    claim = objects.claim()
    objects.running_pod(claim)
    objects.ready_snapshot(claim)


def republish(objects: Objects) -> None:
    """Update a running pod, which makes the kubelet publish its volume again."""
    pod = objects.running_pod(objects.claim())
    mark = objects.run.calls()[-1].sequence
    objects.api.patch(POD, pod, {"metadata": {"labels": {"updated": "true"}}}, objects.namespace)

    def is_republished() -> bool:
        later = [call for call in objects.run.calls() if call.sequence > mark]
        return any((call.rpc, call.code) == ("NodePublishVolume", "OK") for call in later)

    objects.wait_for_step(POD, pod, "is republished", is_republished)


def health(objects: Objects) -> None:
    volume_health.report_conditions(objects, objects.running_pod(objects.claim()))


WORKLOADS: Mapping[str, Callable[[Objects], None]] = {
    **{
        workload.__name__.replace("_", "-"): workload
        for workload in (
            *(provision, mount, move, block, expand, snapshot, restore, clone, register),
            *(group, modify, offline, inline, shared, topology, many, second_driver),
            *(expand_many, republish, health, refresh, full),
        )
    },
    # These differ from another workload only in their setup.
    "capacity": topology,
    "default-timing": mount,
    "resync": snapshot,
}


def _run(name: str, run: CurrentRun) -> None:
    api_faults.begin()
    startup_faults.begin(run)
    with Objects(run) as objects:
        try:
            WORKLOADS[name](objects)
            with run_record() as record:
                is_whole = not (record.is_cancelled or record.has_lost_sources)
            if is_whole:
                agreement.check(run)
        except Cancelled:
            pass
        except ApiError as error:
            with run_record() as record:
                if not (error.code == 404 and record.has_acted):  # The action deleted the object.
                    raise


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=WORKLOADS)
    parser.add_argument("namespace")
    options = parser.parse_args()
    try:
        with current_run(options.namespace) as run:
            _run(options.name, run)
    except WaitTimeout as error:
        sys.exit(str(error))
    except Exception as error:
        # Otherwise, a run that tested nothing would count as one that failed cleanly.
        report_problem("workload-error", repr(error))
        raise


if __name__ == "__main__":
    main()

"""Find the objects that a run left stuck: `python -m e2e.explore.stuck_objects NAMESPACE`.

`mockdriver explore --check` runs this after each run, because the driver cannot see API objects.
An object is stuck if it outlives its workload, or if it stalled although an action was over and all
of its sources existed.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from contextlib import suppress

from e2e.cluster.api import Api, ApiError
from e2e.cluster.waiting import WaitTimeout, wait_until
from e2e.explore.run_record import environment_directory, run_record
from e2e.explore.workload_objects import PATIENCE_SECONDS, Objects, connect
from e2e.objects.kinds import (
    ATTACHMENT,
    ATTRIBUTES_CLASS,
    CLAIM,
    GROUP_CONTENT,
    GROUP_SNAPSHOT,
    POD,
    SNAPSHOT,
    SNAPSHOT_CONTENT,
    VOLUME,
    Json,
    Kind,
)

_KINDS = (
    *(POD, CLAIM, VOLUME, ATTACHMENT, ATTRIBUTES_CLASS),
    *(SNAPSHOT, SNAPSHOT_CONTENT, GROUP_SNAPSHOT, GROUP_CONTENT),
)


def problems(api: Api, namespace: str) -> list[str]:
    """Describe the objects that are stuck, except those that an earlier run reported."""
    driver = Objects(api, namespace).driver()
    file = environment_directory() / "stuck.txt"
    file.touch()
    reported = file.read_text(encoding="utf-8").splitlines()

    def remaining() -> dict[str, Json]:
        return {key: item for key, item in _objects(api, namespace, driver) if key not in reported}

    with suppress(WaitTimeout):
        wait_until(lambda: not remaining(), "the objects are gone", PATIENCE_SECONDS)
    stuck = remaining()
    file.write_text("\n".join([*reported, *stuck]), encoding="utf-8")
    with run_record() as record:
        # After a fault that fails every retry, a stall is expected.
        stalls = [record.stall] if record.stall and record.has_acted else []
    return [*stalls, *(_describe(key, item["metadata"]) for key, item in stuck.items())]


def _objects(api: Api, namespace: str, driver: str) -> Iterator[tuple[str, Json]]:
    for kind in _KINDS:
        for item in _list(api, kind, namespace):
            if kind.namespaced or _driver_of(item) == driver:
                yield f"{kind.name} {item['metadata']['name']}", item


def _list(api: Api, kind: Kind, namespace: str) -> list[Json]:
    try:
        return api.all(kind, namespace)
    except ApiError as error:
        if error.code == 404:  # Only workloads with snapshots install their CRDs.
            return []
        raise


def _driver_of(item: Json) -> object:
    spec = item.get("spec", {})
    return item.get("driverName") or spec.get("attacher") or spec.get("csi", spec).get("driver")


def _describe(name: str, metadata: Json) -> str:
    if "deletionTimestamp" not in metadata:
        return f"{name} was not deleted"
    finalizers = ", ".join(metadata.get("finalizers", ["none"]))
    return f"{name} is still Terminating (finalizers: {finalizers})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("namespace")
    if found := problems(connect(), parser.parse_args().namespace):
        raise SystemExit("; ".join(found))


if __name__ == "__main__":
    main()

"""Disturb a workload while a CSI call is held: `python -m e2e.explore.actions NAME NAMESPACE`.

`mockdriver explore --while-held` runs these actions. They apply to every RPC.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase

from e2e.cluster.api import Api
from e2e.cluster.users import NODE_INFO_SIDECAR
from e2e.cluster.waiting import WaitTimeout, wait_until
from e2e.explore import components
from e2e.explore.current_run import connect, node_names
from e2e.explore.patience import slowdown
from e2e.explore.run_record import RunRecord, run_record
from e2e.objects.kinds import CLAIM, CSI_NODE, KINDS, NODE

_REACTION_SECONDS = 3.0
"""How long controllers get to react to a deletion that a finalizer keeps from finishing."""

_SIDECARS = {
    "CreateVolume": ["csi-provisioner"],
    "DeleteVolume": ["csi-provisioner"],
    "Controller*ublishVolume": ["csi-attacher"],
    "ControllerExpandVolume": ["csi-resizer"],
    "ControllerModifyVolume": ["csi-resizer"],
    "*Snapshot": ["csi-snapshotter"],
    "ControllerGetNodeInfo": [NODE_INFO_SIDECAR, "csi-attacher"],
}
"""The possible callers of each controller RPC. The first one that is running made the call."""


def delete_workload(api: Api, namespace: str, record: RunRecord) -> None:
    """Delete all of the workload's objects at once, as a user who gives up would."""
    record.is_cancelled = True
    _delete(api, namespace, record.created)


def delete_sources(api: Api, namespace: str, record: RunRecord) -> None:
    """Delete all objects except the newest. A workload builds each object on the earlier ones."""
    sources = record.created[:-1]
    record.has_lost_sources = bool(sources)
    _delete(api, namespace, sources)


def delete_node(api: Api, namespace: str, record: RunRecord) -> str:
    """Delete the node that the scheduler has selected for the first claim, and return its name."""
    claim = api.get(CLAIM, record.created[0][1], namespace)
    node = str(claim["metadata"]["annotations"]["volume.kubernetes.io/selected-node"])
    api.delete(NODE, node)
    wait_until(lambda: api.find(CSI_NODE, node) is None, f"the CSINode of {node} is gone")
    return node


def recreate_node(api: Api, namespace: str, record: RunRecord) -> None:
    """Delete the selected node, and restart its kubelet, which registers it under the same name."""
    node = delete_node(api, namespace, record)
    (instance,) = (instance for instance, name in node_names().items() if name == node)
    components.kill_kubelet(instance, record)


def _delete(api: Api, namespace: str, objects: Sequence[tuple[str, str]]) -> None:
    for kind, name in reversed(objects):
        api.delete(KINDS[kind], name, namespace)
    with suppress(WaitTimeout):
        wait_until(
            lambda: not any(api.find(KINDS[kind], name, namespace) for kind, name in objects),
            "the objects are gone",
            _REACTION_SECONDS * slowdown(),
        )


def kill_caller(record: RunRecord) -> None:
    """Send SIGKILL to the kubelet or sidecar that made the held call. The cluster restarts it."""
    rpc = os.environ["MOCKDRIVER_HELD_RPC"]
    if rpc.startswith("Node"):
        components.kill_kubelet(os.environ["MOCKDRIVER_HELD_NODE"], record)
        return
    (names,) = (names for pattern, names in _SIDECARS.items() if fnmatchcase(rpc, pattern))
    running = components.sidecars()
    caller = next((name for name in names if name in running), None)
    if caller is None:
        raise SystemExit(f"the caller of {rpc} is not running")
    components.kill(caller, running[caller], record)


_Deletion = Callable[[Api, str, RunRecord], object]

ACTIONS: Mapping[str, tuple[_Deletion | None, bool]] = {
    "delete-workload": (delete_workload, False),
    "delete-sources": (delete_sources, False),
    "kill-caller": (None, True),
    "delete-workload-and-kill": (delete_workload, True),
    "delete-sources-and-kill": (delete_sources, True),
    "delete-node": (delete_node, False),
    "delete-node-and-kill": (delete_node, True),
    "recreate-node": (recreate_node, False),
}
"""What each action deletes, and whether it then kills the caller.

The deletion comes first, so that the restarted caller is certain to see it.
"""


def names(*, selects_node: bool) -> list[str]:
    """Return the actions for a workload, depending on whether its claim has a selected node."""
    return [name for name in ACTIONS if selects_node or "node" not in name]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=ACTIONS)
    parser.add_argument("namespace")
    options = parser.parse_args()
    delete, kills = ACTIONS[options.name]
    with run_record() as record:
        record.has_acted = True
        if delete is not None:
            delete(connect(), options.namespace, record)
        if kills:
            kill_caller(record)


if __name__ == "__main__":
    main()

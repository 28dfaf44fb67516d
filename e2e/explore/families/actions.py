"""Disturb a workload while a CSI call is held. The arguments are NAME and NAMESPACE.

`mockdriver explore --while-held` runs these actions. They apply to every RPC.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from cluster.driver_environment import DriverEnvironment
from cluster.objects.kinds import CLAIM, CSI_NODE, KINDS, NODE, Json
from cluster.users import KUBELET
from cluster.waiting import WaitTimeout, wait_until
from e2e.explore.families.family import Family
from e2e.explore.run import components, driver_relay
from e2e.explore.run.current_run import CurrentRun, current_run, node_names
from e2e.explore.run.driver_relay import OUTAGE_SECONDS
from e2e.explore.run.patience import slowdown
from e2e.explore.run.run_record import RunRecord, has_bare_nodes, run_record
from e2e.explore.workloads.definition import FamilyName, Workload
from e2e.explore.workloads.objects import SELECTED_NODE
from mockdriver.control.v1.faults_pb2 import Fault

_REACTION_SECONDS = 3.0
"""How long controllers get to react to a deletion that a finalizer keeps from finishing."""


def delete_workload(run: CurrentRun, record: RunRecord) -> None:
    """Delete all of the workload's objects at once, as a user who gives up would."""
    record.is_cancelled = True
    _delete(run, record.created)


def delete_sources(run: CurrentRun, record: RunRecord) -> None:
    """Delete all objects except the newest. A workload builds each object on the earlier ones."""
    sources = record.created[:-1]
    record.has_lost_sources = bool(sources)
    _delete(run, sources)


def delete_node(run: CurrentRun, record: RunRecord) -> Json:
    """Delete the only node, or the one that the first claim has selected. Return the old Node."""
    name, *others = node_names().values()
    if others:
        claim = run.api.get(CLAIM, record.created[0][1], run.namespace)
        name = claim["metadata"]["annotations"][SELECTED_NODE]
    node = run.api.get(NODE, name)
    run.api.delete(NODE, name)
    wait_until(lambda: run.api.find(CSI_NODE, name) is None, f"the CSINode of {name} is gone")
    return node


def delete_node_and_workload(run: CurrentRun, record: RunRecord) -> None:
    """Delete the selected node and then the workload, as when a cluster scales down."""
    delete_node(run, record)
    delete_workload(run, record)


def recreate_node(run: CurrentRun, record: RunRecord) -> None:
    """Delete a node, and restart its kubelet, which registers it under the same name."""
    instance = _instance_of(delete_node(run, record))
    if has_bare_nodes():
        run.register_bare_node(instance)
    else:
        components.kill_kubelet(instance, record)


def replace_node(run: CurrentRun, record: RunRecord) -> None:
    """Replace a Node with a copy while its kubelet keeps running, and register the plugin again."""
    node = delete_node(run, record)
    metadata = {field: node["metadata"][field] for field in ("name", "labels", "annotations")}
    run.api.create(node | {"metadata": metadata})
    if has_bare_nodes():
        run.register_bare_node(_instance_of(node))
    else:
        _register_again(run, [_instance_of(node)], record)


def detach_disks(run: CurrentRun, record: RunRecord) -> None:
    """Detach the workload's disks out of band, as an administrator could in the cloud's console."""
    run.detach_disks()


def remove_plugin(run: CurrentRun, record: RunRecord) -> None:
    """Take the driver off the bare nodes until the run ends, and delete the workload.

    This happens when a node shuts down. Its volumes must still be detached.
    """
    for node in run.nodes.values():
        run.api.patch(CSI_NODE, node, {"spec": {"drivers": []}})
    delete_workload(run, record)


def _instance_of(node: Json) -> str:
    return next(id for id, name in node_names().items() if name == node["metadata"]["name"])


def stop_driver(run: CurrentRun, record: RunRecord) -> None:
    """Take the whole driver down for a moment: the controller, and the plugin of each node.

    The sidecars lose their connection. A kubelet gets UNAVAILABLE, and registers the plugin again.
    """
    record.disconnected += components.driver_clients()
    components.kill_relay(record)
    if has_bare_nodes():
        return
    outage = Fault(rpc="Node*", code="UNAVAILABLE", lifetime=f"{OUTAGE_SECONDS}s", optional=True)
    run.control.faults.CreateFault(fault=outage)
    _register_again(run, list(node_names()), record)


def _register_again(run: CurrentRun, instances: Sequence[str], record: RunRecord) -> None:
    """Remove the plugin from these nodes. The settling step waits until it is back."""
    last_call = run.control.journal.CountCalls().last_sequence
    for instance in instances:
        record.unregistered[instance] = last_call
        components.unregister_plugin(instance)


def _delete(run: CurrentRun, objects: Sequence[tuple[str, str]]) -> None:
    for kind, name in reversed(objects):
        run.api.delete(KINDS[kind], name, run.namespace)
    with suppress(WaitTimeout):
        wait_until(
            lambda: (
                not any(run.api.find(KINDS[kind], name, run.namespace) for kind, name in objects)
            ),
            "the objects are gone",
            _REACTION_SECONDS * slowdown(),
        )


def kill_caller(record: RunRecord) -> None:
    """Send SIGKILL to the kubelet or sidecar that made the held call. The cluster restarts it."""
    rpc = os.environ["MOCKDRIVER_HELD_RPC"]
    names = components.callers(rpc)
    if KUBELET in names:
        components.kill_kubelet(os.environ["MOCKDRIVER_HELD_NODE"], record)
        return
    running = components.sidecars()
    caller = next((name for name in names if name in running), None)
    if caller is None:
        raise SystemExit(f"the caller of {rpc} is not running")
    components.kill(caller, running[caller], record)


_Change = Callable[[CurrentRun, RunRecord], object]

GENERAL_ACTIONS: Mapping[str, tuple[_Change | None, bool]] = {
    "delete-workload": (delete_workload, False),
    "delete-sources": (delete_sources, False),
    "kill-caller": (None, True),
    "delete-workload-and-kill": (delete_workload, True),
    "delete-sources-and-kill": (delete_sources, True),
    "stop-driver": (stop_driver, False),
}
"""What each action changes, and whether it then kills the caller. Every workload gets these.

The change comes first, so that the restarted caller is certain to see it.
"""

ACTIONS: Mapping[str, tuple[_Change | None, bool]] = {
    **GENERAL_ACTIONS,
    "detach-disks": (detach_disks, False),
    "remove-plugin": (remove_plugin, False),
    "delete-node": (delete_node, False),
    "delete-node-and-kill": (delete_node, True),
    "delete-node-and-workload": (delete_node_and_workload, False),
    "recreate-node": (recreate_node, False),
    "replace-node": (replace_node, False),
}


class Actions(Family):
    name = FamilyName.ACTIONS
    help = f"inject no errors, but act while each call is held: {', '.join(ACTIONS)}"
    # This keeps a sidecar from giving up on a held call while a slow action runs.
    sidecar_flags = ("--timeout=2m",)
    runs_per_call = 3  # An action runs before a call, after it, and after a timeout.

    def actions(self, workload: Workload) -> Sequence[str]:
        return [*GENERAL_ACTIONS, *workload.node_actions]

    def parts(self, workload: Workload) -> int:
        return 3

    def after_driver(self, environment: DriverEnvironment) -> None:
        """Connect the sidecars to the driver through a socket that an action can close."""
        environment.socket = environment.directory / driver_relay.SOCKET
        sockets = [str(environment.socket), str(environment.driver.socket)]
        environment.processes.start(
            driver_relay.NAME, [sys.executable, "-m", driver_relay.__name__, *sockets]
        )
        wait_until(environment.socket.exists, "the relay has a socket")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=ACTIONS)
    parser.add_argument("namespace")
    options = parser.parse_args()
    change, kills = ACTIONS[options.name]
    with current_run(options.namespace) as run, run_record() as record:
        record.has_acted = True
        if change is not None:
            change(run, record)
        if kills:
            kill_caller(record)


if __name__ == "__main__":
    main()

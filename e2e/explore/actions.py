"""Disturb a workload while a CSI call is held: `python -m e2e.explore.actions NAME NAMESPACE`.

`mockdriver explore --while-held` runs these actions. They apply to every workload and every RPC.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path

import psutil

from e2e.cluster.api import Api
from e2e.cluster.processes import command_lines
from e2e.cluster.users import NODE_INFO_SIDECAR
from e2e.cluster.waiting import WaitTimeout, wait_until
from e2e.explore.run_record import RunRecord, environment_directory, run_record
from e2e.explore.workload_objects import PATIENCE_SECONDS, connect
from e2e.objects.kinds import KINDS

_REACTION_SECONDS = PATIENCE_SECONDS / 10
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

_KUBELETS = ("kubelet", "hollownode")


def delete_workload(api: Api, namespace: str, record: RunRecord) -> None:
    """Delete all of the workload's objects at once, as a user who gives up would."""
    record.is_cancelled = True
    _delete(api, namespace, record.created)


def delete_sources(api: Api, namespace: str, record: RunRecord) -> None:
    """Delete all objects except the newest. A workload builds each object on the earlier ones."""
    sources = record.created[:-1]
    record.has_lost_sources = bool(sources)
    _delete(api, namespace, sources)


def _delete(api: Api, namespace: str, objects: Sequence[tuple[str, str]]) -> None:
    for kind, name in reversed(objects):
        api.delete(KINDS[kind], name, namespace)
    with suppress(WaitTimeout):
        wait_until(
            lambda: not any(api.find(KINDS[kind], name, namespace) for kind, name in objects),
            "the objects are gone",
            _REACTION_SECONDS,
        )


def kill_caller() -> None:
    """Send SIGKILL to the kubelet or sidecar that made the held call. The cluster restarts it."""
    rpc, directory = os.environ["MOCKDRIVER_HELD_RPC"], environment_directory()
    if rpc.startswith("Node"):
        root = directory / "k" / os.environ["MOCKDRIVER_HELD_NODE"]
        callers = _processes(_KUBELETS, f"*-root-dir={root}")
    else:
        (names,) = (names for pattern, names in _SIDECARS.items() if fnmatchcase(rpc, pattern))
        callers = _processes(names, f"--csi-address={directory}/*")
    if not callers:
        raise SystemExit(f"the caller of {rpc} is not running")
    callers[0].kill()


def _processes(programs: Sequence[str], flag: str) -> list[psutil.Process]:
    """Return the processes that run one of the programs with a flag that matches the pattern."""
    running = list(command_lines())
    return [
        process
        for program in programs
        for process, command in running
        if program in (Path(command[0]).name, *command[3:4])  # PROGRAM, or python -m MODULE PROGRAM
        and any(fnmatchcase(word, flag) for word in command)
    ]


_Deletion = Callable[[Api, str, RunRecord], None]

ACTIONS: Mapping[str, tuple[_Deletion | None, bool]] = {
    "delete-workload": (delete_workload, False),
    "delete-sources": (delete_sources, False),
    "kill-caller": (None, True),
    "delete-workload-and-kill": (delete_workload, True),
    "delete-sources-and-kill": (delete_sources, True),
}
"""What each action deletes, and whether it then kills the caller.

The deletion comes first, so that the restarted caller is certain to see it.
"""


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
            kill_caller()


if __name__ == "__main__":
    main()

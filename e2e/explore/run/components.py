"""Find and kill the sidecars and kubelets of the current run, and judge their exits."""

from __future__ import annotations

import signal
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path

import psutil

from cluster import snapshots
from cluster.exits import Exit, exits_in
from cluster.processes import command_lines
from cluster.users import KUBELET, NODE_INFO_SIDECAR
from cluster.waiting import WaitTimeout, wait_until
from e2e.explore.run import driver_relay
from e2e.explore.run.run_record import RunRecord, environment_directory, run_record, sidecar_names

_NODE_MARK = "-on-"
"""Part of every node's name, which is also the name of a hollow node's process."""

_RESTART_SECONDS = 20

_CALLERS = {
    "CreateVolume": ["csi-provisioner"],
    "DeleteVolume": ["csi-provisioner"],
    "Controller*ublishVolume": ["csi-attacher"],
    "ControllerExpandVolume": ["csi-resizer"],
    "ControllerModifyVolume": ["csi-resizer"],
    "*Snapshot": ["csi-snapshotter"],
    "ControllerGetNodeInfo": [NODE_INFO_SIDECAR, "csi-attacher"],
    "Node*": [KUBELET],
}


def callers(rpc: str) -> list[str]:
    """Return the possible callers of an RPC. The first one that is running makes the call."""
    (names,) = (names for pattern, names in _CALLERS.items() if fnmatchcase(rpc, pattern))
    return names


def sidecars() -> dict[str, psutil.Process]:
    """Return the running sidecars by the names of their kubeconfigs.

    A binary can have any name. If it is a wrapper script, the script stands for its children.
    """
    found = {}
    for process, command in command_lines():
        flags = dict(word.split("=", 1) for word in command if "=" in word)
        if flags.get("--kubeconfig", "").rpartition("/")[0] == str(environment_directory()):
            with suppress(psutil.NoSuchProcess):
                found[process.pid] = (Path(flags["--kubeconfig"]).stem, process, process.ppid())
    return {name: process for name, process, parent in found.values() if parent not in found}


def driver_clients() -> list[str]:
    """Return the names of the sidecars that connect to the driver."""
    return [name for name in sidecar_names() if name != snapshots.CONTROLLER]


def restarted_sidecars() -> dict[str, psutil.Process]:
    """Return the sidecars, after waiting for those that are about to restart."""
    with suppress(WaitTimeout):
        wait_until(lambda: set(sidecar_names()) <= set(sidecars()), "sidecars", _RESTART_SECONDS)
    return sidecars()


def restart_sidecars() -> None:
    running = restarted_sidecars()
    with run_record() as record:
        for name, process in running.items():
            kill(name, process, record)


def kubelet_directory(instance: str) -> Path:
    return environment_directory() / "k" / instance


def unregister_plugin(instance: str) -> None:
    """Make the kubelet unregister the node plugin, which then recreates its socket."""
    for socket in kubelet_directory(instance).glob("plugins_registry/*.sock"):
        socket.unlink(missing_ok=True)


def kill_kubelet(instance: str, record: RunRecord) -> None:
    """Kill the kubelet of a real or hollow node. If it is restarting, wait for it first."""
    flag = f"-root-dir={kubelet_directory(instance)}"

    def running() -> psutil.Process | None:
        for process, (program, *flags) in command_lines():
            if Path(program).name in (KUBELET, "hollownode") and {flag, f"-{flag}"} & set(flags):
                return process
        return None

    kill(KUBELET, wait_until(running, f"the kubelet of {instance} is running"), record)


def kill_relay(record: RunRecord) -> None:
    words = {driver_relay.__name__, str(environment_directory() / driver_relay.SOCKET)}

    def running() -> psutil.Process | None:
        return next((process for process, line in command_lines() if words <= set(line)), None)

    kill(driver_relay.NAME, wait_until(running, "the relay is running"), record)


def kill(name: str, process: psutil.Process, record: RunRecord) -> None:
    """Send SIGKILL to a component, which then restarts, and record that this was intended."""
    record.killed.append(name)
    if name == NODE_INFO_SIDECAR:
        record.disconnected.append("csi-attacher")  # It reaches the driver through that sidecar.
    with suppress(psutil.NoSuchProcess):  # It has just exited, and restarts all the same.
        children = [] if name == KUBELET else process.children(recursive=True)
        for each in (process, *children):
            with suppress(psutil.NoSuchProcess):
                each.kill()


def exits(logs: Mapping[Path, bytes]) -> list[Exit]:
    """Return the exits that these logs record."""
    return [
        exit._replace(name=_component(exit.name))
        for log in logs.values()
        for exit in exits_in(log.decode(errors="replace"))
    ]


def with_data_races(logs: Mapping[Path, bytes]) -> set[str]:
    """Return the components in whose logs Go's race detector has reported a race."""
    return {_component(path.stem) for path, log in logs.items() if b"WARNING: DATA RACE\n" in log}


def _component(process_name: str) -> str:
    return KUBELET if _NODE_MARK in process_name else process_name


def unexpected(all_exits: list[Exit], record: RunRecord) -> Iterator[Exit]:
    """Yield the exits that the run did not cause on purpose. A kill excuses only one exit."""
    kills = Counter(record.killed)
    for exit in all_exits:
        if exit.code == -signal.SIGKILL and kills[exit.name]:
            kills[exit.name] -= 1
        elif exit.name not in record.disconnected:
            yield exit

"""A machine for a real node: `python -m e2e.cluster.machine FILE`.

Its process 1 has namespaces of its own for processes, mounts, network, name and IPC. So all that
runs on it ends with that one process, containers too, and takes mounts and addresses along. It sees
the files of this machine, and writes into a copy that is gone with it.
"""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from e2e.cluster import cgroups, linux

API_ADDRESS = "10.0.0.1"
"""The first address of services, which is the API server's; no kube-proxy is needed for it."""


BRIDGE = "pods"
"""The interface that pods are connected to. Its address is the node's."""

_TRIES = 10
"""After so many ends in a row, a few seconds, a service is given up."""


@dataclass(frozen=True)
class Machine:
    """What a machine is made of.

    `folders` are shared with this machine, at the same paths; what is mounted in `shared` is seen
    too. `places` are folders of this machine that are elsewhere on the new one. `services` are its
    programs by name.
    """

    name: str
    scratch: str
    folders: Sequence[str]
    shared: Sequence[str]
    places: Mapping[str, str]
    address: str
    cgroup: str
    services: Mapping[str, list[str]]


def main(file: str) -> int:
    """Be a machine until SIGTERM."""
    machine = Machine(**json.loads(Path(file).read_text(encoding="utf-8")))
    cgroups.make(machine.cgroup)
    linux.unshare(
        linux.CLONE_NEWNS
        | linux.CLONE_NEWNET
        | linux.CLONE_NEWPID
        | linux.CLONE_NEWUTS
        | linux.CLONE_NEWIPC
    )
    lives, held = os.pipe()
    first = os.fork()
    if first == 0:
        os.close(held)
        linux.end_with_parent()
        os.set_blocking(lives, False)
        try:
            os.read(lives, 1)
        except BlockingIOError:
            _be_process_one(machine)  # else our parent ended before we asked the kernel
        os._exit(1)
    signal.signal(signal.SIGTERM, lambda *_: os.kill(first, signal.SIGKILL))
    _, status = os.waitpid(first, 0)  # which returns when all others have ended too
    cgroups.remove(machine.cgroup)
    return 0 if os.WIFSIGNALED(status) else 1


def _be_process_one(machine: Machine) -> None:
    _change_root(machine)
    _make_network(machine.address)
    socket.sethostname(machine.name)
    _keep_running(machine.services)


def _change_root(machine: Machine) -> None:
    """Change to a copy of this machine's files that is written to memory."""
    scratch = machine.scratch
    root = f"{scratch}/root"
    _run("mount", "-t", "tmpfs", "tmpfs", scratch)
    for name in ("upper", "work", "root"):
        Path(scratch, name).mkdir()
    _run(
        *("mount", "-t", "overlay", "overlay", root),
        *("-o", f"lowerdir=/,upperdir={scratch}/upper,workdir={scratch}/work"),
    )
    _run("mount", "-t", "proc", "proc", f"{root}/proc")
    _run("mount", "-t", "sysfs", "sysfs", f"{root}/sys")
    _run("mount", "-t", "tmpfs", "tmpfs", f"{root}/run")
    binds = [("--bind", folder, folder) for folder in machine.folders]
    binds += [("--rbind", path, path) for path in ("/dev", "/sys/fs/cgroup", *machine.shared)]
    binds += [("--rbind", source, target) for target, source in machine.places.items()]
    for how, source, target in binds:
        Path(root + target).mkdir(parents=True, exist_ok=True)
        _run("mount", how, source, root + target)
    Path(root, "old").mkdir()
    os.chdir(root)
    _run("pivot_root", ".", "old")
    os.chdir("/")
    _run("umount", "--lazy", "/old")
    Path("/old").rmdir()
    # What a driver mounts in its pod is to come out of it.
    _run("mount", "--make-rshared", "/")


def _make_network(address: str) -> None:
    _run("ip", "link", "set", "lo", "up")
    _run("ip", "address", "add", f"{API_ADDRESS}/32", "dev", "lo")
    # Without an address of its own it has one of its pods', another when that ends; all others
    # would send to the old one for up to a minute.
    _run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "type", "bridge")
    _run("ip", "address", "add", address, "dev", BRIDGE)
    _run("ip", "link", "set", BRIDGE, "up")
    _run("ip", "route", "add", "default", "via", address.partition("/")[0])
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")


def _keep_running(services: Mapping[str, list[str]]) -> None:
    """Start a service again when it has ended; return when one ends by itself again and again.

    A kubelet does so as long as a containerd that was killed is not ready again.
    """
    running = {_start(command): name for name, command in services.items()}
    ends = Counter[str]()
    while True:
        process, status = os.wait()  # all orphans of this machine are ours
        name = running.pop(process, None)
        if name is None:
            continue
        ends[name] = 0 if os.WIFSIGNALED(status) else ends[name] + 1
        if ends[name] == _TRIES:
            print(f"{name} ended with {os.WEXITSTATUS(status)}", flush=True)
            return
        time.sleep(0.5)
        running[_start(services[name])] = name


def _start(command: list[str]) -> int:
    # Not by subprocess, which would wait for some of them itself.
    return os.posix_spawnp(command[0], command, os.environ, setsid=True)


def _run(*command: str) -> None:
    subprocess.run(command, check=True)  # noqa: S603


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))

"""Simulate a real node's machine with Linux namespaces: `python -m cluster.machine FILE`.

The machine has separate PID, mount, network, UTS and IPC namespaces. When its PID 1 exits, the
kernel removes all of its processes, including containers, and its mounts and addresses. Its root is
an overlay of the host's root, and writes to it are discarded on exit.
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

from cluster import cgroups, linux
from cluster.exits import Exit

API_ADDRESS = "10.0.0.1"
"""The cluster IP of the `kubernetes` Service.

Each node has this address on its loopback interface, where gateway.py forwards connections to the
API server. No kube-proxy is needed.
"""


BRIDGE = "pods"
"""The interface that pods are connected to. Its address is the node's."""

KUBELET_SYSCTLS = (
    "kernel/keys/root_maxbytes",
    "kernel/keys/root_maxkeys",
    "kernel/panic",
    "kernel/panic_on_oops",
    "vm/overcommit_memory",
    "vm/panic_on_oom",
)
"""The kernel settings that a kubelet writes at startup. No namespace isolates them."""

_MAX_EXITS = 10
"""The machine stops after a service has exited this many times in a row without being killed.

Reaching this limit takes a few seconds.
"""


@dataclass(frozen=True)
class Machine:
    """The configuration of a simulated machine.

    `directories` and `shared` list host directories that are bind-mounted at the same paths on the
    machine. For those in `shared`, mounts below the directory are visible on the machine too.
    `bind_mounts` maps other paths on the machine to host directories. `services` maps names to the
    commands to keep running.
    """

    name: str
    scratch: str
    directories: Sequence[str]
    shared: Sequence[str]
    bind_mounts: Mapping[str, str]
    address: str
    cgroup: str
    services: Mapping[str, list[str]]


def main(file: str) -> int:
    """Run the machine that `file` describes until SIGTERM."""
    machine = Machine(**json.loads(Path(file).read_text(encoding="utf-8")))
    cgroups.create(machine.cgroup)
    linux.unshare(
        linux.CLONE_NEWNS
        | linux.CLONE_NEWNET
        | linux.CLONE_NEWPID
        | linux.CLONE_NEWUTS
        | linux.CLONE_NEWIPC
    )
    read_end, write_end = os.pipe()
    init_pid = os.fork()
    if init_pid == 0:
        os.close(write_end)
        linux.exit_with_parent()
        os.set_blocking(read_end, False)
        try:
            os.read(read_end, 1)
        except BlockingIOError:
            _run_init(machine)  # the pipe is open, so the parent is still running
        os._exit(1)
    signal.signal(signal.SIGTERM, lambda *_: os.kill(init_pid, signal.SIGKILL))
    _, status = os.waitpid(init_pid, 0)  # returns after every process on the machine has exited
    cgroups.remove(machine.cgroup)
    return 0 if os.WIFSIGNALED(status) else 1


def _run_init(machine: Machine) -> None:
    _change_root(machine)
    _protect_kernel_settings()
    _set_up_network(machine.address)
    _forget_outside_servers()
    socket.sethostname(machine.name)
    _keep_running(machine.services)


def _change_root(machine: Machine) -> None:
    """Pivot to an overlay of the host's root whose writable layer is a tmpfs."""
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
    binds = [("--bind", directory, directory) for directory in machine.directories]
    binds += [("--rbind", path, path) for path in ("/dev", "/sys/fs/cgroup", *machine.shared)]
    binds += [("--rbind", source, target) for target, source in machine.bind_mounts.items()]
    for option, source, target in binds:
        Path(root + target).mkdir(parents=True, exist_ok=True)
        _run("mount", option, source, root + target)
    Path(root, "old").mkdir()
    os.chdir(root)
    _run("pivot_root", ".", "old")
    os.chdir("/")
    # The old root has the shared mounts of all other nodes. Their unmount must not propagate.
    _run("mount", "--make-rprivate", "/old")
    _run("umount", "--lazy", "/old")
    Path("/old").rmdir()
    # Mounts that a driver makes in its pod must propagate to the node.
    _run("mount", "--make-rshared", "/")


def _protect_kernel_settings() -> None:
    """Make the host's kernel settings read-only, and give the kubelet copies to write to."""
    _run("mount", "--bind", "/proc/sys/net", "/proc/sys/net")  # These belong to the machine.
    _run("mount", "--rbind", "/proc/sys", "/proc/sys")
    _run("mount", "-o", "remount,bind,ro", "/proc/sys")
    for name in KUBELET_SYSCTLS:
        setting, copy = Path("/proc/sys", name), Path("/run/sysctl", name)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(setting.read_bytes())
        _run("mount", "--bind", str(copy), str(setting))


def _forget_outside_servers() -> None:
    """Remove the host's name servers and HTTP proxies from the machine's configuration."""
    resolver = Path("/etc/resolv.conf")
    resolver.unlink(missing_ok=True)  # It is often a link into /run.
    resolver.write_text("nameserver 127.0.0.1\n", encoding="ascii")
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]


def _set_up_network(address: str) -> None:
    _run("ip", "link", "set", "lo", "up")
    _run("ip", "address", "add", f"{API_ADDRESS}/32", "dev", "lo")
    # Without a fixed MAC address, the bridge borrows one from a pod and changes it when that pod
    # exits. The other pods would then use the stale address for up to a minute.
    _run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "type", "bridge")
    _run("ip", "address", "add", address, "dev", BRIDGE)
    _run("ip", "link", "set", BRIDGE, "up")
    _run("ip", "route", "add", "default", "via", address.partition("/")[0])
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")


def _keep_running(services: Mapping[str, list[str]]) -> None:
    """Restart services when they exit. Return if one keeps exiting without being killed.

    A few exits are expected: the kubelet fails to start until a restarted containerd is ready.
    """
    running = {_start(command): name for name, command in services.items()}
    exits = Counter[str]()
    while True:
        process, status = os.wait()  # PID 1 also reaps orphans
        name = running.pop(process, None)
        if name is None:
            continue
        print(Exit(name, os.waitstatus_to_exitcode(status)).log_line(), end="", flush=True)
        exits[name] = 0 if os.WIFSIGNALED(status) else exits[name] + 1
        if exits[name] == _MAX_EXITS:
            return
        time.sleep(0.5)
        running[_start(services[name])] = name


def _start(command: list[str]) -> int:
    # The subprocess module would reap some children before os.wait() sees them.
    return os.posix_spawnp(command[0], command, os.environ, setsid=True)


def _run(*command: str) -> None:
    subprocess.run(command, check=True)  # noqa: S603


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))

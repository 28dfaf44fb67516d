"""Nodes that run containers.

Each node runs containerd and a kubelet in its own Linux namespaces, which machine.py creates.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, replace
from functools import cached_property
from ipaddress import ip_interface
from pathlib import Path

import psutil

from cluster import mounts, users
from cluster.builds.node_images import DEBIAN, UNPACKED
from cluster.builds.real_node import cni_directory
from cluster.control_plane import ControlPlane
from cluster.machine import API_ADDRESS, BRIDGE, Machine
from cluster.node import Node
from cluster.objects.kinds import Json
from cluster.processes import Processes, command_lines
from cluster.programs import Programs, gate_flags
from cluster.router import Router
from cluster.run_directory import RunDirectory
from cluster.waiting import wait_until

_SUBNET_BITS = 24
KUBELET_DIRECTORY = "/var/lib/kubelet"
DNS_ADDRESS = "10.0.0.10"
"""The pods' name server. It answers only while `cluster_dns` of services.py runs."""

_CONTAINERD = """\
version = 2
root = "{directory}/containerd"
state = "/run/containerd"
disabled_plugins = [
  "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper",
  "io.containerd.snapshotter.v1.zfs",
]
[grpc]
  address = "{directory}/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{pause}"
  disable_apparmor = true
  restrict_oom_score_adj = true  # lowering the score needs CAP_SYS_RESOURCE
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "{cni_plugins}"
    conf_dir = "{directory}/networks"
"""

_NO_REGISTRY = ("env", "HTTP_PROXY=127.0.0.1:1", "HTTPS_PROXY=127.0.0.1:1")
"""Sends every image pull to a closed port of the node, so that not even a name is looked up."""

# Waits for containerd's socket, because the kubelet exits if there is no container runtime.
_START_KUBELET = 'until test -S "$0"; do sleep 0.1; done; exec "$@"'


class RealNodes:
    """The real nodes of one environment. The driver's mounts are visible on all of them."""

    def __init__(
        self,
        directory: Path,
        kubelets: Path,
        run: RunDirectory,
        plane: ControlPlane,
        programs: Programs,
        processes: Processes,
    ) -> None:
        self._directory = directory
        self._kubelets = kubelets
        self._run = run
        self._plane = plane
        self._programs = programs
        self._addresses: dict[str, str] = {}
        self._processes = processes
        self.kubelet_directory: str | None = None
        """If set, the --root-dir that every kubelet uses inside its mount namespace.

        If None, each kubelet uses `Node.directory`, which has the same path on the host, so that a
        driver on the host can use the paths in the kubelet's requests.
        """
        self.kubelet_settings: Mapping[str, object] = {}
        """Fields that override those of the KubeletConfiguration, for nodes that start later."""
        self.proxy_port: int | None = None
        """The port of an API proxy on loopback, for nodes that start later."""

    @property
    def started(self) -> bool:
        return bool(self._addresses)

    @cached_property
    def router(self) -> Router:
        return Router(self._processes)

    def serve_service(self, address: str, port: int, pod: Callable[[], str]) -> None:
        """Forward connections from a Service address to the pod address that `pod` returns."""
        self._plane.gateway.add_service(self.router.pid, address, port, pod)

    @contextmanager
    def partitioned(self, node: Node) -> Iterator[None]:
        """Cut a node off from the other nodes and from Services during the block."""
        self.router.disconnect(self._addresses[node.name])
        try:
            yield
        finally:
            self.router.connect(self._addresses[node.name])

    def kill_container(self, node: Node, container_id: str) -> None:
        task = container_id.removeprefix("containerd://")
        self.ctr(node, "task", "kill", "--signal=SIGKILL", task)

    def ctr(self, node: Node, *arguments: str) -> None:
        """Run a command of containerd's client on a node."""
        socket = self._machine_directory(node) / "containerd.sock"
        ctr = ["ctr", f"--address={socket}", "--namespace=k8s.io"]
        subprocess.run([*ctr, *arguments], stdout=subprocess.DEVNULL, check=True)  # noqa: S603

    def kill_service(self, node: Node, program: str) -> None:
        """Send SIGKILL to a node's kubelet or containerd, which the node then restarts.

        If the program is not running, for example after an earlier kill, first wait until it is.
        """
        config = f"--config={self._machine_directory(node)}/"

        def killed() -> bool:
            for process, (executable, *arguments) in command_lines():
                if Path(executable).name == program and config in " ".join(arguments):
                    with suppress(psutil.NoSuchProcess):
                        process.kill()
                        return True
            return False

        wait_until(killed, f"{program} is running and can be killed")

    @property
    def shared_directory(self) -> Path:
        """The host directory that all nodes see as /var/lib/mockdriver-shared."""
        return self._directory / "shared" / "data"

    def data_directory(self, node: Node) -> Path:
        """Return the host directory that a node sees as /var/lib/mockdriver."""
        return self._machine_directory(node) / "data"

    def clean_up(self) -> None:
        """Remove the mounts of nodes that have stopped."""
        if self._addresses:
            mounts.unmount(self._kubelets)

    def command(self, node: Node) -> list[str]:
        """Prepare the node's files, and return the machine.py command that runs the node."""
        if not self._addresses:
            mounts.share(self._kubelets)
        directory = self._machine_directory(node)
        address = self._addresses[node.name] = self._plane.gateway.new_address()
        for name in ("scratch", "networks"):
            (directory / name).mkdir(parents=True, exist_ok=True)
        bind_mounts = {
            self.kubelet_directory or KUBELET_DIRECTORY: node.directory,
            "/etc/containerd": directory / "empty",  # containerd 2 imports settings from there
            "/var/log": self._processes.logs / node.name,
            "/var/lib/mockdriver": self.data_directory(node),
            "/var/lib/mockdriver-shared": self.shared_directory,
        }
        for source in bind_mounts.values():
            source.mkdir(parents=True, exist_ok=True)
        _copy_images(directory / "containerd")
        (directory / "containerd.toml").write_text(
            _CONTAINERD.format(directory=directory, pause=DEBIAN, cni_plugins=cni_directory())
        )
        _write(directory / "networks" / "pods.conflist", _pod_network(address))
        kubeconfig = directory / "kubeconfig"
        api_access = replace(self._plane.api_access, server=f"https://{API_ADDRESS}")
        if self.proxy_port is not None:
            api_access = api_access.through(api_access.server, users.KUBELET)
        api_access.write_kubeconfig(kubeconfig, users.kubelet(node.name))
        cgroup = f"{self._run.path.name}/{node.name}"
        _write(directory / "kubelet.json", {**_kubelet(directory, cgroup), **self.kubelet_settings})
        kubelet = self._programs.command(
            "kubelet",
            f"--config={directory}/kubelet.json",
            f"--kubeconfig={kubeconfig}",
            f"--root-dir={self.kubelet_directory or node.directory}",
            f"--hostname-override={node.name}",
            f"--node-ip={address}",
            f"--node-labels={node.initial_labels}",
            "--v=3",
            *gate_flags(node.gate),
        )
        machine = Machine(
            name=node.name,
            scratch=str(directory / "scratch"),
            directories=[
                str(path) for path in (self._run.path, *self._programs.directories, UNPACKED)
            ],
            shared=[] if self.kubelet_directory else [str(self._kubelets)],
            bind_mounts={target: str(source) for target, source in bind_mounts.items()},
            address=f"{address}/{_SUBNET_BITS}",
            cgroup=cgroup,
            services={
                "containerd": [
                    *_NO_REGISTRY,
                    "containerd",
                    f"--config={directory}/containerd.toml",
                ],
                "kubelet": ["sh", "-c", _START_KUBELET, f"{directory}/containerd.sock", *kubelet],
            },
        )
        _write(directory / "machine.json", asdict(machine))
        return [sys.executable, "-m", "cluster.machine", str(directory / "machine.json")]

    def _machine_directory(self, node: Node) -> Path:
        return self._directory / node.directory.name

    def connect(self, node: Node) -> None:
        """Wait for the node's network namespace, then connect it to the gateway and router."""
        self._plane.gateway.add_node(self._addresses[node.name], node.process.pid, self.proxy_port)
        self.router.add_node(self._addresses[node.name], node.process.pid)


def _write(file: Path, content: Json) -> None:
    file.write_text(json.dumps(content, indent=1), encoding="utf-8")


def _copy_images(root: Path) -> None:
    """Preload a node's images by copying a prepared containerd root directory to `root`.

    The files are hard-linked where possible. Only the databases get real copies, because they are
    the only files that containerd modifies.
    """
    if root.exists():
        return
    link = ["cp", "--archive", "--link", str(UNPACKED), str(root)]
    same_device = UNPACKED.stat().st_dev == root.parent.stat().st_dev
    if not same_device or subprocess.run(link, capture_output=True, check=False).returncode:  # noqa: S603
        shutil.rmtree(root, ignore_errors=True)
        _symlink_images(root)
    for database in root.glob("*/*.db"):
        private_copy = shutil.copy(database, database.with_suffix(".own"))
        Path(private_copy).replace(database)


def _symlink_images(root: Path) -> None:
    """Link each file and layer from another file system. Copies could fill a /tmp in memory."""
    shutil.copytree(UNPACKED, root, copy_function=os.symlink, ignore=shutil.ignore_patterns("fs"))
    for layer in UNPACKED.glob("*/snapshots/*/fs"):
        (root / layer.relative_to(UNPACKED)).symlink_to(layer)


def _pod_network(address: str) -> Json:
    """Return the CNI configuration for a node's pods. The node is their gateway."""
    subnet = ip_interface(f"{address}/{_SUBNET_BITS}").network
    return {
        "cniVersion": "1.0.0",
        "name": "pods",
        "plugins": [
            {
                "type": "bridge",
                "bridge": BRIDGE,
                "isGateway": True,
                "hairpinMode": True,
                "ipam": {
                    "type": "host-local",
                    "ranges": [[{"subnet": str(subnet), "gateway": address}]],
                    "routes": [{"dst": "0.0.0.0/0"}],
                },
            }
        ],
    }


def _kubelet(directory: Path, cgroup: str) -> Json:
    no_eviction = dict.fromkeys(
        (
            *("memory.available", "nodefs.available", "nodefs.inodesFree"),
            *("imagefs.available", "imagefs.inodesFree", "pid.available"),
        ),
        "0%",
    )
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{directory}/containerd.sock",
        # Authentication is off, because only pods and the API server (through gateway.py) can reach
        # the kubelet.
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "cgroupRoot": f"/{cgroup}",
        "cgroupDriver": "cgroupfs",  # there is no systemd on the node
        "failCgroupV1": False,
        "enforceNodeAllocatable": [],
        "failSwapOn": False,
        "oomScoreAdj": 0,
        "evictionHard": no_eviction,
        "imageGCHighThresholdPercent": 100,  # a removed image could not be pulled again
        "resolvConf": "",
        "clusterDomain": "cluster.local",
        "clusterDNS": [DNS_ADDRESS],
        "nodeStatusUpdateFrequency": "1s",  # attach and detach wait for status updates
        "volumeStatsAggPeriod": "10s",
        "serializeImagePulls": False,
    }

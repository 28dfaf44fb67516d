"""Hollow and real nodes. Both run the kubelet's code, but only real nodes run containers."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from cluster import users
from cluster.api import Api
from cluster.objects.kinds import CSI_NODE, NODE, Json
from cluster.processes import Process, Processes
from cluster.programs import Programs, gate_flags
from cluster.waiting import wait_for_value, wait_until


class NodeKind(Protocol):
    """Starts nodes of one kind: hollow or real."""

    def command(self, node: Node) -> list[str]:
        """Prepare the node's files, and return the command that runs it."""

    def connect(self, node: Node) -> None:
        """Connect a newly started node to the API server."""


class Node:
    """A node called `name` in Kubernetes and `instance` in the cloud.

    `directory` is the kubelet's root directory. All processes see it at the same path.
    """

    def __init__(
        self,
        name: str,
        instance: str,
        kind: NodeKind,
        *,
        directory: Path,
        labels: Mapping[str, str],
        api: Api,
        processes: Processes,
        gate: bool,
    ) -> None:
        self.name = name
        self.instance = instance
        self.directory = directory
        self.gate = gate
        """Whether the kubelet starts with the CSIControllerGetNodeInfo feature gate."""
        self.initial_labels = ",".join(f"{key}={value}" for key, value in labels.items())
        self._kind = kind
        self._api = api
        self._processes = processes
        self._process: Process | None = None
        directory.mkdir(parents=True, exist_ok=True)

    def start(self) -> None:
        """Start the node without waiting for it."""
        self._process = self._processes.start(self.name, self._kind.command(self))
        self._kind.connect(self)

    def kill(self) -> None:
        """Send SIGKILL. The node can be started again, but does not remember its mounts."""
        self.process.kill()

    def restart(self, *, gate: bool) -> None:
        self.kill()
        self.gate = gate
        self.start()

    @property
    def process(self) -> Process:
        """The current or most recent process."""
        assert self._process is not None, "not started yet"
        return self._process

    def wait_until_ready(self) -> None:
        """Wait until the node is Ready. Raises UnexpectedExit if its process exits."""

        def is_ready() -> bool:
            self.process.require_running()
            return _is_ready(self._api.find(NODE, self.name))

        wait_until(is_ready, f"node {self.name} is Ready")

    def wait_until_registered(self, driver: str) -> Json:
        """Wait for the driver's entry in the CSINode's `spec.drivers`, and return it."""
        return wait_until(lambda: self.registered(driver), f"{driver} in CSINode {self.name}")

    def registered(self, driver: str) -> Json | None:
        """Return the driver's entry in the CSINode's `spec.drivers`, or None."""
        return self._entry("drivers", driver)

    def registration(self, driver: str) -> Json | None:
        """Return the driver's entry in `spec.driverRegistrations`, which the kubelet writes."""
        return self._entry("driverRegistrations", driver)

    def wait_for_count(self, driver: str, count: int) -> None:
        wait_for_value(
            lambda: self.allocatable_count(driver),
            lambda actual: actual == count,
            f"CSINode {self.name} has the allocatable count {count}",
        )

    def _entry(self, field: str, driver: str) -> Json | None:
        csinode = self._api.find(CSI_NODE, self.name)
        entries = (csinode or {}).get("spec", {}).get(field) or []
        return next((entry for entry in entries if entry["name"] == driver), None)

    def allocatable_count(self, driver: str) -> int | None:
        """Return the driver's volume limit from the CSINode, or None if it has no limit."""
        entry = self.registered(driver) or {}
        count: int | None = entry.get("allocatable", {}).get("count")
        return count

    def volumes_in_use(self) -> list[str]:
        """Return the volumes that the kubelet has mounted or is about to mount."""
        volumes: list[str] = self._api.get(NODE, self.name)["status"].get("volumesInUse", [])
        return volumes

    def labels(self) -> dict[str, str]:
        labels: dict[str, str] = self._api.get(NODE, self.name)["metadata"]["labels"]
        return labels


class HollowNodes:
    """Kubelets with a fake, in-memory container runtime that starts no containers."""

    def __init__(self, api_access: users.ApiAccess, programs: Programs) -> None:
        self._api_access = api_access
        self._programs = programs

    def command(self, node: Node) -> list[str]:
        """Return the kubelet's command."""
        kubeconfig = node.directory / "kubeconfig"
        self._api_access.write_kubeconfig(kubeconfig, users.kubelet(node.name))
        return self._programs.command(
            "hollownode",
            f"-name={node.name}",
            f"-kubeconfig={kubeconfig}",
            f"-root-dir={node.directory}",
            f"-labels={node.initial_labels}",
            "-v=3",
            *gate_flags(node.gate),
        )

    def connect(self, node: Node) -> None:
        """Do nothing, because hollow nodes share the API server's network namespace."""


def _is_ready(node: Json | None) -> bool:
    conditions = (node or {}).get("status", {}).get("conditions", [])
    return any(item["type"] == "Ready" and item["status"] == "True" for item in conditions)

"""Nodes of two kinds. All of a kubelet is real on both, but only on a real node containers run."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from e2e.cluster import users
from e2e.cluster.api import Api
from e2e.cluster.processes import Process, Processes
from e2e.cluster.programs import Programs, gate_flags
from e2e.cluster.waiting import wait_until
from e2e.objects.kinds import CSI_NODE, NODE, Json


class NodeKind(Protocol):
    """How nodes of one kind are started."""

    def command(self, node: Node) -> list[str]:
        """Return what is to be started, having made what it needs."""

    def connect(self, node: Node) -> None:
        """Connect a node that has just been started with the API server."""


class Node:
    """A node called `name` in Kubernetes, and `instance` in the cloud.

    `folder` is its kubelet's, at the same path for all programs.
    """

    def __init__(
        self,
        name: str,
        instance: str,
        kind: NodeKind,
        *,
        folder: Path,
        labels: Mapping[str, str],
        api: Api,
        processes: Processes,
        gate: bool,
    ) -> None:
        self.name = name
        self.instance = instance
        self.folder = folder
        self.gate = gate
        """Whether the kubelet starts with the CSIControllerGetNodeInfo feature gate."""
        self.first_labels = ",".join(f"{key}={value}" for key, value in labels.items())
        self._kind = kind
        self._api = api
        self._processes = processes
        self._process: Process | None = None
        folder.mkdir(parents=True, exist_ok=True)

    def start(self) -> None:
        """Start it; nothing is waited for."""
        self._process = self._processes.start(self.name, self._kind.command(self))
        self._kind.connect(self)

    def kill(self) -> None:
        """Kill it; it can be started again, and then knows of no mount."""
        self.process.kill()

    def restart(self, *, gate: bool) -> None:
        self.kill()
        self.gate = gate
        self.start()

    @property
    def process(self) -> Process:
        """The process that runs, or ran last."""
        assert self._process is not None, "not started yet"
        return self._process

    def wait_until_ready(self) -> None:
        """Return when the node is Ready; raises EndedEarly if its process ends instead."""

        def is_ready() -> bool:
            self.process.require_running()
            return _is_ready(self._api.find(NODE, self.name))

        wait_until(is_ready, f"node {self.name} is Ready")

    def wait_until_registered(self, driver: str) -> Json:
        """Return what CSINode says of a driver, as soon as it does."""
        return wait_until(lambda: self.registered(driver), f"{driver} in CSINode {self.name}")

    def registered(self, driver: str) -> Json | None:
        """Return what CSINode says of a driver now, if anything."""
        return self._entry("drivers", driver)

    def registration(self, driver: str) -> Json | None:
        """Return the driver's entry in `spec.driverRegistrations`, which the kubelet writes."""
        return self._entry("driverRegistrations", driver)

    def wait_for_count(self, driver: str, count: int) -> None:
        wait_until(
            lambda: self.allocatable_count(driver) == count,
            f"CSINode {self.name} has the allocatable count {count}",
        )

    def _entry(self, field: str, driver: str) -> Json | None:
        found = self._api.find(CSI_NODE, self.name)
        entries = (found or {}).get("spec", {}).get(field) or []
        return next((entry for entry in entries if entry["name"] == driver), None)

    def allocatable_count(self, driver: str) -> int | None:
        """Return the limit in CSINode; nothing where there is none."""
        entry = self.registered(driver) or {}
        count: int | None = entry.get("allocatable", {}).get("count")
        return count

    def labels(self) -> dict[str, str]:
        """Return the node's labels."""
        labels: dict[str, str] = self._api.get(NODE, self.name)["metadata"]["labels"]
        return labels


class HollowNodes:
    """Kubelets with a container runtime that lives in memory: no container ever starts."""

    def __init__(self, entrance: users.Entrance, programs: Programs) -> None:
        self._entrance = entrance
        self._programs = programs

    def command(self, node: Node) -> list[str]:
        """Return the kubelet's command."""
        kubeconfig = node.folder / "kubeconfig"
        self._entrance.write_kubeconfig(kubeconfig, users.kubelet(node.name))
        return self._programs.command(
            "hollownode",
            f"-name={node.name}",
            f"-kubeconfig={kubeconfig}",
            f"-root-dir={node.folder}",
            f"-labels={node.first_labels}",
            "-v=3",
            *gate_flags(node.gate),
        )

    def connect(self, node: Node) -> None:
        """Do nothing: it has the API server's network."""


def _is_ready(node: Json | None) -> bool:
    conditions = (node or {}).get("status", {}).get("conditions", [])
    return any(item["type"] == "Ready" and item["status"] == "True" for item in conditions)

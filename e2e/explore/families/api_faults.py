"""Inject faults between the components and the API server, through tools/go/api-proxy.

The run without faults shows which watches and writes a workload has. A fault's name gives the
component, the verb, the resource and the position, as in `csi-resizer/patch/persistentvolumes:2:
lost-write`.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import httpx

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.reserved_port import LOOPBACK
from cluster.waiting import wait_until
from e2e.explore.families.family import Family
from e2e.explore.run.run_record import (
    current_fault,
    environment_directory,
    faulted_components,
    offer_faults,
    report_fault_reached,
)
from e2e.explore.workloads.definition import FamilyName, Workload
from tools import go_programs

KINDS = ("delayed-watch", "failed-write", "lost-write", "conflicting-write")

_SOCKET = "api-proxy.sock"

_HEARTBEAT = "kubelet/patch/nodes/status"
_MAX_HEARTBEATS = 3
"""The kubelet repeats this write every second, so only the first few get faults."""


class ApiFaults(Family):
    name = FamilyName.API
    help = (
        "delay each watch of a sidecar or kubelet, and make each write fail, time out or conflict"
    )
    has_own_snapshot_controller = True

    def custom_kinds(self, workload: Workload) -> Sequence[str]:
        return KINDS

    def before_driver(self, cluster: Cluster, environment: DriverEnvironment) -> None:
        port = start_proxy(cluster, environment)
        environment.proxy_kubelets(port)
        server = f"https://{LOOPBACK}:{port}"
        environment.kubeconfigs = proxied(environment.directory, environment.kubeconfigs, server)


def start_proxy(cluster: Cluster, environment: DriverEnvironment) -> int:
    flags = proxy_flags(environment.directory, cluster.kubeconfig, cluster.key_file)
    environment.processes.start("api-proxy", [str(go_programs.program("api-proxy")), *flags])
    return proxy_port(environment.directory)


def proxy_flags(directory: Path, kubeconfig: Path, key: Path) -> list[str]:
    """Return the flags of a proxy for the environment in `directory`.

    `kubeconfig` is the administrator's, and `key` belongs to the API server's certificate.
    """
    config = json.loads(kubeconfig.read_bytes())
    cluster, token = config["clusters"][0]["cluster"], directory / "api-proxy.token"
    token.write_text(config["users"][0]["user"]["token"], encoding="utf-8")
    return [
        f"-server={cluster['server']}",
        f"-certificate={cluster['certificate-authority']}",
        f"-key={key}",
        f"-token-file={token}",
        f"-control={directory / _SOCKET}",
    ]


def proxy_port(directory: Path) -> int:
    """Wait until the proxy is listening on loopback, and return its port."""

    def address() -> object:
        try:
            return _request(directory, "GET", "/address")
        except httpx.ConnectError:
            return None

    wait_until((directory / _SOCKET).exists, "the API proxy has a socket")
    return int(str(wait_until(address, "the API proxy is listening")).rpartition(":")[2])


def proxied(directory: Path, kubeconfigs: dict[str, Path], server: str) -> dict[str, Path]:
    """Return copies of the components' kubeconfigs that name the proxy at the URL `server`."""
    for name, file in kubeconfigs.items():
        config = json.loads(file.read_bytes())
        config["clusters"][0]["cluster"]["server"] = f"{server}/{name}"
        (directory / file.name).write_text(json.dumps(config), encoding="utf-8")
    return {name: directory / file.name for name, file in kubeconfigs.items()}


def begin() -> None:
    """Apply the current run's fault, if the environment has a proxy."""
    if (environment_directory() / _SOCKET).exists():
        _request(environment_directory(), "POST", "/run", fault=current_fault())


def end() -> None:
    """Remove the fault, and tell `mockdriver explore` what the proxy has observed."""
    if (environment_directory() / _SOCKET).exists():
        observed = _request(environment_directory(), "POST", "/run")
        offer_faults(sorted(filter(_is_offered, observed["faults"])))
        if observed["reached"]:
            report_fault_reached()


def _is_offered(fault: str) -> bool:
    target, position, _ = fault.split(":")
    if target == _HEARTBEAT and int(position) > _MAX_HEARTBEATS:
        return False
    return target.partition("/")[0] in faulted_components()


def _request(directory: Path, method: str, path: str, **query: str) -> Any:
    transport = httpx.HTTPTransport(uds=str(directory / _SOCKET), verify=False)
    with httpx.Client(transport=transport, timeout=60) as client:
        return client.request(method, f"http://proxy{path}", params=query).json()

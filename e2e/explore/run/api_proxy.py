"""Start and query tools/go/api-proxy, through which a workload's sidecars reach the API server."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import httpx

from cluster.cluster import ENVIRONMENT_NAMES, Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.objects.kinds import Json
from cluster.reserved_port import LOOPBACK
from cluster.waiting import wait_until
from e2e.explore.run.run_record import environment_directory
from tools import go_programs

_SOCKET = "api-proxy.sock"


def start(cluster: Cluster, environment: DriverEnvironment) -> None:
    """Start a proxy, and make the environment's sidecars use it."""
    directory = environment.directory
    config = json.loads(cluster.kubeconfig.read_bytes())
    server, token = config["clusters"][0]["cluster"], directory / "api-proxy.token"
    token.write_text(config["users"][0]["user"]["token"], encoding="utf-8")
    command = [
        str(go_programs.program("api-proxy")),
        f"-server={server['server']}",
        f"-certificate={server['certificate-authority']}",
        f"-key={cluster.key_file}",
        f"-token-file={token}",
        f"-control={directory / _SOCKET}",
        f"-sidecars={','.join(environment.kubeconfigs)}",
        f"-environment={environment.name}",
        f"-environments={ENVIRONMENT_NAMES}",
    ]
    environment.processes.start("api-proxy", command)
    environment.kubeconfigs = _proxied(directory, environment.kubeconfigs, url(directory))


def url(directory: Path) -> str:
    return f"https://{LOOPBACK}:{port(directory)}"


def port(directory: Path) -> int:
    """Wait until the proxy is listening on loopback, and return its port."""

    def address() -> object:
        try:
            return _request(directory, "GET", "/address")
        except httpx.ConnectError:
            return None

    wait_until((directory / _SOCKET).exists, "the API proxy has a socket")
    return int(str(wait_until(address, "the API proxy is listening")).rpartition(":")[2])


def _proxied(directory: Path, kubeconfigs: dict[str, Path], server: str) -> dict[str, Path]:
    """Return copies of the components' kubeconfigs that name the proxy at the URL `server`."""
    for name, file in kubeconfigs.items():
        config = json.loads(file.read_bytes())
        config["clusters"][0]["cluster"]["server"] = f"{server}/{name}"
        (directory / file.name).write_text(json.dumps(config), encoding="utf-8")
    return {name: directory / file.name for name, file in kubeconfigs.items()}


def set_fault(fault: str) -> Json:
    """Replace the fault, and return what the proxy has observed since the previous call."""
    previous: Json = _request(environment_directory(), "POST", "/run", fault=fault)
    return previous


def observed() -> Json:
    """Return what the proxy has observed since the last `set_fault`."""
    current: Json = _request(environment_directory(), "GET", "/run")
    return current


def _request(directory: Path, method: str, path: str, **query: str) -> Any:
    transport = httpx.HTTPTransport(uds=str(directory / _SOCKET), verify=False)
    with httpx.Client(transport=transport, timeout=60) as client:
        return client.request(method, f"http://proxy{path}", params=query).json()

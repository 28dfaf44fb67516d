"""CSI sidecars as host processes, each with the token of its own ServiceAccount."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from cluster import users
from cluster.api import Api
from cluster.objects.kinds import SERVICE_ACCOUNT, Json
from cluster.processes import Process, Processes

_TOKEN_SECONDS = 365 * 24 * 3600


class Sidecar:
    """A sidecar that tests can stop, kill and start again."""

    def __init__(
        self, name: str, command: Sequence[str], processes: Processes, variables: Mapping[str, str]
    ) -> None:
        self.name = name
        self._variables = {**os.environ, **variables}
        self._command = command
        self._processes = processes
        self.start()

    def start(self) -> None:
        """Start the process without waiting for it."""
        self.process: Process = self._processes.start(self.name, self._command, self._variables)

    def restart_after_exit(self) -> None:
        """Wait for the sidecar to exit after it has lost its driver, then restart it."""
        self.process.wait_for_exit()
        self.start()

    def stop(self) -> int:
        """Send SIGTERM and return the exit code."""
        return self.process.stop()

    def kill(self) -> None:
        self.process.kill()


def create_account(
    api: Api, api_access: users.ApiAccess, directory: Path, name: str, rules: list[Json]
) -> Path:
    """Create a ServiceAccount with these RBAC rules, and return a kubeconfig with its token."""
    for manifest in users.sidecar_role(name, rules):
        api.create(manifest, users.SIDECAR_NAMESPACE)
    path = f"{SERVICE_ACCOUNT.path(users.SIDECAR_NAMESPACE)}/{name}/token"
    response = api.request("POST", path, {"spec": {"expirationSeconds": _TOKEN_SECONDS}})
    token = response.json()["status"]["token"]
    return replace(api_access, token=token).write_kubeconfig(directory / f"{name}.kubeconfig")

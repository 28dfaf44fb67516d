"""A test cluster: one control plane, shared by any number of driver environments."""

from __future__ import annotations

import itertools
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from cluster import mounts, snapshots
from cluster.api import Api
from cluster.builds import real_node
from cluster.control_plane import ControlPlane, control_plane
from cluster.driver_environment import DriverEnvironment
from cluster.objects.kinds import Json
from cluster.processes import Processes
from cluster.programs import Programs
from cluster.run_directory import RunDirectory, parent_directory
from cluster.sidecars import create_account
from cluster.users import SIDECAR_RULES

ENVIRONMENT_NAMES = r"mock-\d+"
"""A pattern for the default names of driver environments."""


class Cluster:
    """A running control plane."""

    def __init__(
        self, directory: RunDirectory, programs: Programs, processes: Processes, plane: ControlPlane
    ) -> None:
        self.programs = programs
        self.processes = processes
        self._directory = directory
        self._plane = plane
        self._numbers = itertools.count(1)
        plane.start_etcd()
        plane.start_api_server(gate=programs.gate)
        self._controllers = plane.start_controllers()
        plane.start_scheduler()
        self._sidecars = {
            name: self.create_account(name, rules) for name, rules in SIDECAR_RULES.items()
        }

    @property
    def api(self) -> Api:
        """The administrator's client."""
        return self._plane.api

    @property
    def kubeconfig(self) -> Path:
        """The administrator's kubeconfig."""
        return self._plane.kubeconfig

    @property
    def key_file(self) -> Path:
        """The key of the API server's certificate, which is valid for any port on loopback."""
        return self._plane.key_file

    def kubectl_command(self, *arguments: str) -> list[str]:
        return self.programs.command("kubectl", f"--kubeconfig={self.kubeconfig}", *arguments)

    def kubectl(self, *arguments: str) -> str:
        """Run kubectl as the administrator, and return its output."""
        return subprocess.check_output(self.kubectl_command(*arguments), text=True)  # noqa: S603

    def create_account(self, name: str, rules: list[Json]) -> Path:
        """Create a ServiceAccount with these RBAC rules, and return its kubeconfig."""
        return create_account(self.api, self._plane.api_access, self._directory.path, name, rules)

    def restart_api_server(self, *, gate: bool) -> None:
        """Kill the API server, and start it with the KEP-6011 feature gate on or off."""
        self._plane.api_server.kill()
        self._plane.start_api_server(gate=gate)

    def restart_controllers(self, proxy: str | None = None) -> None:
        """Kill kube-controller-manager, and start it again. `proxy` is an API proxy's URL."""
        self._controllers.kill()
        self._controllers = self._plane.start_controllers(proxy)

    def start_snapshot_controller(self, flags: Sequence[str] = ()) -> None:
        """Install the snapshot CRDs and controller. Call it before starting a snapshot sidecar."""
        snapshots.create_snapshot_crds(self.api)
        name = snapshots.CONTROLLER
        kubeconfig = f"--kubeconfig={self._sidecars[name]}"
        self.processes.start(name, self.programs.command(name, kubeconfig, "--v=4", *flags))

    @contextmanager
    def driver_environment(
        self,
        name: str | None = None,
        *,
        driver_name: str | None = None,
        programs: Programs | None = None,
    ) -> Iterator[DriverEnvironment]:
        """Create a driver environment, and remove its processes and objects on exit.

        `programs` selects the binaries for its nodes and sidecars. The default is the cluster's.
        """
        name = name or f"mock-{next(self._numbers)}"
        environment = DriverEnvironment(
            name,
            run=self._directory,
            plane=self._plane,
            sidecar_kubeconfigs=self._sidecars,
            programs=programs or self.programs,
            driver_name=driver_name,
        )
        try:
            yield environment
        finally:
            environment.stop()
        environment.namespace.clean_up()


def isolate_mounts() -> None:
    """Hide the mounts of real nodes from the host, in this thread and those that it starts."""
    if real_node.unavailable_reason() is None:
        mounts.enter_private_namespace(parent_directory())


@contextmanager
def running_cluster(directory: RunDirectory, programs: Programs) -> Iterator[Cluster]:
    """Run a cluster during the block. Raises UnexpectedExit if a component fails to start."""
    isolate_mounts()
    processes = Processes(directory.logs)
    with ExitStack() as stack:
        stack.callback(processes.stop)
        plane = stack.enter_context(control_plane(directory.path, programs, processes))
        yield Cluster(directory, programs, processes, plane)

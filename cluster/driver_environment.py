"""One driver under test, with its nodes, sidecars and Kubernetes objects.

Environments share only the control plane, so tests cannot interfere with each other.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from cluster import snapshots
from cluster.control_plane import ControlPlane
from cluster.mock_driver import MockDriver
from cluster.namespace import ENVIRONMENT_LABEL, Namespace
from cluster.node import HollowNodes, Node, NodeKind
from cluster.processes import Processes
from cluster.programs import Programs
from cluster.real_nodes import KUBELET_DIRECTORY, RealNodes
from cluster.reserved_port import LOOPBACK
from cluster.run_directory import RunDirectory
from cluster.sidecars import Sidecar
from cluster.users import KUBELET, NODE_INFO_SIDECAR
from mockdriver.server.kubelet_registration import INDEX, NODE, path_component

DOMAIN = "csi.example.com"

_MAX_RESTARTS = 100
"""The limit on restarts by `restart_exited` per environment. The next exit raises an error.

It ends a crash loop, so the restart of a process that was killed does not count.
"""


class DriverEnvironment:
    """The processes and objects of one driver. `name` is also the name of its namespace."""

    def __init__(
        self,
        name: str,
        *,
        run: RunDirectory,
        plane: ControlPlane,
        sidecar_kubeconfigs: Mapping[str, Path],
        programs: Programs,
        driver_name: str | None = None,
    ) -> None:
        self.name = name
        self.driver_name = driver_name or f"{name}.{DOMAIN}"
        self.directory = run.path / name
        self.processes = Processes(run.logs / name)
        self.namespace = Namespace(plane.api, name, self.driver_name)
        self.nodes: list[Node] = []
        self.sidecars: list[Sidecar] = []
        self._restarts_left = _MAX_RESTARTS
        self._api = plane.api
        self._api_access = plane.api_access
        self.programs = programs
        self._driver: MockDriver | None = None
        self.kubelets = self.directory / "k"
        self.kubelets.mkdir(parents=True)
        self._hollow = HollowNodes(plane.api_access, programs)
        self.real = RealNodes(
            self.directory / "m", self.kubelets, run, plane, programs, self.processes
        )
        self.kubeconfigs = dict(sidecar_kubeconfigs)
        """The kubeconfig that each sidecar starts with."""
        self.sidecar_variables = {"NAMESPACE": name, "POD_NAMESPACE": name}
        """The sidecars create their CSIStorageCapacity objects and Leases in this namespace."""
        self._attacher_socket: Path | None = None
        self.socket = self.directory / "csi.sock"
        """The controller socket that sidecars connect to."""
        self.node_names: dict[str, str] = {}
        """Node names by instance ID, in scenario order.

        If this is not empty, the driver serves node plugins for these instances only.
        """
        self.gate = programs.gate
        """Whether new kubelets get the CSIControllerGetNodeInfo feature gate."""

    @property
    def has_driver(self) -> bool:
        """Whether a driver was started, and has a journal."""
        return self._driver is not None and self._driver.calls.journal.exists()

    @property
    def driver(self) -> MockDriver:
        """The driver that `start_driver` started."""
        assert self._driver is not None, "no driver was started"
        return self._driver

    def start_driver(
        self,
        scenario: Path | str,
        flags: Sequence[str] = (),
        *,
        node_info: bool = True,
        registered: bool = True,
    ) -> MockDriver:
        """Start mockdriver with a scenario file or the name of a built-in scenario.

        If `node_info` is true and the KEP-6011 feature gate is on, also call `start_node_info`. If
        `registered` is true, wait until the driver is registered on the nodes started so far.
        """
        flags = [*(f"--nodes={id}" for id in self.node_names), *flags]
        self._driver = MockDriver(
            name=self.driver_name,
            scenario=scenario,
            flags=["--node-mounts=bind", *flags] if self.real.started else flags,
            directory=self.directory,
            kubelet_directory=self.kubelets / (INDEX if self.node_names else NODE),
            processes=self.processes,
        )
        self._driver.start()
        if self.gate and node_info:
            self.start_node_info()
        for node in self.nodes if registered else ():
            node.wait_until_registered(self.driver_name)
        return self._driver

    def start_node_info(self, flags: Sequence[str] = (), *, proxy: bool = True) -> Sidecar:
        """Start the sidecar that calls ControllerGetNodeInfo.

        If the make variable ATTACHER names a csi-attacher that implements KEP-6011, start that.
        Otherwise, start node-info-sidecar. In that case, `proxy` makes a csi-attacher that is
        started later reach the driver through node-info-sidecar's CSI proxy.
        """
        if self.programs.attacher is not None:
            return self.start_sidecar("csi-attacher", flags)
        if proxy:
            self._attacher_socket = self.directory / "attacher.sock"
            flags = [f"--proxy-address={self._attacher_socket}", *flags]
        return self.start_sidecar(NODE_INFO_SIDECAR, flags)

    def start_sidecar(self, name: str, flags: Sequence[str] = ()) -> Sidecar:
        """Start a sidecar with additional flags. It replaces a running sidecar of that name."""
        for previous in [sidecar for sidecar in self.sidecars if sidecar.name == name]:
            previous.stop()
            self.sidecars.remove(previous)
        socket = (self._attacher_socket if name == "csi-attacher" else None) or self.socket
        address = [] if name == snapshots.CONTROLLER else [f"--csi-address={socket}"]
        flags = [f"--kubeconfig={self.kubeconfigs[name]}", *address, *flags]
        if name == NODE_INFO_SIDECAR:
            command = [sys.executable, "-m", "mockdriver", name, *flags]
        else:
            command = self.programs.command(name, "--v=4", *flags)
        self.sidecars.append(Sidecar(name, command, self.processes, self.sidecar_variables))
        return self.sidecars[-1]

    def proxy_kubelets(self, port: int) -> None:
        """Make the kubelets that start later use the API proxy on this port of loopback."""
        access = self._api_access.through(f"https://{LOOPBACK}:{port}", KUBELET)
        self._hollow = HollowNodes(access, self.programs)
        self.real.proxy_port = port

    def start_nodes(self, instances: Sequence[str], *, registered: bool = True) -> list[Node]:
        """Start a hollow node, which runs no containers, for each instance.

        Waits until all are Ready and, if `registered` is true, until the driver is registered.
        """
        nodes = self._start({id: self.node_name(id) for id in instances}, self._hollow)
        for node in nodes if registered else ():
            node.wait_until_registered(self.driver_name)
        return nodes

    def start_real_nodes(self, instances: Sequence[str]) -> list[Node]:
        """Start real nodes for a driver that runs on the host. Call it before `start_driver`."""
        assert self._driver is None, "the driver has been started"
        return self._start({id: self.node_name(id) for id in instances}, self.real)

    def start_standard_nodes(
        self, names: Sequence[str], kubelet_directory: str = KUBELET_DIRECTORY
    ) -> list[Node]:
        """Start real nodes for a driver that runs in pods; see `Installation`.

        The manifests need every kubelet to use the same root directory, `kubelet_directory`, and
        each node's name to be its instance ID.
        """
        self.real.kubelet_directory = kubelet_directory
        return self._start({name: name for name in names}, self.real)

    def node_name(self, instance: str) -> str:
        """Return the Kubernetes node name for an instance.

        Unless `node_names` sets it, the name differs from the instance ID, so that tests catch code
        that confuses the two.
        """
        letters = "".join(c if c.isalnum() and c.isascii() else "-" for c in instance.lower())
        return self.node_names.get(instance) or f"{self.name}-on-{letters[-40:]}".rstrip("-")

    def restart_exited(self) -> None:
        """Restart the driver and the sidecars if they have exited, as a kubelet would.

        Raises UnexpectedExit if another process has exited, or after too many restarts.
        """
        exited = self.processes.unexpected_exits()  # A later exit is left to the next call.
        restartable: list[MockDriver | Sidecar | None] = [self._driver, *self.sidecars]
        for started in restartable:
            if started and started.process in exited and self._restarts_left:
                if not started.process.killed_by_another_process:
                    self._restarts_left -= 1
                started.process.wait_for_exit()
                started.start()
        for process in exited:
            process.require_running()

    def stop(self) -> None:
        """Stop the environment's processes, newest first."""
        if self._driver is not None:
            self._driver.close_control()
        self.processes.stop()
        self.real.clean_up()

    def _kubelet_directory(self, instance: str) -> Path:
        if self.node_names:  # ids from a user's scenario can be too long for a socket path
            return self.kubelets / str(list(self.node_names).index(instance))
        return self.kubelets / path_component(instance)

    def _start(self, names: Mapping[str, str], kind: NodeKind) -> list[Node]:
        nodes = [
            Node(
                name,
                instance,
                kind,
                directory=self._kubelet_directory(instance),
                labels={ENVIRONMENT_LABEL: self.name},
                api=self._api,
                processes=self.processes,
                gate=self.gate,
            )
            for instance, name in names.items()
        ]
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_until_ready()
        self.nodes += nodes
        return nodes

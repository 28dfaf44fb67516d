"""A running mock: a cloud, the driver in front of it, and the driver's sockets."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import mockdriver
from mockdriver.cloud import Cloud
from mockdriver.control.services import ControlServices
from mockdriver.driver.calls import EndProcess
from mockdriver.driver.capabilities import Capabilities, Capability
from mockdriver.driver.context import DriverConfig, NodeInfoReply
from mockdriver.driver.driver import Driver, Role
from mockdriver.driver.mounts.contents import Contents
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.mount_table import MountTables
from mockdriver.driver.mounts.targets import Targets
from mockdriver.driver.topology import TopologyKeys
from mockdriver.faults.engine import FaultEngine
from mockdriver.journal import Entry, Journal
from mockdriver.journal.journal import DEFAULT_CAPACITY
from mockdriver.runtime import Runtime
from mockdriver.scenario.codec import record
from mockdriver.scenario.driver_model import DriverModel
from mockdriver.scenario.load import LoadedScenario
from mockdriver.server import health
from mockdriver.server.router import CsiRouter, Router
from mockdriver.server.sockets import SocketServer
from mockdriver.server.threads import ServerThreads
from mockdriver.state.world import World

_LOOK_SECONDS = 0.1


class MockServer:
    """Driver and sockets over a cloud that outlives them."""

    def __init__(self, world: World, on_call: list[Callable[[Entry], None]]) -> None:
        """`on_call` are told of each call that has ended; more may be added before the first."""
        self.world = world
        self.cloud = world.cloud
        self.name = world.driver.config.name
        self.journal = world.journal
        self.faults = world.faults
        self.on_call = on_call
        self.control = ControlServices(world)
        self.health = health.Health()
        self.threads = ServerThreads(world.runtime)
        self._sockets: list[SocketServer] = []
        self._stopping: list[SocketServer] = []
        self._csi: list[CsiRouter] = []
        self._following: list[CsiRouter] = []
        world.on_switch(self._switch)

    def listen(
        self,
        path: Path,
        node_id: str | None,
        role: Role = Role.ALL,
        *,
        control: bool = True,
        follow: bool = False,
    ) -> None:
        """Serve the services of a role on a socket; `node_id` is what a Node service runs on.

        With `control` the control API is served there too. With `follow` the node is the first one
        of each scenario that is loaded later. Raises EndpointMistake.
        """
        csi = CsiRouter(self.threads, self.world.driver, node_id, role)
        self._csi.append(csi)
        if follow:
            self._following.append(csi)
        self._open(path, csi, control=control)

    def listen_for_control(self, path: Path) -> None:
        self._open(path, Router(self.threads), control=True)

    def _open(self, path: Path, router: Router, *, control: bool) -> None:
        if not self._sockets:
            self.threads.start()
        if control:
            for service, methods in self.control.handlers().items():
                router.add(service, methods, self.threads.control)
        router.add(health.SERVICE, self.health.methods(router.services), self.threads.health)
        router.add_reflection()
        self._sockets.append(SocketServer(path, router))

    def _switch(self, driver: Driver, loaded: LoadedScenario) -> None:
        instances = loaded.instances
        for csi in self._following:
            csi.node_id = instances[0] if instances else None
            if csi.role is not Role.CONTROLLER:
                self.world.endpoints.node_id = csi.node_id
        for csi in self._csi:
            csi.serve(driver)

    def retire(self, socket: SocketServer, grace_seconds: float) -> None:
        """Take no new calls on a socket and remove it; calls in flight may finish for so long."""
        socket.begin_stop(grace_seconds)
        self._stopping.append(socket)

    def stop(self, grace_seconds: float) -> None:
        """Take no new calls, let those in flight finish, remove the sockets."""
        while self._sockets:
            self.retire(self._sockets.pop(), grace_seconds)
        idle_looks = 0
        while self._stopping:
            if not self._stopping[-1].has_stopped(_LOOK_SECONDS):
                idle_looks = idle_looks + 1 if self.threads.are_idle() else 0
                # A peer may keep a connection or a stream for ever. Not at the first look: what the
                # last call has answered is on its way.
                if idle_looks < 2:
                    continue
                self._stopping[-1].end()
            self._stopping.pop()
        # A call that was ended has still to notice, and its record to be completed: the log of a
        # server that has stopped tells of all calls.
        self.threads.close()

    def lost_sockets(self) -> list[Path]:
        return [server.path for server in tuple(self._sockets) if not server.file.is_there()]


@dataclass(frozen=True)
class DriverOverrides:
    """What the command line says about the driver; it beats the scenario."""

    name: str | None = None
    node_info_reply: str | None = None
    targets: Targets = field(default_factory=DirectoryTargets)
    contents: Contents = field(default_factory=Contents)
    switches: Mapping[Capability, bool] = field(default_factory=dict)


NO_OVERRIDES = DriverOverrides()


def driver_config(driver: DriverModel, overrides: DriverOverrides = NO_OVERRIDES) -> DriverConfig:
    switches = {
        Capability(service, name): on for service, name, on in driver.capabilities.switches()
    }
    keys = driver.topology_keys
    return DriverConfig(
        name=overrides.name or driver.name,
        vendor_version=mockdriver.__version__,
        capabilities=Capabilities({**switches, **overrides.switches}),
        node_info_reply=NodeInfoReply(overrides.node_info_reply or driver.node_info_reply),
        targets=overrides.targets,
        contents=overrides.contents,
        mutable_parameters=driver.mutable_parameters,
        topology_keys=None if keys is None else record(TopologyKeys, keys),
    )


def make_server(
    loaded: LoadedScenario,
    cloud: Cloud,
    runtime: Runtime,
    overrides: DriverOverrides = NO_OVERRIDES,
    journal_size: int = DEFAULT_CAPACITY,
    *,
    end_process: EndProcess | None = None,
) -> MockServer:
    """Return a server for the scenario's driver over a cloud; it does not listen yet.

    The newest `journal_size` calls are remembered. `end_process` ends the process for a fault;
    without it only the call ends.
    """
    on_call: list[Callable[[Entry], None]] = []

    def tell(entry: Entry) -> None:
        for listener in on_call:
            listener(entry)

    journal = Journal(runtime, capacity=journal_size, on_end=tell)
    faults = FaultEngine(runtime, loaded.faults)

    def make_driver(loaded: LoadedScenario, mounts: MountTables) -> Driver:
        config = driver_config(loaded.driver, overrides)
        return Driver(config, cloud, runtime, journal, faults, end_process, mounts)

    world = World(runtime, loaded, cloud, journal, faults, make_driver)
    return MockServer(world, on_call)

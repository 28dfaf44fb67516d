"""The mock server: a simulated cloud, its CSI driver and the driver's sockets."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

import mockdriver
from mockdriver.checks.co_checks import CoChecks
from mockdriver.cloud import Cloud
from mockdriver.control.services import ControlServices
from mockdriver.driver.capabilities import Capabilities, Capability
from mockdriver.driver.context import DriverConfig, NodeInfoReply
from mockdriver.driver.driver import Driver, Role
from mockdriver.driver.pipeline import EndProcess
from mockdriver.driver.topology import TopologyKeys
from mockdriver.endpoint import Address
from mockdriver.faults.engine import FaultEngine
from mockdriver.journal import Entry, Journal
from mockdriver.journal.journal import DEFAULT_CAPACITY
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.mount_table import MountTables
from mockdriver.mounts.targets import Targets
from mockdriver.runtime import Runtime
from mockdriver.scenario.codec import record
from mockdriver.scenario.driver_model import DriverModel
from mockdriver.scenario.model import LoadedScenario
from mockdriver.server.plugin_server import PluginServer
from mockdriver.server.router import CsiRouter, Router
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.server_state import ServerState


class MockServer(PluginServer):
    """Serves the driver and the control API.

    The simulated cloud is a separate object, so the driver and the sockets can be replaced without
    discarding it.
    """

    def __init__(self, state: ServerState, on_call: list[Callable[[Entry], None]]) -> None:
        """`on_call` holds the listeners for completed calls. Add to it before serving starts."""
        super().__init__(state.runtime, state.driver.config.name, state.journal)
        self.state = state
        self.cloud = state.cloud
        self.faults = state.faults
        self.on_call = on_call
        self.control = ControlServices(state)
        self._csi_routers: list[CsiRouter] = []
        self._following_routers: list[CsiRouter] = []
        state.on_switch(self._switch_driver)

    def listen(
        self,
        path: Address,
        node_id: str | None,
        role: Role = Role.ALL,
        *,
        control: bool = True,
        follow: bool = False,
    ) -> None:
        """Serve a role's CSI services on a socket. Raises EndpointError.

        The Node service acts as the node `node_id`. If `control` is true, the socket also serves
        the control API. If `follow` is true, loading another scenario switches the Node service to
        the first node of that scenario.
        """
        router = CsiRouter(self.threads, self.state.driver, node_id, role)
        self._csi_routers.append(router)
        if follow:
            self._following_routers.append(router)
        self._open(path, router, control=control)

    def listen_for_control(self, path: Address) -> None:
        self._open(path, Router(self.threads), control=True)

    def _open(self, path: Address, router: Router, *, control: bool) -> None:
        if control:
            for service, methods in self.control.handlers().items():
                router.add(service, methods, self.threads.control)
        self.open(path, router)

    def _finish_calls(self) -> None:
        self.state.stop_driver()  # End slow cloud calls, which can outlive their RPCs.
        super()._finish_calls()

    def _switch_driver(self, driver: Driver, loaded: LoadedScenario) -> None:
        instances = loaded.instances
        for router in self._following_routers:
            router.node_id = instances[0] if instances else None
            if router.role is not Role.CONTROLLER:
                self.state.endpoints.node_id = router.node_id
        for router in self._csi_routers:
            router.serve(driver)


@dataclass(frozen=True)
class DriverOverrides:
    """Driver settings from the command line, which take precedence over the scenario."""

    name: str | None = None
    node_info_reply: str | None = None
    size_unit_bytes: int | None = None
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
        create_missing_directories=driver.create_missing_directories,
        follow_symlinks=driver.follow_symlinks,
        ignored_mount_options=driver.ignored_mount_options,
        size_unit_bytes=overrides.size_unit_bytes or driver.size_unit_bytes,
        error_mapping=driver.error_mapping,
        mutable_parameters=driver.mutable_parameters,
        provider_capabilities=driver.provider_capabilities,
        reject_unknown_parameters=driver.reject_unknown_parameters,
        reject_multi_node_file_systems=driver.reject_multi_node_file_systems,
        node_credentials=driver.node_credentials,
        attach_on_stage=driver.attach_on_stage,
        report_published_volumes=driver.report_published_volumes,
        batch_lookups=driver.batch_lookups,
        max_volume_id_bytes=driver.max_volume_id_bytes,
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
    agents: AgentRegistry | None = None,
) -> MockServer:
    """Return a server for the scenario's driver, not yet listening.

    The journal keeps the latest `journal_size` calls. An `exit` fault calls `end_process`; if that
    is None, the fault ends only the call.
    """
    on_call: list[Callable[[Entry], None]] = []

    def notify_listeners(entry: Entry) -> None:
        for listener in on_call:
            listener(entry)

    journal = Journal(runtime, capacity=journal_size, on_end=notify_listeners)
    faults = FaultEngine(runtime, loaded.faults)

    def make_driver(loaded: LoadedScenario, mounts: MountTables, checks: CoChecks) -> Driver:
        config = driver_config(loaded.driver, overrides)
        config = replace(config, instance_template=loaded.instance_template)
        return Driver(config, cloud, runtime, journal, faults, end_process, mounts, checks)

    state = ServerState(runtime, loaded, cloud, journal, faults, make_driver, agents)
    return MockServer(state, on_call)

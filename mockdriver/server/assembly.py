"""Builds a running server from a ServerConfig."""

from __future__ import annotations

import logging
import os
import resource
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial

import mockdriver
from mockdriver.cloud import Cloud
from mockdriver.driver.driver import Role
from mockdriver.endpoint import endpoint_url
from mockdriver.journal.journal_file import JournalFile, JournalFileError
from mockdriver.journal.log_lines import LogFormat
from mockdriver.journal.log_writer import LineWriter, LogWriter, standard_error
from mockdriver.message_text import quoted
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Targets
from mockdriver.mounts.volume_mounts import CannotMount
from mockdriver.mounts.volumes_directory import VolumesDirectory
from mockdriver.runtime import WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.driver_model import plugin_name_problems
from mockdriver.scenario.joining import CannotJoin
from mockdriver.server.agent_port import AgentPort
from mockdriver.server.config import BIND, DIRECTORY, ServerConfig, option_errors
from mockdriver.server.http_servers import http_servers
from mockdriver.server.kubelet_registration import RegistrationSocket, plan_registrations
from mockdriver.server.listening import (
    Announcement,
    Listening,
    ListeningPlan,
    choose_nodes,
    plan_listening,
)
from mockdriver.server.mock_server import DriverOverrides, MockServer, make_server
from mockdriver.server.runtime_files import ReadyFile
from mockdriver.server.storage import Storage, remove_new_directories, volumes_dir
from mockdriver.server.threads import require_threads
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.ownership.owned_volumes import OwnedTargets, OwnedVolumes

_MACOS_OPEN_MAX = 10_240
"""A limit on open files that macOS accepts. It refuses its own hard limit, which is unlimited."""

_log = logging.getLogger("mockdriver")


@dataclass(frozen=True)
class RunningServer:
    """A started server. `urls` maps "metrics" and "dashboard" to their URLs, if enabled."""

    server: MockServer
    plan: ListeningPlan
    listening: Listening
    urls: Mapping[str, str]


@contextmanager
def running_server(config: ServerConfig) -> Iterator[RunningServer]:
    """Serve for the duration of the block.

    Everything is checked and bound before stored data is touched, so that a failed start changes
    nothing. Raises ScenarioErrors, OptionError, EndpointError, HttpError or ChangeNotKept.
    """
    _raise_descriptor_limit()
    runtime = WallRuntime(config.seed or 0)
    require_threads(runtime)
    log = LogWriter(runtime, standard_error(), LogFormat(config.log_format))
    logging.basicConfig(level=logging.INFO, handlers=[log])
    # Closed in reverse order, so that calls finish before their log and journal files close.
    with ExitStack() as on_failure, ExitStack() as files, ExitStack() as listeners:
        remove_new_directories(config, on_failure)
        writers: list[LineWriter] = [log]
        server = _make_server(config, runtime, writers)
        server.state.journal.skip_earlier_processes(config.restarts)
        storage = Storage(config, server.state, on_failure)
        if config.node is not None:
            with option_errors("--node", CannotJoin):
                server.state.join(config.node)
        with option_errors("--nodes", CannotJoin):
            for node in config.joining_nodes(server.state.loaded):
                server.state.join(node)
                notice = f"--nodes: the scenario does not list {quoted(node)}, so it is a new node"
                server.state.option_notices.append(notice)
        agent_port = config.agents_address and AgentPort(config.agents_address, config)
        plan = _plan(config, server.cloud)
        http = http_servers(
            server,
            runtime,
            metrics=config.metrics_address,
            dashboard=config.dashboard_address,
            token=config.dashboard_token,
        )
        urls = {name: item.url for name, item in http.items()}
        ready_file = _ready_file(config, server, plan, urls)
        # The socket watcher has its own clock, because users can stop or advance the server's.
        listening = Listening(server, plan, WallRuntime(), _registrations(config, server, plan))
        log.start()
        files.callback(log.close)
        _log_warnings(server)
        server.threads.pause()
        listeners.callback(listening.close, 0)
        if agent_port is not None:
            agent_port.open(server)
        if config.health_address is not None:
            server.open_health(config.health_address)
        listening.open()

        if config.journal_path is not None:
            with option_errors("--journal", JournalFileError):
                writers.append(files.enter_context(JournalFile(runtime, config.journal_path)))
        server.on_call += [writer.call for writer in writers]
        storage.open(files)
        on_failure.pop_all()

        for item in http.values():
            listeners.enter_context(item)
        if ready_file is not None:
            listening.announce(ready_file)
        server.threads.limit_concurrency()
        server.threads.resume()
        yield RunningServer(server, plan, listening, urls)


def _raise_descriptor_limit() -> None:
    """Raise the soft limit on open files, which is often 1,024, to allow more connections."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for limit in hard, max(soft, _MACOS_OPEN_MAX):
        with suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
            return


def _make_server(
    config: ServerConfig, runtime: WallRuntime, writers: Sequence[LineWriter]
) -> MockServer:
    loaded = config.load_scenario()
    cloud = build(loaded, runtime)
    if config.seed is None:
        cloud.core.run_id = f"{runtime.id}-"
    agents = AgentRegistry(runtime)
    targets, contents = _node_mounts(config, runtime, agents)
    overrides = DriverOverrides(
        name=config.driver_name,
        node_info_reply=config.node_info_reply,
        size_unit_bytes=config.size_unit_bytes,
        targets=targets,
        contents=contents,
        switches=config.switches,
    )
    return make_server(
        loaded,
        cloud,
        runtime,
        overrides,
        config.journal_size,
        end_process=partial(crash, writers),
        agents=agents,
    )


def crash(writers: Sequence[LineWriter], fault: str, exit_code: int) -> None:
    """Simulate a crash for an `exit` fault: flush the log and journal, and skip other cleanup."""
    _log.error("fault %s ends the process with exit code %d", fault, exit_code)
    for writer in writers:
        writer.close()
    os._exit(exit_code)


def _node_mounts(
    config: ServerConfig, runtime: WallRuntime, agents: AgentRegistry
) -> tuple[Targets, Contents]:
    if config.node_mounts == DIRECTORY:
        return DirectoryTargets(for_kubelet=config.registration_dir is not None), agents
    if config.node_mounts != BIND:
        return Targets(), agents
    with option_errors("--node-mounts", CannotMount):
        contents = OwnedVolumes(runtime, VolumesDirectory(volumes_dir(config)), agents.ledger)
    return OwnedTargets(contents), contents


def _plan(config: ServerConfig, cloud: Cloud) -> ListeningPlan:
    ids = cloud.inspect(lambda store: [instance.id for instance in store.instances])
    return plan_listening(
        endpoint=config.endpoint,
        role=Role(config.role),
        node_id=config.node or next(iter(ids), None),
        node_socket_dir=config.node_socket_dir,
        node_ids=choose_nodes(ids, config.node_patterns) if config.node_socket_dir else [],
        control_endpoint=config.control_endpoint,
        follow=config.node is None,
    )


def _registrations(
    config: ServerConfig, server: MockServer, plan: ListeningPlan
) -> list[Announcement]:
    if config.registration_dir is None:
        return []
    registrations = plan_registrations(
        plan,
        directory=config.registration_dir,
        csi_socket=config.csi_socket,
        driver_name=server.name,
    )
    return [RegistrationSocket(server, item) for item in registrations]


def _ready_file(
    config: ServerConfig, server: MockServer, plan: ListeningPlan, urls: Mapping[str, str]
) -> ReadyFile | None:
    if config.ready_file is None:
        return None
    contents = {
        "pid": os.getpid(),
        "version": mockdriver.__version__,
        "driver_name": server.name,
        "scenario": server.state.loaded.name,
        "endpoint": plan.endpoint and endpoint_url(plan.endpoint),
        "control_endpoint": plan.control and endpoint_url(plan.control),
        "role": plan.role.value,
        "node_id": plan.node_id,
        "node_endpoints": {id: f"unix://{path}" for id, path in plan.node_sockets.items()},
        "metrics": urls.get("metrics"),
        "dashboard": urls.get("dashboard"),
    }
    return ReadyFile(config.ready_file, contents)


def _log_warnings(server: MockServer) -> None:
    loaded = server.state.loaded
    for warning in loaded.warnings:
        _log.warning("%s", warning)
    for notice in (*loaded.notices, *server.state.option_notices):
        _log.warning("notice: %s", notice)
    if server.name != loaded.driver.name:
        for problem in plugin_name_problems(server.name, loaded.driver.topology_keys):
            _log.warning("--driver-name: %s", problem)
    for problem in server.state.driver.config.capabilities.broken_invariants():
        _log.warning("the capabilities are inconsistent: %s", problem)

"""Builds a running server from a ServerConfig."""

from __future__ import annotations

import logging
import os
import resource
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import mockdriver
from mockdriver.cloud import Cloud
from mockdriver.driver.driver import Role
from mockdriver.driver.mounts.bind_targets import BindTargets
from mockdriver.driver.mounts.contents import Contents
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.targets import Targets
from mockdriver.driver.mounts.volume_mounts import CannotMount
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from mockdriver.endpoint import (
    DEFAULT_ENDPOINT,
    TcpAddress,
    endpoint_url,
    parse_address,
)
from mockdriver.journal.journal_file import JournalFile, JournalFileMistake
from mockdriver.journal.log_lines import LogFormat
from mockdriver.journal.log_writer import LineWriter, LogWriter, standard_error
from mockdriver.runtime import WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.driver_model import plugin_name_problems
from mockdriver.scenario.load import load
from mockdriver.server.config import BIND, DIRECTORY, OptionError, ServerConfig, option_errors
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
from mockdriver.server.own_files import ReadyFile
from mockdriver.server.threads import require_threads
from mockdriver.state.kept_state import KeptState
from mockdriver.state.state_file import StateFileMistake
from mockdriver.state.world import World

_log = logging.getLogger("mockdriver")


@dataclass(frozen=True)
class RunningServer:
    """`urls` maps "metrics" and "dashboard" to their addresses, if they are enabled."""

    server: MockServer
    plan: ListeningPlan
    listening: Listening
    urls: Mapping[str, str]


@contextmanager
def running_server(config: ServerConfig) -> Iterator[RunningServer]:
    """Serve for the duration of the block.

    Raises ScenarioMistakes, OptionError, EndpointMistake, HttpMistake or ChangeNotKept.
    """
    _raise_descriptor_limit()
    runtime = WallRuntime(config.seed or 0)
    require_threads(runtime)
    log = LogWriter(runtime, standard_error(), LogFormat(config.log_format))
    logging.basicConfig(level=logging.INFO, handlers=[log])
    writers: list[LineWriter] = [log]
    server = _make_server(config, runtime, writers)
    if config.journal_path is not None:
        with option_errors("--journal", JournalFileMistake):
            writers.append(JournalFile(runtime, config.journal_path))
    server.on_call += [writer.call for writer in writers]
    state = _open_state(config, server.world)
    plan = _plan(config, server.cloud)
    http = http_servers(
        server,
        runtime,
        metrics=config.metrics_address,
        dashboard=config.dashboard_address,
        token=config.dashboard_token,
    )
    urls = {name: item.url for name, item in http.items()}
    # Sockets are watched on a separate clock, because users can stop or advance the mock's.
    listening = Listening(server, plan, WallRuntime(), _announcements(config, server, plan, urls))
    with ExitStack() as stack:
        for writer in writers:
            writer.start()
            stack.callback(writer.close)
        for item in http.values():
            stack.enter_context(item)
        if state is not None:
            stack.callback(state.close)
            state.follow()
        _log_warnings(server)
        server.world.drop_contents()
        stack.callback(listening.close, 0)
        listening.open()
        yield RunningServer(server, plan, listening, urls)


def _raise_descriptor_limit() -> None:
    """Raise the soft limit, which is often 1,024, to allow more connections."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with suppress(OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def _make_server(
    config: ServerConfig, runtime: WallRuntime, writers: Sequence[LineWriter]
) -> MockServer:
    loaded = load(config.scenario, story=False)
    cloud = build(loaded, runtime)
    if config.seed is None:
        cloud.core.run_id = f"{runtime.id}-"
    targets, contents = _node_mounts(config)
    overrides = DriverOverrides(
        name=config.driver_name,
        node_info_reply=config.node_info_reply,
        targets=targets,
        contents=contents,
        switches=config.switches,
    )
    crash = partial(_crash, writers)
    return make_server(loaded, cloud, runtime, overrides, config.journal_size, end_process=crash)


def _crash(writers: Sequence[LineWriter], fault: str, exit_code: int) -> None:
    """Exit for a fault without cleaning up, but flush the log and the journal first."""
    _log.error("fault %s ends the process with exit code %d", fault, exit_code)
    for writer in writers:
        writer.close()
    os._exit(exit_code)


def _node_mounts(config: ServerConfig) -> tuple[Targets, Contents]:
    if config.node_mounts == DIRECTORY:
        return DirectoryTargets(for_kubelet=config.registration_dir is not None), Contents()
    if config.node_mounts != BIND:
        return Targets(), Contents()
    with option_errors("--node-mounts", CannotMount):
        contents = VolumesDirectory(_volumes_dir(config))
    return BindTargets(contents.mounts), contents


def _volumes_dir(config: ServerConfig) -> Path:
    if config.volumes_dir is not None:
        return config.volumes_dir
    owner = config.state_path or parse_address(config.endpoint or DEFAULT_ENDPOINT)
    if isinstance(owner, TcpAddress):
        raise OptionError("--node-mounts", "with a TCP endpoint, bind requires --volumes-dir")
    return Path(f"{owner}.volumes")


def _open_state(config: ServerConfig, world: World) -> KeptState | None:
    if config.state_path is None:
        return None
    with option_errors("--state", StateFileMistake):
        state = KeptState(config.state_path, world, start_over=config.resets_state)
    if state.is_new:
        world.driver.contents.keep_only(())
    else:
        message = "%s has a cloud; that of scenario %s is not used"
        _log.info(message, config.state_path, world.loaded.name)
    return state


def _plan(config: ServerConfig, cloud: Cloud) -> ListeningPlan:
    ids = cloud.look(lambda store: [instance.id for instance in store.instances])
    if config.node is not None and config.node not in ids:
        known = ", ".join(ids[:20]) or "none"
        raise OptionError(
            "--node", f"the scenario has no instance {config.node!r}, there are: {known}"
        )
    return plan_listening(
        endpoint=config.endpoint,
        role=Role(config.role),
        node_id=config.node or next(iter(ids), None),
        node_socket_dir=config.node_socket_dir,
        node_ids=choose_nodes(ids, config.node_patterns) if config.node_socket_dir else [],
        control_endpoint=config.control_endpoint,
        follow=config.node is None,
    )


def _announcements(
    config: ServerConfig, server: MockServer, plan: ListeningPlan, urls: Mapping[str, str]
) -> list[Announcement]:
    announcements: list[Announcement] = []
    if config.registration_dir is not None:
        registrations = plan_registrations(
            plan,
            folder=config.registration_dir,
            csi_socket=config.csi_socket,
            driver_name=server.name,
        )
        announcements += [RegistrationSocket(server, item) for item in registrations]
    if config.ready_file is not None:
        contents = {
            "pid": os.getpid(),
            "version": mockdriver.__version__,
            "driver_name": server.name,
            "scenario": server.world.loaded.name,
            "endpoint": plan.endpoint and endpoint_url(plan.endpoint),
            "control_endpoint": plan.control and endpoint_url(plan.control),
            "role": plan.role.value,
            "node_id": plan.node_id,
            "node_endpoints": {id: f"unix://{path}" for id, path in plan.node_sockets.items()},
            "metrics": urls.get("metrics"),
            "dashboard": urls.get("dashboard"),
        }
        announcements.append(ReadyFile(config.ready_file, contents))
    return announcements


def _log_warnings(server: MockServer) -> None:
    loaded = server.world.loaded
    for warning in loaded.warnings:
        _log.warning("%s", warning)
    if server.name != loaded.driver.name:
        for problem in plugin_name_problems(server.name, loaded.driver.topology_keys):
            _log.warning("--driver-name: %s", problem)
    for sentence in server.world.driver.config.capabilities.broken_invariants():
        _log.warning("broken on purpose? %s", sentence)

"""Add diagnostics to the reports of failed tests, and print where their logs are saved."""

from __future__ import annotations

import json
import re
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any, Final

import httpx
import pytest

from cluster.api import ApiError
from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.events import event_lines
from cluster.objects.kinds import CSI_NODE
from cluster.processes import Process
from cluster.run_directory import RunDirectory
from cluster.users import NODE_INFO_SIDECAR
from mockdriver.client import ControlError

RUN = pytest.StashKey[RunDirectory]()
"""The temporary directory of this test session."""

LOGS = pytest.StashKey[Path]()
"""The directory with this session's logs. It is set only if they were saved."""

_WORKER_LOGS = pytest.StashKey[list[str]]()
"""The LOGS of the parallel workers, whose own output is not shown."""

_SHOWN_CALLS = 60
_SHOWN_LINES = 20
_LOOKUP: Final = "ControllerGetNodeInfo"
_ERROR_LINE = re.compile(r"^[EWF]\d{4} |WARNING|ERROR|forbidden| err=")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add CSI calls, nodes, Events and log excerpts to a failure report, and keep the logs."""
    report = yield
    if report.failed:
        if RUN in item.config.stash:
            item.config.stash[RUN].keep_logs()
        fixtures = getattr(item, "funcargs", {})
        for fixture in fixtures.values():
            if isinstance(fixture, DriverEnvironment):
                report.sections += environment_sections(fixture)
        cluster = fixtures.get("cluster")
        if isinstance(cluster, Cluster):
            report.sections += _crash_sections(cluster.processes.unexpected_exits())
    return report


@pytest.hookimpl(trylast=True)  # after the session's fixtures have saved the logs
def pytest_sessionfinish(session: pytest.Session) -> None:
    if LOGS in session.config.stash and hasattr(session.config, "workeroutput"):
        session.config.workeroutput["logs"] = str(session.config.stash[LOGS])


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    if logs := getattr(node, "workeroutput", {}).pop("logs", None):
        node.config.stash.setdefault(_WORKER_LOGS, []).append(logs)


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    """Print the log directories after a failed run."""
    for logs in filter(None, [config.stash.get(LOGS, None), *config.stash.get(_WORKER_LOGS, [])]):
        terminalreporter.write_line(f"logs of all programs: {logs}")


def environment_sections(environment: DriverEnvironment) -> list[tuple[str, str]]:
    """Return the title and text of each diagnostic that is not empty."""
    sections = {}
    if environment.has_driver:
        sections["most recent CSI calls"] = [
            f"{call.rpc} {call.volume_id or ''} {call.node_id or ''} {call.code}"
            for call in environment.driver.calls.all()[-_SHOWN_CALLS:]
        ]
        sections["most recent lookups"] = _lookups(environment.driver)
    try:
        sections["events"] = environment.namespace.events()
        sections["nodes"] = list(_nodes(environment.namespace))
    except (ApiError, httpx.TransportError) as error:
        sections["API server"] = [f"cannot list objects: {error}"]
    crashed = environment.processes.unexpected_exits()
    for sidecar in environment.sidecars:
        if sidecar.name in ("csi-attacher", NODE_INFO_SIDECAR) and sidecar.process not in crashed:
            sections[f"log of {sidecar.name}"] = _log_excerpt(sidecar.process)
    texts = [(title, "\n".join(lines)) for title, lines in sections.items() if lines]
    return texts + _crash_sections(crashed)


def _lookups(driver: MockDriver) -> list[str]:
    """List the lookups with their responses. Only a running driver knows those in flight."""
    try:
        lines = [f"{call.start:%T.%f} {call}" for call in driver.control.calls(_LOOKUP)]
    except ControlError:
        lines = list(map(str, driver.calls.matching(_LOOKUP)))
    return lines[-_SHOWN_LINES:] or ["none"]


def _nodes(namespace: Namespace) -> Iterator[str]:
    for node in namespace.nodes():
        name = node["metadata"]["name"]
        yield f"CSINode {name}: {json.dumps((namespace.find(CSI_NODE, name) or {}).get('spec'))}"
        yield f"  Node labels: {json.dumps(node['metadata']['labels'])}"
        for line in event_lines(namespace.csinode_events(name))[-_SHOWN_LINES:] or ["none"]:
            yield f"  Event: {line}"


def _log_excerpt(process: Process) -> list[str]:
    """Return the end of a log, after the errors that verbose lines have pushed out of it."""
    lines = process.log_tail(1_000_000).splitlines()
    earlier, end = lines[:-_SHOWN_LINES], lines[-_SHOWN_LINES:]
    errors = [line for line in earlier if _ERROR_LINE.search(line)][-_SHOWN_LINES:]
    return [*errors, "...", *end] if earlier else end


def _crash_sections(processes: list[Process]) -> list[tuple[str, str]]:
    return [
        (f"{process.name} exited unexpectedly; end of its log", process.log_tail())
        for process in processes
    ]

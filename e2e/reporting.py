"""Add diagnostics to the reports of failed tests, and print where their logs are saved."""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

import httpx
import pytest

from e2e.cluster.api import ApiError
from e2e.cluster.cluster import Cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.cluster.processes import Process
from e2e.cluster.run_directory import RunDirectory

RUN = pytest.StashKey[RunDirectory]()
"""The temporary directory of this test session."""

LOGS = pytest.StashKey[Path]()
"""The directory with this session's logs. It is set only if they were saved."""

_SHOWN_CALLS = 60


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add CSI calls, Events and crashed processes to a failure report, and keep the logs."""
    report = yield
    if report.failed:
        if RUN in item.config.stash:
            item.config.stash[RUN].keep_logs()
        fixtures = getattr(item, "funcargs", {})
        for fixture in fixtures.values():
            if isinstance(fixture, DriverEnvironment):
                report.sections += _environment_sections(fixture)
        cluster = fixtures.get("cluster")
        if isinstance(cluster, Cluster):
            report.sections += _crash_sections(cluster.processes.unexpected_exits())
    return report


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    """Print the log directory after a failed run."""
    if LOGS in config.stash:
        terminalreporter.write_line(f"logs of all programs: {config.stash[LOGS]}")


def _environment_sections(environment: DriverEnvironment) -> list[tuple[str, str]]:
    sections = []
    if environment.has_driver:
        calls = [
            f"{call.rpc} {call.volume_id or ''} {call.node_id or ''} {call.code}"
            for call in environment.driver.calls.all()[-_SHOWN_CALLS:]
        ]
        sections.append(("most recent CSI calls", "\n".join(calls)))
    try:
        sections.append(("events", "\n".join(environment.namespace.events())))
    except (ApiError, httpx.TransportError) as error:
        sections.append(("events", f"cannot list events: {error}"))
    return sections + _crash_sections(environment.processes.unexpected_exits())


def _crash_sections(processes: list[Process]) -> list[tuple[str, str]]:
    return [
        (f"{process.name} exited unexpectedly; end of its log", process.log_tail())
        for process in processes
    ]

"""Explore one family of faults on its own cluster. Each workload has a driver and a thread."""

# ruff: noqa: S603, T201 - part of a command-line program that runs other programs

from __future__ import annotations

import shutil
import subprocess
import threading
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.processes import STOP_SECONDS, UnexpectedExit
from cluster.programs import Programs
from cluster.snapshots import create_snapshot_crds
from cluster.waiting import WaitTimeout
from e2e.explore.families.family import Family
from e2e.explore.nomad.launcher import CANNOT_EXPLORE
from e2e.explore.supervisor.explore_command import explore_command
from e2e.explore.supervisor.setup import (
    prepare,
    restart_components,
)
from e2e.explore.workloads.catalog import WORKLOADS

_POLL_SECONDS = 0.2
_MAX_WORKLOADS = 10
"""How many workloads run at once. They spend most of their time waiting."""
_MAX_STARTING = 2
"""How many workloads start their components at once, which is CPU-intensive."""


def control_plane_programs(names: Sequence[str]) -> Programs:
    """Return the user's programs, with the API server flags that these workloads need."""
    program = "kube-apiserver"
    flags = [flag for name in names for flag in WORKLOADS[name].program_flags.get(program, ())]
    return replace(Programs.from_environment(), flags={program: flags})


def workload_programs(cluster: Cluster, name: str) -> Programs:
    return replace(cluster.programs, flags=WORKLOADS[name].program_flags)


class Limits:
    """What the sessions of one command share, so that together they do not overload the machine."""

    def __init__(self) -> None:
        self.running = threading.Semaphore(_MAX_WORKLOADS)
        self.starting = threading.Semaphore(_MAX_STARTING)
        self.stop = threading.Event()


class Session:
    """Explores one family of faults. `options` gives a workload's `mockdriver explore` options."""

    def __init__(
        self,
        cluster: Cluster,
        family: Family,
        findings: Path,
        options: Callable[[str], Sequence[str]],
        limits: Limits,
    ) -> None:
        self._cluster = cluster
        self._family = family
        self._findings = findings
        self._options = options
        self._limits = limits
        self._shared_controller = threading.Lock()

    def explore(self, names: Sequence[str]) -> Mapping[str, int]:
        """Print each workload's report in order, and return the exit codes by title."""
        if any(WORKLOADS[name].has_snapshots for name in names):
            create_snapshot_crds(self._cluster.api)
        with ThreadPoolExecutor(len(names)) as pool:
            try:
                results = {name: pool.submit(self._explore_in_turn, name) for name in names}
                for name, result in results.items():
                    while not wait([result], _POLL_SECONDS).done:
                        for process in self._cluster.processes.unexpected_exits():
                            process.restart()
                    result.result()
                    if not self._limits.stop.is_set():
                        report = self._report(name).read_text(encoding="utf-8")
                        print(f"\n{self._title(name)}:\n{report}", end="", flush=True)
            except BaseException:
                self._limits.stop.set()
                raise
        return {self._title(name): result.result() for name, result in results.items()}

    def _title(self, name: str) -> str:
        return " ".join([name, *self._family.options])

    def _report(self, name: str) -> Path:
        return self._findings / name / "report.txt"

    def _explore_in_turn(self, name: str) -> int:
        """Wait for a turn. Workloads that inject faults into a shared controller run one by one."""
        is_exclusive = self._family.is_exclusive
        with self._shared_controller if is_exclusive else self._limits.running:
            return CANNOT_EXPLORE if self._limits.stop.is_set() else self._explore(name)

    def _explore(self, name: str) -> int:
        """Explore one workload. If its components cannot run, the other workloads go on."""
        logs = self._findings / name / "logs"
        logs.mkdir(parents=True, exist_ok=True)
        self._report(name).write_bytes(b"")
        programs = workload_programs(self._cluster, name)
        try:
            with self._cluster.driver_environment(programs=programs) as environment:
                try:
                    return self._prepare_and_explore(name, environment)
                finally:
                    for log in environment.processes.logs.glob("*.log"):
                        shutil.copy(log, logs)
                    self._family.after_exploration(self._cluster)
        except (UnexpectedExit, WaitTimeout) as error:
            with self._report(name).open("a", encoding="utf-8") as report:
                report.write(f"Error: {error}\nThe logs are saved in {logs}\n")
            return CANNOT_EXPLORE

    def _prepare_and_explore(self, name: str, environment: DriverEnvironment) -> int:
        with self._limits.starting:
            if self._limits.stop.is_set():
                return CANNOT_EXPLORE
            prepare(self._cluster, environment, name, self._family)
        options = [f"--findings={self._findings / name}", *self._options(name)]
        command = explore_command(self._cluster, environment, name, options, self._family)
        print(f"{name}: writing progress to {self._report(name)}\n", end="", flush=True)
        with self._report(name).open("ab") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output)
        return supervise(process, environment, self._limits.stop)


def supervise(
    exploration: subprocess.Popen[bytes], environment: DriverEnvironment, stop: threading.Event
) -> int:
    """Restart the components that exit during an exploration, and return its exit code."""
    try:
        while exploration.poll() is None and not stop.wait(_POLL_SECONDS):
            restart_components(environment)
    finally:
        # A process that was started after an interrupt ignores SIGTERM until it sets its handler.
        while (code := exploration.poll()) is None:
            exploration.terminate()
            with suppress(subprocess.TimeoutExpired):
                exploration.wait(STOP_SECONDS)
    return code if code >= 0 else CANNOT_EXPLORE

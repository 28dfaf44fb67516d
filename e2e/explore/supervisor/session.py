"""Run explorations on one cluster. Each has a driver and a thread."""

# ruff: noqa: S603 - it runs other programs

from __future__ import annotations

import os
import shutil
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future, wait
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, TypeVar

from cluster import bare_nodes
from cluster.api import ApiError
from cluster.cluster import Cluster, running_cluster
from cluster.control_plane import CONTROLLER_MANAGER
from cluster.driver_environment import DriverEnvironment
from cluster.processes import STOP_SECONDS, UnexpectedExit
from cluster.programs import Programs
from cluster.run_directory import run_directory
from cluster.snapshots import create_snapshot_crds
from cluster.waiting import WaitTimeout
from e2e.explore.exit_codes import CANNOT_EXPLORE
from e2e.explore.families.family import Family
from e2e.explore.supervisor.explore_command import explore_command
from e2e.explore.supervisor.setup import prepare, restart_components, start_fork_server
from e2e.explore.supervisor.source_tree import SourceTree
from e2e.explore.workloads.definition import Workload

_POLL_SECONDS = 0.2
MAX_JOBS = 10
"""How many jobs run at once. They spend most of their time waiting."""
_MAX_STARTING = 2
"""How many workloads start their components at once, which is CPU-intensive."""

_BARE_CONTROLLER_FLAGS = (
    "--kube-api-qps=200",
    "--kube-api-burst=400",
    "--pvclaimbinder-sync-period=3s",
)
"""Keeps kube-controller-manager from delaying runs that test only sidecars."""

_Result = TypeVar("_Result")


class Job(NamedTuple):
    """One `mockdriver explore` command."""

    workload: Workload
    family: Family
    directory: Path
    options: Sequence[str]
    variables: Mapping[str, str] = {}
    output_name: str = "report.txt"

    @property
    def title(self) -> str:
        return " ".join([self.workload.name, *self.family.options])

    @property
    def report(self) -> Path:
        """The file with the progress and the errors."""
        return self.directory / "report.txt"

    @property
    def output(self) -> Path:
        return self.directory / self.output_name


class Limits:
    """What the sessions of one command share, so that together they do not overload the machine."""

    def __init__(self) -> None:
        self.running = threading.Semaphore(MAX_JOBS)
        self.starting = threading.Semaphore(_MAX_STARTING)
        self.stop = threading.Event()


class Session:
    """Runs jobs on a cluster, with the sidecars and nodes of `programs`."""

    def __init__(self, cluster: Cluster, programs: Programs, limits: Limits) -> None:
        self.cluster = cluster
        self._programs = programs
        self._limits = limits
        self._shared_controller = threading.Lock()

    def wait_for(self, future: Future[_Result]) -> _Result:
        """Restart the control plane's components while waiting. Call it in the cluster's thread."""
        try:
            while not wait([future], _POLL_SECONDS).done:
                for process in self.cluster.processes.unexpected_exits():
                    process.restart()
            return future.result()
        except BaseException:
            self._limits.stop.set()
            raise

    def run(self, job: Job) -> int:
        """Run a job in its turn, and return its exit code. If it cannot run, the others go on."""
        (job.directory / "logs").mkdir(parents=True, exist_ok=True)
        for file in (job.report, job.output):
            file.write_bytes(b"")
        with self._shared_controller if job.family.is_exclusive else self._limits.running:
            try:
                return CANNOT_EXPLORE if self._limits.stop.is_set() else self._run(job)
            except (UnexpectedExit, WaitTimeout, ApiError) as error:
                with job.report.open("a", encoding="utf-8") as report:
                    report.write(f"Error: {error}\nThe logs are saved in {job.directory}/logs\n")
                return CANNOT_EXPLORE

    def _run(self, job: Job) -> int:
        programs = replace(self._programs, flags=job.workload.program_flags)
        with self.cluster.driver_environment(programs=programs) as environment:
            try:
                return self._prepare_and_explore(job, environment)
            finally:
                for log in environment.processes.logs.glob("*.log"):
                    shutil.copy(log, job.directory / "logs")
                job.family.after_exploration(self.cluster)

    def _prepare_and_explore(self, job: Job, environment: DriverEnvironment) -> int:
        with self._limits.starting:
            if self._limits.stop.is_set():
                return CANNOT_EXPLORE
            prepare(self.cluster, environment, job.workload, job.family)
        options = [f"--findings={job.directory}", *job.options]
        command = explore_command(self.cluster, environment, job.workload, options, job.family)
        with job.output.open("ab") as output, job.report.open("ab") as report:
            variables = {**os.environ, **job.variables}
            process = subprocess.Popen(command, stdout=output, stderr=report, env=variables)
        return supervise(process, environment, self._limits.stop)


@contextmanager
def running_session(
    programs: Programs, workloads: Sequence[Workload], source: SourceTree, limits: Limits
) -> Iterator[Session]:
    """Run a cluster with the flags, roles and CRDs that these workloads need."""
    server = "kube-apiserver"
    flags = {
        server: [flag for each in workloads for flag in each.program_flags.get(server, ())],
        CONTROLLER_MANAGER: [bare_nodes.CONTROLLER_FLAG],
    }
    if all(workload.bare_nodes for workload in workloads):
        flags[CONTROLLER_MANAGER] += _BARE_CONTROLLER_FLAGS
    with (
        run_directory() as directory,
        running_cluster(directory, replace(programs, flags=flags)) as cluster,
    ):
        start_fork_server(cluster)
        source.grant(cluster.api)
        if any(workload.has_snapshots for workload in workloads):
            create_snapshot_crds(cluster.api, source.crds)
        yield Session(cluster, programs, limits)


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

"""Run `make cluster` or pytest as a subprocess, to test its startup and cleanup."""

from __future__ import annotations

import errno
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Protocol

import psutil
import pytest

from cluster.builds.kubernetes_programs import BINARIES
from cluster.builds.real_node import unavailable_reason
from cluster.machine import BRIDGE
from cluster.processes import command_lines
from cluster.programs import PROGRAMS_VARIABLE
from cluster.waiting import TIMEOUT_SECONDS, wait_until
from tools.bootstrap import CACHE, ROOT

ETCD, API_SERVER, SIDECAR, NODE = "etcd", "kube-apiserver", "csi-attacher", "hollownode"
"""Program names, in the order in which a run starts them."""

CONTAINERD = "containerd"
"""The container runtime, which a run starts only if it has real nodes."""

TESTS = (sys.executable, "-m", "pytest", "-x", "e2e/test_attaching.py")

_missing = unavailable_reason()
needs_containers = pytest.mark.skipif(_missing is not None, reason=f"no real node: {_missing}")


def cluster_command(*arguments: str) -> tuple[str, ...]:
    """Return the command that `make cluster` runs."""
    return (sys.executable, "-m", "cluster.local_cluster", *arguments)


class Run:
    """A local cluster or pytest session in a subprocess, with its files in `work_directory`.

    Binaries in `programs` take precedence over the pinned ones. Saved logs go to `cache`.
    """

    def __init__(
        self, work_directory: Path, command: tuple[str, ...], programs: Path, cache: Path
    ) -> None:
        # The name is short because the paths of Unix sockets below it have a length limit.
        self._temporary = work_directory / "t"
        self._temporary.mkdir(exist_ok=True)
        # The run searches its own cache anyway. Listing it here would override KUBERNETES.
        own = cache / BINARIES.relative_to(CACHE)
        searched = [str(path) for path in (programs, BINARIES) if path != own]
        variables = {
            **os.environ,
            PROGRAMS_VARIABLE: os.pathsep.join(searched),
            "MOCKDRIVER_CACHE": str(cache),
            "TMPDIR": str(self._temporary),
        }
        self._output_file = work_directory / "output"
        self._directory_names: set[str] = set()
        self._loop_devices_before = _loop_devices()
        with self._output_file.open("wb") as output:
            self.process = subprocess.Popen(  # noqa: S603  (the tests supply the command)
                command, cwd=ROOT, env=variables, stdout=output, stderr=output
            )

    def output(self) -> str:
        """Return the run's output so far."""
        return self._output_file.read_text(encoding="utf-8")

    def wait_for(self, program: str) -> None:
        """Wait until the run has started a program. Fails if the run exits first."""
        self._wait(lambda: program in self.programs(), f"{program} runs")

    def wait_for_output(self, text: str, seconds: float = TIMEOUT_SECONDS) -> None:
        """Wait until the output contains this string. Fails if the run exits first."""
        self._wait(lambda: text in self.output(), f"{text!r} is printed", seconds)

    def programs(self) -> list[str]:
        """Return the names of the processes whose arguments mention the run's directory."""
        self._directory_names |= {path.name for path in self._temporary.glob("mock-e2e-*")}
        return [
            Path(program).name
            for _, (program, *arguments) in command_lines()
            if any(str(self._temporary) in argument for argument in arguments)
        ]

    def run_script(self, script: str) -> subprocess.CompletedProcess[str]:
        """Run a shell script after the `export` lines that the cluster printed."""
        exports = re.findall(r"^export .*", self.output(), re.MULTILINE)
        return subprocess.run(  # noqa: S603  (the tests supply the command)
            ["bash", "-c", "\n".join(["set -e", *exports, script])],  # noqa: S607
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )

    def kill_driver(self) -> None:
        """Kill mockdriver, whether it runs on the host or in a pod."""
        descendants = psutil.Process(self.process.pid).children(recursive=True)
        serving = {process.pid for process, command in command_lines() if "serve" in command}
        (driver,) = (process for process in descendants if process.pid in serving)
        driver.kill()

    def stop(self, number: signal.Signals) -> int:
        """Send a signal, and return the exit code."""
        self.process.send_signal(number)
        return self.process.wait(3 * TIMEOUT_SECONDS)

    def leftovers(self) -> list[Path]:
        """Return the remaining run directories, cgroups, loop devices, mounts and bridges."""
        prefix = str(self._temporary)
        mounts = Path("/proc/self/mounts")
        return [
            *self._temporary.glob("mock-e2e-*"),
            *(
                group
                for name in self._directory_names
                for pattern in (f"*/{name}", name)  # cgroup v1 and v2
                for group in Path("/sys/fs/cgroup").glob(pattern)
            ),
            *(_loop_devices() - self._loop_devices_before),
            *([mounts] if prefix in mounts.read_text(encoding="utf-8") else []),
            *Path("/sys/class/net").glob(BRIDGE),
        ]

    def _wait(
        self, condition: Callable[[], bool], description: str, seconds: float = TIMEOUT_SECONDS
    ) -> None:
        def poll() -> bool:
            assert self.process.poll() is None, self.output()
            return condition()

        wait_until(poll, description, seconds)


def _loop_devices() -> set[Path]:
    """Return the loop devices that back any mockdriver volume on this host.

    The result includes other runs' devices, because a device cannot be traced to a specific run.
    """
    files = Path("/sys/block").glob("loop*/loop/backing_file")
    ours = re.compile(r"/cloud\.db\.volumes/|\.csi\.example\.com/volumes/")
    found = set()
    for file in files:
        try:
            if ours.search(file.read_text(encoding="utf-8")):
                found.add(file)
        except OSError as error:
            if error.errno not in {errno.ENOENT, errno.ENODEV}:  # the device was just freed
                raise
    return found


class Starter(Protocol):
    """Starts a run. Binaries in `programs` take precedence over the pinned ones."""

    def __call__(
        self, command: tuple[str, ...], *, programs: Path = ..., cache: Path = ...
    ) -> Run: ...


@pytest.fixture
def work_directory() -> Iterator[Path]:
    """A directory for the files of the test's runs. Its path is short enough for Unix sockets."""
    with tempfile.TemporaryDirectory(prefix="e2e-") as name:
        yield Path(name)


@pytest.fixture
def start(work_directory: Path) -> Iterator[Starter]:
    """A function that starts runs. Any that are still running are stopped after the test."""
    runs: list[Run] = []

    def start_run(
        command: tuple[str, ...], *, programs: Path = BINARIES, cache: Path = CACHE
    ) -> Run:
        runs.append(Run(work_directory, command, programs, cache))
        return runs[-1]

    yield start_run
    for run in runs:
        if run.process.poll() is None:
            run.stop(signal.SIGTERM)  # SIGKILL would leak its cgroups until the next run

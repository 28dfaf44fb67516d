"""Whole runs as processes of their own, for tests of how they begin and end."""

from __future__ import annotations

import errno
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Protocol

import pytest

from e2e.cluster.machine import BRIDGE
from e2e.cluster.programs import VARIABLE
from e2e.cluster.waiting import TIMEOUT_SECONDS, wait_until
from tools.bare_machine import CACHE, ROOT
from tools.kubernetes_programs import BINARIES
from tools.real_node import what_is_missing

ETCD, API_SERVER, SIDECAR, NODE = "etcd", "kube-apiserver", "csi-attacher", "hollownode"
"""Programs in the order in which a run starts them."""

CONTAINERD = "containerd"
"""It is on real nodes only."""

TESTS = (sys.executable, "-m", "pytest", "-x", "e2e/test_attaching.py")


_missing = what_is_missing()
needs_containers = pytest.mark.skipif(_missing is not None, reason=f"no real node: {_missing}")


def by_hand(scenario: str, *options: str) -> tuple[str, ...]:
    """Return the command that `make cluster` ends with."""
    return (sys.executable, "-m", "e2e.local_cluster", scenario, *options)


class Run:
    """A run in a process of its own, with its folders in `place`.

    The programs in `programs` win over the built ones. What it keeps goes to `cache`.
    """

    def __init__(self, place: Path, command: tuple[str, ...], programs: Path, cache: Path) -> None:
        self._temporary = place / "t"  # a longer name would leave too few bytes for sockets
        self._temporary.mkdir(exist_ok=True)
        variables = {
            **os.environ,
            VARIABLE: f"{programs}{os.pathsep}{BINARIES}",
            "MOCKDRIVER_CACHE": str(cache),
            "TMPDIR": str(self._temporary),
        }
        self._output = place / "output"
        self._folders: set[str] = set()
        self._loop_devices_before = _loop_devices()
        with self._output.open("wb") as output:
            self.process = subprocess.Popen(  # noqa: S603  (it is ours)
                command, cwd=ROOT, env=variables, stdout=output, stderr=output
            )

    def printed(self) -> str:
        """Return what it has printed so far."""
        return self._output.read_text(encoding="utf-8")

    def wait_for(self, program: str) -> None:
        """Return when a program of this run is there; fails if the run ends before."""
        self._wait(lambda: program in self.programs(), f"{program} runs")

    def wait_for_words(self, words: str, seconds: float = TIMEOUT_SECONDS) -> None:
        """Return when it has printed these words; fails if it ends before."""
        self._wait(lambda: words in self.printed(), f"{words!r} is printed", seconds)

    def programs(self) -> list[str]:
        """Return the names of the programs of this run that are there, its own process excepted."""
        return [Path(words[0]).name for words in self._processes().values()]

    def paste(self, script: str) -> subprocess.CompletedProcess[str]:
        """Run a script in a shell where that which a cluster told to export is exported."""
        exports = re.findall(r"^export .*", self.printed(), re.MULTILINE)
        return subprocess.run(  # noqa: S603  (it is ours)
            ["bash", "-c", "\n".join(["set -e", *exports, script])],  # noqa: S607
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )

    def kill_driver(self) -> None:
        """Kill mockdriver, be it a process or in a pod."""
        (driver,) = (pid for pid, words in _descendants(self.process.pid) if "serve" in words)
        os.kill(driver, signal.SIGKILL)

    def _processes(self) -> dict[int, list[str]]:
        """Return the command line of each process that names a folder of this run."""
        self._folders |= {path.name for path in self._temporary.glob("mock-e2e-*")}
        found = {}
        for line in Path("/proc").glob("[0-9]*/cmdline"):
            try:
                words = line.read_bytes().decode("utf-8", "replace").split("\0")
            except OSError:
                continue  # it has ended since
            if any(str(self._temporary) in word for word in words[1:]):
                found[int(line.parent.name)] = words
        return found

    def end(self, number: signal.Signals) -> int:
        """Send a signal, and return the exit code."""
        self.process.send_signal(number)
        return self.process.wait(3 * TIMEOUT_SECONDS)

    def left(self) -> list[Path]:
        """Return the folders of runs that are there, and what the kernel has of any run."""
        place = str(self._temporary)
        mounts = Path("/proc/self/mounts")
        return [
            *self._temporary.glob("mock-e2e-*"),
            *(
                group
                for name in self._folders
                for group in Path("/sys/fs/cgroup").glob(f"*/{name}")
            ),
            *(_loop_devices() - self._loop_devices_before),
            *([mounts] if place in mounts.read_text(encoding="utf-8") else []),
            *Path("/sys/class/net").glob(BRIDGE),
        ]

    def _wait(self, look: Callable[[], bool], what: str, seconds: float = TIMEOUT_SECONDS) -> None:
        def look_while_running() -> bool:
            assert self.process.poll() is None, self.printed()
            return look()

        wait_until(look_while_running, what, seconds)


def _descendants(pid: int) -> Iterator[tuple[int, list[str]]]:
    """Yield the pid and command line of each process below `pid`, including those in pods."""
    parents, commands = {}, {}
    for directory in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the process has exited
            commands[int(directory.name)] = os.fsdecode((directory / "cmdline").read_bytes())
            stat = (directory / "stat").read_bytes()
            parents[int(directory.name)] = int(stat.rpartition(b")")[2].split()[1])
    family = [pid]
    for member in family:
        children = [child for child, parent in parents.items() if parent == member]
        family += children
        yield from ((child, commands[child].split("\0")) for child in children)


def _loop_devices() -> set[Path]:
    """Return those upon volumes of any run: what is left of one does not tell whose it was."""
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
    """Starts a run; the programs in a folder win over the built ones."""

    def __call__(
        self, command: tuple[str, ...], *, programs: Path = ..., cache: Path = ...
    ) -> Run: ...


@pytest.fixture
def place() -> Iterator[Path]:
    """A folder for everything that a run makes; its path is short."""
    with tempfile.TemporaryDirectory(prefix="e2e-") as name:
        yield Path(name)


@pytest.fixture
def start(place: Path) -> Iterator[Starter]:
    """Runs that end with the test, if they have not before."""
    runs: list[Run] = []

    def begin(command: tuple[str, ...], *, programs: Path = BINARIES, cache: Path = CACHE) -> Run:
        runs.append(Run(place, command, programs, cache))
        return runs[-1]

    yield begin
    for run in runs:
        if run.process.poll() is None:
            run.end(signal.SIGTERM)  # killed, it would leave its control groups to a next run

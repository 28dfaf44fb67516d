"""mockdriver: a controller, and a node plugin for each node."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

from e2e.cluster.calls import Calls
from e2e.cluster.processes import Process, Processes
from e2e.cluster.waiting import wait_until
from mockdriver.client import ControlClient
from mockdriver.testing.process import environment_without_settings


class MockDriver:
    """One driver with a name of its own. It can be stopped, killed and started again."""

    def __init__(
        self,
        *,
        name: str,
        scenario: Path | str,
        flags: Sequence[str],
        folder: Path,
        kubelet_directory: Path,
        processes: Processes,
    ) -> None:
        self.name = name
        self.socket = folder / "csi.sock"
        self._folder = folder
        self._flags = ["--scenario", str(scenario), *flags]
        self._kubelet_directory = kubelet_directory
        self._processes = processes
        self._process: Process | None = None
        self._ready = folder / "ready.json"
        self.calls = Calls(processes.logs / "calls")
        self._control: ControlClient | None = None

    @property
    def process(self) -> Process:
        """The program that runs, or ran last."""
        assert self._process is not None, "not started yet"
        return self._process

    @property
    def control(self) -> ControlClient:
        """A client of the process that runs: it changes the cloud and adds faults.

        Its record of calls begins with that process; `calls` has those of all.
        """
        if self._control is None:
            self._control = ControlClient(self.socket)
        return self._control

    def close_control(self) -> None:
        """Close the client if there is one; whoever wants one later gets a new one."""
        if self._control is not None:
            self._control.close()
            self._control = None

    def start(self) -> None:
        """Start it and wait until it is ready; raises EndedEarly if it ends instead."""
        self._ready.unlink(missing_ok=True)  # of one that was killed
        command = [sys.executable, "-m", "mockdriver", *self._arguments()]
        self._process = self._processes.start("mockdriver", command, environment_without_settings())
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        """Return when it answers."""

        def is_ready() -> bool:
            self.process.require_running()
            return self._ready.exists()

        wait_until(is_ready, "mockdriver is ready")

    def stop(self) -> int:
        """Stop it by SIGTERM, and return its exit code."""
        self.close_control()
        return self.process.stop()

    def kill(self) -> None:
        """Kill it: calls in flight end nowhere, sockets stay."""
        self.close_control()
        self.process.kill()
        self._ready.unlink(missing_ok=True)  # or it would seem to be back

    def _arguments(self) -> list[str]:
        return [
            "serve",
            *("--driver-name", self.name),
            *("--endpoint", str(self.socket), "--role", "controller"),
            *("--node-socket-dir", str(self._folder / "nodes")),
            "--kubelet-registration-dir",
            str(self._kubelet_directory / "plugins_registry"),
            *("--state", str(self._folder / "cloud.db")),
            *("--ready-file", str(self._ready)),
            *("--journal", str(self.calls.journal)),
            *("--grace-seconds", "1"),  # calls that a test holds would not finish anyway
            *self._flags,
        ]

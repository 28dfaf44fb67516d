"""Run mockdriver as a host process that serves the controller and every node plugin."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

from cluster.calls import Calls
from cluster.processes import Process, Processes
from cluster.waiting import wait_until
from mockdriver.client import ControlClient
from mockdriver.testing.process import environment_without_settings


class MockDriver:
    """A driver process that tests can stop, kill and start again."""

    def __init__(
        self,
        *,
        name: str,
        scenario: Path | str,
        flags: Sequence[str],
        directory: Path,
        kubelet_directory: Path,
        processes: Processes,
    ) -> None:
        self.name = name
        self.socket = directory / "csi.sock"
        self._directory = directory
        self._flags = ["--scenario", str(scenario), *flags]
        self._kubelet_directory = kubelet_directory
        self._processes = processes
        self._process: Process | None = None
        self._ready = directory / "ready.json"
        self.calls = Calls(processes.logs / "calls")
        self._control: ControlClient | None = None

    @property
    def process(self) -> Process:
        """The current or most recent process."""
        assert self._process is not None, "not started yet"
        return self._process

    @property
    def control(self) -> ControlClient:
        """A control API client for the current process.

        The control API lists only the CSI calls that this process received. To include calls from
        before a restart, use the attribute `calls`, which reads the journal file.
        """
        if self._control is None:
            self._control = ControlClient(self.socket, strict=False)
        return self._control

    def close_control(self) -> None:
        """Close the control client, if any. The next use of `control` creates a new one."""
        if self._control is not None:
            self._control.close()
            self._control = None

    def start(self) -> None:
        """Start the driver and wait until it is ready. Raises UnexpectedExit if it exits."""
        self._ready.unlink(missing_ok=True)  # left by a killed process
        command = [sys.executable, "-m", "mockdriver", *self._arguments()]
        self._process = self._processes.start("mockdriver", command, environment_without_settings())
        self.wait_until_ready()

    def wait_until_ready(self) -> None:

        def is_ready() -> bool:
            self.process.require_running()
            return self._ready.exists()

        wait_until(is_ready, "mockdriver is ready")

    def stop(self) -> int:
        """Send SIGTERM and return the exit code."""
        self.close_control()
        return self.process.stop()

    def kill(self) -> None:
        """Send SIGKILL. Calls in flight are not journaled, and the socket files remain."""
        self.close_control()
        self.process.kill()
        self._ready.unlink(missing_ok=True)  # otherwise, the driver would appear to be ready

    def _arguments(self) -> list[str]:
        return [
            "serve",
            *("--driver-name", self.name),
            *("--endpoint", str(self.socket), "--role", "controller"),
            *("--node-socket-dir", str(self._directory / "nodes")),
            "--kubelet-registration-dir",
            str(self._kubelet_directory / "plugins_registry"),
            *("--state", str(self._directory / "cloud.db")),
            *("--ready-file", str(self._ready)),
            *("--journal", str(self.calls.journal)),
            *("--grace-seconds", "1"),  # calls blocked by a `hold` fault would never finish
            *self._flags,
        ]

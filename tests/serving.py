"""Runs mockdriver in a separate process, and captures its output and log."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO

from mockdriver.co.csi_client import CsiClient
from mockdriver.testing.process import environment_without_settings
from tests.forking import ForkedProcess
from tests.waiting import TIMEOUT_SECONDS, wait_until

Process = ForkedProcess | subprocess.Popen[bytes]

ENDPOINT_SETTINGS = ("--endpoint", "MOCKDRIVER_ENDPOINT", "CSI_ENDPOINT")
"""The options and environment variables that set the endpoint."""

RUNNING: list[ServerHandle] = []
"""The running servers. Their logs are shown when a test fails."""


@dataclass(frozen=True)
class ServerHandle:
    """A server process, its socket path and its temporary working directory."""

    path: Path
    directory: Path
    process: Process

    def stdout(self) -> str:
        """Return the standard output so far."""
        return (self.directory / "stdout").read_text(encoding="utf-8", errors="surrogateescape")

    def log(self) -> str:
        """Return the standard error so far."""
        return (self.directory / "stderr").read_text(encoding="utf-8", errors="surrogateescape")

    def connect(self) -> CsiClient:
        """Return a new CSI client, to be used as a context manager."""
        return CsiClient(self.path)

    def send(self, number: signal.Signals) -> None:
        """Send a signal to the process."""
        self.process.send_signal(number)

    def exit_code(self) -> int:
        """Wait for the process to exit and return its exit code."""
        return self.process.wait(TIMEOUT_SECONDS)

    def signal_until_exit(self, number: signal.Signals) -> int:
        """Send a signal repeatedly until the process exits, and return its exit code.

        One signal may not be enough, because the server treats signals in quick succession as one.
        """

        def has_exited() -> bool:
            self.send(number)
            return self.process.poll() is not None

        wait_until(has_exited, "the process to exit")
        return self.exit_code()

    def stop(self) -> int:
        """Send SIGTERM and return the exit code. The log is complete afterwards."""
        self.send(signal.SIGTERM)
        return self.exit_code()

    def wait_until_ready(self) -> None:
        """Wait until the server prints its first line, which says that it is ready.

        Fails if the process exits first.
        """
        ready = wait_until(
            lambda: "\n" in self.stdout() or self.process.poll() is not None, "the ready line"
        )
        assert ready
        assert self.process.poll() is None, f"exited with {self.process.poll()}: {self.log()}"


@contextmanager
def serving(
    *flags: str | Path,
    command: str = "serve",
    scenario: str | None = None,
    variables: Mapping[str, str] | None = None,
    endpoint: str | Path | None = None,
    stdout: IO[bytes] | None = None,
    ready: bool = True,
    add_endpoint: bool = True,
    share_mounts: bool = False,
) -> Iterator[ServerHandle]:
    """Run `mockdriver serve` in a temporary directory for the duration of the block.

    `scenario` is the contents of a scenario file, and `variables` are extra environment variables.
    `endpoint` is the socket path, absolute or relative to the directory. It defaults to `csi.sock`,
    unless a flag or variable sets the endpoint or `add_endpoint` is false. `stdout` redirects
    standard output. If `ready` is false, the block starts without waiting for the ready line.
    With `share_mounts`, the process runs in the test's private mount namespace.
    """
    # pytest's tmp_path can be too long for a Unix socket path.
    with tempfile.TemporaryDirectory(prefix="mockdriver-test-") as name:
        directory = Path(name)
        arguments = [command, *map(str, flags)]
        if scenario is not None:
            (directory / "scenario.yaml").write_text(scenario, encoding="utf-8")
            arguments += ["--scenario", str(directory / "scenario.yaml")]
        path = directory / "csi.sock" if endpoint is None else directory / endpoint
        settings = [*arguments, *(variables or {})]
        has_endpoint = any(setting in ENDPOINT_SETTINGS for setting in settings)
        if endpoint is not None or (add_endpoint and not has_endpoint):
            arguments += ["--endpoint", str(path)]
        with _process(
            arguments, directory, environment(variables), stdout, share_mounts=share_mounts
        ) as process:
            server = ServerHandle(path, directory, process)
            RUNNING.append(server)
            try:
                if ready:
                    server.wait_until_ready()
                yield server
            finally:
                RUNNING.remove(server)


@contextmanager
def _process(
    arguments: list[str],
    directory: Path,
    variables: Mapping[str, str],
    stdout: IO[bytes] | None,
    *,
    share_mounts: bool,
) -> Iterator[Process]:
    """Start `mockdriver`, and kill it at the end of the block if it is still running."""
    process: Process
    with (directory / "stdout").open("wb") as out, (directory / "stderr").open("wb") as log:
        same_path = variables.get("PATH") == os.environ.get("PATH")
        # A forked process cannot apply `stdout`, PATH or PYTHONIOENCODING, because they are read at
        # startup.
        can_fork = stdout is None and same_path and "PYTHONIOENCODING" not in variables
        start = partial(ForkedProcess, share_mounts=share_mounts) if can_fork else subprocess.Popen
        process = start(
            [sys.executable, "-m", "mockdriver", *arguments],
            cwd=directory,
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=stdout or out,
            stderr=log,
        )
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def environment(variables: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return the current environment without mockdriver's settings, plus `variables`."""
    return {**environment_without_settings(), **(variables or {})}

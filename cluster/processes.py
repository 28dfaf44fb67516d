"""Child processes that never outlive this process, even if it is killed."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import psutil

from cluster.exits import Exit
from cluster.signals import signals_blocked
from cluster.waiting import wait_until

STOP_SECONDS = 10.0
"""The grace period between SIGTERM and SIGKILL."""

_RESTART_SECONDS = 1.0

_EXIT_WITH_PARENT = Path(__file__).with_name("exit_with_parent.py")

_CLUSTER_VARIABLES = ("KUBECONFIG", "KUBERNETES_", "ETCD_")
"""Prefixes of the variables that could connect a child to one of the user's own clusters.

csi-provisioner prefers KUBECONFIG to its flag. If the tests run in a pod, KUBERNETES_SERVICE_HOST
names the cluster around them.
"""


class UnexpectedExit(AssertionError):
    """A process exited although it should be running."""


class Process:
    """A child process. It runs in a new session, so it does not receive Ctrl-C from a terminal."""

    def __init__(
        self, name: str, command: Sequence[str], log: Path, variables: Mapping[str, str] | None
    ) -> None:
        self.name = name
        self.log = log
        self._command = command
        self._variables = without_cluster_variables(os.environ if variables is None else variables)
        self._start()

    def _start(self) -> None:
        with self.log.open("ab") as output:
            self._popen = subprocess.Popen(  # noqa: S603  (the commands come from the tests)
                exiting_with_parent(self._command),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
                env=self._variables,
            )
        self._started = time.monotonic()
        self._exit_expected = False

    def restart(self) -> None:
        """Note the exit in the log, and run the command again, at most once per second."""
        with self.log.open("a", encoding="utf-8") as output:
            output.write(Exit(self.name, self._popen.wait()).log_line())
        time.sleep(max(0.0, self._started + _RESTART_SECONDS - time.monotonic()))
        self._start()

    @property
    def pid(self) -> int:
        return self._popen.pid

    @property
    def exited_unexpectedly(self) -> bool:
        """Whether the process exited without being stopped, killed or waited for."""
        return not self._exit_expected and self._popen.poll() is not None

    @property
    def killed_by_another_process(self) -> bool:
        """Whether the process exited unexpectedly because of SIGKILL."""
        return self.exited_unexpectedly and self._popen.returncode == -signal.SIGKILL

    def require_running(self) -> None:
        """Raise UnexpectedExit, with the end of the log, if the process exited unexpectedly."""
        if self.exited_unexpectedly:
            raise UnexpectedExit(
                f"{self.name} exited with code {self._popen.returncode}; "
                f"the end of {self.log}:\n{self.log_tail()}"
            )

    def wait_for_log(self, text: str) -> None:
        """Wait until the log contains this string."""
        wait_until(lambda: text in self.log_tail(1_000_000), f"{self.name} logs {text!r}")

    def wait_for_exit(self) -> None:
        """Wait until the process exits, and treat the exit as expected."""
        wait_until(lambda: self._popen.poll() is not None, f"{self.name} exits")
        self._exit_expected = True

    def log_tail(self, characters: int = 3000) -> str:
        text = self.log.read_text(encoding="utf-8", errors="replace")
        return text[-characters:]

    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Send SIGTERM, then SIGKILL after the timeout. Return the exit code."""
        self._exit_expected = True
        if self._popen.poll() is None:
            self._popen.send_signal(signal.SIGTERM)
            try:
                self._popen.wait(timeout_seconds)
            except subprocess.TimeoutExpired:
                self._popen.kill()
        return self._popen.wait()

    def kill(self) -> None:
        """Send SIGKILL, which gives the process no chance to clean up."""
        self._exit_expected = True
        self._popen.kill()
        self._popen.wait()


class Processes:
    """A group of processes that share a log directory and are stopped together."""

    def __init__(self, logs: Path) -> None:
        self.logs = logs
        self._all: list[Process] = []

    def start(
        self, name: str, command: Sequence[str], variables: Mapping[str, str] | None = None
    ) -> Process:
        """Start `command`, and append its output to `name`.log.

        The kernel kills the child when the calling thread exits.
        """
        self.logs.mkdir(parents=True, exist_ok=True)
        process = Process(name, command, self.logs / f"{name}.log", variables)
        self._all.append(process)
        return process

    def require_running(self) -> None:
        """Raise UnexpectedExit if any process exited unexpectedly."""
        for process in self._all:
            process.require_running()

    def unexpected_exits(self) -> list[Process]:
        """Return the processes that exited unexpectedly."""
        return [process for process in self._all if process.exited_unexpectedly]

    def stop(self) -> None:
        """Stop the processes newest first, so that each stops before its dependencies."""
        with signals_blocked():
            while self._all:
                self._all.pop().stop()


def exiting_with_parent(command: Sequence[str]) -> list[str]:
    """Wrap a command, so that the kernel kills it when the thread that starts it exits."""
    return [sys.executable, "-I", "-S", str(_EXIT_WITH_PARENT), str(os.getpid()), *command]


def without_cluster_variables(variables: Mapping[str, str]) -> dict[str, str]:
    return {
        name: value for name, value in variables.items() if not name.startswith(_CLUSTER_VARIABLES)
    }


def command_lines() -> Iterator[tuple[psutil.Process, list[str]]]:
    """Yield each process on the host with its command line, except zombies and kernel threads."""
    for process in psutil.process_iter(["cmdline"]):
        if command := process.info["cmdline"]:
            yield process, command

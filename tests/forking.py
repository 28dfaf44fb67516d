"""Starts `mockdriver` processes in milliseconds, by forking a parent that has imported it."""

from __future__ import annotations

import ctypes
import multiprocessing
import os
import signal
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from mockdriver.cli import main

_fork_server = multiprocessing.get_context("forkserver")
_fork_server.set_forkserver_preload(
    [
        "mockdriver.cli.agent",
        "mockdriver.cli.serve",
        "mockdriver.dashboard.app",
        "mockdriver.metrics.metrics",
        "pytest",  # multiprocessing imports the parent's main module in every child.
    ]
)


class ForkedProcess:
    """A forked `mockdriver` process, with the subset of subprocess.Popen that tests use."""

    def __init__(
        self,
        arguments: Sequence[str],
        directory: Path,
        variables: Mapping[str, str],
        *,
        share_mounts: bool,
    ) -> None:
        """Run `mockdriver` in `directory`, writing to the files `stdout` and `stderr` there.

        With `share_mounts`, the process joins the mount namespace of the calling thread.
        """
        thread = f"/proc/{os.getpid()}/task/{threading.get_native_id()}"
        namespace = f"{thread}/ns/mnt" if share_mounts else None
        self.args = ["mockdriver", *arguments]
        self._process = _fork_server.Process(
            target=_run, args=(arguments, directory, variables, namespace)
        )
        self._process.start()
        assert self._process.pid is not None
        self.pid = self._process.pid

    def poll(self) -> int | None:
        """Return the exit code, or None if the process is still running."""
        return self._process.exitcode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the process and return its exit code. Raises TimeoutError."""
        self._process.join(timeout)
        if (exit_code := self.poll()) is None:
            raise TimeoutError(f"process {self.pid} is still running after {timeout} s")
        return exit_code

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):  # The process has just exited.
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def _run(
    arguments: Sequence[str], directory: Path, variables: Mapping[str, str], namespace: str | None
) -> None:
    """Set up the child's working directory, environment and standard streams, and run the CLI."""
    if namespace is not None:
        with Path(namespace).open("rb") as file:
            assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0, f"cannot join {namespace}"
    os.chdir(directory)
    # Keep GRPC_VERBOSITY, which mockdriver.cli set when the parent imported it.
    for name in os.environ.keys() - variables.keys() - {"GRPC_VERBOSITY"}:
        del os.environ[name]
    os.environ.update(variables)
    for target_fd, path, flags in (
        (0, os.devnull, os.O_RDONLY),
        (1, "stdout", os.O_WRONLY),
        (2, "stderr", os.O_WRONLY),
    ):
        fd = os.open(path, flags)
        os.dup2(fd, target_fd)
        os.close(fd)
    main(arguments, prog_name="python -m mockdriver")

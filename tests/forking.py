"""Starts `mockdriver` processes in milliseconds, by forking a parent that has imported it."""

from __future__ import annotations

import ctypes
import multiprocessing
import os
import signal
import subprocess
import threading
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection
from pathlib import Path
from typing import IO

from mockdriver.cli import main

_fork_server = multiprocessing.get_context("forkserver")
_fork_server.set_forkserver_preload(["tests.fork_parent"])


class ForkedProcess:
    """A forked `mockdriver` process, with the subset of subprocess.Popen that tests use."""

    def __init__(
        self,
        command: Sequence[str],
        *,
        cwd: Path,
        env: Mapping[str, str],
        stdin: int,
        stdout: IO[bytes] | int,
        stderr: IO[bytes],
        bufsize: int = 0,
        process_group: int | None = None,
        share_mounts: bool = False,
    ) -> None:
        """Run a `python -m mockdriver` command. `stdin` is PIPE or DEVNULL.

        With `share_mounts`, the process joins the mount namespace of the calling thread.
        """
        thread = f"/proc/{os.getpid()}/task/{threading.get_native_id()}"
        namespace = f"{thread}/ns/mnt" if share_mounts else None
        self.args = command[command.index("mockdriver") :]
        self.stdin = self.stdout = None
        if stdin == subprocess.PIPE:
            child_input, writer = os.pipe()
            self.stdin = os.fdopen(writer, "wb", bufsize)
        else:
            child_input = os.open(os.devnull, os.O_RDONLY)
        if stdout == subprocess.PIPE:
            reader, child_output = os.pipe()
            self.stdout = os.fdopen(reader, "rb", bufsize)
        else:
            child_output = os.dup(stdout.fileno())
        with ExitStack() as stack:
            # multiprocessing passes the descriptor of a Connection to the child.
            descriptors = child_input, child_output, os.dup(stderr.fileno())
            streams = [stack.enter_context(Connection(fd)) for fd in descriptors]
            arguments = self.args[1:], cwd, env, streams, process_group, namespace
            self._process = _fork_server.Process(target=_run, args=arguments, daemon=True)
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
    arguments: Sequence[str],
    directory: Path,
    variables: Mapping[str, str],
    streams: Sequence[Connection],
    process_group: int | None,
    namespace: str | None,
) -> None:
    """Set up the child's working directory, environment and standard streams, and run the CLI."""
    if namespace is not None:
        with Path(namespace).open("rb") as file:
            assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0, f"cannot join {namespace}"
    if process_group is not None:
        os.setpgid(0, process_group)
    os.chdir(directory)
    # Keep GRPC_VERBOSITY, which mockdriver.cli set when the parent imported it.
    for name in os.environ.keys() - variables.keys() - {"GRPC_VERBOSITY"}:
        del os.environ[name]
    os.environ.update(variables)
    for target_fd, stream in enumerate(streams):
        with stream:
            os.dup2(stream.fileno(), target_fd)
    main(arguments, prog_name="python -m mockdriver")

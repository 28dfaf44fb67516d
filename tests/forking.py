"""Starts `mockdriver` processes in milliseconds, by forking a parent that has imported it.

`python -m tests.forking SOCKET` runs that fork server. Each connection starts one process: the
client sends the command as a JSON line, and receives the PID and later the exit code.
"""

from __future__ import annotations

import atexit
import gc
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from importlib import import_module
from pathlib import Path
from select import select
from typing import NoReturn

from tests.waiting import wait_until

_PID_DIGITS = 10
_PRELOADED = (
    "cli.agent",
    "cli.serve",
    "dashboard.app",
    "metrics.metrics",
)
"""The modules that `mockdriver` imports lazily."""


class ForkedProcess:
    """A forked `mockdriver` process, with the subset of subprocess.Popen that tests use."""

    def __init__(
        self, arguments: Sequence[str], directory: Path, variables: Mapping[str, str]
    ) -> None:
        """Run `mockdriver` in `directory`, writing to the files `stdout` and `stderr` there."""
        self.args = ["mockdriver", *arguments]
        self.returncode: int | None = None
        self._connection = socket.socket(socket.AF_UNIX)
        self._connection.connect(_fork_server())
        command = json.dumps([arguments, str(directory), variables])
        self._connection.sendall(command.encode() + b"\n")
        self.pid = int(self._connection.recv(_PID_DIGITS))

    def poll(self) -> int | None:
        """Return the exit code, or None if the process is still running."""
        if self.returncode is None and select([self._connection], [], [], 0)[0]:
            self.wait()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the process and return its exit code. Raises TimeoutError."""
        if self.returncode is None:
            self._connection.settimeout(timeout)
            self.returncode = int(self._connection.recv(20))
            self._connection.close()
        return self.returncode

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):  # The process has just exited.
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


@cache
def _fork_server() -> str:
    """Start the fork server and return its socket path. It exits with this process."""
    directory = tempfile.mkdtemp(prefix="mockdriver-test-")
    path = f"{directory}/fork-server"
    process = subprocess.Popen(
        [sys.executable, "-m", "tests.forking", path], stdin=subprocess.PIPE, start_new_session=True
    )

    def stop() -> None:
        process.communicate()
        shutil.rmtree(directory)

    atexit.register(stop)
    wait_until(lambda: Path(path).exists() or process.poll() is not None, "the fork server")
    return path


def main(path: str) -> None:
    """Fork a process for each connection until standard input is closed."""
    mockdriver = import_module("mockdriver.cli").main
    for name in _PRELOADED:
        import_module(f"mockdriver.{name}")
    gc.freeze()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{path}.new")
        listener.listen()
        Path(f"{path}.new").rename(path)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # Reap children automatically.
        while sys.stdin not in select([listener, sys.stdin], [], [])[0]:
            connection, _ = listener.accept()
            if os.fork() == 0:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                arguments, directory, variables = json.loads(connection.makefile().readline())
                if (pid := os.fork()) != 0:
                    _report(connection, pid)
                listener.close()
                connection.close()
                _set_up_process(directory, variables)
                mockdriver(arguments, prog_name="python -m mockdriver")
            connection.close()


def _report(connection: socket.socket, pid: int) -> NoReturn:
    """Send a child's PID, then its exit code when it exits."""
    connection.sendall(f"{pid:0{_PID_DIGITS}}".encode())
    _, status = os.waitpid(pid, 0)
    connection.sendall(str(os.waitstatus_to_exitcode(status)).encode())
    os._exit(0)


def _set_up_process(directory: str, variables: Mapping[str, str]) -> None:
    """Set the working directory, environment and standard streams of a forked process."""
    os.chdir(directory)
    for name in os.environ.keys() - variables.keys() - {"GRPC_VERBOSITY"}:  # set on import
        del os.environ[name]
    os.environ.update(variables)
    for number, name, flags in (
        (0, os.devnull, os.O_RDONLY),
        (1, "stdout", os.O_WRONLY),
        (2, "stderr", os.O_WRONLY),
    ):
        fd = os.open(name, flags)
        os.dup2(fd, number)
        os.close(fd)


if __name__ == "__main__":
    main(sys.argv[1])

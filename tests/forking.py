"""`mockdriver` as real processes that start in milliseconds: forked off one that has imported it.

`python -m tests.forking SOCKET` is that one. Each connection to its socket is one process: the
first line says what to run, and the answers are its pid and, at its end, its exit code.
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
_IMPORTED = (
    "cli.agent",
    "cli.serve",
    "dashboard.app",
    "metrics.metrics",
)
"""What one server or another needs."""


class Forked:
    """A process, with what tests use of subprocess.Popen."""

    def __init__(
        self, arguments: Sequence[str], folder: Path, variables: Mapping[str, str]
    ) -> None:
        """Run `mockdriver` in a folder; output and log go to its files stdout and stderr."""
        self.args = ["mockdriver", *arguments]
        self.returncode: int | None = None
        self._connection = socket.socket(socket.AF_UNIX)
        self._connection.connect(_nursery())
        order = json.dumps([arguments, str(folder), variables])
        self._connection.sendall(order.encode() + b"\n")
        self.pid = int(self._connection.recv(_PID_DIGITS))

    def poll(self) -> int | None:
        """Return the exit code, None while it runs."""
        if self.returncode is None and select([self._connection], [], [], 0)[0]:
            self.wait()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Return the exit code at its end; raises TimeoutError."""
        if self.returncode is None:
            self._connection.settimeout(timeout)
            self.returncode = int(self._connection.recv(20))
            self._connection.close()
        return self.returncode

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):  # it has ended this moment
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


@cache
def _nursery() -> str:
    """Start the process that the others are forked off; it ends with this one."""
    folder = tempfile.mkdtemp(prefix="mockdriver-test-")
    path = f"{folder}/nursery"
    process = subprocess.Popen(
        [sys.executable, "-m", "tests.forking", path], stdin=subprocess.PIPE, start_new_session=True
    )

    def end() -> None:
        process.communicate()
        shutil.rmtree(folder)

    atexit.register(end)
    wait_until(lambda: Path(path).exists() or process.poll() is not None, "the nursery")
    return path


def main(path: str) -> None:
    """Fork a process for each connection until standard input is closed."""
    mockdriver = import_module("mockdriver.cli").main
    for name in _IMPORTED:
        import_module(f"mockdriver.{name}")
    gc.freeze()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{path}.new")
        listener.listen()
        Path(f"{path}.new").rename(path)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # nobody asks how its children ended
        while sys.stdin not in select([listener, sys.stdin], [], [])[0]:
            connection, _ = listener.accept()
            if os.fork() == 0:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                arguments, folder, variables = json.loads(connection.makefile().readline())
                if (pid := os.fork()) != 0:
                    _report(connection, pid)
                listener.close()
                connection.close()
                _settle(folder, variables)
                mockdriver(arguments, prog_name="python -m mockdriver")
            connection.close()


def _report(connection: socket.socket, pid: int) -> NoReturn:
    """Tell the pid of a process, and its exit code at its end."""
    connection.sendall(f"{pid:0{_PID_DIGITS}}".encode())
    _, status = os.waitpid(pid, 0)
    connection.sendall(str(os.waitstatus_to_exitcode(status)).encode())
    os._exit(0)


def _settle(folder: str, variables: Mapping[str, str]) -> None:
    """Make this process what a new one would be."""
    os.chdir(folder)
    for name in os.environ.keys() - variables.keys() - {"GRPC_VERBOSITY"}:  # which mockdriver sets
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

"""Starts the servers under test and reads their resource usage."""

from __future__ import annotations

import json
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from benchmarks import bare_server

START_TIMEOUT_SECONDS = 600.0
_POLL_SECONDS = 0.002

NODES = 5_000
FLEET = {
    "instance_types": {"t": {"slots": 25}},
    "instances": [
        {"count": NODES, "id": "i-{n}", "type": "t", "boot_disk": "boot-{n}", "published": 9}
    ],
}
"""A cloud of 5,000 instances with 50,000 attached disks."""


class Server(NamedTuple):
    socket: Path
    pid: int

    def cpu_seconds(self) -> float:
        # This is Linux's clock_getcpuclockid. The times in /proc have a resolution of only 10 ms.
        return time.clock_gettime(~self.pid << 3 | 2)

    def peak_mib(self) -> float:
        return peak_mib(self.pid)


def peak_mib(pid: int) -> float:
    """Return the peak resident memory of a process."""
    status = Path(f"/proc/{pid}/status").read_text("utf-8")
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def python_of(checkout: Path | None) -> str:
    """Return the interpreter of another checkout's environment, or else this one."""
    return sys.executable if checkout is None else str(checkout.absolute() / ".venv/bin/python")


@contextmanager
def running(
    *options: str,
    scenario: Mapping[str, object] | None = None,
    bare: bool = False,
    checkout: Path | None = None,
    wrapper: Sequence[str] = (),
) -> Iterator[Server]:
    """Run mockdriver in a temporary directory, and log to a file there.

    With `bare`, run the baseline server from bare_server.py instead. With `checkout`, run the
    mockdriver of that checkout. `wrapper` precedes the command.
    """
    with tempfile.TemporaryDirectory() as directory, Path(directory, "log").open("wb") as log:
        path = Path(directory, "csi.sock")
        program = [bare_server.__file__] if bare else ["-m", "mockdriver", "serve", "--endpoint"]
        command = [*wrapper, python_of(checkout), *program, str(path), *options]
        if scenario is not None:
            file = Path(directory, "scenario.yaml")
            file.write_text(json.dumps({"scenario": "benchmark", **scenario}), "utf-8")
            command += ["--scenario", str(file)]
        with subprocess.Popen(command, cwd=directory, stdout=log, stderr=log) as process:
            try:
                _wait_until_connectable(path, process)
                yield Server(path, process.pid)
            finally:
                process.terminate()


def _wait_until_connectable(path: Path, process: subprocess.Popen[bytes]) -> None:
    deadline = time.perf_counter() + START_TIMEOUT_SECONDS
    while time.perf_counter() < deadline:
        if process.poll() is not None:
            break
        with socket.socket(socket.AF_UNIX) as probe:
            try:
                probe.connect(str(path))
            except OSError:
                time.sleep(_POLL_SECONDS)
            else:
                return
    raise RuntimeError(f"{process.args!r} does not listen on {path}")

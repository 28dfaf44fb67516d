"""Run one `mockdriver serve` process, and check its health, resource usage and shutdown."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
import threading
import time
import urllib.request
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, Self

import grpc
from grpc_health.v1 import health_pb2, health_pb2_grpc

from mockdriver.client import CallFailed, ControlClient
from mockdriver.testing.csi_stubs import CsiStubs
from mockdriver.testing.process import environment_without_settings

LIMIT_SECONDS = 60.0
"""The timeout for responses and exits. It is long so that a busy machine is not seen as a hang."""

SLOTS = 8
NODES = [f"node-{number}" for number in range(1, 7)]
SCENARIO = f"""
scenario: soak
cloud:
  instance_types: {{small: {{slots: {SLOTS}, network_interfaces_share_slots: true}}}}
  instances: [{{count: {len(NODES)}, id: "node-{{n}}", type: small, boot_disk: "boot-{{n}}"}}]
"""
OPTIONS = """
serve --scenario scenario.yaml --endpoint csi.sock --node-socket-dir nodes --ready-file ready.json
--dashboard 127.0.0.1:0 --metrics 127.0.0.1:0 --grace-seconds 600 --state state.db
--until-stdin-closes
"""
"""The server's arguments.

Clients cancel their calls within seconds, so a shutdown never needs the whole grace period.
"""
ENVIRONMENT = {"PYTHONFAULTHANDLER": "1", "MALLOC_MMAP_THRESHOLD_": "131072"}
"""Makes the server dump its stacks on SIGABRT, and return large freed blocks to the OS at once.

The memory measurements then reflect the server rather than the allocator.
"""


class Violation(Exception):
    """The server violated an invariant. The message names it and the calls that led to it."""


class ResourceUsage(NamedTuple):
    """The resource usage of a process, read from /proc."""

    memory_mib: int
    threads: int
    descriptors: int

    def __str__(self) -> str:
        return f"{self.memory_mib} MiB, {self.threads} threads, {self.descriptors} descriptors"


def eventually(condition: Callable[[], bool]) -> bool:
    """Poll for at most LIMIT_SECONDS, and return whether the condition became true."""
    deadline = time.monotonic() + LIMIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


class Server:
    """A server that runs in `directory`. The constructor waits until it is ready."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.socket = directory, directory / "csi.sock"
        self.is_stopping = False
        """Whether an attack has signaled the server to stop, so that calls to it may fail."""
        (directory / "targets").mkdir(parents=True, exist_ok=True)
        (directory / "scenario.yaml").write_text(SCENARIO)
        self.nodes = {node: directory / "nodes" / f"{n}.sock" for n, node in enumerate(NODES)}
        self.start()
        self.control = ControlClient(self.socket, deadline_seconds=LIMIT_SECONDS)
        self.csi = self.connect()
        self.require_responsive()

    def start(self) -> None:
        """Start the process and wait until it is ready. It restores any saved state."""
        ready = self.directory / "ready.json"
        self.process = subprocess.Popen(
            [sys.executable, "-m", "mockdriver", *OPTIONS.split()],
            cwd=self.directory,
            env=environment_without_settings() | ENVIRONMENT,
            stdin=subprocess.PIPE,  # the pipe closes when the run exits, which stops the server
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            # Ctrl-C must interrupt the soak test but not the server.
            process_group=0,
        )
        self.log, self.reading_log = deque[str](maxlen=25), threading.Event()
        self.reading_log.set()
        self._reader = threading.Thread(target=self._read_log, daemon=True)
        self._reader.start()

        def is_ready() -> bool:
            info = {}
            with suppress(FileNotFoundError):  # a new server first removes the stale ready file
                info = json.loads(ready.read_text())
            self.urls = [str(info.get(name)) for name in ("dashboard", "metrics")]
            return info.get("pid") == self.process.pid

        self.wait_until(is_ready, "the server did not become ready")

    def connect(self) -> CsiStubs:
        """Return CSI stubs that use new connections."""
        return CsiStubs(self.socket, lambda: self.nodes)

    def wait_until(self, condition: Callable[[], bool], problem: str) -> None:
        """Raise Violation with `problem` unless `condition` returns True in time."""
        if not eventually(condition):
            raise self.abort(problem)

    def abort(self, problem: str) -> Violation:
        """Abort the server, and return a Violation that includes its stack dump."""
        self.reading_log.set()
        self.process.send_signal(signal.SIGABRT)
        self._reader.join(LIMIT_SECONDS)
        return Violation("\n  ".join([f"{problem}; the server log ends with:", *self.log]))

    def require_responsive(self) -> None:
        """Raise Violation unless Probe, the health service and the control API respond."""
        health = health_pb2_grpc.HealthStub(self.control.channel)
        try:
            self.csi.identity.Probe()
            self.control.clock.GetClock()
            health.Check(health_pb2.HealthCheckRequest(), timeout=LIMIT_SECONDS)
        except (CallFailed, grpc.RpcError) as error:
            raise self.abort(f"the server did not respond: {error}") from None

    def require_http_responsive(self) -> None:
        """Raise Violation unless the dashboard and metrics respond. Retries while they are busy."""

        def all_respond() -> bool:
            try:
                for url in self.urls:
                    with urllib.request.urlopen(url, timeout=LIMIT_SECONDS) as response:
                        response.read()
            except OSError:
                return False
            return True

        self.wait_until(all_respond, f"one of {self.urls} did not respond")

    def usage(self) -> ResourceUsage:
        """Return the current resource usage, and update `peak_mib`."""
        proc = Path("/proc", str(self.process.pid))
        status = dict(line.split(":", 1) for line in (proc / "status").read_text().splitlines())
        now, self.peak_mib = (int(status[kind].split()[0]) // 1024 for kind in ("VmRSS", "VmHWM"))
        return ResourceUsage(now, int(status["Threads"]), len([*(proc / "fd").iterdir()]))

    def stop(self, number: signal.Signals, exit_code: int = 0, *, repeat: bool = False) -> float:
        """Send a signal, and return the seconds until the server exits.

        With `repeat`, the signal is repeated every second. Raises Violation on an unexpected
        exit code or a leftover socket.
        """
        self.is_stopping, sent_at = True, time.monotonic()
        self.process.send_signal(number)

        def has_exited() -> bool:
            if repeat:
                time.sleep(1)
                self.process.send_signal(number)
            return self.process.poll() is not None

        self.wait_until(has_exited, f"the server did not exit on {number.name}")
        seconds, code = time.monotonic() - sent_at, self.process.returncode
        assert self.process.stdin is not None
        self.process.stdin.close()
        leftovers = [path.name for path in self.directory.rglob("*") if path.is_socket()]
        if code != exit_code or (leftovers and number != signal.SIGKILL):
            raise Violation(f"on {number.name} the server exited with {code} and left {leftovers}")
        return seconds

    def _read_log(self) -> None:
        assert self.process.stderr is not None
        with self.process.stderr as lines:
            for line in lines:
                self.log.append(line.decode(errors="replace").strip()[:200])
                self.reading_log.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.reading_log.set()
        self.control.close()
        self.csi.close()

"""One `mockdriver serve`: its process, its sockets, what it uses, and its end."""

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
"""For whatever must answer or end. A busy machine can stall, and what hangs does so for ever."""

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
"""No stop needs the grace: all callers leave within seconds."""
ENVIRONMENT = {"PYTHONFAULTHANDLER": "1", "MALLOC_MMAP_THRESHOLD_": "131072"}
"""So it tells what its threads do when it is aborted, and gives large blocks of memory back at
once: levels tell of the server, not of the allocator."""


class Violation(Exception):
    """The server broke a promise; the message says which, and what led to it."""


class Level(NamedTuple):
    """What a process uses, by /proc."""

    memory_mib: int
    threads: int
    descriptors: int

    def __str__(self) -> str:
        return f"{self.memory_mib} MiB, {self.threads} threads, {self.descriptors} descriptors"


def eventually(condition: Callable[[], bool]) -> bool:
    """Poll for at most LIMIT_SECONDS, and return whether the condition became true."""
    give_up_at = time.monotonic() + LIMIT_SECONDS
    while not condition():
        if time.monotonic() > give_up_at:
            return False
        time.sleep(0.05)
    return True


class Server:
    """Started in a folder, where a killed one may have left its socket; ready when it is made."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.socket = folder, folder / "csi.sock"
        self.is_ending = False
        """Whether somebody ends it, so that it may be away."""
        (folder / "targets").mkdir(parents=True, exist_ok=True)
        (folder / "scenario.yaml").write_text(SCENARIO)
        self.nodes = {node: folder / "nodes" / f"{n}.sock" for n, node in enumerate(NODES)}
        self.start()
        self.control = ControlClient(self.socket, deadline_seconds=LIMIT_SECONDS)
        self.csi = self.connect()
        self.must_answer()

    def start(self) -> None:
        """Start the process, and wait until it is ready. It goes on with the state of another."""
        ready = self.folder / "ready.json"
        self.process = subprocess.Popen(
            [sys.executable, "-m", "mockdriver", *OPTIONS.split()],
            cwd=self.folder,
            env=environment_without_settings() | ENVIRONMENT,
            stdin=subprocess.PIPE,  # it ends with the run, however that ends
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            process_group=0,  # Ctrl-C is for the run
        )
        self.log, self.somebody_reads = deque[str](maxlen=25), threading.Event()
        self.somebody_reads.set()
        self._reader = threading.Thread(target=self._read_log, daemon=True)
        self._reader.start()

        def is_ready() -> bool:
            told = {}
            with suppress(FileNotFoundError):  # a killed one's is removed before the next is there
                told = json.loads(ready.read_text())
            self.urls = [str(told.get(name)) for name in ("dashboard", "metrics")]
            return told.get("pid") == self.process.pid

        self.wait_until(is_ready, "the server did not become ready")

    def connect(self) -> CsiStubs:
        """Return stubs on connections of their own."""
        return CsiStubs(self.socket, lambda: self.nodes)

    def wait_until(self, look: Callable[[], bool], problem: str) -> None:
        """Raise Violation with `problem` unless `look` returns True in time."""
        if not eventually(look):
            raise self.broken(problem)

    def broken(self, problem: str) -> Violation:
        """End it, and return the problem with what its main thread did last."""
        self.somebody_reads.set()
        self.process.send_signal(signal.SIGABRT)
        self._reader.join(LIMIT_SECONDS)
        return Violation("\n  ".join([f"{problem}; the server log ends with:", *self.log]))

    def must_answer(self) -> None:
        """Raise Violation unless Probe, health and the control API answer."""
        health = health_pb2_grpc.HealthStub(self.control.channel)
        try:
            self.csi.identity.Probe()
            self.control.clock.GetClock()
            health.Check(health_pb2.HealthCheckRequest(), timeout=LIMIT_SECONDS)
        except (CallFailed, grpc.RpcError) as error:
            raise self.broken(f"the server did not respond: {error}") from None

    def pages_must_answer(self) -> None:
        """Raise Violation unless the page and the metrics do; they may be full for a while."""

        def answer() -> bool:
            try:
                for url in self.urls:
                    with urllib.request.urlopen(url, timeout=LIMIT_SECONDS) as page:
                        page.read()
            except OSError:
                return False
            return True

        self.wait_until(answer, f"one of {self.urls} did not respond")

    def level(self) -> Level:
        """Return what it uses now."""
        proc = Path("/proc", str(self.process.pid))
        status = dict(line.split(":", 1) for line in (proc / "status").read_text().splitlines())
        now, self.peak_mib = (int(status[kind].split()[0]) // 1024 for kind in ("VmRSS", "VmHWM"))
        return Level(now, int(status["Threads"]), len([*(proc / "fd").iterdir()]))

    def end(self, number: signal.Signals, exit_code: int = 0, *, impatient: bool = False) -> float:
        """Send a signal, or one each second; return the seconds to the end. Raises Violation."""
        self.is_ending, sent_at = True, time.monotonic()
        self.process.send_signal(number)

        def has_ended() -> bool:
            if impatient:
                time.sleep(1)
                self.process.send_signal(number)
            return self.process.poll() is not None

        self.wait_until(has_ended, f"the server did not exit on {number.name}")
        seconds, code = time.monotonic() - sent_at, self.process.returncode
        assert self.process.stdin is not None
        self.process.stdin.close()
        left = [path.name for path in self.folder.rglob("*") if path.is_socket()]
        if code != exit_code or (left and number != signal.SIGKILL):
            raise Violation(f"on {number.name} the server exited with {code} and left {left}")
        return seconds

    def _read_log(self) -> None:
        assert self.process.stderr is not None
        with self.process.stderr as lines:
            for line in lines:
                self.log.append(line.decode(errors="replace").strip()[:200])
                self.somebody_reads.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.somebody_reads.set()
        self.control.close()
        self.csi.close()

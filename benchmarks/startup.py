"""How long commands take to start."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median

import grpc

from benchmarks.processes import python_of, running
from csi_spec import csi_pb2, csi_pb2_grpc

ROUNDS = 21


def main(baseline: Path | None) -> None:
    """Time from exec to the first response of `serve`, and to the end of `--help` and `ctl`."""
    with running() as server:
        timers: dict[str, Callable[[], float]] = {"bare server": partial(_serve, bare=True)}
        for prefix, checkout in [("", None), *([("baseline ", baseline)] if baseline else [])]:
            timers[f"{prefix}serve"] = partial(_serve, checkout=checkout)
            timers[f"{prefix}--help"] = partial(_command, checkout, server.socket.parent, "--help")
            timers[f"{prefix}ctl faults"] = partial(
                _command,
                checkout,
                server.socket.parent,
                "ctl",
                "--endpoint",
                str(server.socket),
                "faults",
            )
        rounds = [{name: timer() for name, timer in timers.items()} for _ in range(ROUNDS)]
    for name in timers:
        print(f"{name:20}{median(times[name] for times in rounds) * 1000:6.0f} ms")
    if baseline:
        ratio = median(times["serve"] / times["baseline serve"] for times in rounds)
        print(f"serve / baseline serve: {ratio:.2f}")


def _serve(*, bare: bool = False, checkout: Path | None = None) -> float:
    started = time.perf_counter()
    with (
        running(bare=bare, checkout=checkout) as server,
        grpc.insecure_channel(f"unix:{server.socket}") as channel,
    ):
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-worker-1")
        csi_pb2_grpc.ControllerStub(channel).ControllerGetNodeInfo(request)
        return time.perf_counter() - started


def _command(checkout: Path | None, directory: Path, *arguments: str) -> float:
    started = time.perf_counter()
    subprocess.run(
        [python_of(checkout), "-m", "mockdriver", *arguments],
        cwd=directory,
        capture_output=True,
        check=True,
    )
    return time.perf_counter() - started

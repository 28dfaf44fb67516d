"""Measures the time that `mockdriver explore` adds to each run of a command."""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time

from tools.go_programs import program

RUNS = 40


def main() -> None:
    """Time per run of `mockdriver explore`, with a Go command that makes four calls."""
    load = f"{program('csi-load')} -workload=cycle -callers=1 -operations=1 -nodes=1"
    command = ["sh", "-c", load + ' "${CSI_ENDPOINT#unix://}"']
    # The command never reaches the ninth CreateVolume call, so every run succeeds. The fault is
    # still installed and removed, so its cost is measured.
    seconds = [
        _explore(["--only=CreateVolume:9:refused"] * runs, command) for runs in (1, 1 + RUNS)
    ]
    print(f"per run, including the command: {(seconds[1] - seconds[0]) / RUNS * 1e3:.0f} ms")


def _explore(options: list[str], command: list[str]) -> float:
    scenario = "--scenario={scenario: benchmark, cloud: {instances: [{id: i-1}]}}"
    explore = [sys.executable, "-m", "mockdriver", "explore", scenario, *options, "--", *command]
    with tempfile.TemporaryDirectory() as directory:
        started = time.perf_counter()
        subprocess.run(explore, cwd=directory, capture_output=True, check=True)
        return time.perf_counter() - started

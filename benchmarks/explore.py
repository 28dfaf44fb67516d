"""Measures the time that `mockdriver explore` adds to each run, and how much --jobs saves."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import time
from typing import Any

from tools.go_programs import program

RUNS = 40
JOBS = 4
WAIT_SECONDS = 2


def main() -> None:
    """Time per run of `mockdriver explore`, and its speedup with four jobs."""
    _time_per_run()
    _speedup()


def _time_per_run() -> None:
    # The command never reaches the ninth CreateVolume call, so every run succeeds. The fault is
    # still installed and removed, so its cost is measured.
    few, many = (
        _explore(["--only=CreateVolume:9:refused"] * runs, _load(volumes=1))[0]
        for runs in (1, 1 + RUNS)
    )
    print(f"per run, including the command: {(many - few) / RUNS * 1e3:.0f} ms")


def _speedup() -> None:
    # The command does not retry, so some faults make it leak, which gives findings to compare.
    script = f"sleep {WAIT_SECONDS}; {_load(volumes=2)}"
    (serial, report), (parallel, other) = (_explore([f"--jobs={n}"], script) for n in (1, JOBS))
    if _verdicts(report) != _verdicts(other):
        sys.exit(f"the results differ:\n{_verdicts(report)}\n{_verdicts(other)}")
    print(
        f"{len(report['runs'])} runs that each wait {WAIT_SECONDS} s, with the same "
        f"{len(report['findings'])} findings: 1 job {serial:.1f} s, {JOBS} jobs {parallel:.1f} s, "
        f"{serial / parallel:.2f} times as fast"
    )


def _load(volumes: int) -> str:
    """Return a shell command that makes four calls for each volume."""
    flags = f"-workload=cycle -callers=1 -operations={volumes} -nodes=1"
    return f'{program("csi-load")} {flags} "${{CSI_ENDPOINT#unix://}}"'


def _explore(options: list[str], script: str) -> tuple[float, dict[str, Any]]:
    """Return the seconds that an exploration took, including startup, and its report."""
    scenario = "--scenario={scenario: benchmark, cloud: {instances: [{id: i-1}]}}"
    explore = [sys.executable, "-m", "mockdriver", "explore", "--output=json", scenario, *options]
    with tempfile.TemporaryDirectory() as directory:
        started = time.perf_counter()
        result = subprocess.run(
            [*explore, "--", "sh", "-c", script], cwd=directory, capture_output=True, check=False
        )
        seconds = time.perf_counter() - started
    report = json.loads(result.stdout)
    if report["error"]:
        sys.exit(report["error"])
    return seconds, report


def _verdicts(report: dict[str, Any]) -> list[object]:
    return [
        *((run["fault"], run["outcome"]) for run in report["runs"]),
        *((finding["faults"], finding["problems"]) for finding in report["findings"]),
    ]

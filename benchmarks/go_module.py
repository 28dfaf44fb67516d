"""The time that a Go test spends on its server, from BenchmarkTest in go/pool_test.go."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from statistics import median

from tools.bootstrap import ROOT
from tools.go_toolchain import go, go_environment

ROUNDS = 5
TESTS_PER_ROUND = {"Start": 3, "Reuse": 100}


def main() -> None:
    """Run Go tests that start a server, and tests that reuse one."""
    seconds = {name: median(seconds_per_test(name, n)) for name, n in TESTS_PER_ROUND.items()}
    for name, value in seconds.items():
        print(f"{value * 1000:8.1f} ms  a test with {name}")
    print(f"{seconds['Reuse'] / seconds['Start']:8.1%}     Reuse as a share of Start")


def seconds_per_test(name: str, tests: int) -> list[float]:
    """Return each round's mean time for a test that attaches one disk, including its cleanup."""
    flags = [f"-bench=Test/{name}", f"-benchtime={tests}x", f"-count={ROUNDS}"]
    output = subprocess.check_output(
        [go(), "test", "-run=^$", *flags],
        cwd=ROOT / "go",
        env={**go_environment(), "MOCKDRIVER": str(Path(sys.executable).parent / "mockdriver")},
        text=True,
    )
    return [float(nanoseconds) / 1e9 for nanoseconds in re.findall(r"([\d.]+) ns/op", output)]

"""Measures the time that `mockdriver explore` adds to each run, and how much --jobs saves."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from tools.bootstrap import ROOT
from tools.go_programs import program
from tools.go_toolchain import FAST_BUILD_FLAGS, go, go_environment

RUNS = 40
JOBS = 4
WAIT_SECONDS = 2
ROUNDS = 3
GO_RUNS = 5
GO_PACKAGES = 10

GO_TEST = """package p

import (
	"testing"

	"example.com/mockdriver"
)

func TestLookup(t *testing.T) {
	mockdriver.Start(t).Call(t, "csi.v1.Node/NodeGetInfo", "{}")
}
"""
OTHER_GO_TEST = 'package p\n\nimport "testing"\n\nfunc TestOther(t *testing.T) {}\n'

_Measure = Callable[[], float]

_SCENARIO = "--scenario={scenario: benchmark, cloud: {instances: [{id: i-1}]}}"


def main(baseline: Path | None) -> None:
    """Time per run of `mockdriver explore`, also with Go packages, and its speedup with 4 jobs."""
    _time_per_run(baseline)
    _go_packages(baseline)
    _speedup()


def _time_per_run(baseline: Path | None) -> None:
    per_run = partial(_seconds_per_run, RUNS, [_SCENARIO, "--", "sh", "-c", _load(volumes=1)])
    others = {"baseline": partial(per_run, checkout=baseline)} if baseline else {}
    _compare("a command", per_run, others)


def _go_packages(baseline: Path | None) -> None:
    """Explore one test of a module whose packages each have a test that takes no time."""
    per_run = partial(_seconds_per_run, GO_RUNS)
    packages = partial(per_run, ["--", str(go()), "test", FAST_BUILD_FLAGS, "./..."])
    with tempfile.TemporaryDirectory() as directory:
        module = _go_module(Path(directory, "current"), ROOT)
        others = {"go test -c": partial(per_run, ["--", "./p.test"], module)}
        if baseline:
            other_module = _go_module(Path(directory, "baseline"), baseline.resolve())
            others["baseline"] = partial(packages, other_module, baseline)
        _compare("go test ./...", partial(packages, module), others)


def _go_module(module: Path, checkout: Path) -> Path:
    """Create a module that uses a checkout's Go helpers, and build its first package's test."""
    for number in range(GO_PACKAGES):
        (module / f"p{number}").mkdir(parents=True)
        source = OTHER_GO_TEST if number else GO_TEST
        (module / f"p{number}/p_test.go").write_text(source, encoding="utf-8")
    for name in ("go.mod", "go.sum"):
        shutil.copy(checkout / "docs/fixtures/go" / name, module)
    for arguments in (
        ("mod", "edit", f"-replace=example.com/mockdriver={checkout / 'go'}"),
        ("test", FAST_BUILD_FLAGS, "-c", "-o", "p.test", "./p0"),
    ):
        subprocess.run([go(), *arguments], cwd=module, env=go_environment(), check=True)
    return module


def _compare(name: str, measure: _Measure, others: Mapping[str, _Measure]) -> None:
    """Print the median times per run, and the median ratios within a round."""
    rounds = [
        {key: function() for key, function in {name: measure, **others}.items()}
        for _ in range(ROUNDS)
    ]
    print(f"{name}: {median(times[name] for times in rounds) * 1e3:.0f} ms per run")
    for other in others:
        seconds = median(times[other] for times in rounds)
        ratio = median(times[name] / times[other] for times in rounds)
        print(f"  {other}: {seconds * 1e3:.0f} ms per run; ratio {ratio:.2f}")


def _seconds_per_run(
    runs: int, arguments: list[str], directory: Path | None = None, checkout: Path | None = None
) -> float:
    """Return the mean time between the progress lines of runs with a fault."""
    # The command never reaches the ninth CreateVolume call, so every run succeeds. The fault is
    # still installed and removed, so its cost is measured.
    command = [*_program(checkout), *["--only=CreateVolume:9:refused"] * runs, *arguments]
    variables = {**go_environment(), "MOCKDRIVER": command[0]}
    with subprocess.Popen(
        command, cwd=directory, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    ) as process:
        lines = [(time.perf_counter(), line.decode()) for line in process.stdout or ()]
    ends = [moment for moment, line in lines if line.startswith("[")]
    if process.returncode or len(ends) != 1 + runs:
        sys.exit("".join(line for _, line in lines))
    return (ends[-1] - ends[0]) / runs


def _program(checkout: Path | None = None) -> list[str]:
    programs = checkout.resolve() / ".venv/bin" if checkout else Path(sys.executable).parent
    return [str(programs / "mockdriver"), "explore"]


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
    explore = [*_program(), "--output=json", _SCENARIO, *options]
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

"""Measures how long `make explore` takes to start: `python -m benchmarks.make_explore CHECKOUT`.

The checkouts take turns. Each first prepares once, so that the measured rounds rebuild nothing.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
import time
from pathlib import Path
from statistics import median

import click
import psutil

from e2e.explore.workloads.catalog import default_names
from tools.bootstrap import ROOT

_POLL_SECONDS = 0.1
_WORKLOAD_MODULES = {"e2e.explore.run_workload", "e2e.explore.kubernetes_workloads"}
"""The second name is that of a baseline up to 0.4.0."""


@click.command(help=__doc__)
@click.argument("baseline", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.argument("workloads", nargs=-1)
@click.option("--rounds", type=click.IntRange(1), default=3, show_default=True)
def main(baseline: Path, workloads: tuple[str, ...], rounds: int) -> None:
    checkouts = {"this checkout": ROOT, "baseline": baseline}
    subprocess.run(["make", "kubernetes"], cwd=baseline, check=True, capture_output=True)
    _start_times(ROOT, workloads)
    times: dict[str, list[list[float]]] = {name: [] for name in checkouts}
    for _ in range(rounds):
        for name, checkout in checkouts.items():
            starts = _start_times(checkout, workloads)
            times[name].append(starts)
            load = os.getloadavg()[0]
            print(f"{name}: first run {starts[0]:.1f} s, last {starts[-1]:.1f} s, load {load:.1f}")
    for label, index in (("the first workload", 0), ("every workload", -1)):
        ratio = median(new[index] / old[index] for new, old in zip(*times.values(), strict=True))
        print(f"until {label} has started a run: {ratio:.0%} of the baseline's time")


def _start_times(checkout: Path, workloads: tuple[str, ...]) -> list[float]:
    """Return the seconds after which each workload started its first run, in ascending order."""
    expected = len(workloads or default_names())
    starts: dict[str, float] = {}
    with tempfile.TemporaryDirectory() as findings:
        arguments = f"ARGS={' '.join(workloads)} --findings={findings}"
        began = time.monotonic()
        with psutil.Popen(
            ["make", "explore", arguments], cwd=checkout, stdout=subprocess.DEVNULL
        ) as make:
            try:
                while len(starts) < expected:
                    if make.poll() is not None:
                        raise SystemExit(f"make explore ended early in {checkout}")
                    for name in _running_workloads(make):
                        starts.setdefault(name, time.monotonic() - began)
                    time.sleep(_POLL_SECONDS)
            finally:
                if make.poll() is None:
                    make.terminate()  # make passes the signal on, and waits for the cleanup.
    return sorted(starts.values())


def _running_workloads(make: psutil.Process) -> list[str]:
    names = []
    for process in make.children(recursive=True):
        try:
            command = process.cmdline()
        except psutil.Error:
            continue
        is_launcher = "--" in command or any(word.endswith(".fork_server") for word in command)
        if _WORKLOAD_MODULES & set(command[-3:-2]) and not is_launcher:
            names.append(command[-2])
    return names


if __name__ == "__main__":
    main()

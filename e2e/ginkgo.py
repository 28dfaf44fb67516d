"""Run Kubernetes' own e2e tests with ginkgo, and summarize their results."""

# ruff: noqa: T201 - part of command-line programs

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster.cluster import Cluster, running_cluster
from cluster.processes import UnexpectedExit, without_cluster_variables
from cluster.programs import ProgramNotFound, Programs
from cluster.run_directory import run_directory
from cluster.signals import handle_termination_signals
from cluster.waiting import WaitTimeout


@dataclass(frozen=True)
class Result:
    """The outcome of one test."""

    name: str
    state: str
    seconds: float
    reason: str
    attempts: int = 1
    steps: Sequence[str] = ()


def run_on_new_cluster(
    programs: Programs,
    run_tests: Callable[[Cluster, Path], list[Result]],
    report: Callable[[Sequence[Result]], str],
) -> int:
    """Call `run_tests` with a cluster and its log directory, and return the exit code."""
    handle_termination_signals()
    try:
        with run_directory() as directory:
            directory.keep_logs()
            try:
                with running_cluster(directory, programs) as cluster:
                    results = run_tests(cluster, directory.logs)
            finally:
                print(f"logs of all programs: {directory.move_logs()}", flush=True)
    except (UnexpectedExit, WaitTimeout, ProgramNotFound) as error:
        print(f"Error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\nstopped", flush=True)
        return 1
    print(report(results))
    states = {result.state for result in results}
    return 0 if "passed" in states <= {"passed", "skipped"} else 1


def run(
    cluster: Cluster, report: Path, ginkgo_flags: Sequence[str], test_flags: Sequence[str]
) -> list[Result]:
    """Run storage.test, write its JSON report, and return the results."""
    command = cluster.programs.command(
        "ginkgo",
        *("--no-color", "--silence-skips", "--timeout=1h", "--grace-period=20s"),
        *ginkgo_flags,
        *(f"--output-dir={report.parent}", f"--json-report={report.name}"),
        *cluster.programs.command("storage.test"),
        "--",
        *(f"--kubeconfig={cluster.kubeconfig}", "--provider=local"),
        f"--kubectl-path={cluster.programs.command('kubectl')[0]}",
        *test_flags,
    )
    subprocess.run(command, env=without_cluster_variables(os.environ), check=False)  # noqa: S603
    return _results(report) if report.exists() else []  # ginkgo has printed the error


def _results(report: Path) -> list[Result]:
    """Read the results of the selected tests from ginkgo's JSON report."""
    results = []
    for suite in json.loads(report.read_text(encoding="utf-8")):
        for spec in suite["SpecReports"] or []:
            reason = re.sub(r"\s+", " ", (spec.get("Failure") or {}).get("Message", ""))
            if spec["LeafNodeType"] != "It" or (spec["State"] == "skipped" and not reason):
                continue  # a fixture, or a test that was not selected
            name = " ".join([*(spec["ContainerHierarchyTexts"] or []), spec["LeafNodeText"]])
            steps = [event.get("Message", "") for event in spec.get("SpecEvents") or []]
            seconds = spec["RunTime"] / 1e9
            results.append(Result(name, spec["State"], seconds, reason, spec["NumAttempts"], steps))
    return results


def summary(results: Sequence[Result]) -> str:
    """List the failed and retried tests, and count the skipped tests by reason."""
    reasons = Counter(result.reason for result in results if result.state == "skipped")
    lines = [f"skipped {count}: {reason}" for reason, count in reasons.most_common()]
    lines += [
        f"{result.state} after {result.seconds:.0f} s: {result.name}\n    {result.reason[:600]}"
        for result in results
        if result.state not in {"passed", "skipped"}
    ]
    lines += [
        f"tried {result.attempts} times: {result.name}" for result in results if result.attempts > 1
    ]
    counts = Counter(result.state for result in results)
    return "\n".join([*lines, ", ".join(f"{count} {state}" for state, count in counts.items())])

"""Run Kubernetes' external storage tests against the shipped manifests, on real nodes.

testdriver.yaml declares the driver's capabilities. Options that are not listed here go to ginkgo,
such as --procs=4, --seed=7 or --label-filter.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from e2e.cluster.cluster import Cluster, running_cluster
from e2e.cluster.installation import DRIVER_NAME, Installation
from e2e.cluster.processes import UnexpectedExit, without_cluster_variables
from e2e.cluster.programs import ProgramNotFound, Programs
from e2e.cluster.run_directory import run_directory
from e2e.cluster.signals import handle_termination_signals
from e2e.cluster.waiting import WaitTimeout
from e2e.prepare import Parts, prepare

TEST_DRIVER = Path(__file__).with_name("testdriver.yaml")
COMPONENTS = ("kep-6011", "snapshots", "shared-data", "volume-attributes")

SCENARIO = """
scenario: storage-suite
about: Two nodes in one zone and one in another. They are small because a test fills one.
driver: {size_unit_bytes: 1}
cloud:
  zones: [a, b]
  instance_types: {t: {slots: 16}}
  instances:
    - {id: i-1, type: t, zone: a}
    - {id: i-2, type: t, zone: a}
    - {id: i-3, type: t, zone: b}
"""
NODES = ("i-1", "i-2", "i-3")

_API_RATE_LIMITS = ("--kube-api-qps=100", "--kube-api-burst=200")

SKIPPED_TESTS = (
    r"\[Feature:(SELinux|snapshotmetadata|Windows)|\[Disruptive\]"
    "|any volume data source"
)
"""The default for --skip. e2e/README.md explains why these tests are skipped."""


@dataclass(frozen=True)
class Result:
    """The outcome of one test."""

    name: str
    state: str
    seconds: float
    reason: str
    attempts: int = 1


def main(arguments: list[str]) -> int:
    """Run the suite and return the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m e2e.storage_suite", description=__doc__, allow_abbrev=False
    )
    parser.add_argument(
        "--focus", default=".", metavar="REGEX", help="run only tests whose name matches"
    )
    parser.add_argument(
        "--skip", default=SKIPPED_TESTS, metavar="REGEX", help="skip tests whose name matches"
    )
    parser.add_argument(
        "--testdriver",
        default=TEST_DRIVER,
        metavar="FILE",
        help="replaces testdriver.yaml; keep the names of the driver and its classes",
    )
    options, ginkgo_flags = parser.parse_known_args(arguments)
    programs = Programs.from_environment()
    prepare(programs, Parts.REAL_NODES | Parts.MANIFESTS | Parts.STORAGE_SUITE)
    handle_termination_signals()
    try:
        with run_directory() as directory:
            directory.keep_logs()
            try:
                with (
                    running_cluster(directory, programs) as cluster,
                    cluster.driver_environment("suite", driver_name=DRIVER_NAME) as environment,
                ):
                    cluster.start_snapshot_controller(_API_RATE_LIMITS)
                    environment.start_standard_nodes(NODES)
                    installation = Installation(cluster, environment, COMPONENTS, SCENARIO)
                    installation.apply()
                    results = _run(cluster, directory.logs, options, ginkgo_flags)
                    rules = installation.ctl("verify", "preset=kubernetes")
                    print(f"mockdriver ctl verify:\n{rules.stdout}{rules.stderr}", flush=True)
            finally:
                print(f"logs of all programs: {directory.move_logs()}", flush=True)
    except (UnexpectedExit, WaitTimeout, ProgramNotFound) as error:
        print(f"storage_suite: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\nstopped", flush=True)
        return 1
    print(_summary(results))
    states = {result.state for result in results}
    return 0 if "passed" in states <= {"passed", "skipped"} else 1


def _run(
    cluster: Cluster, logs: Path, options: argparse.Namespace, ginkgo_flags: Sequence[str]
) -> list[Result]:
    """Run the tests with ginkgo, and return their results."""
    command = cluster.programs.command(
        "ginkgo",
        *("--no-color", "--silence-skips", "--procs=6", "--timeout=1h", "--grace-period=20s"),
        *ginkgo_flags,
        *(f"--focus=External.Storage.*{options.focus}", f"--skip={options.skip}"),
        *(f"--output-dir={logs}", "--json-report=storage-suite.json"),
        *cluster.programs.command("storage.test"),
        "--",
        *(f"--kubeconfig={cluster.kubeconfig}", "--provider=local", f"--num-nodes={len(NODES)}"),
        f"--kubectl-path={cluster.programs.command('kubectl')[0]}",
        f"--storage.testdriver={Path(options.testdriver).absolute()}",
    )
    subprocess.run(command, env=without_cluster_variables(os.environ), check=False)  # noqa: S603
    report = logs / "storage-suite.json"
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
            results.append(
                Result(name, spec["State"], spec["RunTime"] / 1e9, reason, spec["NumAttempts"])
            )
    return results


def _summary(results: Sequence[Result]) -> str:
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


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

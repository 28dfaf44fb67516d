"""Run Kubernetes' external storage tests against the shipped manifests, on real nodes.

testdriver.yaml declares the driver's capabilities. Options that are not listed here go to ginkgo,
such as --procs=4, --seed=7 or --label-filter.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from cluster.cluster import Cluster
from cluster.installation import DRIVER_NAME, Installation
from cluster.prepare import Parts, prepare
from cluster.programs import Programs
from e2e import ginkgo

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
    flags = ["--procs=6", *ginkgo_flags]
    flags += [f"--focus=External.Storage.*{options.focus}", f"--skip={options.skip}"]
    testdriver = Path(options.testdriver).absolute()
    test_flags = [f"--num-nodes={len(NODES)}", f"--storage.testdriver={testdriver}"]

    def run(cluster: Cluster, logs: Path) -> list[ginkgo.Result]:
        with cluster.driver_environment("suite", driver_name=DRIVER_NAME) as environment:
            cluster.start_snapshot_controller(_API_RATE_LIMITS)
            environment.start_standard_nodes(NODES)
            installation = Installation(cluster, environment, COMPONENTS, SCENARIO)
            installation.apply()
            results = ginkgo.run(cluster, logs / "storage-suite.json", flags, test_flags)
            rules = installation.ctl("verify", "preset=kubernetes")
            print(f"mockdriver ctl verify:\n{rules.stdout}{rules.stderr}", flush=True)
        return results

    return ginkgo.run_on_new_cluster(programs, run, ginkgo.summary)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Run Kubernetes' csimock tests on real nodes, with mockdriver in place of hostpathplugin.

Options that are not listed here go to ginkgo, such as --focus=REGEX, --skip=REGEX or --procs=4.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from cluster.builds import kubernetes_programs, real_node
from cluster.builds.kubernetes_release import COMPONENTS
from cluster.cluster import Cluster
from cluster.programs import Programs
from e2e import ginkgo
from e2e.csimock import images, specs

_NODES = ("node-1", "node-2")


def main(arguments: list[str]) -> int:
    """Run the specs and return the exit code."""
    parser = argparse.ArgumentParser(prog="make csimock", description=__doc__, allow_abbrev=False)
    parser.add_argument(
        "--embedded",
        action="store_true",
        help="also run the specs that use the image only as a relay to Kubernetes' own mock",
    )
    options, ginkgo_flags = parser.parse_known_args(arguments)
    programs = Programs.from_environment()
    if programs.release is not None:
        parser.error("the tests need the pinned Kubernetes, so omit KUBERNETES")
    if real_node.main() != 0:
        return 1
    kubernetes_programs.main([*COMPONENTS, *images.SIDECARS.values(), "ginkgo", "storage.test"])
    aliases = images.build(programs)
    skipped = [*specs.SKIPPED, *(() if options.embedded else specs.EMBEDDED)]
    flags = ["--procs=10", "--focus-file=/csimock/", f"--skip={'|'.join(skipped)}", *ginkgo_flags]

    def run(cluster: Cluster, logs: Path) -> list[ginkgo.Result]:
        with cluster.driver_environment("csimock") as environment:
            for node in environment.start_standard_nodes(_NODES):
                for name, image in aliases.items():
                    environment.real.ctr(node, "images", "tag", "--force", image, name)
            return ginkgo.run(cluster, logs / "csimock.json", flags, [f"--num-nodes={len(_NODES)}"])

    return ginkgo.run_on_new_cluster(programs, run, specs.report)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

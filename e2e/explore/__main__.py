"""Run workloads on real orchestrators under `mockdriver explore`. This is `make explore`.

Options after `--` go to `mockdriver explore`, such as `-- --only=CreateVolume:1:timeout`. The exit
code is 2 if a workload could not be explored, 1 for a finding that is not in
e2e/explore/known-findings.yaml, and otherwise 0.
"""

# ruff: noqa: T201 - a command-line program

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from itertools import chain
from pathlib import Path

from cluster.builds import real_node
from cluster.cluster import isolate_mounts, running_cluster
from cluster.prepare import prepare_explore
from cluster.processes import UnexpectedExit
from cluster.programs import ProgramNotFound, Programs
from cluster.run_directory import run_directory
from cluster.signals import handle_termination_signals
from cluster.waiting import WaitTimeout
from e2e.explore.families.catalog import ERRORS, FAMILIES
from e2e.explore.families.family import Family
from e2e.explore.nomad import launcher as nomad
from e2e.explore.nomad.launcher import CANNOT_EXPLORE
from e2e.explore.supervisor.reproduction import reproduce_option
from e2e.explore.supervisor.session import Limits, Session, control_plane_programs
from e2e.explore.workloads.catalog import WORKLOADS, default_names
from tools import go_programs
from tools.bootstrap import CACHE

NOMAD = "nomad"
FOUND, INTERRUPTED = 1, 130

KNOWN_FINDINGS = Path(__file__).with_name("known-findings.yaml")

_MAX_CLUSTERS = 3
"""How many families run at once. Alone, a family leaves the CPUs idle during its last workloads."""


def main(arguments: list[str]) -> int:
    split = arguments.index("--") if "--" in arguments else len(arguments)
    options, explore_options = _parse(arguments[:split]), arguments[split + 1 :]
    names = [name for name in options.names if name != NOMAD]
    if names:
        real_nodes = any(WORKLOADS[name].real_nodes for name in names)
        prepare_explore(Programs.from_environment(), real_nodes=real_nodes)
        go_programs.program("api-proxy")
    handle_termination_signals()
    codes: dict[str, int] = {}
    try:
        if names:
            codes |= _explore_kubernetes(names, options, explore_options)
        if NOMAD in options.names:
            own = _workload_options(NOMAD, ERRORS, options, explore_options)
            findings = f"--findings={options.findings / NOMAD}"
            codes[NOMAD] = nomad.explore([findings, f"--workload={NOMAD}", *own])
    except (UnexpectedExit, WaitTimeout, ProgramNotFound) as error:
        print(f"explore: {error}", file=sys.stderr)
        return CANNOT_EXPLORE
    except KeyboardInterrupt:
        return INTERRUPTED
    return summarize(codes)


def summarize(codes: Mapping[str, int]) -> int:
    """Print which explorations failed, given their exit codes, and return this program's."""
    found = [name for name, code in codes.items() if code == FOUND]
    unexplored = [name for name, code in codes.items() if code not in (0, FOUND)]
    print()
    if found:
        print(f"New findings in: {', '.join(found)}")
    if unexplored:
        print(f"Could not explore: {', '.join(unexplored)}")
    if not found and not unexplored:
        print("No new findings")
    return CANNOT_EXPLORE if unexplored else FOUND if found else 0


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m e2e.explore", description=__doc__)
    allowed = ", ".join([*WORKLOADS, NOMAD])
    default = ", ".join(default_names())
    parser.add_argument(
        "names", nargs="*", metavar="NAME", help=f"one of {allowed} (default: {default})"
    )
    families = parser.add_mutually_exclusive_group()
    for family in (each for each in FAMILIES.values() if each.options):
        families.add_argument(
            *family.options, dest="families", action="store_const", const=[family], help=family.help
        )
    families.add_argument(
        "--everything",
        dest="families",
        action="store_const",
        const=list(FAMILIES.values()),
        help="run every family of faults, by default on all Kubernetes workloads",
    )
    parser.add_argument("--no-known", action="store_true", help="report known findings too")
    parser.add_argument(
        "--findings",
        type=Path,
        default=CACHE / "findings",
        metavar="DIRECTORY",
        help="save reports and findings here (default: .cache/findings)",
    )
    parser.set_defaults(families=[ERRORS])
    options = parser.parse_intermixed_args(arguments)
    everything = len(options.families) > 1
    options.defaults = {
        family: default_names(family.name, everything=everything)
        for family in (() if options.names else options.families)
    }
    options.names = list(dict.fromkeys(chain(options.names, *options.defaults.values())))
    if options.families != [ERRORS] and NOMAD in options.names:
        parser.error(f"{NOMAD} supports only injected errors; omit the option that selects others")
    for name in options.names:
        if name != NOMAD and name not in WORKLOADS:
            parser.error(f"NAME is {name!r}; it must be one of {allowed}")
    if real := [name for name in options.names if name != NOMAD and WORKLOADS[name].real_nodes]:
        real_node.install_packages()
        if reason := real_node.unavailable_reason():
            parser.error(f"{real[0]} needs real nodes: {reason}")
    return options


def _explore_kubernetes(
    names: Sequence[str], options: argparse.Namespace, explore_options: Sequence[str]
) -> Mapping[str, int]:
    """Explore each family of faults on a cluster of its own, and return the exit codes."""
    limits = Limits()

    def explore(family: Family) -> Mapping[str, int]:
        def workload_options(name: str) -> list[str]:
            return _workload_options(name, family, options, explore_options)

        if limits.stop.is_set():
            return {}
        selected = options.defaults.get(family, names)
        findings = options.findings / family.name if len(options.families) > 1 else options.findings
        with (
            run_directory() as directory,
            running_cluster(directory, control_plane_programs(selected)) as cluster,
        ):
            return Session(cluster, family, findings, workload_options, limits).explore(selected)

    codes: dict[str, int] = {}
    isolate_mounts()
    with ThreadPoolExecutor(_MAX_CLUSTERS) as pool:
        try:
            for result in as_completed(pool.submit(explore, each) for each in options.families):
                codes |= result.result()
        finally:
            limits.stop.set()
    return codes


def _workload_options(
    name: str, family: Family, options: argparse.Namespace, explore_options: Sequence[str]
) -> list[str]:
    """Add the known findings and the reproduce command to the user's `explore_options`."""
    arguments = [name, *family.options]
    given = {option.partition("=")[0] for option in explore_options}
    known = [] if given & {"--known", "--write-known"} else [f"--known={KNOWN_FINDINGS}"]
    if options.no_known:
        arguments, known = [*arguments, "--no-known"], []
    return [*known, reproduce_option(arguments, explore_options), *explore_options]


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

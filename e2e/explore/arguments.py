"""Run workloads on real orchestrators under `mockdriver explore`. This is `make explore`.

Options after `--` go to `mockdriver explore`, such as `-- --only=CreateVolume:1:timeout`. The exit
code is 1 for a finding that is not in e2e/explore/known-findings.yaml, 2 if a workload could not be
explored, 3 for a difference with --fail-on-difference, and otherwise 0.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from itertools import chain
from pathlib import Path

from cluster.programs import KUBERNETES_VARIABLE, Programs
from e2e.explore.families.catalog import ERRORS, FAMILIES
from e2e.explore.families.family import Family
from e2e.explore.gate.components import COMPONENTS, DEFAULT_KUBERNETES
from e2e.explore.supervisor import fault_names, user_setup, versions
from e2e.explore.supervisor.reproduction import SELECTING_OPTIONS
from e2e.explore.supervisor.request import Request
from e2e.explore.supervisor.source_tree import SourceTree
from e2e.explore.workloads.catalog import WORKLOADS, default_names
from e2e.explore.workloads.definition import Workload
from tools.bootstrap import CACHE

NOMAD = "nomad"


def parse(arguments: list[str]) -> Request:
    """Check the command line and the make variables. Raises SystemExit if either is wrong."""
    split = arguments.index("--") if "--" in arguments else len(arguments)
    options = _parser().parse_intermixed_args(arguments[:split])
    try:
        request = _request(options, arguments[split + 1 :])
        for family, workloads in request.families.items():
            for workload in workloads:
                fault_names.check(workload, family, request.explore_options)
    except ValueError as error:
        raise SystemExit(f"explore: {error}") from None
    if request.workloads:
        versions.require_own_programs(request.programs, request.workloads)
    return request


def _parser() -> argparse.ArgumentParser:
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
    parser.add_argument("--classes", metavar="FILE", help="use these classes and Secrets")
    parser.add_argument("--scenario", metavar="NAME|FILE", help="use this cloud and driver")
    gate = parser.add_argument_group("test a sidecar's pull request")
    gate.add_argument(
        "--component",
        choices=COMPONENTS,
        help="run the workloads and faults that concern this sidecar, and compare the build in "
        "PROGRAMS with the pinned one",
    )
    gate.add_argument(
        "--source", metavar="DIRECTORY", help="use the RBAC rules and CRDs of this source tree"
    )
    gate.add_argument(
        "--fail-on-difference", action="store_true", help="exit with 3 if the builds differ"
    )
    return parser


def _request(options: argparse.Namespace, explore_options: Sequence[str]) -> Request:
    if options.component:
        os.environ[KUBERNETES_VARIABLE] = os.environ.get(KUBERNETES_VARIABLE) or DEFAULT_KUBERNETES
    programs = Programs.from_environment()
    given = {option.partition("=")[0] for option in explore_options}
    is_gate = bool(options.component) and given.isdisjoint([*SELECTING_OPTIONS, "--repeat"])
    if options.fail_on_difference and not (is_gate and programs.own_names()):
        raise ValueError(
            "--fail-on-difference needs --component and PROGRAMS, and no selection of runs"
        )
    names, families = _select(options, is_gate=is_gate)
    workloads = _workloads(names, options, programs)
    setup = {
        name: getattr(options, name) for name in ("component", "source", "classes", "scenario")
    }
    setup_options = [f"--{name}={value}" for name, value in setup.items() if value]
    return Request(
        programs=programs,
        source=_source(options, programs),
        workloads=list(workloads.values()),
        families={
            family: [workloads[name] for name in each] for family, each in families.items() if each
        },
        findings=options.findings,
        explore_options=explore_options,
        setup_options=[*setup_options, *(["--no-known"] if options.no_known else [])],
        has_nomad=NOMAD in options.names,
        is_gate=is_gate,
        uses_known=not options.no_known,
        fails_on_difference=options.fail_on_difference,
    )


def _select(
    options: argparse.Namespace, *, is_gate: bool
) -> tuple[list[str], dict[Family, list[str]]]:
    """Return the names of all selected workloads, and of those that each family explores."""
    component = COMPONENTS.get(options.component)
    allowed = component.workload_names() if component else [*WORKLOADS, NOMAD]
    for name in options.names:
        if name not in allowed:
            raise ValueError(f"NAME is {name!r}; it must be one of {', '.join(allowed)}")
    if options.families and NOMAD in options.names:
        raise ValueError(
            f"{NOMAD} supports only injected errors; omit the option that selects others"
        )
    names = [name for name in dict.fromkeys(options.names) if name != NOMAD]
    families = options.families or (list(FAMILIES.values()) if is_gate else [ERRORS])
    if component and (is_gate or not names):
        names = names or allowed
        selected = {each: component.with_faults(names, each.name) for each in families}
        if (options.families or not is_gate) and not any(selected.values()):
            raise ValueError(f"no selected workload of {options.component} has these faults")
        return names, selected
    if options.names:
        return names, dict.fromkeys(families, names)
    defaults = {each: default_names(each.name, everything=len(families) > 1) for each in families}
    return list(dict.fromkeys(chain(*defaults.values()))), defaults


def _workloads(
    names: Sequence[str], options: argparse.Namespace, programs: Programs
) -> dict[str, Workload]:
    """Return the workloads by name, with the user's setup."""
    classes = []
    if options.classes:
        classes = user_setup.read_classes(options.classes, has_scenario=bool(options.scenario))
    instances = user_setup.read_instances(options.scenario) if options.scenario else ()
    workloads = {}
    for name in names:
        workload = WORKLOADS[name]._replace(classes=classes)
        if options.component:
            workload = COMPONENTS[options.component].adapt(workload)
        if programs.release and not workload.bare_nodes:  # A release has no hollow nodes.
            workload = workload._replace(real_nodes=True)
        if options.scenario:
            workload = user_setup.with_scenario(workload, options.scenario, instances)
            if not workload.scenario:
                print(f"{name} needs other instances, so it keeps its own scenario")  # noqa: T201
        workloads[name] = workload
    return workloads


def _source(options: argparse.Namespace, programs: Programs) -> SourceTree:
    if options.source is None:
        return SourceTree()
    if not (options.component and programs.own_names()):
        raise ValueError("--source builds nothing, so it needs --component and PROGRAMS=DIRECTORY")
    return SourceTree.read(
        Path(options.source).expanduser(), COMPONENTS[options.component].programs
    )

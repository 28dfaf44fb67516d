"""`make explore`. arguments.py has its options."""

# ruff: noqa: T201 - a command-line program

from __future__ import annotations

import sys
import traceback
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor, as_completed

from cluster.api import ApiError
from cluster.cluster import isolate_mounts
from cluster.prepare import Parts, prepare
from cluster.processes import UnexpectedExit
from cluster.programs import ProgramNotFound
from cluster.signals import handle_termination_signals
from cluster.waiting import WaitTimeout
from e2e.explore.arguments import NOMAD, parse
from e2e.explore.exit_codes import CANNOT_EXPLORE, INTERRUPTED, summarize
from e2e.explore.families import omitted_fields
from e2e.explore.families.catalog import ERRORS
from e2e.explore.families.family import Family
from e2e.explore.gate.gate import run_gate
from e2e.explore.nomad import launcher as nomad
from e2e.explore.supervisor import versions
from e2e.explore.supervisor.request import Request
from e2e.explore.supervisor.session import Job, Limits, running_session

_MAX_CLUSTERS = 3
"""How many families run at once. Alone, a family leaves the CPUs idle during its last workloads."""


def main(arguments: list[str]) -> int:
    """Return the exit code. No error may end Python with 1, which means that there is a finding."""
    try:
        return _run(parse(arguments))
    except KeyboardInterrupt:
        return INTERRUPTED
    except SystemExit as exit:
        if not exit.code:
            return 0
        if isinstance(exit.code, str):
            print(exit.code, file=sys.stderr)
    except (UnexpectedExit, WaitTimeout, ProgramNotFound, ApiError) as error:
        print(f"explore: {error}", file=sys.stderr)
    except Exception:
        traceback.print_exc()
    return CANNOT_EXPLORE


def _run(request: Request) -> int:
    if request.workloads:
        _prepare(request)
    handle_termination_signals()
    if request.is_gate:
        return run_gate(request)
    codes = _explore_kubernetes(request) if request.workloads else {}
    if request.has_nomad:
        options = [f"--findings={request.findings / NOMAD}", f"--workload={NOMAD}"]
        codes[NOMAD] = nomad.explore([*options, *request.options(NOMAD, ERRORS)])
    return summarize(codes)


def _prepare(request: Request) -> None:
    """Build only what the workloads use. Their driver and sidecars need no image."""
    parts = Parts(0)
    for workload in request.workloads:
        if not workload.bare_nodes:
            parts |= Parts.REAL_NODES if workload.real_nodes else Parts.HOLLOW_NODES
    prepare(request.programs, parts, tools=["api-proxy"])
    if request.is_gate:
        omitted_fields.download_spec()  # A failure during a run would only skip that check.
    print(versions.describe(request.programs, request.workloads), flush=True)


def _explore_kubernetes(request: Request) -> dict[str, int]:
    """Explore each family of faults on a cluster of its own, and return the exit codes by title."""
    limits = Limits()
    codes: dict[str, int] = {}
    isolate_mounts()
    with ThreadPoolExecutor(_MAX_CLUSTERS) as pool:
        try:
            results = [
                pool.submit(_explore, request, family, limits) for family in request.families
            ]
            for result in as_completed(results):
                codes |= result.result()
        finally:
            limits.stop.set()
    return codes


def _explore(request: Request, family: Family, limits: Limits) -> Mapping[str, int]:
    """Print the report of each of a family's workloads in order, and return the exit codes."""
    if limits.stop.is_set():
        return {}
    workloads = request.families[family]
    findings = request.findings / family.name if len(request.families) > 1 else request.findings
    jobs = [
        Job(each, family, findings / each.name, request.options(each.name, family))
        for each in workloads
    ]
    codes = {}
    with (
        running_session(request.programs, workloads, request.source, limits) as session,
        ThreadPoolExecutor(len(jobs)) as pool,
    ):
        results = [pool.submit(session.run, job) for job in jobs]
        for job in jobs:
            print(f"{job.workload.name}: writing progress to {job.report}\n", end="", flush=True)
        for job, result in zip(jobs, results, strict=True):
            codes[job.title] = session.wait_for(result)
            if not limits.stop.is_set():
                print(f"\n{job.title}:\n{job.report.read_text('utf-8')}", end="", flush=True)
    return codes


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Test one sidecar: run its workloads and faults, and print what the user's build has changed."""

# ruff: noqa: T201 - part of a command-line program

from __future__ import annotations

import itertools
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from cluster.builds.kubernetes_programs import sidecar_names
from cluster.objects.kinds import Json
from e2e.explore.exit_codes import CANNOT_EXPLORE, DIFFERENT, FOUND, INTERRUPTED, summary_lines
from e2e.explore.families.catalog import ERRORS
from e2e.explore.families.errors import general_kinds
from e2e.explore.gate.causes import cause_lines
from e2e.explore.gate.jobs import interruptible
from e2e.explore.gate.judge import Judge, Verdict
from e2e.explore.supervisor.request import Request
from e2e.explore.supervisor.session import MAX_JOBS, Job, Limits, Session, running_session
from e2e.explore.supervisor.source_tree import SourceTree
from mockdriver.message_text import plural, printable

_VERDICTS = {
    0: "PASSED",
    FOUND: "FAILED: the build causes a finding",
    CANNOT_EXPLORE: "ERROR: the test could not run",
    DIFFERENT: "FAILED: the builds differ",
    INTERRUPTED: "INTERRUPTED: the results are incomplete",
}


def run_gate(request: Request) -> int:
    """Return the exit code."""
    request.findings.mkdir(parents=True, exist_ok=True)
    prefix = f"{request.workloads[0].tested_programs[0]}-{time.strftime('%Y%m%d-%H%M%S')}-"
    directory = Path(tempfile.mkdtemp(prefix=prefix, dir=request.findings))
    directory.chmod(0o755)
    compares = bool(request.programs.own_names())
    if not compares:
        print("PROGRAMS supplies no build, so this tests the pinned one.")
    print(f"Saving the reports in {directory}", flush=True)
    limits = Limits()
    results: list[Future[Verdict]] = []
    with suppress(KeyboardInterrupt), ExitStack() as stack:
        start = partial(running_session, workloads=request.workloads, limits=limits)
        own = stack.enter_context(start(request.programs, source=request.source))
        pinned = Session(own.cluster, request.programs.pinned(), limits)
        if request.source.rules or not set(request.programs.own_names()) <= set(sidecar_names()):
            # In a shared cluster, the user's manifests would break the pinned build too.
            pinned = stack.enter_context(start(request.programs.pinned(), source=SourceTree()))
        builds = interruptible(own.run, limits.stop), interruptible(pinned.run, limits.stop)
        judge = Judge(*builds, compares=compares, excuses=request.uses_known)
        pool = stack.enter_context(ThreadPoolExecutor(MAX_JOBS))
        stack.callback(limits.stop.set)
        tasks = list(_tasks(request, judge, directory))
        finished = itertools.count(1)
        results = [
            pool.submit(_with_progress, task, limits, finished, len(tasks)) for task in tasks
        ]
        for result in results:
            own.wait_for(result)
    if not results:
        return INTERRUPTED
    verdicts = [result.result() for result in results]
    code = exit_code(verdicts, fails_on_difference=request.fails_on_difference)
    lines = [*report_lines(verdicts), *verdict_lines(verdicts, code)]
    text = "".join(f"{printable(line)}\n" for line in lines)
    (directory / "summary.txt").write_text(text, encoding="utf-8")
    print(text, end="")
    return code


def _tasks(request: Request, judge: Judge, directory: Path) -> Iterator[Callable[[], Verdict]]:
    """Yield the work, with the families that take longest first."""
    for family, workloads in request.families.items():
        for workload in workloads:
            options, kinds = request.options(workload.name, family), family.kinds(workload)
            parts = family.parts(workload)
            for part in range(parts):
                job = Job(
                    workload,
                    family,
                    directory / workload.name / f"{family.name}-{part + 1}",
                    options,
                )
                yield partial(judge.with_faults, job, list(kinds[part::parts]))
    for workload in request.workloads:
        options = request.options(workload.name, ERRORS)
        yield partial(
            judge.without_faults,
            Job(workload, ERRORS, directory / workload.name / "no-faults", options),
            general_kinds(workload),
        )


def _with_progress(
    task: Callable[[], Verdict], limits: Limits, finished: Iterator[int], total: int
) -> Verdict:
    started = time.monotonic()
    verdict = task()
    outcome = "FINDING" if verdict.findings else "error" if verdict.error else "passed"
    if verdict.is_skipped:
        outcome = "skipped, because the workload fails without faults"
    if verdict.differences:
        outcome += f", {plural(len(verdict.differences), 'difference')}"
    if not limits.stop.is_set():
        name = f"{verdict.job.workload.name}/{verdict.job.directory.name}"
        seconds = time.monotonic() - started
        print(
            f"[{next(finished)}/{total}] {name}: {outcome}, "
            f"{plural(verdict.runs, 'run')} in {seconds:.0f} s\n",
            end="",
            flush=True,
        )
    return verdict


def report_lines(verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield the report, with what fails the gate last."""
    for verdict in verdicts:
        for reason, finding in verdict.excused:
            yield from _finding_lines(f"Not counted, because {reason}", verdict.job, finding)
    workloads: dict[str, list[str]] = {}
    for verdict in verdicts:
        for difference in verdict.differences:
            workloads.setdefault(difference, []).append(verdict.job.workload.name)
    for names in dict.fromkeys(map(tuple, workloads.values())):
        yield from ("", f"DIFFERENCE from the pinned build in {', '.join(names)}:")
        yield from (f"  {text}" for text, where in workloads.items() if tuple(where) == names)
    for verdict in verdicts:
        if verdict.error:
            yield from ("", f"{verdict.job.title}:", *verdict.error.splitlines())
        for finding in verdict.findings:
            yield from _finding_lines("FINDING", verdict.job, finding)
    runs = sum(verdict.runs for verdict in verdicts)
    yield from ("", f"{plural(runs, 'run')}, {plural(len(workloads), 'difference')}")


def _finding_lines(heading: str, job: Job, finding: Json) -> Iterator[str]:
    yield from (
        "",
        f"{heading}: {job.workload.name}, {', '.join(dict.fromkeys(finding['faults']))}",
    )
    yield from (f"  {detail}" for detail in finding["details"])
    evidence = Path(finding["directory"], "evidence")
    yield from (f"  {line}" for line in cause_lines(evidence, job.directory / "logs"))
    yield f"  saved in:  {finding['directory']}"
    yield f"  reproduce: {finding['reproduce']}"


def verdict_lines(verdicts: Sequence[Verdict], code: int) -> Iterator[str]:
    """Yield the end of the report, given the command's exit code."""
    codes = {verdict.job.title: CANNOT_EXPLORE for verdict in verdicts if verdict.error}
    codes |= {verdict.job.title: FOUND for verdict in verdicts if verdict.findings}
    yield from summary_lines(codes)
    if different := [verdict.job.workload.name for verdict in verdicts if verdict.differences]:
        yield f"Differences in: {', '.join(different)}"
    if code == INTERRUPTED:
        finished = sum(not verdict.is_interrupted for verdict in verdicts)
        yield f"{finished} of {plural(len(verdicts), 'job')} finished"
    yield f"{_VERDICTS[code]} (exit code {code})"


def exit_code(verdicts: Sequence[Verdict], *, fails_on_difference: bool) -> int:
    """Return the exit code. A finding outranks an error, because its bug may stop other jobs."""
    if any(verdict.is_interrupted for verdict in verdicts):
        return INTERRUPTED
    if any(verdict.findings for verdict in verdicts):
        return FOUND
    if any(verdict.error for verdict in verdicts):
        return CANNOT_EXPLORE
    differs = any(verdict.differences for verdict in verdicts)
    return DIFFERENT if differs and fails_on_difference else 0

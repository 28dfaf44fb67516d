"""Run a job or some of its faults with one build, and read the results."""

from __future__ import annotations

import json
import threading
from collections import Counter
from collections.abc import Callable

from cluster.objects.kinds import Json
from e2e.explore.exit_codes import FOUND
from e2e.explore.run import attempts
from e2e.explore.supervisor.session import Job
from mockdriver.explore.kinds import run_name

Build = Callable[[Job], int]
"""Runs a job with one build, and returns its exit code. Raises Interrupted."""

NO_FAULT = run_name(None)
_STARTS = 2
"""How often a job starts, if its first run fails."""
_ATTEMPTS_FILE = "attempts.jsonl"


class RerunFailed(Exception):
    """A rerun could not start, so it neither confirms nor excuses a finding."""


class Interrupted(Exception):
    """The command is stopping."""


def interruptible(build: Build, stop: threading.Event) -> Build:
    """Raise Interrupted after `stop`, so that a stopped job is not mistaken for a failed one."""

    def run_unless_stopped(job: Job) -> int:
        if not stop.is_set():
            code = build(job)
            if not stop.is_set():
                return code
        raise Interrupted

    return run_unless_stopped


def variant(job: Job, name: str, *options: str) -> Job:
    return job._replace(
        directory=job.directory / name,
        options=[*job.options, *options, "--output=json"],
        output_name="report.json",
        variables={attempts.FILE_VARIABLE: str((job.directory / name / _ATTEMPTS_FILE).absolute())},
    )


def repeated(job: Job, name: str, fault: str, count: int) -> Job:
    selection = ["--max-runs=0", "--rpc=*"] if fault == NO_FAULT else [f"--only={fault}"]
    return variant(job, name, *selection, f"--repeat={count}")


def run(build: Build, job: Job, starts: int = _STARTS) -> Json | None:
    """Run a job, and return its report, or None if it could not be explored.

    A fault at a request that only some runs make may never be reached, which is no error here.
    """
    for _ in range(starts):
        code = build(job)
        report: Json = json.loads(job.output.read_bytes() or "{}")
        if report and (code in (0, FOUND) or report["error"].startswith("no fault was reached")):
            return report
    return None


def partial_report(job: Job) -> Json:
    """Return the runs and findings of a job that may have been stopped, or never started."""
    try:
        report: Json = json.loads(job.output.read_bytes())
    except (FileNotFoundError, ValueError):
        return {"runs": [], "findings": []}
    return report


def error_of(job: Job) -> str:
    text = job.report.read_text(encoding="utf-8")
    return text[max(0, text.find("Error: ")) :].strip() or "the exploration was stopped"


def rerun(build: Build, job: Job) -> Json:
    """Run a job, and return its report. Raises RerunFailed."""
    report = run(build, job)
    if report is None:
        raise RerunFailed(f"the rerun in {job.directory} could not start\n{error_of(job)}")
    return report


def attempts_of(job: Job) -> list[tuple[str, Counter[str]]]:
    """Return the fault and the counts of requests for each run of a finished job."""
    return attempts.read(job.directory / _ATTEMPTS_FILE)

"""Decide whether the user's build causes a job's findings and differences.

The pinned sidecars have races, and no list of known findings names every run that one can hit. A
problem therefore counts only if it recurs with the user's build, and never with the pinned one.
"""

from __future__ import annotations

import itertools
import json
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.objects.kinds import Json
from e2e.explore.exit_codes import FOUND
from e2e.explore.gate import comparison
from e2e.explore.run import facts
from e2e.explore.supervisor.session import Job
from mockdriver.explore.kinds import run_name

Build = Callable[[Job], int]
"""Runs a job with one build, and returns its exit code."""

_NO_FAULT = run_name(None)
_ATTEMPTS = 2
"""How often a job starts, if its first run fails."""
_OWN_RERUNS = 2
_PINNED_RERUNS = (2, 6)
"""A run with a problem is slow, so the second batch runs only if the first has shown none."""
_COMPARED_RUNS = (2, 4)
"""The second batch runs only if the first has shown a difference."""

_CRASHES = ("reported exited/", "reported mutated-cache/", "reported data-race/")
"""A slow machine does not explain these problems, so they need not recur."""


class _RerunFailed(Exception):
    """A rerun could not start, so it neither confirms nor excuses a finding."""


@dataclass
class Verdict:
    job: Job
    runs: int = 0
    findings: list[Json] = field(default_factory=list)
    """The findings that the user's build causes, as in the JSON report of `mockdriver explore`."""
    excused: list[tuple[str, Json]] = field(default_factory=list)
    """The other new findings, each with the reason why it does not count."""
    differences: list[str] = field(default_factory=list)
    error: str = ""
    """Why the job could not be judged."""


class Judge:
    """Runs jobs with the user's build, and repeats runs with either build where that is needed."""

    def __init__(self, own: Build, pinned: Build, *, compares: bool, excuses: bool) -> None:
        self._own = own
        self._pinned = pinned
        self._compares = compares
        self._excuses = excuses
        self._confirmed: set[str] = set()
        """The problems that have already failed the gate, and need no more runs."""

    def with_faults(self, job: Job, kinds: list[str]) -> Verdict:
        return self._judge(job, _variant(job, "", *(f"--kind={kind}" for kind in kinds)))

    def without_faults(self, job: Job) -> Verdict:
        first, second = _COMPARED_RUNS
        own, pinned = job.directory / "facts", job.directory / "pinned-facts"
        verdict = self._judge(job, _recording(_repeated(job, "", _NO_FAULT, first), own))
        if verdict.error or not self._compares:
            return verdict
        batches = [
            (self._pinned, pinned, first),
            (self._pinned, pinned, second),
            (self._own, own, second),
        ]
        for number, (build, directory, count) in enumerate(batches, start=1):
            batch = _recording(_repeated(job, f"comparison-{number}", _NO_FAULT, count), directory)
            if _report(build, batch) is None:
                verdict.differences, verdict.error = [], "" if verdict.findings else _error(batch)
                break
            verdict.differences = comparison.differences(*map(comparison.read_runs, (own, pinned)))
            if not verdict.differences:
                break
        return verdict

    def _judge(self, job: Job, selected: Job) -> Verdict:
        report = _report(self._own, selected)
        if report is None:
            return self._judge_failed_start(job, _error(selected))
        verdict = Verdict(job, len(report["runs"]))
        names = (f"rerun-{number}" for number in itertools.count(1))
        for finding in report["findings"]:
            for fault in finding["faults"]:
                try:
                    reason = self._excuse(job, next(names), fault, finding)
                except _RerunFailed as error:
                    reason, verdict.error = "a rerun could not start", str(error)
                if reason is None:
                    verdict.findings.append(finding)
                    break
                verdict.excused.append((reason, finding | {"faults": [fault]}))
        return verdict

    def _judge_failed_start(self, job: Job, error: str) -> Verdict:
        """Blame the user's build if only the pinned one gets through the workload."""
        own, pinned = (_repeated(job, name, _NO_FAULT, 1) for name in ("rerun", "rerun-pinned"))
        if _report(self._own, own, attempts=1) or not _report(self._pinned, pinned):
            return Verdict(job, error=error)
        details = [
            "the workload fails with your build, but not with the pinned one",
            *error.splitlines(),
        ]
        template = next(option for option in job.options if option.startswith("--reproduce-as="))
        reproduce = template.partition("=")[2].replace("{}", "--max-runs=0")
        evidence = next(job.directory.glob("*/evidence"), None)
        finding = {
            "faults": [_NO_FAULT],
            "new": ["failure"],
            "details": details,
            "directory": evidence.parent if evidence else job.directory,
            "reproduce": reproduce,
        }
        return Verdict(job, 1, [finding])

    def _excuse(self, job: Job, name: str, fault: str, finding: Json) -> str | None:
        """Return why a finding does not count under this fault, or None if it does.

        For example, a leak counts once the user's build has shown it three times, and the pinned
        build in none of eight runs. Raises _RerunFailed.
        """
        suspects = set(finding["new"])
        if not self._excuses or suspects <= self._confirmed:
            return None
        crashes = {problem for problem in suspects if problem.startswith(_CRASHES)}
        if must_recur := suspects - crashes:
            counts = _rerun(self._own, _repeated(job, name, fault, _OWN_RERUNS))
            # `mockdriver explore` itself repeats the first fault of each finding.
            has_recurred = bool(finding["confirmed"] and fault == finding["faults"][0])
            needed = _OWN_RERUNS - has_recurred
            suspects = crashes | {problem for problem in must_recur if counts[problem] >= needed}
            if not suspects:
                return "it recurs too rarely"
        for count in _PINNED_RERUNS:
            batch = _repeated(job, f"{name}-pinned-{count}", fault, count)
            suspects -= set(_rerun(self._pinned, batch))
            if not suspects:
                return "the pinned build has it too"
        self._confirmed.update(suspects)
        return None


def _rerun(build: Build, job: Job) -> Counter[str]:
    """Return how many of a job's runs had each new problem. Raises _RerunFailed."""
    report = _report(build, job)
    if report is None:
        raise _RerunFailed(f"the rerun in {job.directory} could not start\n{_error(job)}")
    return Counter(_new_problems(report))


def _new_problems(report: Json) -> Iterator[str]:
    """Yield each problem that is not known, once for each run that has it."""
    for finding in report["findings"]:
        for frequency in finding["frequency"].values():
            yield from list(set(finding["new"])) * frequency["seen"]


def _variant(job: Job, name: str, *options: str) -> Job:
    return job._replace(
        directory=job.directory / name,
        options=[*job.options, *options, "--output=json"],
        output_name="report.json",
    )


def _repeated(job: Job, name: str, fault: str, count: int) -> Job:
    selection = ["--max-runs=0", "--rpc=*"] if fault == _NO_FAULT else [f"--only={fault}"]
    return _variant(job, name, *selection, f"--repeat={count}")


def _recording(job: Job, directory: Path) -> Job:
    directory.mkdir(parents=True, exist_ok=True)
    return job._replace(variables={facts.DIRECTORY_VARIABLE: str(directory)})


def _report(build: Build, job: Job, attempts: int = _ATTEMPTS) -> Json | None:
    """Run a job, and return its report, or None if it could not be explored.

    A fault at a request that only some runs make may never be reached, which is no error here.
    """
    for _ in range(attempts):
        code = build(job)
        report: Json = json.loads(job.output.read_bytes() or "{}")
        if report and (code in (0, FOUND) or report["error"].startswith("no fault was reached")):
            return report
    return None


def _error(job: Job) -> str:
    text = job.report.read_text(encoding="utf-8")
    return text[max(0, text.find("Error: ")) :].strip() or "the exploration was stopped"

"""Decide whether the user's build causes a job's findings and differences.

The pinned sidecars have races, and no list of known findings names every run that one can hit. A
problem therefore counts only if it recurs with the user's build, and never with the pinned one.
"""

from __future__ import annotations

import itertools
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path

from cluster.objects.kinds import Json
from e2e.explore.gate import comparison, jobs
from e2e.explore.gate.attempt_comparison import AttemptComparison
from e2e.explore.gate.jobs import NO_FAULT, Build, Interrupted, RerunFailed
from e2e.explore.run import facts
from e2e.explore.supervisor.session import Job

_OWN_RERUNS = 2
_PINNED_RERUNS = (2, 6)
"""A run with a problem is slow, so the second batch runs only if the first has shown none."""
_PINNED_COMPARISONS = (1, 2, 3)
"""More pinned runs can only rule out a difference, so a batch runs only while one remains."""
_OWN_COMPARISONS = 4
"""The runs that confirm a difference, in addition to the user's first two."""

_CRASHES = ("reported exited/", "reported mutated-cache/", "reported data-race/")
"""A slow machine does not explain these problems, so they need not recur."""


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
    is_skipped: bool = False
    """Whether another job has already shown that the workload fails without faults."""
    is_interrupted: bool = False


class Judge:
    """Runs jobs with the user's build, and repeats runs with either build where that is needed."""

    def __init__(self, own: Build, pinned: Build, *, compares: bool, excuses: bool) -> None:
        self._own = own
        self._pinned = pinned
        self._compares = compares
        self._excuses = excuses
        self._attempts = AttemptComparison(own, pinned)
        self._confirmed: set[str] = set()
        """The problems that have already failed the gate, and need no more runs."""
        self._broken: set[str] = set()
        """The workloads that fail without faults."""
        self._locks: dict[str, threading.Lock] = {}

    def with_faults(self, job: Job, kinds: list[str]) -> Verdict:
        with _verdict_of(job) as verdict:
            self._judge(verdict, jobs.variant(job, "", *(f"--kind={kind}" for kind in kinds)))
        return verdict

    def without_faults(self, job: Job, general_kinds: list[str]) -> Verdict:
        """Compare the builds' facts. The run with foreign metadata is the user's second one."""
        selected = jobs.variant(job, "", "--rpc=*", *(f"--kind={kind}" for kind in general_kinds))
        with _verdict_of(job) as verdict:
            self._judge(verdict, _recording(selected, job.directory / "facts"))
            if self._compares and not verdict.error and job.workload.name not in self._broken:
                self._compare_facts(verdict)
        return verdict

    def _compare_facts(self, verdict: Verdict) -> None:
        job = verdict.job
        own, pinned = job.directory / "facts", job.directory / "pinned-facts"
        batches = [
            *((self._pinned, pinned, count) for count in _PINNED_COMPARISONS),
            (self._own, own, _OWN_COMPARISONS),
        ]
        for number, (build, directory, count) in enumerate(batches, start=1):
            batch = _recording(
                jobs.repeated(job, f"comparison-{number}", NO_FAULT, count), directory
            )
            if jobs.run(build, batch) is None:
                verdict.error = "" if verdict.findings else jobs.error_of(batch)
                return
            differences = comparison.differences(*map(comparison.read_runs, (own, pinned)))
            if not differences:
                break
        verdict.differences += differences

    def _judge(self, verdict: Verdict, selected: Job) -> None:
        job, report = verdict.job, self._explore(verdict, selected)
        if report is None:
            return
        verdict.runs = len(report["runs"])
        names = (f"rerun-{number}" for number in itertools.count(1))
        for finding in report["findings"]:
            for fault in finding["faults"]:
                try:
                    with self._lock_of(job) if fault == NO_FAULT else nullcontext():
                        reason = self._excuse(job, next(names), fault, finding)
                except RerunFailed as error:
                    reason, verdict.error = "a rerun could not start", str(error)
                if reason is None:
                    verdict.findings.append(finding)
                    break
                verdict.excused.append((reason, finding | {"faults": [fault]}))
        if self._compares and not verdict.findings:
            try:
                verdict.differences = list(self._attempts.differences(job))
            except RerunFailed as error:
                verdict.error = str(error)

    def _explore(self, verdict: Verdict, selected: Job) -> Json | None:
        """Return the report of the user's build, or record in the verdict why there is none."""
        name = selected.workload.name
        if name not in self._broken and (report := jobs.run(self._own, selected, starts=1)):
            return report
        with self._lock_of(selected):
            verdict.is_skipped = name in self._broken
            if verdict.is_skipped or self._fails_without_faults(verdict):
                self._broken.add(name)
                return None
        report = jobs.run(self._own, selected, starts=1)
        if report is None:
            verdict.error = jobs.error_of(selected)
        return report

    def _lock_of(self, job: Job) -> threading.Lock:
        """Return the lock that lets one job at a time examine a workload's run without faults."""
        return self._locks.setdefault(job.workload.name, threading.Lock())

    def _fails_without_faults(self, verdict: Verdict) -> bool:
        """Repeat a failed first run. Blame the user's build if only the pinned one passes it."""
        job = verdict.job
        own, pinned = (jobs.repeated(job, name, NO_FAULT, 1) for name in ("rerun", "rerun-pinned"))
        if jobs.run(self._own, own):
            return False
        if jobs.run(self._pinned, pinned):
            verdict.runs, verdict.findings = 1, [_workload_failure(job)]
        else:
            verdict.error = jobs.error_of(job)
        return True

    def _excuse(self, job: Job, name: str, fault: str, finding: Json) -> str | None:
        """Return why a finding does not count under this fault, or None if it does.

        For example, a leak counts once the user's build has shown it three times, and the pinned
        build in none of eight runs. Raises RerunFailed.
        """
        suspects = set(finding["new"])
        if not self._excuses or suspects <= self._confirmed:
            return None
        crashes = {problem for problem in suspects if problem.startswith(_CRASHES)}
        if must_recur := suspects - crashes:
            counts = _rerun(self._own, jobs.repeated(job, name, fault, _OWN_RERUNS))
            # `mockdriver explore` itself repeats the first fault of each finding.
            has_recurred = bool(finding["confirmed"] and fault == finding["faults"][0])
            needed = _OWN_RERUNS - has_recurred
            suspects = crashes | {problem for problem in must_recur if counts[problem] >= needed}
            if not suspects:
                return "it recurs too rarely"
        for count in _PINNED_RERUNS:
            batch = jobs.repeated(job, f"{name}-pinned-{count}", fault, count)
            suspects -= set(_rerun(self._pinned, batch))
            if not suspects:
                return "the pinned build has it too"
        self._confirmed.update(suspects)
        return None


@contextmanager
def _verdict_of(job: Job) -> Iterator[Verdict]:
    """Yield an empty verdict. If the block is interrupted, the verdict keeps the results so far."""
    verdict = Verdict(job)
    try:
        yield verdict
    except Interrupted:
        report = jobs.partial_report(jobs.variant(job, ""))
        verdict.is_interrupted, verdict.runs = True, len(report["runs"])
        excused = {fault for _, finding in verdict.excused for fault in finding["faults"]}
        verdict.excused += [
            ("the test was interrupted before its reruns ended", finding)
            for finding in report["findings"]
            if finding not in verdict.findings and not excused.issuperset(finding["faults"])
        ]


def _workload_failure(job: Job) -> Json:
    """Return the finding for a job whose first run has failed."""
    template = next(option for option in job.options if option.startswith("--reproduce-as="))
    evidence = next(job.directory.glob("*/evidence"), None)
    return {
        "faults": [NO_FAULT],
        "new": ["failure"],
        "details": [
            "the workload fails with your build, but not with the pinned one",
            *jobs.error_of(job).splitlines(),
        ],
        "directory": evidence.parent if evidence else job.directory,
        "reproduce": template.partition("=")[2].replace("{}", "--max-runs=0"),
    }


def _rerun(build: Build, job: Job) -> Counter[str]:
    """Return how many of a job's runs had each new problem. Raises RerunFailed."""
    return Counter(_new_problems(jobs.rerun(build, job)))


def _new_problems(report: Json) -> Iterator[str]:
    """Yield each problem that is not known, once for each run that has it."""
    for finding in report["findings"]:
        for frequency in finding["frequency"].values():
            yield from list(set(finding["new"])) * frequency["seen"]


def _recording(job: Job, directory: Path) -> Job:
    directory.mkdir(parents=True, exist_ok=True)
    return job._replace(variables={**job.variables, facts.DIRECTORY_VARIABLE: str(directory)})

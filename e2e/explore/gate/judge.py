"""Decide whether the user's build causes a job's findings and differences.

The pinned sidecars have races, and no list of known findings names every run that one can hit. A
problem therefore counts only if it recurs with the user's build, and never with the pinned one.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.objects.kinds import Json
from e2e.explore.gate import comparison, jobs
from e2e.explore.gate.attempt_comparison import AttemptComparison
from e2e.explore.gate.jobs import NO_FAULT, Build, RerunFailed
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

    def with_faults(self, job: Job, kinds: list[str]) -> Verdict:
        return self._judge(job, jobs.variant(job, "", *(f"--kind={kind}" for kind in kinds)))

    def without_faults(self, job: Job, general_kinds: list[str]) -> Verdict:
        """Compare the builds' facts. The run with foreign metadata is the user's second one."""
        own, pinned = job.directory / "facts", job.directory / "pinned-facts"
        selected = jobs.variant(job, "", "--rpc=*", *(f"--kind={kind}" for kind in general_kinds))
        verdict = self._judge(job, _recording(selected, own))
        if verdict.error or not self._compares:
            return verdict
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
                return verdict
            differences = comparison.differences(*map(comparison.read_runs, (own, pinned)))
            if not differences:
                break
        verdict.differences += differences
        return verdict

    def _judge(self, job: Job, selected: Job) -> Verdict:
        report = jobs.run(self._own, selected)
        if report is None:
            return self._judge_failed_start(job, jobs.error_of(selected))
        verdict = Verdict(job, len(report["runs"]))
        names = (f"rerun-{number}" for number in itertools.count(1))
        for finding in report["findings"]:
            for fault in finding["faults"]:
                try:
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
        return verdict

    def _judge_failed_start(self, job: Job, error: str) -> Verdict:
        """Blame the user's build if only the pinned one gets through the workload."""
        own, pinned = (jobs.repeated(job, name, NO_FAULT, 1) for name in ("rerun", "rerun-pinned"))
        if jobs.run(self._own, own, starts=1) or not jobs.run(self._pinned, pinned):
            return Verdict(job, error=error)
        details = [
            "the workload fails with your build, but not with the pinned one",
            *error.splitlines(),
        ]
        template = next(option for option in job.options if option.startswith("--reproduce-as="))
        reproduce = template.partition("=")[2].replace("{}", "--max-runs=0")
        evidence = next(job.directory.glob("*/evidence"), None)
        finding = {
            "faults": [NO_FAULT],
            "new": ["failure"],
            "details": details,
            "directory": evidence.parent if evidence else job.directory,
            "reproduce": reproduce,
        }
        return Verdict(job, 1, [finding])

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

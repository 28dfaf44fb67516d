"""Reruns the user's command once for each combination of a CSI call and a kind of fault.

Runs that have the same problems are grouped. A "finding" is a problem that fails the exploration,
such as a leak. Lesser problems are "suspicious".
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Literal, NamedTuple

from mockdriver.client import Call
from mockdriver.explore.kinds import DEFAULT_KINDS, Injection
from mockdriver.explore.problems import Problem, explain, new_problems
from mockdriver.explore.rpcs import SETUP_RPCS
from mockdriver.explore.runner import ExploreError, Run, Runner
from mockdriver.message_text import printable

FIRST_RUN_TIMEOUT_SECONDS = 600.0
SHOWN_OUTPUT_LINES = 20

Outcome = Literal["passed", "finding", "suspicious", "failed-cleanly", "not-reached"]


@dataclass(frozen=True)
class Plan:
    """The faults to inject, and the limits of the exploration.

    By default, each of `kinds` is injected into each call of the RPCs that match `rpcs`. If `only`
    is not empty, exactly those injections are run instead.
    """

    directory: Path
    rpcs: Collection[str] = ("*",)
    kinds: Sequence[str] = DEFAULT_KINDS
    only: Sequence[Injection] = ()
    max_runs: int | None = None
    timeout_seconds: float | None = None
    strict: bool = False


@dataclass
class Group:
    """Runs in which a fault on the same RPC caused the same problems.

    In `injections`, None stands for the run without faults.
    """

    injections: list[Injection | None]
    details: list[str]
    is_finding: bool
    directory: Path
    confirmed: bool | None = None
    """Whether a second run had the same problems. Only findings are run again."""


class Result(NamedTuple):
    injection: Injection | None
    outcome: Outcome
    seconds: float
    exit_code: int | None
    group: Group | None


@dataclass
class Report:
    results: list[Result] = field(default_factory=list)
    groups: dict[tuple[str, tuple[Problem, ...]], Group] = field(default_factory=dict)
    planned: int = 0
    """The number of injections, including those beyond `max_runs`."""


class Explorer:
    def __init__(self, runner: Runner, plan: Plan, on_result: Callable[[Report], None]) -> None:
        self._runner = runner
        self._plan = plan
        self._on_result = on_result
        self.report = Report()
        """The results so far, which remain available if `explore` is interrupted."""

    def explore(self) -> None:
        """Run the command once without faults, and then once for each planned injection.

        Raises ExploreError if the first run fails, or makes no call that the planned faults apply
        to.
        """
        plan = self._plan
        timeout = plan.timeout_seconds or FIRST_RUN_TIMEOUT_SECONDS
        baseline = self._runner.run(None, timeout)
        if baseline.exit.code != 0:
            raise ExploreError(_describe_failure(baseline))
        injections = self._injections(baseline)
        self.report.planned = len(injections)
        self._record(baseline, None, timeout)
        timeout = plan.timeout_seconds or 30 + 10 * baseline.seconds
        for injection in injections[: plan.max_runs]:
            self._record(self._runner.run(injection, timeout), baseline, timeout)

    def _injections(self, baseline: Run) -> Sequence[Injection]:
        if not self._runner.count(baseline.after):
            raise ExploreError("the command made no CSI call; it must connect to $CSI_ENDPOINT")
        counts = self._runner.call_counts(baseline)
        for pattern in () if self._plan.only else self._plan.rpcs:
            if not any(count and fnmatchcase(rpc, pattern) for rpc, count in counts.items()):
                raise ExploreError(
                    f"the command made no call that the selected faults apply to: {pattern}"
                )
        injections = self._plan.only or [
            Injection(rpc, position, kind)
            for rpc, count in counts.items()
            if any(fnmatchcase(rpc, pattern) for pattern in self._plan.rpcs)
            for position in range(1, count + 1)
            for kind in self._plan.kinds
            if kind != "outage" or rpc in SETUP_RPCS
        ]
        if not injections:
            raise ExploreError("the command made no call that the selected faults apply to")
        return injections

    def _record(self, run: Run, baseline: Run | None, timeout_seconds: float) -> None:
        problems, group = new_problems(run, baseline), None
        outcome: Outcome = "failed-cleanly" if run.exit.code else "passed"
        if problems:
            key = (run.injection.rpc if run.injection else "", tuple(problems))
            if key not in self.report.groups:
                self.report.groups[key] = self._investigate(run, problems)
                self._confirm(self.report.groups[key], run, baseline, timeout_seconds)
            group = self.report.groups[key]
            group.injections.append(run.injection)
            outcome = "finding" if group.is_finding else "suspicious"
        elif run.injection is not None and not run.was_reached:
            outcome = "not-reached"
        self.report.results.append(
            Result(run.injection, outcome, run.seconds, run.exit.code, group)
        )
        self._on_result(self.report)

    def _investigate(self, run: Run, problems: Sequence[Problem]) -> Group:
        """Explain the problems of the latest run, and save its calls, output and scenario."""
        calls = self._runner.calls(run)
        name = str(run.injection or "without-faults").replace(":", "-")
        group = Group(
            injections=[],
            details=[explain(problem, run, calls) for problem in problems],
            is_finding=any(problem.is_finding(strict=self._plan.strict) for problem in problems),
            directory=self._plan.directory / name,
        )
        # Exporting the scenario resets the driver unless it is shared, so read the timelines first.
        timelines = self._runner.timelines(run, group.details)
        _save(group.directory, run, calls, timelines, self._runner.scenario(run.injection))
        return group

    def _confirm(self, group: Group, run: Run, baseline: Run | None, timeout: float) -> None:
        if group.is_finding:
            again = self._runner.run(run.injection, timeout)
            group.confirmed = new_problems(again, baseline) == new_problems(run, baseline)


def _save(
    directory: Path, run: Run, calls: Sequence[Call], timelines: str, scenario: str | None
) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    lines = "".join(f"{printable(str(call))}\n" for call in calls)
    (directory / "calls.txt").write_text(lines, encoding="utf-8")
    (directory / "timeline.txt").write_text(f"{timelines}\n", encoding="utf-8")
    (directory / "output.txt").write_text(run.exit.output, encoding="utf-8")
    if scenario is not None:
        (directory / "scenario.yaml").write_text(scenario, encoding="utf-8")


def _describe_failure(run: Run) -> str:
    result = f"exited with {run.exit.code}"
    if run.exit.code is None:
        result = f"did not exit within {run.seconds:.0f} s"
    tail = map(printable, run.exit.output.splitlines()[-SHOWN_OUTPUT_LINES:])
    return "\n".join([f"without any fault, the command {result}", *tail])

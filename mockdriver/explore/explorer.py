"""Reruns the user's command once for each combination of a CSI call and a kind of fault.

Runs that have the same problems are grouped. A "finding" is a problem that fails the exploration,
such as a leak. Lesser problems are "suspicious".
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from typing import NamedTuple

from mockdriver.explore import saved_runs
from mockdriver.explore.kinds import DEFAULT_KINDS, Injection, Kind, run_name
from mockdriver.explore.output import first_few
from mockdriver.explore.pool import Pool
from mockdriver.explore.problems import Criteria, Problem, explain
from mockdriver.explore.report import Group, Outcome, Report, Result
from mockdriver.explore.run import (
    FIRST_RUN_TIMEOUT_SECONDS,
    ExploreError,
    NothingToInject,
    Run,
    Timeout,
)
from mockdriver.explore.runner import Runner
from mockdriver.message_text import printable
from mockdriver.validation.errors import plural

SHORTEST_TIMEOUT_SECONDS = 30.0


@dataclass(frozen=True)
class Plan:
    """The faults to inject, and the limits of the exploration.

    By default, each of `kinds` is injected into each call of the RPCs that match `rpcs`. If `only`
    is not empty, exactly those injections are run instead. Each is run `repeat` times.
    """

    directory: Path
    criteria: Criteria
    rpcs: Collection[str] = ("*",)
    kinds: Sequence[Kind] = DEFAULT_KINDS
    only: Sequence[Injection] = ()
    max_runs: int | None = None
    repeat: int = 1
    timeout_seconds: float | None = None


class _Judged(NamedTuple):
    """A run and its problems. Only a run that has problems has details and evidence."""

    run: Run
    problems: list[Problem]
    details: list[str]
    evidence: saved_runs.Evidence | None


class Discovery(NamedTuple):
    """What the first run without faults showed."""

    first: _Judged
    was_called: bool
    """Whether the runner's driver got any CSI call."""
    call_counts: Mapping[str, int]
    tests: Sequence[str]
    """The tests that used a fixture."""


class Explorer:
    def __init__(self, plan: Plan, show_progress: Callable[[str], None]) -> None:
        self._plan = plan
        self._show_progress = show_progress
        self._baseline: Run | None = None
        self._timeout = Timeout(plan.timeout_seconds or FIRST_RUN_TIMEOUT_SECONDS)
        self.report = Report(repeat=plan.repeat)
        """The results so far, which remain available if `explore` is interrupted."""

    def discover(self, pool: Pool) -> Discovery:
        """Run the command without faults. Raises ExploreError if it fails."""
        return pool.submit(self._discover).result()

    def explore(self, pool: Pool, discovery: Discovery) -> None:
        """Run the command with each planned injection.

        The results are in the order of the plan, whichever run ends first. Raises ExploreError if
        the first run made no call that the planned faults apply to, and in strict mode also if no
        fault is reached.
        """
        plan, first = self._plan, discovery.first
        injections = self._injections(discovery.call_counts)
        self.report.planned = len(injections)
        self._baseline = first.run
        if not plan.timeout_seconds:
            seconds = SHORTEST_TIMEOUT_SECONDS + 10 * first.run.exit.seconds
            self._timeout = Timeout(seconds, allows_backoff=True)
        selected = [None, *injections[: plan.max_runs]]
        self._remove_outdated(selected)
        runs = [injection for injection in selected for _ in range(plan.repeat)]
        pending = deque(pool.submit(partial(self._run, injection)) for injection in runs[1:])
        self._record(first, len(runs))
        while pending:
            self._record(pending.popleft().result(), len(runs))
        self._confirm(pool)
        outcomes = {result.outcome for result in self.report.results if result.injection}
        if plan.criteria.strict and outcomes == {"not-reached"}:
            raise ExploreError(
                "no fault was reached; the command must make the same calls each time"
            )

    def _discover(self, runner: Runner) -> Discovery:
        run = runner.run(None, self._timeout)
        if run.exit.code != 0:
            directory = saved_runs.run_directory(self._plan.directory, None)
            problem = f"without any fault, the command {run.exit.with_output()}"
            if runner.failure_hint:
                problem += f"\n{runner.failure_hint}"
            if runner.calls(run):
                saved_runs.save(directory, _investigate(runner, run, [])[1])
                problem += f"\nIts calls and output are saved in {directory}"
            raise ExploreError(problem)
        was_called, counts = runner.was_called(run), runner.call_counts(run)
        return Discovery(self._judge(runner, run), was_called, counts, run.tests)

    def _injections(self, counts: Mapping[str, int]) -> Sequence[Injection]:
        plan = self._plan
        if plan.only:
            return plan.only
        self.report.called_rpcs = {rpc for rpc, count in counts.items() if count}
        if self.report.test is None:  # One of several tests need not call every selected RPC.
            require_calls(plan.rpcs, self.report.called_rpcs)
        injections = [
            Injection(rpc, position, kind)
            for rpc, count in counts.items()
            if any(fnmatchcase(rpc, pattern) for pattern in plan.rpcs)
            for position in range(1, count + 1)
            for kind in plan.kinds
            if rpc in kind.rpcs and (position == 1 or not kind.every_call)
        ]
        if not injections:
            raise NothingToInject("the command made no call that the selected faults apply to")
        return injections

    def _remove_outdated(self, selected: Sequence[Injection | None]) -> None:
        """Remove what earlier explorations saved. Reproducing one finding keeps the others."""
        findings = self._plan.directory
        if self._plan.only or self._plan.max_runs == 0:
            saved_runs.remove(saved_runs.run_directory(findings, item) for item in selected)
        else:
            saved_runs.remove(saved_runs.existing_directories(findings))
        if kept := saved_runs.existing_directories(findings):
            self._show_progress(
                f"Kept from earlier explorations: {first_few(list(map(str, kept)))}"
            )

    def _run(self, injection: Injection | None, runner: Runner) -> _Judged:
        return self._judge(runner, runner.run(injection, self._timeout))

    def _problems(self, run: Run) -> list[Problem]:
        return self._plan.criteria.new_problems(run, self._baseline if run.injection else None)

    def _judge(self, runner: Runner, run: Run) -> _Judged:
        problems = self._problems(run)
        details, evidence = _investigate(runner, run, problems) if problems else ([], None)
        return _Judged(run, problems, details, evidence)

    def _record(self, judged: _Judged, total: int) -> None:
        run, group, report = judged.run, None, self.report
        outcome: Outcome = "failed-cleanly" if run.exit.code else "passed"
        if judged.evidence is not None:
            key = (run.injection.rpc if run.injection else "", tuple(judged.problems))
            if key not in report.groups:
                directory = self._unused_directory(run.injection)
                saved_runs.save(directory, judged.evidence)
                is_finding = self._plan.criteria.is_finding(judged.problems)
                report.groups[key] = Group([], judged.details, is_finding, directory)
            group = report.groups[key]
            group.injections.append(run.injection)
            outcome = "finding" if group.is_finding else "suspicious"
        elif run.injection is not None and not run.was_reached:
            outcome = "not-reached"
        report.results.append(
            Result(run.injection, outcome, run.exit.seconds, run.exit.code, group)
        )
        self._show_progress(f"[{len(report.results)}/{total}] {run_name(run.injection)}: {outcome}")

    def _unused_directory(self, injection: Injection | None) -> Path:
        """Return a directory for a new group. Repeated runs of a fault can start several groups."""
        directory = saved_runs.run_directory(self._plan.directory, injection)
        earlier = sum(group.injections[0] == injection for group in self.report.groups.values())
        return directory.with_name(f"{directory.name}.{earlier + 1}") if earlier else directory

    def _confirm(self, pool: Pool) -> None:
        """Run the first fault of each finding again, unless every fault was already repeated."""

        def problems_of(injection: Injection | None, runner: Runner) -> tuple[Problem, ...]:
            return tuple(self._problems(runner.run(injection, self._timeout)))

        reruns = []
        for (_, problems), group in self.report.groups.items():
            first = group.injections[0]
            if self._plan.repeat > 1:
                group.confirmed = group.injections.count(first) > 1
            elif group.is_finding:
                reruns.append((group, problems, pool.submit(partial(problems_of, first))))
        if reruns:
            self._show_progress(f"Confirming {plural(len(reruns), 'finding')}")
        for group, problems, rerun in reruns:
            group.confirmed = rerun.result() == problems


def require_calls(patterns: Collection[str], called_rpcs: Collection[str]) -> None:
    """Raise NothingToInject if a pattern matches none of the RPCs."""
    for pattern in patterns:
        if not any(fnmatchcase(rpc, pattern) for rpc in called_rpcs):
            raise NothingToInject(
                f"the command made no call that the selected faults apply to: {pattern}"
            )


def _investigate(
    runner: Runner, run: Run, problems: Sequence[Problem]
) -> tuple[list[str], saved_runs.Evidence]:
    """Explain the problems of the runner's latest run, and collect the files to save."""
    calls = runner.calls(run)
    details = explain(problems, run, calls)
    # Exporting the scenario resets the driver unless it is shared, so read the timelines first.
    timelines = runner.timelines(run, details)
    return details, saved_runs.Evidence(
        calls="".join(f"{printable(str(call))}\n" for call in calls),
        timeline=f"{timelines}\n",
        output=run.exit.output,
        action=run.held.action.output if run.held and run.held.action else None,
        check=run.check.output if run.check else None,
        scenario=runner.scenario(run.injection),
    )

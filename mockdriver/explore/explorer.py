"""Reruns the user's command once for each planned fault, and records the results.

Runs that have the same problems are grouped. A "finding" is a problem that fails the exploration,
such as a leak. Lesser problems are "suspicious".
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from mockdriver.explore.call_identity import places, shape, stable_fault_name
from mockdriver.explore.kinds import Injection, run_name
from mockdriver.explore.known_findings import RunName
from mockdriver.explore.output import first_few
from mockdriver.explore.own_faults import displaces_own_fault
from mockdriver.explore.plan import Plan, require_calls
from mockdriver.explore.pool import Pool
from mockdriver.explore.problems import Problem, explain
from mockdriver.explore.report import Cause, Group, Outcome, Report, Result
from mockdriver.explore.run import FIRST_RUN_TIMEOUT_SECONDS, ExploreError, Run, Timeout
from mockdriver.explore.runner import Runner
from mockdriver.explore.saved_runs import RunFiles, SavedRuns
from mockdriver.message_text import plural

SHORTEST_TIMEOUT_SECONDS = 30.0


class _Judged(NamedTuple):
    """A run and its problems. Only a run that has problems has details and evidence."""

    number: int
    """The run's index in the report. The runs that confirm findings follow the last index."""
    injection: Injection | None
    run: Run | None = None
    """None if the run was skipped."""
    problems: Sequence[Problem] = ()
    details: Sequence[str] = ()
    evidence: RunFiles | None = None


class Discovery(NamedTuple):
    """What the first run without faults showed."""

    first: _Judged
    was_called: bool
    """Whether the runner's driver got any CSI call."""
    call_counts: Mapping[str, int]
    tests: Mapping[str, Path | None]
    """The tests that used a fixture. A Go test maps to the directory of its package."""


class Explorer:
    """Explores a command, or the one of its tests that `test` names."""

    _baseline: Run

    def __init__(self, plan: Plan, show_progress: Callable[[str], None], test: str = "") -> None:
        self._plan = plan
        self._show_progress = show_progress
        self._test = test
        self._saved = SavedRuns(plan.directory, f"{plan.owner} {test}")
        self._timeout = Timeout(plan.timeout_seconds or FIRST_RUN_TIMEOUT_SECONDS)
        self._total = 0
        self._reruns: dict[int, Sequence[Problem]] = {}
        """The problems of the runs that confirm findings, by run number."""
        self.report = Report(repeat=plan.repeat)
        """The results so far, which remain available if `explore` is interrupted."""

    def discover(self, pool: Pool) -> Discovery:
        """Run the command without faults. Raises ExploreError if it fails."""
        return pool.run(self._discover)

    def explore(self, pool: Pool, discovery: Discovery) -> None:
        """Run the command with each planned injection.

        The results are in the order of the plan, whichever run ends first. Raises ExploreError if
        the first run made no call that the planned faults apply to, or if a fault must be reached
        and none is.
        """
        plan, report = self._plan, self.report
        report.called_rpcs = {rpc for rpc, count in discovery.call_counts.items() if count}
        report.places = places(self._baseline)
        if report.test is None and not plan.only:  # One of several tests need not call every RPC.
            require_calls(plan.rpcs, report.called_rpcs)
        injections = plan.injections(self._baseline, discovery.call_counts)
        report.planned = len(injections)
        if not plan.timeout_seconds:
            seconds = SHORTEST_TIMEOUT_SECONDS + 10 * self._baseline.exit.seconds
            self._timeout = Timeout(seconds, is_flexible=True)
        selected = [None, *injections[: plan.max_runs]]
        self._total = len(selected) * plan.repeat
        self._record(discovery.first)
        runs = enumerate(injection for injection in selected for _ in range(plan.repeat))
        self._run_all(pool, islice(runs, 1, None))
        self._confirm(pool)
        if earlier := self._saved.earlier():
            self._show_progress(
                f"Kept from earlier explorations: {first_few(list(map(str, earlier)))}"
            )
        outcomes = {result.outcome for result in report.results if result.injection}
        if plan.must_reach and "not-reached" in outcomes and outcomes <= {"not-reached", "skipped"}:
            raise ExploreError(
                "no fault was reached; the command must make the same calls each time"
            )

    # ------------------------------------------------------------------------ in the pool's threads

    def _discover(self, runner: Runner) -> Discovery:
        run = self._baseline = runner.run(0, None, self._timeout)[0]
        if run.exit.code != 0:
            problem = f"without any fault, the command {run.exit.with_output()}"
            if runner.failure_hint:
                problem += f"\n{runner.failure_hint}"
            if run.calls or runner.has_evidence_files():
                directory = self._saved.save(None, runner.evidence(run, []))
                problem += f"\nIts calls and output are saved in {directory}"
            raise ExploreError(problem)
        counts = runner.call_counts(run)
        return Discovery(self._judge(runner, 0, run), bool(run.calls), counts, run.tests)

    def _run(self, number: int, injection: Injection | None, runner: Runner) -> list[_Judged]:
        if injection is not None and displaces_own_fault(injection, self._baseline):
            return [_Judged(number, injection)]
        runs = runner.run(number, injection, self._timeout)
        return [self._judge(runner, *item) for item in runs.items()]

    def _collect_late_calls(self, runner: Runner) -> list[_Judged]:
        return [self._judge(runner, *item) for item in runner.wait_for_late_calls().items()]

    def _judge(self, runner: Runner, number: int, run: Run) -> _Judged:
        if number == 0:
            self._baseline = run  # A late call may have changed it.
        baseline = self._baseline if run.injection else None
        entries = self._plan.known.entries(self._name(None))
        unreliable = [text for entry in entries if entry.intermittent for text in entry.problems]
        problems = self._plan.criteria.problems(run, baseline, unreliable)
        if not problems or self._is_confirmation(number):
            return _Judged(number, run.injection, run, problems)
        details = explain(problems, run, baseline)
        return _Judged(number, run.injection, run, problems, details, runner.evidence(run, details))

    # --------------------------------------------------------------------------- in the main thread

    def _run_all(self, pool: Pool, runs: Iterable[tuple[int, Injection | None]]) -> None:
        for results in pool.map(partial(self._run, *run) for run in runs):
            for judged in results:
                self._record(judged)
        for judged in pool.run(self._collect_late_calls):
            self._record(judged)

    def _record(self, judged: _Judged) -> None:
        """Add a run to the report, or replace one that has received late calls."""
        results, number = self.report.results, judged.number
        if self._is_confirmation(number):
            self._reruns[number] = judged.problems
            return
        if number == len(results):
            results.append(self._result(judged))
            remark = ""
        else:
            earlier = results[number]
            if list(judged.problems) == list(earlier.group.cause.problems if earlier.group else ()):
                return
            self._withdraw(earlier)
            results[number], remark = self._result(judged), " after a late call"
        name, outcome = run_name(judged.injection), results[number].outcome
        self._show_progress(f"[{number + 1}/{self._total}] {name}: {outcome}{remark}")

    def _result(self, judged: _Judged) -> Result:
        run, injection = judged.run, judged.injection
        if run is None:
            return Result(injection, self._name(injection), "skipped")
        self._saved.remove_earlier(injection)
        name, group = self._name(injection)._replace(stable_fault=stable_fault_name(run)), None
        outcome: Outcome = "failed-cleanly" if run.exit.code else "passed"
        if judged.problems:
            group = self._group(judged, run, name)
            group.injections.append(injection)
            outcome = group.outcome
        elif injection is not None and not run.was_reached:
            outcome = "not-reached"
        return Result(injection, name, outcome, run.exit.seconds, run.exit.code, group)

    def _group(self, judged: _Judged, run: Run, name: RunName) -> Group:
        """Return the group of a run that has problems. The first run of a group is saved."""
        known, criteria, injection = self._plan.known, self._plan.criteria, run.injection
        new = known.new_problems(name, judged.problems)
        cause = Cause(
            rpc=injection.rpc if injection else "",
            family=injection.kind.family if injection else "",
            shape=shape(run.faulted[0]) if run.faulted else (),
            problems=tuple(judged.problems),
            new_problems=tuple(new),
        )
        if cause not in self.report.groups:
            outcome: Outcome = "suspicious" if new else "known"
            self.report.groups[cause] = Group(
                cause,
                outcome="finding" if criteria.is_finding(new) else outcome,
                details=list(judged.details),
                directory=self._saved.save(injection, judged.evidence or {}),
                reasons=[entry.reason for entry in known.entries(name) if entry.reason],
                is_finding=criteria.is_finding(judged.problems),
            )
        return self.report.groups[cause]

    def _withdraw(self, result: Result) -> None:
        if (group := result.group) is not None:
            group.injections.remove(result.injection)
            if not group.injections:
                del self.report.groups[group.cause]
                self._saved.remove(group.directory, result.injection)

    def _is_confirmation(self, number: int) -> bool:
        return number in self._reruns

    def _name(self, injection: Injection | None) -> RunName:
        return RunName(self._test, run_name(injection), run_name(injection))

    def _confirm(self, pool: Pool) -> None:
        """Run the first fault of each new finding again, unless every fault was repeated."""
        if self._plan.repeat > 1:
            for group in self.report.groups.values():
                group.confirmed = group.injections.count(group.injections[0]) > 1
        elif findings := dict(enumerate(self.report.groups_with("finding"), self._total)):
            found = plural(sum(len(group.injections) for group in findings.values()), "finding")
            self._show_progress(f"Confirming {found} with {plural(len(findings), 'more run')}")
            self._reruns = dict.fromkeys(findings, ())
            self._run_all(pool, [(n, group.injections[0]) for n, group in findings.items()])
            for number, group in findings.items():
                group.confirmed = tuple(self._reruns[number]) == group.cause.problems

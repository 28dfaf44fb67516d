"""Finds the leaks, violations, warnings, hangs and failures that a fault caused.

Each run is compared with the baseline, which is the first run without faults.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from mockdriver.client import Call
from mockdriver.control.v1.journal_pb2 import Leak
from mockdriver.explore.ignored_responses import DETECTORS
from mockdriver.explore.rpcs import TEARDOWN_RPCS
from mockdriver.explore.run import Run
from mockdriver.journal.violations import Hazard, OptionalCheck, Rule
from mockdriver.message_text import printable

_SHOWN_CHECK_LINES = 5


class Category(StrEnum):
    LEAK = "leak"
    VIOLATION = "violation"
    HANG = "hang"
    CHECK = "check"
    """The user's --check command failed."""
    CRASH = "crash"
    FAILURE = "failure"
    """The command failed under a fault that any CO should survive."""
    WARNING = "warning"
    UNRETURNED_ID = "unreturned-id"
    """A volume or snapshot remains, but the command failed without ever learning its ID."""


IGNORABLE = (
    *(Category.UNRETURNED_ID, Category.FAILURE, Category.CRASH),
    *(detector.warning for detector in DETECTORS.values()),
)
"""The names that --ignore accepts besides those that the driver knows."""

_SUSPICIOUS = (Category.WARNING, Category.UNRETURNED_ID)


class Problem(NamedTuple):
    """A problem in a run. It omits IDs and paths, so that it can be compared across runs."""

    category: Category
    subject: str = ""
    """The name of the rule or warning, the RPC that created the leak, or the check's exit code."""


@dataclass(frozen=True)
class Criteria:
    """What counts as a problem. With `thorough`, the way in which the command ended counts too."""

    strict: bool = False
    thorough: bool = False
    ignored: Collection[str] = ()
    """The categories and warnings to tolerate."""

    def is_finding(self, problems: Sequence[Problem]) -> bool:
        return self.strict or any(problem.category not in _SUSPICIOUS for problem in problems)

    def new_problems(self, run: Run, baseline: Run | None) -> list[Problem]:
        """Return the problems that occur more often in `run` than in `baseline`."""
        counts = self._count(run)
        if baseline is None:
            counts -= _warnings(run)
        else:
            counts -= self._count(baseline)
        return sorted(problem for problem in counts if set(problem).isdisjoint(self.ignored))

    def _count(self, run: Run) -> Counter[Problem]:
        could_clean_up = _could_clean_up(run)
        counts = Counter(_leak_problem(leak, run) for leak in run.leaks if could_clean_up)
        counts.update({Problem(Category.VIOLATION, rule): n for rule, n in run.violations.items()})
        counts.update(_warnings(run))
        # Count each once. Otherwise every retry by a CO without deadlines would be a new problem.
        counts.update(Problem(Category.WARNING, name) for name in run.optional_warnings)
        if not could_clean_up:  # A test that gives up removes its directory with the targets in it.
            del counts[Problem(Category.WARNING, OptionalCheck.REMOVED_TARGET)]
        if run.check is not None and run.check.code != 0:
            counts[Problem(Category.CHECK, str(run.check.code or "hang"))] = 1
        if ending := self._ending(run):
            counts[Problem(ending)] = 1
        return counts

    def _ending(self, run: Run) -> Category | None:
        code, injection = run.exit.code, run.injection
        if code is None:
            return Category.HANG
        if not self.thorough or code == 0:
            return None
        may_be_killed = run.held is not None and run.held.action is not None
        if run.exit.crashed or (code < 0 and not may_be_killed):
            return Category.CRASH
        if injection is None or (run.was_reached and injection.is_survivable):
            return Category.FAILURE
        return None


def _warnings(run: Run) -> Counter[Problem]:
    return Counter({Problem(Category.WARNING, name): n for name, n in run.warnings.items()})


def _could_clean_up(run: Run) -> bool:
    """Return false if the command timed out, or if the fault obstructed its teardown."""
    if run.exit.code is None:
        return False
    injection = run.injection
    if injection is None or not run.was_reached or injection.rpc not in TEARDOWN_RPCS:
        return True
    may_leak = injection.kind.may_leak
    return may_leak == "never" or (may_leak == "after-failure" and run.exit.code == 0)


def _leak_problem(leak: Leak, run: Run) -> Problem:
    # A CO cannot delete a volume or snapshot whose ID it never received. It can always undo a
    # failed attach or mount, because its own request named the volume and the node.
    id_unknown = leak.kind in ("volume", "snapshot") and not leak.acknowledged
    gave_up = bool(run.exit.code) and leak.sequence not in run.superseded
    return Problem(Category.UNRETURNED_ID if id_unknown and gave_up else Category.LEAK, leak.rpc)


def continues_teardown(rpc: str, problems: Sequence[Problem]) -> bool:
    """Return whether a fault on `rpc` showed that the CO goes on after a failed teardown call.

    That one bug causes different problems for each step of the teardown.
    """
    symptoms = (Rule.TEARDOWN_ORDER, Hazard.DELETE_IN_USE)
    return rpc in TEARDOWN_RPCS and any(problem.subject in symptoms for problem in problems)


def explain(problems: Sequence[Problem], run: Run, calls: Sequence[Call]) -> list[str]:
    """Describe the first occurrence of each problem, and then the call that was held, if any."""
    details = [
        f"{problem.category}: {printable(next(_occurrences(problem, run, calls)))}"
        for problem in problems
    ]
    for call in calls:
        if run.held is not None and call.sequence == run.held.sequence:
            result = printable(f"{call.code} {call.message}".strip())
            details.append(f"held: call {call.sequence}, {call.rpc}: {result}")
    return details


def _occurrences(problem: Problem, run: Run, calls: Sequence[Call]) -> Iterator[str]:
    if problem.category is Category.CHECK and run.check is not None:
        last_lines = " | ".join(run.check.output.strip().splitlines()[-_SHOWN_CHECK_LINES:])
        yield f"the check {run.check}" + (f": {last_lines}" if last_lines else "")
    if problem.category in (Category.CRASH, Category.FAILURE):
        for call in (call for call in reversed(calls) if call.faults):
            yield f"the command {run.exit} after call {call.sequence}, {call.rpc}: {call.code}"
        yield f"the command {run.exit}"
    if problem.category is Category.HANG:
        last = ", ".join(f"call {call.sequence}, {call.rpc}" for call in calls[-1:])
        yield f"the command {run.exit}; last: {last or 'no call'}"
    for leak in run.leaks:
        if _leak_problem(leak, run) == problem:
            yield leak.description
    for call in calls:
        for text in call.notes if problem.category is Category.VIOLATION else call.warnings:
            if text.startswith(f"{problem.subject}:"):
                yield f"call {call.sequence}, {call.rpc}: {text}"
    yield run.optional_warnings.get(problem.subject, problem.subject)

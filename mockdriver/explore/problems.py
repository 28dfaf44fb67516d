"""Finds the leaks, violations, warnings and hangs that a fault caused.

Each run is compared with the baseline, which is the run without faults.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from enum import StrEnum
from typing import NamedTuple

from mockdriver.client import Call
from mockdriver.control.v1.journal_pb2 import Leak
from mockdriver.explore.runner import Run
from mockdriver.message_text import printable


class Category(StrEnum):
    LEAK = "leak"
    VIOLATION = "violation"
    HANG = "hang"
    WARNING = "warning"
    UNRETURNED_ID = "unreturned-id"
    """A volume or snapshot remains, but the command failed without ever learning its ID."""


_ALWAYS_FINDINGS = (Category.LEAK, Category.VIOLATION, Category.HANG)


class Problem(NamedTuple):
    """A problem in a run. It omits IDs and paths, so that it can be compared across runs."""

    category: Category
    subject: str
    """The name of the rule or warning, or of the RPC that created the leak. Empty for a hang."""

    def is_finding(self, *, strict: bool) -> bool:
        return strict or self.category in _ALWAYS_FINDINGS


def new_problems(run: Run, baseline: Run | None) -> list[Problem]:
    """Return the problems that occur more often in `run` than in the run without faults."""
    if run.exit.code is None:  # A command that was killed had no chance to clean up.
        run = run._replace(leaks=())
    counts = _count(run) - (Counter() if baseline is None else _count(baseline))
    if baseline is None:
        return sorted(problem for problem in counts if problem.category is not Category.WARNING)
    return sorted(counts)


def _count(run: Run) -> Counter[Problem]:
    counts = Counter(_leak_problem(leak, run) for leak in run.leaks)
    counts.update({Problem(Category.VIOLATION, rule): n for rule, n in run.violations.items()})
    counts.update({Problem(Category.WARNING, name): n for name, n in run.warnings.items()})
    if run.exit.code is None:
        counts[Problem(Category.HANG, "")] = 1
    return counts


def _leak_problem(leak: Leak, run: Run) -> Problem:
    # A CO cannot delete a volume or snapshot whose ID it never received. It can always undo a
    # failed attach or mount, because its own request named the volume and the node.
    id_unknown = leak.kind in ("volume", "snapshot") and not leak.acknowledged
    return Problem(
        Category.UNRETURNED_ID if id_unknown and run.exit.code else Category.LEAK, leak.rpc
    )


def explain(problem: Problem, run: Run, calls: Sequence[Call]) -> str:
    """Describe the first occurrence of a problem in a run."""
    return f"{problem.category}: {printable(next(_occurrences(problem, run, calls)))}"


def _occurrences(problem: Problem, run: Run, calls: Sequence[Call]) -> Iterator[str]:
    if problem.category is Category.HANG:
        running = ", ".join(f"call {call.sequence}, {call.rpc}" for call in calls[-1:])
        yield f"the command did not exit within {run.seconds:.0f} s; last: {running or 'no call'}"
    for leak in run.leaks:
        if _leak_problem(leak, run) == problem:
            yield leak.description
    for call in calls:
        for text in call.notes if problem.category is Category.VIOLATION else call.warnings:
            if text.startswith(f"{problem.subject}:"):
                yield f"call {call.sequence}, {call.rpc}: {text}"
    yield problem.subject

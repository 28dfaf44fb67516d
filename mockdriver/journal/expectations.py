"""Checks expectations about the number and order of journaled calls, and explains failures."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from mockdriver.journal.entry import Entry
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import Journal
from mockdriver.message_text import plural


@dataclass(frozen=True)
class Verdict:
    """The result of an expectation.

    On failure, `problem` explains why, and `nearest` holds the calls that came closest to matching.
    `count` is the number of matching calls. For `in_this_order`, it is the number of steps that
    matched.
    """

    met: bool
    count: int
    problem: str = ""
    nearest: tuple[Entry, ...] = ()


def check_count(
    journal: Journal, call_filter: CallFilter, at_least: int = 0, at_most: int | None = None
) -> Verdict:
    """Check that the number of matching calls is within the bounds.

    An upper bound fails if the journal lacks calls that might have matched, because the true count
    is unknown.
    """
    entries = journal.entries(call_filter.after)
    gap = journal.gap(call_filter.after, call_filter.could_match)
    matching = call_filter.select(entries)
    count = len(matching)
    problem = f"expected {_describe_bounds(at_least, at_most)}{call_filter}, found {count}"
    if count < at_least:
        problem += gap_hint(gap)
        calls = (entry.snapshot(ended=entry.ended) for entry in entries)
        nearest, description = call_filter.nearest(calls, without=matching)
    elif at_most is None or (count <= at_most and not gap):
        return Verdict(True, count)
    elif count <= at_most:
        return Verdict(False, count, f"{problem}, but the count may be incomplete{gap_hint(gap)}")
    else:
        nearest, description = call_filter.nearest(matching)
    return Verdict(False, count, f"{problem}; {description}", nearest)


def _describe_bounds(at_least: int, at_most: int | None) -> str:
    if at_most == 0:
        return "no call"
    if at_most is not None and 0 < at_least < at_most:
        return f"{at_least} to {at_most} calls"
    qualifier = "at least" if at_most is None else "exactly" if at_least == at_most else "at most"
    number = at_least if at_most is None else at_most
    return f"{qualifier} {number} {'call' if number == 1 else 'calls'}"


def in_this_order(journal: Journal, within: CallFilter, steps: Sequence[CallFilter]) -> Verdict:
    """Check that calls matching `steps` arrived in that order.

    Only calls that match `within` are considered. Other calls may come between the steps.
    """
    calls = within.select(journal.entries(within.after))
    gap = journal.gap(within.after, within.could_match)
    start = 0
    for matched, step in enumerate(steps):
        later = (index for index in range(start, len(calls)) if step.matches(calls[index]))
        position = next(later, None)
        if position is not None:
            start = position + 1
            continue
        problem = f"expected, at position {matched + 1} of {len(steps)}, a call{step}"
        if matched:
            previous = calls[start - 1]
            problem += f", after call {previous.sequence}, {previous.rpc}"
        problem += f": found none{gap_hint(gap)}"
        earlier = len(step.matching(calls[:start]))
        if earlier:
            problem += f"; {plural(earlier, 'matching call')} came earlier"
        nearest, description = step.nearest(calls)
        return Verdict(False, matched, f"{problem}; {description}", nearest)
    return Verdict(True, len(steps))


def gap_hint(gap: str) -> str:
    return f" ({gap})" if gap else ""

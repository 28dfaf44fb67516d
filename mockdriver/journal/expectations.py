"""What somebody expects of the calls so far, and why it is not so."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from mockdriver.journal.entry import Entry
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import Journal
from mockdriver.validation.errors import plural


@dataclass(frozen=True)
class Verdict:
    """Whether the calls are as expected. If not, `problem` says why and `nearest` shows calls.

    `count` is how many calls match; of an order, how many of its places are taken.
    """

    met: bool
    count: int
    problem: str = ""
    nearest: tuple[Entry, ...] = ()


def check_count(
    journal: Journal, wanted: CallFilter, at_least: int = 0, at_most: int | None = None
) -> Verdict:
    """Judge how many calls match: so many at least, and at most if there is a most.

    Where the bounded record has lost calls that could have matched, a count says nothing about
    how many there are at most: such an expectation is not met.
    """
    calls, lost = journal.view(wanted.after)
    matching = wanted.matching(calls)
    count = len(matching)
    problem = f"expected {_bounds(at_least, at_most)}{wanted}, found {count}"
    if count < at_least:
        problem += _lost(lost)
        near, words = wanted.nearest(calls, without=matching)
    elif at_most is None or (count <= at_most and not lost):
        return Verdict(True, count)
    elif count <= at_most:
        return Verdict(False, count, f"{problem}, but the count may be incomplete{_lost(lost)}")
    else:
        near, words = wanted.nearest(matching)
    return Verdict(False, count, f"{problem}; {words}", near)


def _bounds(at_least: int, at_most: int | None) -> str:
    if at_most == 0:
        return "no call"
    if at_most is not None and 0 < at_least < at_most:
        return f"{at_least} to {at_most} calls"
    word = "at least" if at_most is None else "exactly" if at_least == at_most else "at most"
    number = at_least if at_most is None else at_most
    return f"{word} {number} {'call' if number == 1 else 'calls'}"


def in_this_order(journal: Journal, within: CallFilter, places: Sequence[CallFilter]) -> Verdict:
    """Look for a call for each of the places, one after the other by arrival.

    They are among those that match `within`; others may lie between.
    """
    seen, lost = journal.view(within.after)
    calls = within.matching(seen)
    start = 0
    for taken, place in enumerate(places):
        later = (at for at in range(start, len(calls)) if place.matches(calls[at]))
        position = next(later, None)
        if position is not None:
            start = position + 1
            continue
        problem = f"expected, at position {taken + 1} of {len(places)}, a call{place}"
        if taken:
            before = calls[start - 1]
            problem += f", after call {before.sequence}, {before.rpc}"
        problem += f": found none{_lost(lost)}"
        earlier = len(place.matching(calls[:start]))
        if earlier:
            problem += f"; {plural(earlier, 'matching call')} came earlier"
        near, words = place.nearest(calls)
        return Verdict(False, taken, f"{problem}; {words}", near)
    return Verdict(True, len(places))


def _lost(number: int) -> str:
    if not number:
        return ""
    return f" (the journal dropped {plural(number, 'older call')}; raise --journal-size)"

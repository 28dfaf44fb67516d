"""Finds conditions of a call filter that name the same field and exclude each other.

A call must meet every condition, so such a filter matches nothing and `never` always passes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import combinations

from mockdriver.faults.field_paths import ANY
from mockdriver.faults.matching import Condition
from mockdriver.faults.pattern import Pattern
from mockdriver.message_text import quoted


def contradictions(conditions: Iterable[Condition]) -> Iterator[str]:
    # Conditions on `[*]` can be met by different items of the list.
    on_fields = [item for item in conditions if item.steps and ANY not in item.steps]
    for first, second in combinations(on_fields, 2):
        if _excludes(first, second) or _excludes(second, first):
            both = " and ".join(f"{item.name}={quoted(item.expected)}" for item in (first, second))
            yield f"no call can match both {both}"


def _excludes(condition: Condition, other: Condition) -> bool:
    if condition.steps == other.steps:
        if (ours := condition.numbers) is not None:
            theirs = other.numbers
            return theirs is not None and ours.stop <= theirs.start
        is_literal = Pattern(condition.expected).is_exact and "\\" not in condition.expected
        return is_literal and not other.matches(condition.expected)
    is_parent = other.steps[: len(condition.steps)] == condition.steps
    return is_parent and not condition.expected and bool(other.expected)

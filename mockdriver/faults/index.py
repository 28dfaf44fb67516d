"""Finds the few faults that might match a call, without evaluating all of them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from mockdriver.faults.matching import Condition, Matcher
from mockdriver.faults.targets import Call

_PATTERN_SYNTAX = re.compile(r"[*?\\]")


class _Field(NamedTuple):
    """The index for one field of a call. `reader` extracts the field's values from a call.

    `by_value` maps an exact value to the positions of the faults that require it. `by_substring`
    does the same for text that the value must contain.
    """

    reader: Condition
    by_value: dict[str, list[int]]
    by_substring: dict[str, list[int]]


class FaultIndex:
    """An index of the faults of one RPC.

    A literal is a part of a pattern that has no wildcards, such as `vol-` in `vol-*`. A call can
    match a fault only if it contains all of the fault's literals. Each fault is therefore indexed
    under one of them, the one that the fewest faults share.
    """

    def __init__(self, matchers: Sequence[Matcher]) -> None:
        self._fields: dict[str, _Field] = {}
        self._unindexed: list[int] = []
        literals = [_literals(matcher) for matcher in matchers]
        uses = Counter(text for conditions in literals for text in conditions)
        for position, conditions in enumerate(literals):
            if not conditions:
                self._unindexed.append(position)
                continue
            text = min(conditions, key=uses.__getitem__)
            condition = conditions[text]
            field = self._fields.setdefault(condition.name, _Field(condition, {}, {}))
            table = field.by_value if text == condition.expected else field.by_substring
            table.setdefault(text, []).append(position)

    def candidates(self, call: Call) -> list[int]:
        """Return the sorted positions of the faults that might match.

        No matching fault is omitted.
        """
        positions = set(self._unindexed)
        for reader, by_value, by_substring in self._fields.values():
            for value in filter(None, reader.values(call)):
                positions.update(by_value.get(value, ()))
                positions.update(*[by_substring[text] for text in by_substring if text in value])
        return sorted(positions)


def _literals(matcher: Matcher) -> dict[str, Condition]:
    return {
        text: condition
        for condition in matcher.conditions
        if condition.numbers is None
        for text in _PATTERN_SYNTAX.split(condition.expected)
        if text
    }

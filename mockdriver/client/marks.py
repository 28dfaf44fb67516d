"""Interprets a mark after a reused or restarted server has numbered calls from 1 again."""

from __future__ import annotations

from dataclasses import dataclass

from mockdriver.client.warning_reporter import WarningReporter

_BEFORE_FIRST_CALL = -1

FIRST_RESUMED_MARK = 1_000_000
"""The lowest mark of a server that knows that it has restarted. See `journal.RESTART_STRIDE`."""


@dataclass
class Numbering:
    earlier_calls: int = 0
    """The number of calls that a server had in earlier tests."""

    def mark(self, sequence: int, run_id: str) -> int:
        mark = _Mark(sequence)
        mark.run_id = run_id
        mark.numbering, mark.position = self, self.earlier_calls + max(sequence, 0)
        return mark


class _Mark(int):
    run_id: str
    numbering: Numbering
    position: int
    """The number of calls before the mark, in all tests."""


def current_number(after: int, warnings: WarningReporter) -> int:
    """Return the value of `after` in the current test's numbering."""
    if not isinstance(after, _Mark):
        return after
    sequence = after.position - after.numbering.earlier_calls
    if sequence < 0:
        warnings.report(["after: the mark is from an earlier test, whose later calls are gone"])
    return sequence if sequence > 0 else _BEFORE_FIRST_CALL

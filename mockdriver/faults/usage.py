"""Tracks which faults have fired during a test, including faults that were removed since.

Time is divided into numbered periods, typically one for each test. A new period starts when a
client calls CheckFaults with `forget`.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from mockdriver.faults.fault_model import FaultModel
from mockdriver.message_text import quoted

MAX_REMOVED = 1_000
"""The number of removed faults to remember. Beyond it, the oldest are forgotten."""


@dataclass(eq=False)
class Usage:
    """Records the last period in which one fault matched a call, and in which it fired.

    A snapshot of the faults refers to this object instead of copying it, so restoring the snapshot
    does not erase the record.
    """

    fault: FaultModel
    was_enabled: bool
    from_scenario: bool = False
    matched_in: int = -1
    """The last period in which the fault matched a call."""
    fired_in: int = -1


class UsageTracker:
    """Finds the faults that have not fired in the current period. It is not thread-safe."""

    def __init__(self) -> None:
        self.period = 0
        self._removed: dict[Usage, None] = {}

    def start_period(self) -> None:
        self.period += 1
        self._removed.clear()

    def remember(self, removed: Usage) -> None:
        if self._is_unfired(removed):
            self._removed[removed] = None
            if len(self._removed) > MAX_REMOVED:
                del self._removed[next(iter(self._removed))]

    def forget_scenario(self) -> None:
        self._removed = {usage: None for usage in self._removed if not usage.from_scenario}

    def warnings(self, installed: Iterable[Usage], *, added_only: bool) -> list[str]:
        """Describe each installed or removed fault that has not fired."""
        return [
            self._describe(usage)
            for usage in dict.fromkeys([*self._removed, *installed])
            if self._is_unfired(usage) and not (added_only and usage.from_scenario)
        ]

    def _is_unfired(self, usage: Usage) -> bool:
        return usage.was_enabled and not usage.fault.optional and usage.fired_in != self.period

    def _describe(self, usage: Usage) -> str:
        fault = usage.fault
        reason = "no call reached and matched it"
        if usage.matched_in == self.period:
            reason = "`calls`, `times` or `probability` excluded every matching call"
        target = fault.rpc or fault.cloud_api
        return f"fault {quoted(fault.name or '')} on {target} never fired: {reason}"

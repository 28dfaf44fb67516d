"""Tracks which faults have fired during a test, including faults that were removed since.

Time is divided into numbered periods, typically one for each test. A new period starts when a
client calls CheckFaults with `forget`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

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
    number: int
    was_enabled: bool
    from_scenario: bool = False
    owner: str = ""
    """The session that added the fault, if any."""
    added_in: int = 0
    matched_in: int = -1
    """The last period in which the fault matched a call."""
    fired_in: int = -1
    title: str = field(init=False)
    """The start of the fault's warning. It is built once, because each `UsageRecord` needs it."""

    def __post_init__(self) -> None:
        self.amend(self.fault)

    def amend(self, fault: FaultModel) -> None:
        self.fault = fault
        self.was_enabled |= fault.enabled
        target = fault.rpc or fault.cloud_api
        self.title = f"fault {quoted(fault.name or '')} on {target} never fired"


class Unfired(NamedTuple):
    """A fault that has not fired. `removed` is false while it is installed."""

    number: int
    name: str
    removed: bool
    owner: str
    warning: str


@dataclass(frozen=True)
class UsageRecord:
    """What a restarted server must know about the faults of the current period."""

    unfired: tuple[tuple[str, str], ...] = ()
    """The name and the warning of each added fault that has not fired. A restart removes them."""
    fired: tuple[str, ...] = ()
    """The names of the scenario's faults that have fired. A restart installs them again."""
    warnings: tuple[str, ...] = ()
    """The warnings about all unfired faults, for a fixture whose server has crashed."""
    owners: tuple[str, ...] = ()
    """The owner of each item of `unfired`. Records of earlier releases lack them."""


class UsageTracker:
    """Finds the faults that have not fired in the current period. It is not thread-safe."""

    def __init__(self) -> None:
        self.period = 0
        self._numbers = count(1)
        self._removed: dict[Usage, None] = {}
        self._inherited: list[Unfired] = []
        self._fired_from_scenario: set[str] = set()

    def track(self, fault: FaultModel) -> Usage:
        return Usage(fault, next(self._numbers), fault.enabled, added_in=self.period)

    def start_period(self) -> None:
        self.period += 1
        self._removed.clear()
        self._inherited.clear()
        self._fired_from_scenario.clear()

    def mark_fired(self, usage: Usage) -> None:
        usage.fired_in = self.period
        if usage.from_scenario:
            self._fired_from_scenario.add(usage.fault.name or "")

    def remember(self, removed: Usage) -> None:
        # A test may start with a reset, which removes the faults that the previous test added.
        is_current = removed.from_scenario or removed.added_in == self.period
        if is_current and self._is_unfired(removed):
            self._removed[removed] = None
            if len(self._removed) > MAX_REMOVED:
                del self._removed[next(iter(self._removed))]

    def forget_scenario(self) -> None:
        self._removed = {usage: None for usage in self._removed if not usage.from_scenario}
        self._fired_from_scenario.clear()

    def forget_removed(self, selects: Callable[[Unfired], bool]) -> None:
        forgotten = {item.number for item in self.unfired((), added_only=True) if selects(item)}
        self._inherited = [item for item in self._inherited if item.number not in forgotten]
        self._removed = {usage: None for usage in self._removed if usage.number not in forgotten}

    def unfired(self, installed: Sequence[Usage], *, added_only: bool) -> list[Unfired]:
        """Return each installed or removed fault that has not fired."""
        present = set(installed)
        return self._inherited + [
            Unfired(
                item.number,
                item.fault.name or "",
                item not in present,
                item.owner,
                self._describe(item),
            )
            for item in dict.fromkeys([*self._removed, *installed])
            if self._is_unfired(item) and not (added_only and item.from_scenario)
        ]

    def record(self, installed: Sequence[Usage]) -> UsageRecord:
        added = self.unfired(installed, added_only=True)
        return UsageRecord(
            tuple((item.name, item.warning) for item in added),
            tuple(sorted(self._fired_from_scenario)),
            tuple(item.warning for item in self.unfired(installed, added_only=False)),
            tuple(item.owner for item in added),
        )

    def inherit(self, earlier: UsageRecord, installed: Sequence[Usage]) -> None:
        """Continue the period of an earlier server process."""
        owners = earlier.owners or [""] * len(earlier.unfired)
        self._inherited = [
            Unfired(next(self._numbers), name, removed=True, owner=owner, warning=warning)
            for (name, warning), owner in zip(earlier.unfired, owners, strict=True)
        ][-MAX_REMOVED:]
        for usage in installed:
            if usage.from_scenario and usage.fault.name in earlier.fired:
                self.mark_fired(usage)

    def _is_unfired(self, usage: Usage) -> bool:
        return usage.was_enabled and not usage.fault.optional and usage.fired_in != self.period

    def _describe(self, usage: Usage) -> str:
        if usage.matched_in == self.period:
            return f"{usage.title}: `calls`, `times` or `probability` excluded every matching call"
        return f"{usage.title}: no call reached and matched it"

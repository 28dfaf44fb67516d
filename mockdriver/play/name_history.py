"""Remembers which IDs a story's names have had, for as long as the journal has their calls.

A call filter holds one ID for a name. That can be wrong in two ways: the name had another ID
before, or the ID belonged to another resource before or after a reset of the cloud.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from mockdriver.message_text import quoted

CountCalls = Callable[[str, int], int]
"""Counts the calls after a sequence number that a filter selects if the name stands for an ID."""


@dataclass
class _Period:
    """The life of one cloud, from the call after `start` up to and including call `end`."""

    start: int = 0
    end: int | None = None
    ids: dict[tuple[str, str], list[str]] = field(default_factory=dict)
    """The IDs of each (kind, name), oldest first."""

    def calls(self, id: str, count: CountCalls) -> int:
        return count(id, self.start) - (0 if self.end is None else count(id, self.end))


class NameHistory:
    def __init__(self) -> None:
        self._periods = [_Period()]

    def record(self, kind: str, name: str, id: str) -> None:
        ids = self._periods[-1].ids.setdefault((kind, name), [])
        if id not in ids[-1:]:
            ids.append(id)

    def start_period(self, last_call: int | None) -> None:
        """Note that the cloud was replaced after a call. None means that no calls were kept."""
        if last_call is None:
            self._periods = [_Period()]
        else:
            self._periods[-1].end = last_call
            self._periods.append(_Period(last_call))

    def current_id(self, kind: str, name: str) -> str | None:
        return self._periods[-1].ids.get((kind, name), [None])[-1]

    def newest_id(self, kind: str, name: str) -> str | None:
        """Return a name's ID in the current cloud, or else in the last one that had the name."""
        known = (period.ids.get((kind, name)) for period in reversed(self._periods))
        return next((ids[-1] for ids in known if ids), None)

    def problem(self, kind: str, name: str, count: CountCalls) -> str:
        """Return why the newest ID does not select exactly the calls of a name, or ""."""
        newest = self.newest_id(kind, name)
        if newest is None:
            return ""
        for period in self._periods:
            # Steps send a name as it is while no resource has it.
            ids = period.ids.get((kind, name), [name])
            if any(period.calls(id, count) for id in ids if id != newest):
                return f"only the newest {kind} named {quoted(name)} matches"
            if newest not in ids and period.calls(newest, count):
                return (
                    f"{quoted(name)} also selects the calls of another {kind} with the ID "
                    f"{quoted(newest)}, because the cloud was reset; set after, or clear the calls"
                )
        return ""

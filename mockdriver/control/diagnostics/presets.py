"""Hides the violations and warnings that a preset tolerates, as VerifyRules does."""

from __future__ import annotations

from mockdriver.journal import Entry
from mockdriver.journal.violations import PRESETS, Finding, Violations
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.keys import keyword


class Preset:
    """The preset that a request names. An empty name tolerates nothing. Raises InvalidInput."""

    def __init__(self, name: str) -> None:
        name = keyword(name, PRESETS)
        if name and name not in PRESETS:
            raise InvalidInput(("preset",), unknown_name_error("preset", name, PRESETS))
        self._tolerated = PRESETS.get(name, frozenset())

    def tolerates(self, item: Finding | Violations) -> bool:
        return not self._tolerated.isdisjoint((item.rule, item.former_rule, item.deviation))

    def apply(self, calls: list[Entry]) -> list[Entry]:
        """Return the calls without what the preset tolerates. The journal does not change."""
        if not self._tolerated:
            return calls
        return [self._without_tolerated(call) if call.findings else call for call in calls]

    def _without_tolerated(self, call: Entry) -> Entry:
        entry = call.snapshot(ended=call.ended)
        hidden = {f"{item.rule}: {item.detail}" for item in entry.findings if self.tolerates(item)}
        entry.notes = tuple(text for text in entry.notes if text not in hidden)
        entry.warnings = tuple(text for text in entry.warnings if text not in hidden)
        return entry

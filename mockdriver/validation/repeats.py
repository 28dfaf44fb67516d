"""Removes what YAML aliases repeat from data, so that a first validation pass is fast."""

from __future__ import annotations

from typing import Any

from mockdriver.validation.keys import by_fold, fold

_FREE_FORM = by_fold(
    (
        *("tags", "parameters", "mutable_parameters", "volume_context", "publish_context"),
        *("secrets", "topology", "health", "disk_types", "request", "response", "reply"),
    )
)
"""The keys of mappings that have no required entries."""

_ITEMS_KEPT = 2


class Repeats:
    """Shortens the lists and free-form mappings whose entries it has already seen.

    Shortened data is valid if the original is. `dropped` counts the entries that were removed.
    An alias or a merge key repeats the same objects, so entries are compared by identity.
    """

    def __init__(self) -> None:
        self.dropped = 0
        self._lists: set[int] = set()
        self._entries: set[tuple[str, int]] = set()

    def shortened(self, value: Any, key: str = "") -> Any:
        """Return a copy of `value`, which is the value of `key`, with few repeated entries."""
        if isinstance(value, list):
            items = value[:_ITEMS_KEPT] if id(value) in self._lists else value
            self._lists.add(id(value))
            self.dropped += len(value) - len(items)
            return [self.shortened(item) for item in items]
        if isinstance(value, dict):
            entries = self._new_entries(value) if fold(key) in _FREE_FORM else value
            return {name: self.shortened(item, name) for name, item in entries.items()}
        return value

    def _new_entries(self, mapping: dict[str, Any]) -> dict[str, Any]:
        entries: dict[str, Any] = {}
        for name, item in mapping.items():
            if len(entries) < _ITEMS_KEPT or (name, id(item)) not in self._entries:
                self._entries.add((name, id(item)))
                entries[name] = item
        self.dropped += len(mapping) - len(entries)
        return entries

"""Remembers removed resources, so that their IDs and names are not mistaken for typos."""

from __future__ import annotations

from collections import deque
from typing import TypeVar

MAX_REMOVED = 10_000

_Record = TypeVar("_Record")


class Removed(deque[_Record]):
    """A table index of the last MAX_REMOVED records that were removed, oldest first."""

    def replace(self, position: int, previous: _Record | None, record: _Record | None) -> None:
        if previous is not None and record is None:
            self.append(previous)
            if len(self) > MAX_REMOVED:
                self.popleft()

    def copy_from(self, other: Removed[_Record]) -> None:
        self.clear()
        self.extend(other)

"""The tables in which the rule checks remember earlier calls, and the tracking of their changes."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, TypeVar

from mockdriver.runtime import Lock

_Key = TypeVar("_Key")
_Value = TypeVar("_Value")


class BoundedDict(OrderedDict[_Key, _Value]):
    """Drops the least recently assigned item when it exceeds `limit` items."""

    __orig_class__: Any
    """Python sets this to the subscripted class, which has the types of the keys and values."""

    def __init__(self, limit: int) -> None:
        super().__init__()
        self._limit = limit
        self.touch: Callable[[_Key], None] = lambda _: None
        """Reports a change. Call it after `pop`, or after changing a value in place."""

    def __setitem__(self, key: _Key, value: _Value) -> None:
        super().__setitem__(key, value)
        self.move_to_end(key)
        self.touch(key)
        if len(self) > self._limit:
            del self[next(iter(self))]

    def __delitem__(self, key: _Key) -> None:
        super().__delitem__(key)
        self.touch(key)


Tables = Mapping[str, BoundedDict[Any, Any]]
"""Tables by name. A state file stores their names, keys and values.

A release that cannot read a row drops all tables, and VerifyRules warns about the restart. To
change the meaning of a table, rename it.
"""

Row = tuple[str, Any]
"""The name of a table, and a key in it."""

_INFERRED_TABLES = frozenset({"volumes", "steps", "paths", "remedies"})
"""The tables whose new rows need no write after a routine call. All other rows are stored at once.

`History.resume` rebuilds the first three from the resources in the state file. A remedy matters
only after a failure, and no call is routine while a failure is remembered.
"""


class StoredTables:
    """Passes the rows that have changed to `write`, which returns those that it did not delete.

    It has its own lock, because a call that is about to block can hold the cloud's.
    """

    def __init__(
        self, stored: Iterable[Row], write: Callable[[Tables, set[Row]], set[Row]], lock: Lock
    ) -> None:
        self._stored = set(stored)
        self._write = write
        self._lock = lock
        self._tables: Tables = {}
        self._changed: set[Row] = set()
        self._is_stale = False

    def follow(self, tables: Tables) -> None:
        """Track `tables` instead of the previous ones."""
        with self._lock:
            self._tables = tables
            self._changed = {(name, key) for name, key in self._stored if key not in tables[name]}
        for name, table in tables.items():
            table.touch = partial(self._touch, name)
        self.flush()

    def flush(self) -> None:
        if not self._changed:
            return
        with self._lock:
            present = self._write(self._tables, self._changed)
            self._stored -= self._changed
            self._stored |= present
            self._changed, self._is_stale = set(), False

    def is_outdated_by(self, *rows: Row) -> bool:
        """Return whether a change cannot be inferred, or one of `rows` is already stored."""
        with self._lock:
            return self._is_stale or not self._stored.isdisjoint(rows)

    def skip(self, *rows: Row) -> None:
        """Leave out new rows that the next process can infer."""
        with self._lock:
            self._changed -= set(rows) - self._stored

    def _touch(self, name: str, key: object) -> None:
        row = name, key
        with self._lock:
            if row in self._stored:
                self._is_stale = True
            elif key not in self._tables[name]:
                self._changed.discard(row)
                return
            elif name not in _INFERRED_TABLES:
                self._is_stale = True
            self._changed.add(row)

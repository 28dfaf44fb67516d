"""In-memory tables of immutable records, with insertion order, indexes and an undo log.

docs/project/architecture.md explains why these are not SQLite tables.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any, Generic, Protocol, TypeVar

from mockdriver.cloud.errors import AlreadyExists

_Key = TypeVar("_Key", bound=Hashable)
_Record = TypeVar("_Record")
_Record_contra = TypeVar("_Record_contra", contravariant=True)

Undo = tuple["Table[Any, Any]", int, Any]
"""An undo log entry: a table, a position, and the previous record there (None if empty)."""


class Index(Protocol[_Record_contra]):
    """Data derived from a table's records and updated incrementally."""

    def replace(
        self, position: int, previous: _Record_contra | None, record: _Record_contra | None
    ) -> None:
        """Update the index for a change.

        On an insert, `previous` is None. On a delete, `record` is None.
        """

    def copy_from(self, other: Any) -> None:
        """Replace the contents with those of another index of the same type."""


class Groups(Generic[_Record]):
    """An index that groups records. `keys_of` returns the keys of a record's groups.

    Groups are copy-on-write, so copying an index with thousands of groups copies only one dict.
    """

    def __init__(self, keys_of: Callable[[_Record], Iterable[Hashable]]) -> None:
        self._keys_of = keys_of
        self._groups: dict[Hashable, dict[int, _Record]] = {}
        self._unshared: set[Hashable] = set()

    def __call__(self, key: Hashable) -> list[_Record]:
        """Return the records of a group, oldest first."""
        group = self._groups.get(key)
        return [] if group is None else [group[position] for position in sorted(group)]

    def __iter__(self) -> Iterator[Hashable]:
        return iter(tuple(self._groups))

    def __len__(self) -> int:
        return len(self._groups)

    def by_position(self, key: Hashable) -> Mapping[int, _Record]:
        return self._groups.get(key, {})

    def size(self, key: Hashable) -> int:
        return len(self._groups.get(key, ()))

    def replace(self, position: int, previous: _Record | None, record: _Record | None) -> None:
        if previous is not None:
            kept = () if record is None else set(self._keys_of(record))
            for key in self._keys_of(previous):
                if key not in kept:
                    group = self._writable_group(key)
                    del group[position]
                    if not group:
                        del self._groups[key]
                        self._unshared.discard(key)
        if record is not None:
            for key in self._keys_of(record):
                self._writable_group(key)[position] = record

    def _writable_group(self, key: Hashable) -> dict[int, _Record]:
        if key not in self._unshared:
            self._groups[key] = dict(self._groups.get(key, ()))
            self._unshared.add(key)
        return self._groups[key]

    def copy_from(self, other: Groups[_Record]) -> None:
        self._groups = other._groups.copy()
        self._unshared, other._unshared = set(), set()


class Sums(Generic[_Record]):
    """An index of running totals. `amounts_of` returns the (key, amount) pairs of a record."""

    def __init__(self, amounts_of: Callable[[_Record], Iterable[tuple[Hashable, int]]]) -> None:
        self._amounts_of = amounts_of
        self._sums: dict[Hashable, int] = {}

    def __getitem__(self, key: Hashable) -> int:
        return self._sums.get(key, 0)

    def replace(self, position: int, previous: _Record | None, record: _Record | None) -> None:
        for item, sign in ((previous, -1), (record, 1)):
            for key, number in () if item is None else self._amounts_of(item):
                self.add(key, sign * number)

    def add(self, key: Hashable, number: int) -> None:
        total = self._sums[key] = self._sums.get(key, 0) + number
        if not total:
            del self._sums[key]

    def copy_from(self, other: Sums[_Record]) -> None:
        self._sums = other._sums.copy()


class Table(Generic[_Key, _Record]):
    """Records by key. Each record has a position in insertion order, which is never reused."""

    def __init__(
        self,
        type_: type[_Record],
        key_of: Callable[[_Record], _Key],
        missing: Callable[[_Key], Exception],
        undo: list[Undo],
        *indexes: Index[_Record],
    ) -> None:
        """Create a table.

        `missing` builds the error for an unknown key. Each change is appended to `undo`, so that it
        can be rolled back.
        """
        self.type: Any = type_
        self.kind = re.sub("(?<!^)(?=[A-Z])", " ", type_.__name__).lower()
        """The record type in lowercase words, such as "network interface"."""
        self._key_of = key_of
        self._missing = missing
        self._undo = undo
        self._indexes = indexes
        self._records: dict[int, _Record] = {}
        self._positions: dict[_Key, int] = {}
        self.last_position = 0

    def __contains__(self, key: _Key) -> bool:
        return key in self._positions

    def __len__(self) -> int:
        return len(self._records)

    def __iter__(self) -> Iterator[_Record]:
        """Yield all records, oldest first."""
        return iter([*map(self._records.__getitem__, sorted(self._records))])

    def items(self) -> list[tuple[int, _Record]]:
        """Return all (position, record) pairs, oldest first."""
        # Positions are unique, so sorting never compares two records.
        return sorted(self._records.items())

    def by_position(self) -> Mapping[int, _Record]:
        """Return the records in no particular order, without copying them."""
        return self._records

    def __getitem__(self, key: _Key) -> _Record:
        position = self._positions.get(key)
        if position is None:
            raise self._missing(key)
        return self._records[position]

    def get(self, key: _Key) -> _Record | None:
        position = self._positions.get(key)
        return None if position is None else self._records[position]

    def position(self, key: _Key) -> int:
        return self._positions[key]

    def at(self, position: int) -> _Record | None:
        return self._records.get(position)

    def changed_positions(self, other: Table[_Key, _Record]) -> list[int]:
        """Return the positions at which the two tables do not hold the same record."""
        positions = self._records.keys() | other._records.keys()
        return [position for position in positions if self.at(position) is not other.at(position)]

    def after(self, position: int) -> Iterator[tuple[int, _Record]]:
        """Lazily yield the (position, record) pairs that follow `position`."""
        positions: Iterable[int] = range(position + 1, self.last_position + 1)
        # If most records were deleted, sorting the rest is faster than scanning the range.
        if self.last_position - position > 2 * len(self._records):
            positions = sorted(item for item in self._records if item > position)
        for item in positions:
            if item in self._records:
                yield item, self._records[item]

    def add(self, record: _Record) -> None:
        """Add a record; raises AlreadyExists."""
        key = self._key_of(record)
        if key in self._positions:
            raise AlreadyExists(self.kind, str(key))
        self.put(record)

    def put(self, record: _Record) -> None:
        """Add a record, or replace the record that has the same key."""
        position = self._positions.get(self._key_of(record))
        if position is None:
            position = self.last_position = self.last_position + 1
        self._undo.append((self, position, self._records.get(position)))
        self.replace(position, record)

    def remove(self, key: _Key) -> None:
        self._undo.append((self, self._positions.get(key, 0), self[key]))
        self.replace(self._positions[key], None)

    def replace(self, position: int, record: _Record | None) -> None:
        """Set or clear the record at a position, bypassing the undo log."""
        previous = self._records.get(position)
        if record is not None:
            self._records[position] = record
            self._positions[self._key_of(record)] = position
        elif previous is not None:
            del self._records[position], self._positions[self._key_of(previous)]
        for index in self._indexes:
            index.replace(position, previous, record)

    def copy_from(self, other: Table[_Key, _Record]) -> None:
        """Replace the contents with a shallow copy of another table of the same type."""
        self._records, self._positions = other._records.copy(), other._positions.copy()
        for index, other_index in zip(self._indexes, other._indexes, strict=True):
            index.copy_from(other_index)
        self.last_position = max(self.last_position, other.last_position)

"""Tables of frozen records in memory: in order, with indexes, each change all or nothing.

docs/design.md explains why these are not SQLite tables.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any, Generic, Protocol, TypeVar

from mockdriver.cloud.errors import AlreadyExists

_Key = TypeVar("_Key", bound=Hashable)
_Record = TypeVar("_Record")
_Seen_contra = TypeVar("_Seen_contra", contravariant=True)

Undo = tuple["Table[Any, Any]", int, Any]
"""A table, a place in it, and the record that was there before a change; None for none."""


class Index(Protocol[_Seen_contra]):
    """What is found out about all records of a table, change by change."""

    def replace(self, place: int, former: _Seen_contra | None, record: _Seen_contra | None) -> None:
        """Learn that `record` is now where `former` was; None stands for nothing."""

    def take(self, other: Any) -> None:
        """Know what another index of the kind knows."""


class Groups(Generic[_Record]):
    """Records by what they have in common: `of` returns the names of a record's groups.

    Copies share the groups, and whoever changes one first makes it his own: so a copy of five
    thousand of them costs as much as that of one dict.
    """

    def __init__(self, of: Callable[[_Record], Iterable[Hashable]]) -> None:
        self._of = of
        self._groups: dict[Hashable, dict[int, _Record]] = {}
        self._own: set[Hashable] = set()

    def __call__(self, name: Hashable) -> list[_Record]:
        """Return the records of a group, oldest first."""
        group = self._groups.get(name)
        return [] if group is None else [group[place] for place in sorted(group)]

    def __iter__(self) -> Iterator[Hashable]:
        return iter(tuple(self._groups))

    def by_place(self, name: Hashable) -> Mapping[int, _Record]:
        return self._groups.get(name, {})

    def size(self, name: Hashable) -> int:
        return len(self._groups.get(name, ()))

    def replace(self, place: int, former: _Record | None, record: _Record | None) -> None:
        names = () if record is None else tuple(self._of(record))
        for name in () if former is None else self._of(former):
            if name not in names:
                group = self._owned(name)
                del group[place]
                if not group:
                    del self._groups[name]
                    self._own.discard(name)
        if record is not None:
            for name in names:
                self._owned(name)[place] = record

    def _owned(self, name: Hashable) -> dict[int, _Record]:
        if name not in self._own:
            self._groups[name] = dict(self._groups.get(name, ()))
            self._own.add(name)
        return self._groups[name]

    def take(self, other: Groups[_Record]) -> None:
        self._groups = other._groups.copy()
        self._own, other._own = set(), set()


class Sums(Generic[_Record]):
    """Numbers by name, added up over all records: `of` returns what a record adds."""

    def __init__(self, of: Callable[[_Record], Iterable[tuple[Hashable, int]]]) -> None:
        self._of = of
        self._sums: dict[Hashable, int] = {}

    def __getitem__(self, name: Hashable) -> int:
        return self._sums.get(name, 0)

    def replace(self, place: int, former: _Record | None, record: _Record | None) -> None:
        for item, sign in ((former, -1), (record, 1)):
            for name, number in () if item is None else self._of(item):
                total = self._sums[name] = self._sums.get(name, 0) + sign * number
                if not total:
                    del self._sums[name]

    def take(self, other: Sums[_Record]) -> None:
        self._sums = other._sums.copy()


class Table(Generic[_Key, _Record]):
    """Records by key. Each has a place in the order of adding, which is never given twice."""

    def __init__(
        self,
        type_: type[_Record],
        key_of: Callable[[_Record], _Key],
        missing: Callable[[_Key], Exception],
        undo: list[Undo],
        *indexes: Index[_Record],
    ) -> None:
        """`missing` makes the error for a key that is not there; `undo` is told of each change."""
        self.type: Any = type_
        self.kind = re.sub("(?<!^)(?=[A-Z])", " ", type_.__name__).lower()
        """What the records are, in words: "network interface"."""
        self._key_of = key_of
        self._missing = missing
        self._undo = undo
        self._indexes = indexes
        self._records: dict[int, _Record] = {}
        self._places: dict[_Key, int] = {}
        self.last_place = 0

    def __contains__(self, key: _Key) -> bool:
        return key in self._places

    def __len__(self) -> int:
        return len(self._records)

    def __iter__(self) -> Iterator[_Record]:
        """Yield all records, oldest first."""
        return iter([record for _, record in self.items()])

    def items(self) -> list[tuple[int, _Record]]:
        """Return all records with their places, oldest first."""
        # Places are distinct, so that no two records are compared.
        return sorted(self._records.items())

    def __getitem__(self, key: _Key) -> _Record:
        place = self._places.get(key)
        if place is None:
            raise self._missing(key)
        return self._records[place]

    def get(self, key: _Key) -> _Record | None:
        place = self._places.get(key)
        return None if place is None else self._records[place]

    def place(self, key: _Key) -> int:
        return self._places[key]

    def at(self, place: int) -> _Record | None:
        return self._records.get(place)

    def places_that_differ(self, other: Table[_Key, _Record]) -> list[int]:
        """Return where another table has another record, or none, or the only one."""
        places = self._records.keys() | other._records.keys()
        return [place for place in places if self.at(place) is not other.at(place)]

    def after(self, place: int) -> Iterator[tuple[int, _Record]]:
        """Yield the records after a place, with theirs. It costs what is looked at."""
        places: Iterable[int] = range(place + 1, self.last_place + 1)
        if self.last_place - place > 2 * len(self._records):  # most have gone
            places = sorted(item for item in self._records if item > place)
        for item in places:
            if item in self._records:
                yield item, self._records[item]

    def add(self, record: _Record) -> None:
        """Add a record; raises AlreadyExists."""
        key = self._key_of(record)
        if key in self._places:
            raise AlreadyExists(self.kind, str(key))
        self.put(record)

    def put(self, record: _Record) -> None:
        """Add a record, or put it in the place of the one with its key."""
        place = self._places.get(self._key_of(record))
        if place is None:
            place = self.last_place = self.last_place + 1
        self._undo.append((self, place, self._records.get(place)))
        self.replace(place, record)

    def remove(self, key: _Key) -> None:
        self._undo.append((self, self._places.get(key, 0), self[key]))
        self.replace(self._places[key], None)

    def replace(self, place: int, record: _Record | None) -> None:
        """Let there be this record at a place, or none, and nothing to be undone."""
        former = self._records.get(place)
        if record is not None:
            self._records[place] = record
            self._places[self._key_of(record)] = place
        elif former is not None:
            del self._records[place], self._places[self._key_of(former)]
        for index in self._indexes:
            index.replace(place, former, record)

    def take(self, other: Table[_Key, _Record]) -> None:
        """Hold what another table of the kind holds. It costs copies of dicts, not of records."""
        self._records, self._places = other._records.copy(), other._places.copy()
        for index, known in zip(self._indexes, other._indexes, strict=True):
            index.take(known)
        self.last_place = max(self.last_place, other.last_place)

"""Query results from a journal that has lost calls.

The calls that remain prove a lower bound, so `count >= 1` and iteration work. They cannot prove an
upper bound, so `count == 0` and `not calls.list()` raise EvidenceMissing instead of passing.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Self, TypeVar

from mockdriver.client.errors import CallsNotAsExpected

_Item = TypeVar("_Item")


class EvidenceMissing(CallsNotAsExpected, TypeError):
    """The journal lacks calls that could change the result.

    This is also a TypeError so that `list(calls)` works: `list` ignores a TypeError from `len`.
    """


def _unproven(is_upper_bound: bool, problem: str) -> bool:
    """Raise EvidenceMissing if a comparison such as `count <= 3` is true, or else return False.

    `is_upper_bound` is the result of that comparison. A true result cannot be trusted, because the
    missing calls could make it false.
    """
    if is_upper_bound is True:
        raise EvidenceMissing(problem)
    return is_upper_bound


class PartialCount(int):
    """A count that may be too low."""

    _problem: str

    def __new__(cls, count: int, problem: str = "") -> Self:
        self = super().__new__(cls, count)
        self._problem = problem
        return self

    def __eq__(self, other: object) -> bool:
        return _unproven(int(self) == other, self._problem)

    def __lt__(self, other: int) -> bool:
        return _unproven(int(self) < other, self._problem)

    def __le__(self, other: int) -> bool:
        return _unproven(int(self) <= other, self._problem)

    def __bool__(self) -> bool:
        return not _unproven(int(self) == 0, self._problem)

    __hash__ = int.__hash__


class PartialList(list[_Item]):  # noqa: PLW1641 - lists are not hashable
    """A list that may lack its oldest items."""

    def __init__(self, items: Iterable[_Item], problem: str) -> None:
        super().__init__(items)
        self._problem = problem

    def __eq__(self, other: object) -> bool:
        return _unproven(list(self) == other, self._problem)

    def __len__(self) -> int:
        """Return the length. If the list is empty, `len` and `bool` raise EvidenceMissing."""
        _unproven(super().__len__() == 0, self._problem)
        return super().__len__()

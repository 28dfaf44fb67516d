"""Query results from a journal that has lost calls.

The calls that remain prove a lower bound, so `count >= 1` and iteration work. They cannot prove an
upper bound, so `count == 0` and `not calls.list()` raise EvidenceMissing instead of passing.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterable
from typing import Any, Self, TypeVar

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


def _warning_method(name: str, is_settled: Callable[[int, Any], bool] = lambda *_: False) -> Any:
    """Return an operator of int that warns, unless a higher count would give the same result."""

    def method(self: CountSinceRestart, other: object) -> object:
        if type(other) not in (int, float) or not is_settled(int(self), other):
            self.warn()
        return getattr(int, name)(self, other)

    return method


class CountSinceRestart(int):
    """A count that lacks an earlier process's calls. `count >= 1` warns only if it is false."""

    warn: Callable[[], None]

    __ge__, __lt__ = (_warning_method(name, operator.ge) for name in ("__ge__", "__lt__"))
    __gt__, __le__ = (_warning_method(name, operator.gt) for name in ("__gt__", "__le__"))
    __eq__, __ne__ = (_warning_method(name, operator.gt) for name in ("__eq__", "__ne__"))
    __add__, __sub__, __mul__ = map(_warning_method, ("__add__", "__sub__", "__mul__"))
    __radd__, __rsub__, __rmul__ = map(_warning_method, ("__radd__", "__rsub__", "__rmul__"))

    def __bool__(self) -> bool:
        return bool(self > 0)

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

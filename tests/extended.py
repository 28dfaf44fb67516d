"""Chooses the tests that `make test-extended` runs instead of `make test`.

The two targets select `extended` and `not extended`, so each test belongs to exactly one of them.
A case of a parametrized test also gets that marker from its seed (see tests/seeds.py), or from one
of these:

    @pytest.mark.extended_except(every=4)       `make test` keeps every fourth case
    @pytest.mark.extended_except("ext4", "b")   it keeps the cases whose names contain a string
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import pytest

from tests.seeds import ExtendedSeed


def mark_extended(items: Iterable[pytest.Item]) -> None:
    """Add the `extended` marker to the later seeds, and to what `extended_except` omits."""
    earlier_cases = Counter[str]()
    for item in items:
        test = item.nodeid.partition("[")[0]
        if _has_extended_seed(item) or not _is_kept(item, earlier_cases[test]):
            item.add_marker(pytest.mark.extended)
        earlier_cases[test] += 1


def _has_extended_seed(item: pytest.Item) -> bool:
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return any(isinstance(value, ExtendedSeed) for value in parameters.values())


def _is_kept(item: pytest.Item, position: int) -> bool:
    marker = item.get_closest_marker("extended_except")
    if marker is None:
        return True
    if marker.args:
        return any(part in item.name for part in marker.args)
    return position % marker.kwargs["every"] == 0

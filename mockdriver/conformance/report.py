"""Collects the results of the checks."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, NamedTuple

from mockdriver.conformance.requirements import REQUIREMENTS

Status = Literal["skip", "pass", "warn", "fail"]

_RANK = {"skip": 0, "pass": 1, "warn": 2, "fail": 3}


class Result(NamedTuple):
    """The result of one check. `observed` has the driver's values, or the reason for a skip."""

    check: str
    status: Status
    observed: str


class Leftover(NamedTuple):
    """A test volume that may still exist. `volume_id` is empty if it is unknown."""

    name: str
    volume_id: str
    reason: str


class Report:
    """The results of all checks.

    If a check runs several times, its most severe result is kept. On a tie, the earliest is kept.
    """

    def __init__(self) -> None:
        self._results: dict[str, Result] = {}
        self.leftovers: list[Leftover] = []
        self.error = ""
        """The reason why the driver could not be checked, or an empty string."""

    def add(self, check: str, status: Status, observed: str) -> None:
        previous = self._results.get(check)
        if previous is None or _RANK[status] > _RANK[previous.status]:
            self._results[check] = Result(check, status, observed)

    def check(self, check: str, passed: object, observed: str) -> None:
        self.add(check, "pass" if passed else REQUIREMENTS[check].severity, observed)

    def skip(self, checks: Iterable[str], reason: str) -> None:
        """Mark the given checks as skipped, unless they already have a result."""
        for check in checks:
            self.add(check, "skip", reason)

    def results(self) -> list[Result]:
        return [self._results[check] for check in REQUIREMENTS]

"""The results of an exploration."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple

from mockdriver.explore.kinds import Injection
from mockdriver.explore.known_findings import Observation, RunName
from mockdriver.explore.problems import Problem

Outcome = Literal[
    "passed", "finding", "known", "suspicious", "failed-cleanly", "not-reached", "skipped"
]


class Cause(NamedTuple):
    """What runs must have in common to be reported together."""

    rpc: str
    family: str
    """The family of the fault's kind."""
    shape: tuple[str, ...]
    """The fields that the request of the faulted call sets."""
    problems: tuple[Problem, ...]
    new_problems: tuple[Problem, ...]
    """The problems that are not known."""


@dataclass
class Group:
    """Runs that probably show one bug.

    `injections` has an item for each run. None stands for a run without faults.
    """

    cause: Cause
    outcome: Outcome
    details: list[str]
    directory: Path
    reasons: list[str]
    """The reasons that the known findings give for the first run."""
    is_finding: bool
    """Whether the problems would fail the exploration if none were known."""
    injections: list[Injection | None] = field(default_factory=list)
    confirmed: bool | None = None
    """Whether another run of the first fault had the same problems. None if there was none."""


class Result(NamedTuple):
    injection: Injection | None
    name: RunName
    outcome: Outcome
    seconds: float = 0.0
    exit_code: int | None = None
    group: Group | None = None


@dataclass
class Report:
    results: list[Result] = field(default_factory=list)
    groups: dict[Cause, Group] = field(default_factory=dict)
    planned: int = 0
    """The number of injections, including those beyond `max_runs`."""
    repeat: int = 1
    test: str | None = None
    """The test that was explored, if the command runs several."""
    called_rpcs: set[str] = field(default_factory=set)
    """The RPCs that the run without faults called."""
    skip_reason: str = ""
    """Why the test was not explored, if it made no call that the faults apply to."""
    places: set[str] = field(default_factory=set)
    """TARGET:POSITION for each operation and custom fault of the run without faults."""

    def groups_with(self, outcome: Outcome) -> list[Group]:
        return [group for group in self.groups.values() if group.outcome == outcome]

    def observations(self) -> list[Observation]:
        """Return the runs that say whether a known finding occurs."""
        return [
            Observation(
                result.name, group.cause.problems, group.is_finding, group.confirmed is False
            )
            if (group := result.group)
            else Observation(result.name, (), is_finding=False, is_doubtful=False)
            for result in self.results
            if result.outcome not in ("not-reached", "skipped")
        ]

"""The results of an exploration."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple

from mockdriver.explore.kinds import Injection
from mockdriver.explore.problems import Problem

Outcome = Literal["passed", "finding", "suspicious", "failed-cleanly", "not-reached"]


@dataclass
class Group:
    """Runs in which a fault on the same RPC caused the same problems.

    `injections` has an item for each run. None stands for a run without faults.
    """

    injections: list[Injection | None]
    details: list[str]
    is_finding: bool
    directory: Path
    confirmed: bool | None = None
    """Whether another run of the first fault had the same problems. None if there was none."""


class Result(NamedTuple):
    injection: Injection | None
    outcome: Outcome
    seconds: float
    exit_code: int | None
    group: Group | None


@dataclass
class Report:
    results: list[Result] = field(default_factory=list)
    groups: dict[tuple[str, tuple[Problem, ...]], Group] = field(default_factory=dict)
    planned: int = 0
    """The number of injections, including those beyond `max_runs`."""
    repeat: int = 1
    test: str | None = None
    """The test that was explored, if the command runs several."""
    called_rpcs: set[str] = field(default_factory=set)
    """The RPCs that the run without faults called."""
    skip_reason: str = ""
    """Why the test was not explored, if it made no call that the faults apply to."""

"""The settings and the result of one run of the command."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from mockdriver.client import Call
from mockdriver.control.v1 import journal_pb2
from mockdriver.deprecated import forward_names
from mockdriver.explore.command import Exit
from mockdriver.explore.kinds import Injection
from mockdriver.explore.report_directory import ReportDirectory, Reported

forward_names(globals())

LEAK_KINDS = ("volume", "snapshot", "attachment", "mount")

FIRST_RUN_TIMEOUT_SECONDS = 600.0


class ExploreError(Exception):
    """The exploration cannot start or continue."""


class NothingToInject(ExploreError):
    """The run without faults made no call that the planned faults apply to."""


@dataclass(frozen=True)
class Settings:
    """The settings that apply to every run of the command.

    If `is_shared` is set, the driver may have other users, so it is not reset between runs.
    `ignore` lists the rules, warnings and kinds of leak to tolerate, and `enable` the optional
    checks to turn on. `settle_command` and `check` are shell commands. `tests` selects among
    the tests that use a fixture.
    """

    command: Sequence[str]
    is_shared: bool
    settle_seconds: float = 0.0
    settle_command: str = ""
    preset: str = ""
    ignore: Sequence[str] = ()
    enable: Sequence[str] = ()
    check: str = ""
    tests: Sequence[str] = ()


class Timeout(NamedTuple):
    seconds: float
    is_flexible: bool = False
    """Whether the command gets more time if it is only slow, or may be pausing before a retry."""


class Held(NamedTuple):
    """A call that was held. `action` is the result of the user's command, if the kind has one."""

    sequence: int
    action: Exit | None = None


class Run(NamedTuple):
    """The result of one run. `violations` and `warnings` count only this run's calls."""

    injection: Injection | None
    exit: Exit
    after: int
    """The sequence number of the last call before the run."""
    calls: Sequence[Call]
    """The run's calls, or the latest of them if there are too many."""
    faulted: Sequence[Call]
    """The calls that the injection acted on."""
    taken: Sequence[Call]
    """The calls whose outcome a fault of the test or its scenario decided."""
    was_reached: bool
    held: Held | None
    check: Exit | None
    leaks: Sequence[journal_pb2.Leak]
    violations: Counter[str]
    warnings: Counter[str]
    optional_warnings: dict[str, str]
    """The warnings of `ignored_responses`, by name, each with a description."""
    reported: Sequence[Reported] = ()
    """The problems that the user's commands reported."""
    custom_faults: Sequence[str] = ()
    """The names of the faults that the command can inject itself."""
    tests: Mapping[str, Path | None] = {}
    """The tests that used a fixture. A Go test maps to the directory of its package."""
    scenario: str | None = None
    """A shared driver's state when the run started, as a scenario."""
    occurrences: Sequence[journal_pb2.Occurrence] = ()
    """The calls that have the `violations` and `warnings`."""
    report: ReportDirectory | None = None
    """Where the run's commands saved their evidence."""

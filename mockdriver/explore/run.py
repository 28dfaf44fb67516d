"""The settings and the result of one run of the command."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from mockdriver.control.v1 import journal_pb2
from mockdriver.explore.command import Exit
from mockdriver.explore.kinds import Injection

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
    checks to turn on. `check` is a shell command. `tests` selects among the tests that use a
    fixture.
    """

    command: Sequence[str]
    is_shared: bool
    settle_seconds: float = 0.0
    preset: str = ""
    ignore: Sequence[str] = ()
    enable: Sequence[str] = ()
    check: str = ""
    tests: Sequence[str] = ()


class Timeout(NamedTuple):
    seconds: float
    allows_backoff: bool = False
    """Whether the command gets more time if it may be pausing before a retry."""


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
    was_reached: bool
    held: Held | None
    check: Exit | None
    leaks: Sequence[journal_pb2.Leak]
    violations: Counter[str]
    warnings: Counter[str]
    optional_warnings: dict[str, str]
    """The warnings of the optional checks, by name, each with a description of an occurrence."""
    tests: Sequence[str] = ()
    """The names of the tests that used a fixture."""
    superseded: Sequence[int] = ()
    """The calls that created a leak and were followed by a successful call of the same RPC."""

"""Runs the command once, with or without a fault, and collects what the driver observed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from typing import NamedTuple

from mockdriver.client import Call, ControlClient, ControlError
from mockdriver.client.timeline import relevant_timelines
from mockdriver.control.v1 import journal_pb2
from mockdriver.durations import format_duration
from mockdriver.explore.command import Exit, finished
from mockdriver.explore.kinds import KINDS, Injection, installed
from mockdriver.explore.rpcs import RPCS
from mockdriver.runtime import WallRuntime

LEAK_KINDS = ("volume", "snapshot", "attachment", "mount")

MAX_SAVED_CALLS = 10_000


class ExploreError(Exception):
    """The exploration cannot start or continue."""


@dataclass(frozen=True)
class Settings:
    """The settings that apply to every run of the command.

    `ignore` lists the rules, warnings and kinds of leak to tolerate. If `is_shared` is set, the
    driver may have other users, so it is not reset between runs.
    """

    command: Sequence[str]
    variables: Mapping[str, str]
    is_shared: bool
    settle_seconds: float = 0.0
    preset: str = ""
    ignore: Sequence[str] = ()


class Run(NamedTuple):
    """The result of one run. `violations` and `warnings` count only this run's calls."""

    injection: Injection | None
    exit: Exit
    seconds: float
    after: int
    """The sequence number of the last call before the run."""
    was_reached: bool
    leaks: Sequence[journal_pb2.Leak]
    violations: Counter[str]
    warnings: Counter[str]


class Runner:
    def __init__(self, control: ControlClient, settings: Settings) -> None:
        self._control = control
        self._settings = settings
        self._clock = WallRuntime()
        # A shared driver may still have faults from other explorations, so the name must be unique.
        self._fault_name = f"explore-{self._clock.id}" if settings.is_shared else "explore"

    def run(self, injection: Injection | None, timeout_seconds: float) -> Run:
        """Run the command, remove the fault, wait for cleanup, and check the driver."""
        settings, journal = self._settings, self._control.journal
        if not settings.is_shared:
            self._control.state.Reset()
        after, rules_before = journal.CountCalls().last_sequence, self._verify_rules()
        started = self._clock.now()
        with ExitStack() as command, ExitStack() as faults:
            if injection is not None:
                expiring = injection.faults(self._fault_name)
                # A CO may retry forever, so a fault that fails every later call expires halfway to
                # the timeout, which leaves the command time to finish.
                lifetime = timeout_seconds / (2 if KINDS[injection.kind].persists else 1)
                for fault in expiring:
                    fault.lifetime = format_duration(round(lifetime, 3))
                faults.enter_context(installed(self._control, expiring))
            exit = command.enter_context(
                finished(settings.command, settings.variables, timeout_seconds)
            )
            seconds = self._clock.now() - started
            faults.close()
            leaks = self._leaks(after)
        rules = self._verify_rules()
        return Run(
            injection=injection,
            exit=exit,
            seconds=seconds,
            after=after,
            was_reached=injection is not None and self.count(after, fault=self._fault_name) > 0,
            leaks=leaks,
            violations=Counter(rules.reported_violations)
            - Counter(rules_before.reported_violations),
            warnings=Counter(rules.reported_warnings) - Counter(rules_before.reported_warnings),
        )

    def count(self, after: int, *, rpc: str = "", fault: str = "") -> int:
        response = self._control.journal.CountCalls(
            filter=journal_pb2.CallFilter(after=after, rpc=rpc, fault=fault)
        )
        if response.incomplete:
            raise ExploreError(f"some calls of the run are unknown: {response.incomplete}")
        return response.count

    def call_counts(self, run: Run) -> dict[str, int]:
        """Return how often the latest run called each RPC that can be explored."""
        return {rpc: self.count(run.after, rpc=rpc) for rpc in RPCS}

    def calls(self, run: Run) -> list[Call]:
        """Return the calls of the latest run."""
        response = self._control.journal.ListCalls(
            filter=journal_pb2.CallFilter(after=run.after), limit=MAX_SAVED_CALLS
        )
        return [Call(call) for call in response.calls]

    def timelines(self, run: Run, details: Sequence[str]) -> str:
        """Return the call timelines of the volumes or nodes that `details` mentions.

        `details` describes the problems of `run`, which must be the latest run. If it mentions no
        volume or node, the result is the timeline of the whole run.
        """
        timelines = relevant_timelines(
            self._control.diagnostics, "\n".join(details), after=run.after, limit=MAX_SAVED_CALLS
        )
        return "\n\n".join(map(str, timelines or [self._control.timeline(after=run.after)]))

    def scenario(self, injection: Injection | None) -> str | None:
        """Return scenario YAML with the driver's starting state and the injected faults.

        Returns None if the state is too large for a scenario. Resets the driver unless it is
        shared.
        """
        if not self._settings.is_shared:
            self._control.state.Reset()
        faults = [] if injection is None else injection.faults(self._fault_name)
        for fault in faults if self._settings.is_shared else ():
            fault.lifetime = "1m"
        try:
            with installed(self._control, faults):
                return self._control.state.ExportScenario().yaml
        except ControlError as error:
            if error.error != "StateNotSayable":
                raise
            return None

    def _leaks(self, after: int) -> Sequence[journal_pb2.Leak]:
        response = self._control.journal.ExpectNoLeaks(
            after=after,
            timeout=format_duration(self._settings.settle_seconds),
            ignore=[name for name in self._settings.ignore if name in LEAK_KINDS],
        )
        if not response.met and not response.leaks:
            raise ExploreError(f"the command must not reset the driver: {response.problem}")
        return response.leaks

    def _verify_rules(self) -> journal_pb2.VerifyRulesResponse:
        ignore = [name for name in self._settings.ignore if name not in LEAK_KINDS]
        return self._control.journal.VerifyRules(ignore=ignore, preset=self._settings.preset)

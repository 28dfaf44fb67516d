"""Runs the command once, with or without a fault, and collects what the driver observed."""

from __future__ import annotations

import os
import re
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from mockdriver.client import Call, ControlClient, ControlError
from mockdriver.client.timeline import Timeline, relevant_timelines
from mockdriver.control.v1 import journal_pb2
from mockdriver.durations import format_duration
from mockdriver.explore.command import Process
from mockdriver.explore.driver_requests import DriverRequests
from mockdriver.explore.execution import Execution
from mockdriver.explore.ignored_responses import DETECTORS
from mockdriver.explore.kinds import Injection, injected
from mockdriver.explore.leftovers import owned_directory
from mockdriver.explore.rpcs import EXPLORED_RPCS
from mockdriver.explore.run import LEAK_KINDS, ExploreError, Run, Settings, Timeout
from mockdriver.journal.violations import OptionalCheck
from mockdriver.mounts.private_directory import unmount_volumes
from mockdriver.runtime import Event, WallRuntime

MAX_SAVED_CALLS = 10_000

_SETTLE_STEP_SECONDS = 1.0
"""The longest single wait for cleanup, so that an interrupt takes effect promptly."""


class ExploredDriver(NamedTuple):
    control: ControlClient
    directory: Path | None = None
    """The temporary directory of a private driver."""


class Runner(ABC):
    """Runs the command, one run at a time. Setting `stop` ends a run with ExploreError."""

    _control: ControlClient
    """The driver of the latest run."""
    _rules_before: journal_pb2.VerifyRulesResponse
    """What that driver had reported before the latest run."""
    _driver_directory: Path | None = None
    """The directory of that driver, unless it is shared. Its leaked mounts end with each run."""
    failure_hint = ""
    """Possible reasons for a failure of the run without faults."""

    def __init__(self, settings: Settings, stop: Event) -> None:
        self._settings = settings
        self._stop = stop
        # A shared driver may still have faults from other explorations, so the name must be unique.
        self._fault_name = f"explore-{WallRuntime().id}" if settings.is_shared else "explore"

    def run(self, injection: Injection | None, timeout: Timeout) -> Run:
        """Run the command, remove the fault, wait for cleanup, and check the driver."""
        with owned_directory() as directory:
            try:
                run = self._run(injection, timeout, _run_variables(injection, str(directory)))
            finally:
                if self._driver_directory is not None:
                    unmount_volumes(self._driver_directory)
        if injection is not None and (detector := DETECTORS.get(injection.kind.name)):
            run.optional_warnings.update(detector.warnings(self.calls(run)))
        return run

    @abstractmethod
    def _run(self, injection: Injection | None, timeout: Timeout, variables: dict[str, str]) -> Run:
        """Get a driver, and call `_observe` inside `_prepared`."""

    @contextmanager
    def _prepared(
        self,
        injection: Injection | None,
        timeout: Timeout,
        variables: Mapping[str, str],
        requests: DriverRequests,
    ) -> Iterator[Execution]:
        """Install the fault. The command must not call the driver before this."""
        # On a shared driver, the faults must expire if this process is killed. A hold must outlast
        # its action. Other faults have no lifetime, because a test may advance the driver's clock.
        is_shared = self._settings.is_shared
        lifetime = format_duration(round(2 * timeout.seconds, 3)) if is_shared else ""
        self._rules_before = self._verify_rules()
        with Execution(
            self._control, self._fault_name, timeout, self._stop, variables, requests
        ) as execution:
            execution.inject(injection, lifetime)
            yield execution

    def _observe(self, execution: Execution, process: Process, injection: Injection | None) -> Run:
        """Wait for the command and its cleanup, stop its processes, and check the driver."""
        settings, check, before = self._settings, None, self._rules_before
        with execution:
            exit = execution.supervise(process, injection)
            leaks = self._leaks(execution)
            if settings.check and exit.code is not None:
                check = execution.run_check(settings.check, exit.code)
        rules = self._verify_rules()
        warnings = Counter(rules.reported_warnings) - Counter(before.reported_warnings)
        optional = [name.value for name in OptionalCheck if warnings.pop(name, 0)]
        return Run(
            injection=injection,
            exit=exit,
            after=execution.after,
            was_reached=injection is not None and self._was_reached(injection, execution),
            held=execution.held,
            check=check,
            leaks=leaks,
            violations=Counter(rules.reported_violations) - Counter(before.reported_violations),
            warnings=warnings,
            optional_warnings={name: _describe(name, rules, before) for name in optional},
            tests=sorted(execution.requests.tests),
        )

    def call_counts(self, run: Run) -> dict[str, int]:
        """Return how often the latest run called each RPC that can be explored."""
        return {rpc: self._count(run.after, rpc) for rpc in EXPLORED_RPCS}

    def was_called(self, run: Run) -> bool:
        """Return whether the driver got any CSI call in the latest run."""
        return self._count(run.after) > 0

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
        ) or [self._control.timeline(after=run.after)]
        return "\n\n".join(str(self._without_own_events(timeline)) for timeline in timelines)

    def scenario(self, injection: Injection | None) -> str | None:
        """Return scenario YAML with the driver's starting state and the injected faults.

        Returns None if a scenario cannot express the fault, or if the state is too large for one.
        Resets the driver unless it is shared.
        """
        if injection is not None and injection.kind.holds:
            return None
        if not self._settings.is_shared:
            self._control.state.Reset()
        lifetime = "1m" if self._settings.is_shared else ""
        try:
            with injected(self._control, injection, self._fault_name, lifetime):
                return self._control.state.ExportScenario().yaml
        except ControlError as error:
            if error.error != "StateNotSayable":
                raise
            return None

    def _count(self, after: int, rpc: str = "") -> int:
        selected = journal_pb2.CallFilter(after=after, rpc=rpc)
        response = self._control.journal.CountCalls(filter=selected)
        if response.incomplete:
            raise ExploreError(f"some calls of the run are unknown: {response.incomplete}")
        return response.count

    def _was_reached(self, injection: Injection, execution: Execution) -> bool:
        with_fault = journal_pb2.CallFilter(after=execution.after, fault=self._fault_name)
        response = self._control.journal.CountCalls(filter=with_fault)
        if response.cleared:
            raise ExploreError(f"some calls of the run are unknown: {response.incomplete}")
        if injection.kind.holds:
            return execution.held is not None
        # The run without faults fitted in the journal. If this one does not, the fault has made
        # the CO retry in a tight loop.
        return response.count > 0 or bool(response.incomplete)

    def _leaks(self, execution: Execution) -> Sequence[journal_pb2.Leak]:
        remaining = self._settings.settle_seconds
        while True:
            step = min(remaining, _SETTLE_STEP_SECONDS)
            response = self._control.journal.ExpectNoLeaks(
                after=execution.after,
                timeout=format_duration(step),
                ignore=[name for name in self._settings.ignore if name in LEAK_KINDS],
            )
            if not response.met and not response.leaks:
                raise ExploreError(f"the command must not reset the driver: {response.problem}")
            remaining = round(remaining - step, 6)
            is_busy = any("in flight" in warning for warning in response.warnings)
            if remaining <= 0 or (response.met and not is_busy):
                return response.leaks
            execution.raise_if_stopped()

    def _verify_rules(self) -> journal_pb2.VerifyRulesResponse:
        settings = self._settings
        ignore = [name for name in settings.ignore if name not in LEAK_KINDS]
        return self._control.journal.VerifyRules(
            ignore=ignore, preset=settings.preset, enable=settings.enable
        )

    def _without_own_events(self, timeline: Timeline) -> Timeline:
        """Drop the control calls that set up and ended the run. A call still shows its fault."""
        own_name = re.compile(rf"(?<![\w/.-]){self._fault_name}(-later|-\d+)?(?![\w/.-])")
        message = timeline.original
        kept = [
            event
            for event in timeline.events
            if event.kind == "call" or not (event.rpc == "Reset" or own_name.search(event.summary))
        ]
        message.total -= len(timeline.events) - len(kept)
        timeline.events = kept
        return timeline


class CommandRunner(Runner):
    """Runs a command that finds the driver in CSI_ENDPOINT. All runs use the same driver."""

    def __init__(self, driver: ExploredDriver, settings: Settings, stop: Event) -> None:
        super().__init__(settings, stop)
        self._control, self._driver_directory = driver

    def _run(self, injection: Injection | None, timeout: Timeout, variables: dict[str, str]) -> Run:
        if not self._settings.is_shared:
            self._control.state.Reset()
        with (
            DriverRequests() as requests,
            self._prepared(injection, timeout, variables, requests) as execution,
        ):
            return self._observe(execution, execution.start(self._settings.command), injection)


def _run_variables(injection: Injection | None, directory: str) -> dict[str, str]:
    # `go test` prints a cached result instead of running the test, unless one of its inputs has
    # changed. GODEBUG is always an input, and Go ignores the settings that it does not know.
    go_settings = [os.environ.get("GODEBUG"), f"mockdriverrun={WallRuntime().id}"]
    return {
        "MOCKDRIVER_RUN_DIRECTORY": directory,
        "MOCKDRIVER_RUN_FAULT": str(injection or ""),
        "GODEBUG": ",".join(filter(None, go_settings)),
    }


def _describe(
    warning: str, rules: journal_pb2.VerifyRulesResponse, before: journal_pb2.VerifyRulesResponse
) -> str:
    """Describe the warning of an optional check. The driver remembers only its first occurrence."""
    text = next((line for line in rules.warnings if line.startswith(f"{warning}:")), warning)
    return f"{text}; that call preceded this run" if warning in before.reported_warnings else text

"""Runs the command once, with or without a fault, and collects what happened."""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from mockdriver.client import ControlClient, ControlError
from mockdriver.deprecated import forward_names
from mockdriver.durations import format_duration
from mockdriver.explore.command import Exit, Process
from mockdriver.explore.driver_requests import DriverRequests
from mockdriver.explore.execution import Execution
from mockdriver.explore.ignored_responses import DETECTORS
from mockdriver.explore.kinds import Injection, injected
from mockdriver.explore.late_calls import RunHistory
from mockdriver.explore.leftovers import owned_directory
from mockdriver.explore.observer import Observer
from mockdriver.explore.report_directory import ReportDirectory
from mockdriver.explore.rpcs import EXPLORED_RPCS
from mockdriver.explore.run import ExploreError, Run, Settings, Timeout
from mockdriver.explore.saved_runs import RunFiles
from mockdriver.message_text import printable
from mockdriver.mounts.private_directory import remove_private_directory, unmount_volumes
from mockdriver.runtime import Event, WallRuntime

forward_names(globals())

QUIET_SECONDS = 1.0
"""With --settle, a run ends when the CO has made no call for this long."""

LAST_QUIET_SECONDS = 5.0
"""The same for the last run on a shared driver, whose late calls no other run would notice."""


class ExploredDriver(NamedTuple):
    control: ControlClient
    directory: Path | None = None
    """The temporary directory of a private driver."""


class Runner(ABC):
    """Runs the command, one run at a time. Setting `stop` ends a run with ExploreError.

    A run's driver and report directory remain until the next run, or `close`.
    """

    _driver: ExploredDriver | None = None
    _observer: Observer
    _requests: DriverRequests
    _report: ReportDirectory
    failure_hint = ""
    """Possible reasons for a failure of the run without faults."""

    def __init__(self, settings: Settings, stop: Event, test: str | None = None) -> None:
        self._settings = settings
        self._stop = stop
        self._test = test
        # A shared driver may still have faults from other explorations, so the name must be unique.
        self._fault_name = f"explore-{WallRuntime().id}" if settings.is_shared else "explore"
        self._latest_run = ExitStack()

    def close(self) -> None:
        self._latest_run.close()

    def run(self, number: int, injection: Injection | None, timeout: Timeout) -> dict[int, Run]:
        """Run the command, remove the fault, wait for cleanup, and check the driver.

        Returns the run under its number, after any earlier runs that received late calls.
        """
        self._latest_run.close()
        self._requests = self._latest_run.enter_context(DriverRequests(self._test))
        self._report = ReportDirectory(self._report_path(number))
        with owned_directory() as directory:
            variables = _run_variables(injection, directory) | self._report.variables
            try:
                run = self._run(injection, timeout, variables)
            finally:
                if self._driver is not None and self._driver.directory is not None:
                    unmount_volumes(self._driver.directory)
        if injection is not None and (detector := DETECTORS.get(injection.kind.name)):
            run.optional_warnings.update(detector.warnings(run.calls))
        return {number: run}

    def wait_for_late_calls(self) -> dict[int, Run]:
        """Return the earlier runs that receive late calls while no command runs."""
        return {}

    def call_counts(self, run: Run) -> dict[str, int]:
        """Return how often the latest run called each RPC that can be explored."""
        return {rpc: self._observer.count(run.after, rpc) for rpc in EXPLORED_RPCS}

    def has_evidence_files(self) -> bool:
        return bool(self._report.evidence())

    def evidence(self, run: Run, details: Sequence[str]) -> RunFiles:
        """Return the files to save for a run, whose problems `details` describes."""
        texts = {
            "calls.txt": "".join(f"{printable(str(call))}\n" for call in run.calls),
            "timeline.txt": f"{self._observer.timelines(run, details)}\n",
            "output.txt": run.exit.output,
            "action.txt": run.held.action.output if run.held and run.held.action else None,
            "check.txt": run.check.output if run.check else None,
            # This resets a private driver, so it must come after the timelines.
            "scenario.yaml": self._starting_state(run),
        }
        files = {name: text.encode() for name, text in texts.items() if text is not None}
        saved = run.report.evidence() if run.report else {}
        return files | {f"evidence/{name}": data for name, data in saved.items()}

    @property
    def _control(self) -> ControlClient:
        assert self._driver is not None
        return self._driver.control

    @abstractmethod
    def _run(self, injection: Injection | None, timeout: Timeout, variables: dict[str, str]) -> Run:
        """Get a driver, call `_watch_driver`, and call `_observe` inside `_prepared`."""

    def _report_path(self, number: int) -> Path:
        return self._requests.directory / "report"

    def _watch_driver(self) -> None:
        self._observer = Observer(self._control, self._settings, self._fault_name, self._stop)

    @contextmanager
    def _prepared(
        self, injection: Injection | None, timeout: Timeout, variables: Mapping[str, str]
    ) -> Iterator[Execution]:
        """Install the fault. The command must not call the driver before this."""
        # On a shared driver, the faults must expire if this process is killed. A hold must outlast
        # its action. Other faults have no lifetime, because a test may advance the driver's clock.
        is_shared = self._settings.is_shared
        lifetime = format_duration(round(2 * timeout.seconds, 3)) if is_shared else ""
        with Execution(
            self._control,
            self._fault_name,
            timeout,
            self._stop,
            variables,
            self._requests,
            self._observer.after,
        ) as execution:
            execution.inject(injection, lifetime)
            yield execution

    def _observe(self, execution: Execution, process: Process, injection: Injection | None) -> Run:
        """Wait for the command and its cleanup, stop its processes, and check the driver."""
        settings, check = self._settings, None
        with execution:
            exit = execution.supervise(process, injection)
            if settings.settle_command:
                execution.run_settle_command(settings.settle_command)
            leaks = self._observer.settle(QUIET_SECONDS)
            seen = self._observer.last_sequence()
            if settings.check and exit.code is not None:
                check = execution.run_check(settings.check, exit.code)
        run = self._observer.finish(injection, exit, leaks, seen)
        was_reached = run.was_reached
        if injection is not None and injection.kind.holds:
            was_reached = execution.held is not None
        elif injection is not None and injection.kind.is_custom:
            was_reached = self._report.was_reached()
        try:
            return run._replace(
                was_reached=was_reached,
                held=execution.held,
                check=check,
                tests=self._requests.tests,
                reported=self._report.problems(),
                custom_faults=self._report.faults() if injection is None else [],
                report=self._report,
            )
        except ValueError as error:
            raise ExploreError(str(error)) from None

    def _starting_state(self, run: Run) -> str | None:
        """Return scenario YAML with the state before a run, and with its fault."""
        if self._settings.is_shared:
            return run.scenario
        self._control.state.Reset()
        with injected(self._control, run.injection, self._fault_name, lifetime=""):
            return self._export(run.injection)

    def _export(self, injection: Injection | None) -> str | None:
        """Return the driver's state as a scenario, or None if that cannot express it."""
        if injection is not None and (injection.kind.holds or injection.kind.is_custom):
            return None
        try:
            return self._control.state.ExportScenario().yaml
        except ControlError as error:
            if error.error != "StateNotSayable":
                raise
            return None


class CommandRunner(Runner):
    """Runs a command that finds the driver in CSI_ENDPOINT. All runs use the same driver."""

    def __init__(self, driver: ExploredDriver, settings: Settings, stop: Event) -> None:
        super().__init__(settings, stop)
        self._driver = driver
        if settings.is_shared:  # Each run begins where the last ended, so that no call is missed.
            self._watch_driver()

    def _run(self, injection: Injection | None, timeout: Timeout, variables: dict[str, str]) -> Run:
        is_shared = self._settings.is_shared
        if not is_shared:
            self._control.state.Reset()
            self._watch_driver()
        with self._prepared(injection, timeout, variables) as execution:
            # A shared driver cannot return to this state once the run turns out to have problems.
            scenario = self._export(injection) if is_shared else None
            process = execution.start(self._settings.command)
            return self._observe(execution, process, injection)._replace(scenario=scenario)


class SharedRunner(CommandRunner):
    """Uses a running driver, on which a late call can add a problem to an earlier run.

    The report directory of a run remains for as long as that can happen.
    """

    def __init__(self, driver: ExploredDriver, settings: Settings, stop: Event) -> None:
        super().__init__(driver, settings, stop)
        self._history = RunHistory()
        self._all_runs = ExitStack()
        self._reports = self._all_runs.enter_context(owned_directory())

    def close(self) -> None:
        with self._all_runs:
            super().close()

    def run(self, number: int, injection: Injection | None, timeout: Timeout) -> dict[int, Run]:
        for path in self._reports.glob("*/report"):
            if int(path.parent.name) not in self._history:
                remove_private_directory(path.parent)
        return self._history.add(number, super().run(number, injection, timeout)[number])

    def wait_for_late_calls(self) -> dict[int, Run]:
        if not self._settings.settle_seconds:
            return {}
        leaks = self._observer.settle(LAST_QUIET_SECONDS)
        idle = self._observer.finish(None, Exit(0, "", 0), leaks, self._observer.last_sequence())
        return self._history.add_late_calls(idle)

    def _report_path(self, number: int) -> Path:
        return self._reports / str(number) / "report"


def _run_variables(injection: Injection | None, directory: Path) -> dict[str, str]:
    # `go test` prints a cached result instead of running the test, unless one of its inputs has
    # changed. GODEBUG is always an input, and Go ignores the settings that it does not know.
    go_settings = [os.environ.get("GODEBUG"), f"mockdriverrun={WallRuntime().id}"]
    return {
        "MOCKDRIVER_RUN_DIRECTORY": str(directory),
        "MOCKDRIVER_RUN_FAULT": str(injection or ""),
        "GODEBUG": ",".join(filter(None, go_settings)),
    }

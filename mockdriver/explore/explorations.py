"""Explores a command, or each of its tests in turn if they start their own drivers."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from mockdriver.client import ControlError
from mockdriver.explore.command import Command
from mockdriver.explore.explorer import Explorer
from mockdriver.explore.fixture_runner import FixtureRunner
from mockdriver.explore.go_test import GoBinaries, NotReplaceable
from mockdriver.explore.plan import Plan, require_calls
from mockdriver.explore.pool import Pool
from mockdriver.explore.report import Report
from mockdriver.explore.run import ExploreError, NothingToInject, Settings
from mockdriver.explore.runner import CommandRunner, ExploredDriver, Runner, SharedRunner
from mockdriver.message_text import printable
from mockdriver.runtime import Event
from mockdriver.testing import StartFailed
from mockdriver.validation.errors import unknown_name

Connect = Callable[[], AbstractContextManager[ExploredDriver]]
"""Starts a private driver or connects to a shared one."""

_MAX_NAME_CHARACTERS = 60


class Explorations:
    def __init__(
        self, plan: Plan, settings: Settings, jobs: int, show_progress: Callable[[str], None]
    ) -> None:
        self._plan = plan
        self._settings = settings
        self._jobs = jobs
        self._show_progress = show_progress
        self._go_binaries = GoBinaries(settings.command)
        self._runs_unchanged = settings.command[0].endswith(".test")
        """Whether a Go test's command is not replaced. It may already be a test binary."""
        self.reports: list[Report] = []
        """The results so far, which remain available if an exploration is interrupted."""
        self.tests = [""]
        """The names of the command's tests, or only "" if it uses no fixture."""

    def explore(self, connect: Connect, driver_flags: Sequence[str]) -> None:
        """Explore the command with the driver that `connect` provides, or else its tests.

        `driver_flags` names the options that the user set for that driver. They are an error if
        the tests start their own drivers.
        """

        @contextmanager
        def open_runner(stop: Event) -> Iterator[Runner]:
            create = SharedRunner if self._settings.is_shared else CommandRunner
            with connect() as driver, closing(create(driver, self._settings, stop)) as runner:
                yield runner

        explorer = Explorer(self._plan, self._show_progress)
        self.reports = [explorer.report]
        with Pool(open_runner, self._jobs) as pool:
            discovery = explorer.discover(pool)
            if discovery.was_called and not self._settings.tests:
                explorer.explore(pool, discovery)
                return
        if not discovery.tests and not self._settings.tests:
            raise ExploreError(
                "the command made no CSI call; it must connect to $CSI_ENDPOINT, or get a driver "
                "from the pytest fixtures or the Go helpers"
            )
        if driver_flags:
            raise ExploreError(
                f"{driver_flags[0]} does not apply, because the command starts its own drivers"
            )
        self.tests = list(discovery.tests)
        with self._go_binaries:
            self._explore_tests(dict(sorted(discovery.tests.items())))

    def _explore_tests(self, tests: Mapping[str, Path | None]) -> None:
        """Explore the selected tests, or all. Raises ExploreError at the end if one had an error.

        A test that makes no call to inject a fault into, such as one that only calls Probe, is
        skipped. It is an error if every test is skipped.
        """
        if self._settings.tests and not tests:
            raise ExploreError("--test does not apply, because no test used a fixture")
        for name in self._settings.tests:
            if name not in tests:
                raise ExploreError(f"--test: {unknown_name('test', name, tests)}")
        self.reports, errors = [], []
        for test in dict.fromkeys(self._settings.tests or tests):
            try:
                self._explore_test(test, tests)
            except NothingToInject as error:
                self.reports[-1].skip_reason = str(error)
            except (ExploreError, ControlError, StartFailed) as error:
                errors.append(f"cannot explore {printable(test or 'the command')}: {error}")
        if errors:
            raise ExploreError("\n".join(errors))
        if all(report.skip_reason for report in self.reports):
            raise ExploreError(self.reports[0].skip_reason)
        if not self._plan.only:
            called = [rpc for report in self.reports for rpc in report.called_rpcs]
            require_calls(self._plan.rpcs, called)

    def _explore_test(self, test: str, tests: Mapping[str, Path | None]) -> None:
        plan = self._plan
        if len(tests) > 1:
            plan = replace(plan, directory=plan.directory / _directory_name(test))
            self._show_progress(f"Exploring {printable(test)}")
        explorer = Explorer(plan, self._show_progress, test)
        explorer.report.test = test if len(tests) > 1 else None
        self.reports.append(explorer.report)
        open_runner = partial(self._open_runner, test, self._command(tests[test]))
        with Pool(open_runner, self._jobs) as pool:
            explorer.explore(pool, explorer.discover(pool))

    def _command(self, go_package: Path | None) -> Command:
        """Return the command that runs a test, and as little else as possible."""
        if go_package is not None and not self._runs_unchanged:
            try:
                return self._go_binaries.command(go_package)
            except NotReplaceable as reason:
                self._runs_unchanged = True
                self._show_progress(
                    f"Hint: each run repeats the whole command, because {reason}. "
                    "A plain `go test`, or a binary from `go test -c`, is faster."
                )
        return Command(self._settings.command, None, {})

    def _open_runner(
        self, test: str, command: Command, stop: Event
    ) -> AbstractContextManager[Runner]:
        return closing(FixtureRunner(test, command, self._settings, stop))


def _directory_name(test: str) -> str:
    """Return a name that is safe in a path, and differs for each test."""
    digest = hashlib.sha256(test.encode()).hexdigest()[:6]
    words = re.findall(r"[A-Za-z0-9]+", test.rpartition("::")[2])
    return "_".join([*words, digest])[-_MAX_NAME_CHARACTERS:]

"""pytest fixtures that give each test a mock CSI driver in its initial state.

* `mockdriver`: one driver, configured with `@pytest.mark.mockdriver(...)`.
* `mockdriver_factory`: any number of drivers.

Every pytest session loads this plugin, so it defers its imports until a fixture is used.
PYTEST_DONT_REWRITE: this module has no assertions for pytest to rewrite.
"""

# ruff: noqa: PLC0415

from __future__ import annotations

import inspect
import logging
import sys
from collections.abc import Generator, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from traceback import walk_stack
from types import TracebackType
from typing import TYPE_CHECKING, Any, Unpack

import pytest

if TYPE_CHECKING:
    from mockdriver.testing.driver import Driver
    from mockdriver.testing.options import Scenario, ServeOptions
    from mockdriver.testing.pool import Pool

MARKER = "mockdriver"
_MARKER_HELP = (
    "mockdriver(scenario, capabilities=..., driver_name=..., nodes=..., ...): configure the "
    "`mockdriver` fixture. The scenario is a built-in name, a path relative to the test, a YAML "
    "string or a dict. See mockdriver.testing.start for the options."
)


_STRICT = "mockdriver_strict"
_STRICT_HELP = "Fail a test that causes a mockdriver warning, such as a fault that never fired."


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("mockdriver").addoption(
        "--mockdriver-strict", action="store_true", help=_STRICT_HELP
    )
    parser.addini(_STRICT, _STRICT_HELP, type="bool", default=False)


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker, and collect the warnings of every client in this process."""
    config.addinivalue_line("markers", _MARKER_HELP)
    logger = logging.getLogger("mockdriver.client.warnings")
    outer_handlers = logger.handlers
    logger.handlers = [config.stash.setdefault(_COLLECTOR, _WarningCollector())]
    config.add_cleanup(lambda: setattr(logger, "handlers", outer_handlers))


# ---------------------------------------------------------------------------------------- fixtures


class MockdriverFactory:
    """Provides drivers for one test. See the `mockdriver_factory` fixture."""

    def __init__(self, pool: Pool, directory: Path) -> None:
        self._pool = pool
        self._directory = directory
        self.used: list[Driver] = []
        """All drivers that the test has used."""
        self._given: set[str] = set()
        """The names of the options that the test has passed."""

    def __call__(self, scenario: Scenario | None = None, **options: Unpack[ServeOptions]) -> Driver:
        """Return a ready driver that runs in a separate process.

        Takes the arguments of `mockdriver.testing.start`. Scenario paths are relative to the
        test's directory.
        """
        from mockdriver.testing.options import chosen_scenario, known_options, scenario_source

        self._given.update(options, () if scenario is None else ["scenario"])
        options = known_options(options)
        source = scenario_source(chosen_scenario(scenario, options), self._directory)
        driver = self._pool.lend(source, options)
        self.used.append(driver)
        driver._check_scenario()
        return driver

    def connect(
        self, endpoint: str | Path, *, strict: bool | None = None, reconnect_seconds: float = 60
    ) -> Driver:
        """Use a running server until the test ends. See `mockdriver.testing.connect`."""
        from mockdriver.testing.connected import connect

        self.used.append(connect(endpoint, strict=strict, reconnect_seconds=reconnect_seconds))
        return self.used[-1]


_FACTORIES = pytest.StashKey[list[MockdriverFactory]]()


@pytest.fixture(scope="session")
def _mockdriver_pool(pytestconfig: pytest.Config) -> Pool:
    from mockdriver.testing.pool import Pool

    pool = Pool()
    # Fixture teardown would stop the drivers before the last test's report is built.
    pytestconfig.add_cleanup(pool.close)
    return pool


@contextmanager
def _factory_for_test(request: pytest.FixtureRequest, pool: Pool) -> Iterator[MockdriverFactory]:
    factory = MockdriverFactory(pool, request.path.parent)
    request.node.stash.setdefault(_FACTORIES, []).append(factory)
    try:
        yield factory
    finally:
        with ExitStack() as stack:
            for driver in factory.used:
                stack.callback(pool.give_back, driver)
                # A test that failed or was skipped may have ended before its faults could fire.
                if not request.node.stash.get(_ENDED_EARLY, False):
                    stack.callback(driver.check_faults)


@pytest.fixture
def mockdriver_factory(
    request: pytest.FixtureRequest, _mockdriver_pool: Pool
) -> Iterator[MockdriverFactory]:
    """Start any number of mock drivers, as in `mockdriver_factory(driver_name="a.example")`.

    Takes the arguments of `mockdriver.testing.start`. Later tests with the same options reuse the
    processes. `mockdriver_factory.connect(endpoint)` uses a driver that is already running.
    """
    with _factory_for_test(request, _mockdriver_pool) as factory:
        yield factory


@pytest.fixture
def mockdriver(request: pytest.FixtureRequest, _mockdriver_pool: Pool) -> Iterator[Driver]:
    """Return a mock CSI driver in the initial state of its scenario.

    Tests reuse the process, and its state is reset between them. Configure it with
    `@pytest.mark.mockdriver(scenario="three-zones", nodes="*")` on the test, class or module. The
    closest marker takes precedence. To run a test with several scenarios, use
    `@pytest.mark.parametrize("mockdriver", [...], indirect=True)`.
    """
    options = _marker_options(request.node)
    if _has_scenario_parameter(request):
        options["scenario"] = request.param
    _report_discarded_capabilities(request.node)
    with _factory_for_test(request, _mockdriver_pool) as factory:
        yield factory(**options)


# ----------------------------------------------------------------------------------------- markers


def _has_scenario_parameter(request: pytest.FixtureRequest) -> bool:
    if not hasattr(request, "param"):
        return False
    # A user's fixture that overrides `mockdriver` gets the same parameter, and may read it.
    _, *overrides = request.node._fixtureinfo.name2fixturedefs[MARKER]
    readers = [fixture.func for fixture in overrides if "request" in fixture.argnames]
    if readers and not any(_mentions(reader, "param") for reader in readers):
        _notify(
            f"the parameter {request.param!r} does not select the scenario, because your "
            f"`{MARKER}` fixture takes `request`; call `{MARKER}.load(request.param)` there"
        )
    return not readers


def _mentions(function: Any, name: str) -> bool:
    code = getattr(inspect.unwrap(function), "__code__", None)
    return code is not None and name in (*code.co_names, *code.co_consts)


def _notify(notice: str) -> None:
    from mockdriver.client.warning_reporter import WarningReporter

    WarningReporter().notify([notice])


def _marker_options(item: pytest.Item) -> dict[str, Any]:
    """Merge the arguments of a test's markers. The closest marker takes precedence."""
    options: dict[str, Any] = {}
    for marker in item.iter_markers(MARKER):
        if len(marker.args) > 1:
            raise TypeError(f"the marker {MARKER} takes one scenario, not {len(marker.args)}")
        options = {
            **({"scenario": marker.args[0]} if marker.args else {}),
            **marker.kwargs,
            **options,
        }
    return options


def _report_discarded_capabilities(item: pytest.Item) -> None:
    settings = [marker.kwargs.get("capabilities") for marker in item.iter_markers(MARKER)]
    names = [set(setting) for setting in settings if isinstance(setting, Mapping)]
    if names and (discarded := set.union(*names) - names[0]):
        notice = "capabilities: the closest marker replaces the outer marker's, and omits"
        _notify(f"{notice} {', '.join(sorted(discarded))}")


def _report_unread_markers(item: pytest.Function) -> None:
    """Warn about the options in a test's markers that none of its drivers has received."""
    factories = [factory for factory in item.stash.get(_FACTORIES, []) if factory.used]
    given = {name for factory in factories for name in factory._given}
    unread = set()
    for node, marker in item.iter_markers_with_node(MARKER):
        # A marked module or class may also have tests that need no driver, or another scenario.
        if node is item or (factories and "scenario" not in given):
            options = dict(zip(["scenario"], marker.args, strict=False)) | dict(marker.kwargs)
            unread |= {name for name, value in options.items() if value is not None}
    if unread := unread.difference(["strict"], given):
        from mockdriver.client.warning_reporter import WarningReporter

        text = (
            f"@pytest.mark.{MARKER} sets {', '.join(sorted(unread))}, but only the `mockdriver` "
            "fixture reads the marker, and this test does not use it"
        )
        if not _may_read_marker(item):
            WarningReporter(_marker_options(item).get("strict")).report([text])
        elif factories or not _used_drivers(item):
            _notify(text)


def _may_read_marker(item: pytest.Function) -> bool:
    """Return whether the test, or a fixture that deals with mockdriver, takes `request`."""
    return "request" in item._fixtureinfo.argnames or any(
        _mentions(fixture.func, MARKER)
        or "mockdriver_factory" in fixture.argnames
        or any(item.funcargs.get(name) is driver for driver in _used_drivers(item))
        for name, fixtures in item._fixtureinfo.name2fixturedefs.items()
        for fixture in fixtures
        if "request" in fixture.argnames
    )


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    collector = item.config.stash[_COLLECTOR]
    collector.is_in_test = True
    try:
        yield
    finally:
        collector.is_in_test = False
    item.stash[_ENDED_EARLY] = False  # A subtest or an earlier attempt may have set it.
    if isinstance(item, pytest.Function) and MARKER not in item.fixturenames:
        _report_unread_markers(item)


# ---------------------------------------------------------------------------------------- warnings


class _WarningCollector(logging.Handler):
    def __init__(self) -> None:
        super().__init__()
        self.pending: dict[str, bool] = {}
        """The warnings since the last test report. The value says whether strict mode fails the
        test for the warning. It is False for a notice, and for a client with `strict=False`."""
        self.lines: dict[Path, int] = {}
        """The line of each file that was running at the first warning that can fail the test."""
        self.is_in_test = False
        """Whether a test function is running, so that a report is about one of its subtests."""

    def emit(self, record: logging.LogRecord) -> None:
        text, can_fail = record.getMessage(), not getattr(record, "opted_out", False)
        self.pending[text] = can_fail or self.pending.get(text, False)
        if can_fail and not self.lines:
            self.lines = {Path(frame.f_code.co_filename): line for frame, line in walk_stack(None)}


_COLLECTOR = pytest.StashKey[_WarningCollector]()
_ENDED_EARLY = pytest.StashKey[bool]()
_REPORT_ATTRIBUTE = "mockdriver_warnings"
_MAX_WARNINGS_PER_REPORT = 20


def _add_warnings(
    item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport
) -> None:
    """Move the pending warnings to a report, and fail it in strict mode."""
    collector = item.config.stash[_COLLECTOR]
    if report.skipped and collector.is_in_test:  # The enclosing test can still fail.
        return
    warnings, collector.pending = collector.pending, {}
    line, collector.lines = collector.lines.get(item.path), {}
    if not warnings:
        return
    lines = list(warnings)[:_MAX_WARNINGS_PER_REPORT]
    if len(warnings) > len(lines):
        lines.append(f"and {len(warnings) - len(lines)} more")
    # pytest-xdist sends a report's attributes to the main process.
    setattr(report, _REPORT_ATTRIBUTE, lines)
    if report.passed and any(warnings.values()) and _is_strict(item):
        report.outcome = "failed"
        heading = f"{_location(item, line)}: mockdriver warnings are errors in strict mode:"
        report.longrepr = text = "\n  ".join([heading, *lines])
        # The flaky plugin discards a failed report that has no exception.
        call.excinfo = pytest.CallInfo.from_call(lambda: pytest.fail(text), call.when).excinfo


def _is_strict(item: pytest.Item) -> bool:
    default = item.config.getoption(_STRICT) or item.config.getini(_STRICT)
    settings = (marker.kwargs.get("strict") for marker in item.iter_markers(MARKER))
    return bool(next((strict for strict in settings if strict is not None), default))


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    lines = [
        f"{report.nodeid}: {warning}"
        for reports in terminalreporter.stats.values()
        for report in reports
        for warning in getattr(report, _REPORT_ATTRIBUTE, ())
    ]
    if lines := [*sorted(set(lines)), *config.stash[_COLLECTOR].pending]:
        terminalreporter.section("mockdriver warnings", yellow=True)
        for line in lines:
            terminalreporter.line(line)


# ----------------------------------------------------------------------------------------- reports

_CLIENT_MODULES = ("mockdriver.client.", "mockdriver.testing.")
_RUNNER_MODULES = ("_pytest.", "pluggy.", "contextlib", "mockdriver.")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add pending warnings to a test report. A failed test also gets each driver's diagnostics."""
    is_from_fixture = False
    if call.excinfo and not item.config.getoption("fulltrace", False):
        is_from_fixture = _hide_own_frames(call.excinfo.value)
    report = yield
    if call.excinfo and is_from_fixture and report.failed:
        lines = [f"E   {line}" for line in call.excinfo.exconly().splitlines()]
        report.longrepr = "\n".join([f"{_location(item)}: in {item.name}", *lines])
    _add_warnings(item, call, report)
    if not report.passed:
        item.stash[_ENDED_EARLY] = True
    if report.failed and (drivers := _used_drivers(item)):
        from mockdriver.testing.report import sections

        failure = call.excinfo.exconly() if call.excinfo else str(report.longrepr)
        fixtures = ""
        with suppress(Exception):  # A fixture's value often holds the ID of the test's volume.
            fixtures = repr(list(getattr(item, "funcargs", {}).values()))
        report.sections[:0] = [
            section for driver in drivers for section in sections(driver, failure, fixtures)
        ]
    if report.when == "teardown" and _FACTORIES in item.stash:
        # Items live until the session ends, so drop their references to the drivers.
        del item.stash[_FACTORIES]
    return report


def _location(item: pytest.Item, line: int | None = None) -> str:
    path, first_line, _ = item.location
    return f"{path}:{line or (first_line or 0) + 1}"


def _hide_own_frames(error: BaseException) -> bool:
    """End the traceback of a client's error, and those of its causes, at the user's line.

    Returns True if there is no such line, because one of this plugin's fixtures raised the error.
    """
    chain = [error]
    while (cause := chain[-1].__cause__ or chain[-1].__context__) and cause not in chain:
        chain.append(cause)
    is_from_fixture = False
    for item in filter(_is_deliberate, chain):
        entry, last_of_user = item.__traceback__, None
        while entry and not _module(entry).startswith(_CLIENT_MODULES):
            if _module(entry) == "_pytest.fixtures":  # Outer frames belong to other plugins.
                last_of_user = None
            elif not _module(entry).startswith(_RUNNER_MODULES):
                last_of_user = entry
            entry = entry.tb_next
        if entry and last_of_user:
            last_of_user.tb_next = None
        elif entry and item is error:
            is_from_fixture = True
    return is_from_fixture


def _is_deliberate(error: BaseException) -> bool:
    """Return whether the client raises errors of this type. Others would be its own bugs."""
    built_in = (TypeError, ValueError, LookupError, FileNotFoundError)
    return type(error) in built_in or type(error).__module__.startswith("mockdriver.")


def _module(entry: TracebackType) -> str:
    return str(entry.tb_frame.f_globals.get("__name__"))


def _used_drivers(item: pytest.Item) -> list[Driver]:
    """Return the drivers that a test got from any fixture, including user-defined fixtures."""
    if "mockdriver.testing.driver" not in sys.modules:
        return []
    from mockdriver.testing.driver import Driver

    arguments: Mapping[str, object] = getattr(item, "funcargs", {})
    used = [value for value in arguments.values() if isinstance(value, Driver)]
    for factory in item.stash.get(_FACTORIES, []):
        used += factory.used
    return list(dict.fromkeys(used))

"""pytest fixtures that give each test a mock CSI driver in its initial state.

* `mockdriver`: one driver, configured with `@pytest.mark.mockdriver(...)`.
* `mockdriver_factory`: any number of drivers.

Every pytest session loads this plugin, so it defers its imports until a fixture is used.
PYTEST_DONT_REWRITE: it has no assertions.
"""

# ruff: noqa: PLC0415

from __future__ import annotations

import sys
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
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


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker for `--strict-markers` and `--markers`."""
    config.addinivalue_line("markers", _MARKER_HELP)


# ---------------------------------------------------------------------------------------- fixtures


class MockdriverFactory:
    """Provides drivers for one test. See the `mockdriver_factory` fixture."""

    def __init__(self, pool: Pool, directory: Path) -> None:
        self._pool = pool
        self._directory = directory
        self.used: list[Driver] = []
        """All drivers that the test has used."""

    def __call__(self, scenario: Scenario | None = None, **options: Unpack[ServeOptions]) -> Driver:
        """Return a ready driver that runs in a separate process.

        Takes the arguments of `mockdriver.testing.start`. Scenario paths are relative to the
        test's directory.
        """
        from mockdriver.testing.options import DEFAULT_SCENARIO, known_options, scenario_source

        chosen = DEFAULT_SCENARIO if scenario is None else scenario
        source = scenario_source(chosen, self._directory)
        self.used.append(self._pool.lend(source, known_options(options)))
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
        for driver in reversed(factory.used):
            pool.give_back(driver)


@pytest.fixture
def mockdriver_factory(
    request: pytest.FixtureRequest, _mockdriver_pool: Pool
) -> Iterator[MockdriverFactory]:
    """Start any number of mock drivers, as in `mockdriver_factory(driver_name="a.example")`.

    Takes the arguments of `mockdriver.testing.start`. Later tests with the same options reuse the
    processes.
    """
    with _factory_for_test(request, _mockdriver_pool) as factory:
        yield factory


@pytest.fixture
def mockdriver(request: pytest.FixtureRequest, _mockdriver_pool: Pool) -> Iterator[Driver]:
    """Return a mock CSI driver in the initial state of its scenario.

    Tests reuse the process, and its state is reset between them. Configure it with
    `@pytest.mark.mockdriver(scenario="three-zones", nodes="*")` on the test, class or module. The
    closest marker takes precedence.
    """
    with _factory_for_test(request, _mockdriver_pool) as factory:
        yield factory(**_marker_options(request.node))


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


# ----------------------------------------------------------------------------------------- reports


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the calls and log of each driver that a failed test used to its report."""
    report = yield
    # If this module was never imported, the test cannot have used a driver.
    if report.failed and "mockdriver.testing.driver" in sys.modules:
        from mockdriver.testing.report import sections

        for driver in _used_drivers(item):
            report.sections += sections(driver)
    if report.when == "teardown" and _FACTORIES in item.stash:
        # Items live until the session ends, so drop their references to the drivers.
        del item.stash[_FACTORIES]
    return report


def _used_drivers(item: pytest.Item) -> Iterable[Driver]:
    """Return the drivers that a test got from this plugin's fixtures or from its own."""
    from mockdriver.testing.driver import Driver

    arguments: Mapping[str, object] = getattr(item, "funcargs", {})
    used = [value for value in arguments.values() if isinstance(value, Driver)]
    for factory in item.stash.get(_FACTORIES, []):
        used += factory.used
    return dict.fromkeys(used)

"""A pool of driver processes that tests reuse. Each driver is reset between tests."""

from __future__ import annotations

from mockdriver.client import ControlError
from mockdriver.testing.driver import Driver, ExploredDriver, explored_driver
from mockdriver.testing.options import ScenarioSource, ServeOptions

MAX_IDLE = 8
"""The maximum number of idle drivers that are kept for reuse."""

_MARKER_SNAPSHOT = "as lent to a test"
"""The name of a state snapshot that the pool saves to detect a change of scenario.

Loading a scenario deletes all snapshots, so if this one is missing, a test has loaded a scenario.
"""


class Pool:
    """Lends drivers to tests. `close` stops the idle ones."""

    def __init__(self) -> None:
        self._idle: list[Driver] = []

    def lend(self, source: ScenarioSource, options: ServeOptions) -> Driver:
        """Return a driver with these options, in the initial state of the scenario.

        An idle driver with the same options is reused, and loads the scenario without a restart.
        Raises StartFailed, or ControlError if a reused driver rejects the scenario.
        """
        options = options.copy()
        strict = options.pop("strict", None)
        driver = explored_driver(source, options) or self._reuse_or_start(source, options)
        driver._begin_test(strict)
        return driver

    def _reuse_or_start(self, source: ScenarioSource, options: ServeOptions) -> Driver:
        # These options can select nodes from the scenario, which a process does only at startup.
        # A driver that was started with one of them can be reused only for the same scenario.
        serves_nodes = options.keys() & {"nodes", "node", "serve_options"}
        for driver in reversed(self._idle):
            if driver._options == options and (not serves_nodes or driver._source == source):
                self._idle.remove(driver)
                try:
                    _prepare(driver, source)
                except ControlError as error:
                    # The driver has exited, cannot be reset or has rejected the scenario, so
                    # discard it. A rejected scenario is the caller's error, and is raised.
                    driver._discard()
                    if error.rpc == "LoadScenario" and error.error:
                        raise
                else:
                    return driver
        driver = Driver(source, options)
        driver.control.state.SaveSnapshot(name=_MARKER_SNAPSHOT)
        return driver

    def give_back(self, driver: Driver) -> None:
        """Return a driver to the pool, and clear its faults, which releases any held calls.

        The rest of its state stays readable until the driver is lent again.
        """
        if isinstance(driver, ExploredDriver):
            return  # `explore` has yet to examine it, and starts a new one for the next test.
        try:
            driver.control.faults.ClearFaults()
        except ControlError:
            driver._discard()
        else:
            self._idle.append(driver)
        while len(self._idle) > MAX_IDLE:
            self._idle.pop(0)._discard()

    def close(self) -> None:
        while self._idle:
            self._idle.pop()._discard()


def _prepare(driver: Driver, source: ScenarioSource) -> None:
    """Reset a driver to the initial state of a scenario. Raises ControlError."""
    driver.clear_log()
    state = driver.control.state
    state.Reset()
    snapshots = [snapshot.name for snapshot in state.ListSnapshots().snapshots]
    if _MARKER_SNAPSHOT in snapshots and driver._source == source:
        for name in snapshots:
            if name != _MARKER_SNAPSHOT:
                state.DeleteSnapshot(name=name)
    else:
        driver._load(source)
        state.SaveSnapshot(name=_MARKER_SNAPSHOT)

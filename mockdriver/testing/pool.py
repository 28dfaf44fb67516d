"""A pool of driver processes that tests reuse. Each driver is reset between tests."""

from __future__ import annotations

from mockdriver.client import ControlError
from mockdriver.testing.connected import ConnectedDriver
from mockdriver.testing.driver import Driver, ExploredDriver, explored_driver
from mockdriver.testing.options import ScenarioSource, ServeOptions, flag_value

MAX_IDLE = 8
"""The maximum number of idle drivers that are kept for reuse."""

_SCENARIO_ERRORS = ("ScenarioRefused", "InvalidInput")


class Pool:
    """Lends drivers to tests. `close` stops the idle ones."""

    def __init__(self) -> None:
        self._idle: list[Driver] = []
        self._used_state_files: set[str] = set()
        """The --state files that hold the cloud of a test that has ended."""

    def lend(self, source: ScenarioSource, options: ServeOptions) -> Driver:
        """Return a driver with these options, in the initial state of the scenario.

        An idle driver with the same options is reused, and loads the scenario without a restart.
        Raises StartFailed, or ControlError if a reused driver rejects the scenario.
        """
        options = options.copy()
        strict = options.pop("strict", None)
        driver = explored_driver(source, options) or self._reuse_or_start(source, options)
        driver._set_strict(strict)
        return driver

    def _reuse_or_start(self, source: ScenarioSource, options: ServeOptions) -> Driver:
        # These options can select nodes from the scenario, which a process does only at startup.
        # A driver that was started with one of them can be reused only for the same scenario.
        serves_nodes = options.keys() & {"nodes", "node", "serve_options"}
        for driver in reversed(self._idle):
            has_nodes = not serves_nodes or driver._starting_source == source
            if driver._options == options and has_nodes:
                self._idle.remove(driver)
                try:
                    driver._begin_test(source)
                except ControlError as error:
                    # The driver has exited, is still in use or has rejected the scenario, so
                    # discard it. A rejected scenario is the caller's error, and is raised.
                    try:
                        if error.error in _SCENARIO_ERRORS:
                            driver.load(source)  # Callers expect the error of LoadScenario.
                    except ControlError as refusal:
                        raise refusal from None
                    finally:
                        driver._discard()
                else:
                    self._used_state_files.discard(_state_file(options))
                    return driver
        return self._start(source, options)

    def _start(self, source: ScenarioSource, options: ServeOptions) -> Driver:
        """Start a driver that does not inherit an earlier test's cloud through a state file."""
        state_file = _state_file(options)
        if state_file not in self._used_state_files:
            return Driver(source, options)
        for holder in [idle for idle in self._idle if _state_file(idle._options) == state_file]:
            self._idle.remove(holder)
            holder._discard()
        driver = Driver(source, options)
        driver._begin_test(source)
        self._used_state_files.remove(state_file)
        return driver

    def give_back(self, driver: Driver) -> None:
        """Return a driver to the pool, and clear its faults, which releases any held calls.

        The rest of its state stays readable until the driver is lent again.
        """
        if isinstance(driver, ConnectedDriver):
            driver._discard()
            return
        if isinstance(driver, ExploredDriver):
            return  # `explore` has yet to examine it, and starts a new one for the next test.
        if state_file := _state_file(driver._options):
            self._used_state_files.add(state_file)
        try:
            driver._end_test()
        except ControlError:
            driver._discard()
        else:
            self._idle.append(driver)
        while len(self._idle) > MAX_IDLE:
            self._idle.pop(0)._discard()

    def close(self) -> None:
        while self._idle:
            self._idle.pop()._discard()


def _state_file(options: ServeOptions) -> str:
    return flag_value(options.get("serve_options", ()), "--state")

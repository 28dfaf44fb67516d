"""Processes that are lent to one test after the other, each time as if they were new."""

from __future__ import annotations

from mockdriver.client import ControlError
from mockdriver.testing.driver import Driver
from mockdriver.testing.options import ScenarioSource, ServeOptions

MAX_IDLE = 8
"""How many processes wait for another test that wants their options."""

_WITNESS = "as lent to a test"
"""The name of a snapshot. It is gone when a test has loaded another scenario."""


class Pool:
    """Lends out drivers; close it to stop them."""

    def __init__(self) -> None:
        self._idle: list[Driver] = []

    def lend(self, source: ScenarioSource, options: ServeOptions) -> Driver:
        """Return a driver in the state in which this scenario and these options put a new one.

        One that was started with the options before is used again, and takes another scenario
        without a new process. Raises StartFailed; ControlError for a scenario that is not right.
        """
        # A process cannot change any more which nodes it serves, and they are the scenario's.
        serves_nodes = options.keys() & {"nodes", "node", "serve_options"}
        for driver in reversed(self._idle):
            if driver._options == options and (not serves_nodes or driver._source == source):
                self._idle.remove(driver)
                try:
                    _prepare(driver, source)
                except ControlError as error:
                    # It has died, or cannot be reset: a new one does better.
                    driver.stop()
                    if error.rpc == "LoadScenario" and error.error:
                        raise
                else:
                    return driver
        driver = Driver(source, options)
        driver.control.state.SaveSnapshot(name=_WITNESS)
        return driver

    def give_back(self, driver: Driver) -> None:
        """Take a driver back: calls that it still holds go on, its state stays to be looked at."""
        try:
            driver.control.faults.ClearFaults()
        except ControlError:
            driver.stop()
        else:
            self._idle.append(driver)
        while len(self._idle) > MAX_IDLE:
            self._idle.pop(0).stop()

    def close(self) -> None:
        while self._idle:
            self._idle.pop().stop()


def _prepare(driver: Driver, source: ScenarioSource) -> None:
    """Put a driver back to the start of a scenario; raises ControlError."""
    driver.clear_log()
    state = driver.control.state
    state.Reset()
    snapshots = [snapshot.name for snapshot in state.ListSnapshots().snapshots]
    if _WITNESS in snapshots and driver._source == source:
        for name in snapshots:
            if name != _WITNESS:
                state.DeleteSnapshot(name=name)
    else:
        driver.load(source)
        state.SaveSnapshot(name=_WITNESS)

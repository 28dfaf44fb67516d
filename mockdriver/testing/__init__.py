"""Starts and controls a mock driver from any Python program. The pytest fixtures build on this.

    import mockdriver.testing

    with mockdriver.testing.start("kep-6011-example") as driver:
        driver.fail("ControllerGetNodeInfo", code="UNAVAILABLE", times=2)
        run_my_orchestrator(driver.endpoint)
        assert driver.calls("ControllerGetNodeInfo").count == 3

The driver is a `mockdriver serve` subprocess that listens on a private Unix socket. To use a
driver that is already running, call `connect` instead.
"""

from mockdriver.client import (
    ActiveFault,
    CallFailed,
    Calls,
    CallsNotAsExpected,
    ControlError,
    CsiError,
    EvidenceMissing,
    Held,
    StrictModeError,
)
from mockdriver.deprecated import forward_names
from mockdriver.testing.connected import connect
from mockdriver.testing.csi_stubs import CsiStubs, CsiStubsConflict
from mockdriver.testing.driver import Driver, start
from mockdriver.testing.options import Scenario, ServeOptions
from mockdriver.testing.process import StartFailed

CsiStubsCollide = CsiStubsConflict
"""The name of CsiStubsConflict in earlier releases, kept for compatibility."""

__all__ = [
    "ActiveFault",
    "CallFailed",
    "Calls",
    "CallsNotAsExpected",
    "ControlError",
    "CsiError",
    "CsiStubs",
    "CsiStubsCollide",
    "CsiStubsConflict",
    "Driver",
    "EvidenceMissing",
    "Held",
    "Scenario",
    "ServeOptions",
    "StartFailed",
    "StrictModeError",
    "connect",
    "start",
]

forward_names(globals())

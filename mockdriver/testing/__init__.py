"""A mock that a test holds by the hand, in any Python program; pytest has fixtures of it besides.

    import mockdriver.testing

    with mockdriver.testing.start("kep-6011-example") as driver:
        driver.fail("ControllerGetNodeInfo", code="UNAVAILABLE", times=2)
        run_my_orchestrator(driver.endpoint)
        assert driver.calls("ControllerGetNodeInfo").count == 3

It runs `mockdriver serve` as a process of its own, and knows it by its socket only.
"""

from mockdriver.client import (
    ActiveFault,
    CallFailed,
    Calls,
    CallsNotAsExpected,
    ControlError,
    CsiError,
    Held,
)
from mockdriver.deprecated import forward_names
from mockdriver.testing.csi_stubs import CsiStubs, CsiStubsCollide
from mockdriver.testing.driver import Driver, start
from mockdriver.testing.options import Scenario, ServeOptions
from mockdriver.testing.process import StartFailed

__all__ = [
    "ActiveFault",
    "CallFailed",
    "Calls",
    "CallsNotAsExpected",
    "ControlError",
    "CsiError",
    "CsiStubs",
    "CsiStubsCollide",
    "Driver",
    "Held",
    "Scenario",
    "ServeOptions",
    "StartFailed",
    "start",
]

forward_names(globals())

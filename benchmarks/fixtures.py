"""The time that the pytest fixture adds to a test."""

from __future__ import annotations

import time
from contextlib import closing
from statistics import median
from typing import Any

from mockdriver.testing.driver import Driver, start
from mockdriver.testing.options import ServeOptions, scenario_source
from mockdriver.testing.pool import Pool

TESTS = 50
LARGE = {
    "scenario": "large",
    "cloud": {
        "instance_types": {"t": {"slots": 25}},
        "instances": [{"count": 1000, "id": "i-{n}", "type": "t", "published": 3}],
    },
}
"""An unusually large scenario for a test: 1,000 nodes with 3 volumes each."""


def main() -> None:
    """Start, reuse and reset the pytest fixture."""
    rows = {
        "start": [start_seconds() for _ in range(5)],
        "reuse in the next test": reuse_seconds(),
        "reset": reset_seconds("kep-6011-example"),
        "reset 1,000 nodes with 3,000 volumes": reset_seconds(LARGE),
    }
    for name, seconds in rows.items():
        print(f"{median(seconds) * 1000:8.1f} ms  {name}")


def start_seconds() -> float:
    """Return the time that `mockdriver.testing.start` takes to start a server."""
    started = time.perf_counter()
    with start():
        return time.perf_counter() - started


def reset_seconds(scenario: str | dict[str, Any]) -> list[float]:
    """Return the duration of each reset, after a simulated test has changed the state."""
    samples = []
    with start(scenario) as driver:
        for _ in range(TESTS):
            _simulate_test(driver)
            started = time.perf_counter()
            driver.reset()
            samples.append(time.perf_counter() - started)
    return samples


def reuse_seconds() -> list[float]:
    """Return the time that each test waits to get a reused server from the fixture's pool.

    The first test is excluded, because it has to start the server.
    """
    samples = []
    source, options = scenario_source("kep-6011-example"), ServeOptions()
    with closing(Pool()) as pool:
        for _ in range(TESTS):
            started = time.perf_counter()
            driver = pool.lend(source, options)
            samples.append(time.perf_counter() - started)
            _simulate_test(driver)
            pool.give_back(driver)
    return samples[1:]


def _simulate_test(driver: Driver) -> None:
    node_id = driver.csi.node.NodeGetInfo().node_id
    driver.cloud.attach(node_id, "vol-by-hand")
    driver.fail("ControllerGetNodeInfo", code="UNAVAILABLE")

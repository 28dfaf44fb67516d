"""Drivers whose cloud takes time to attach and detach disks."""

from __future__ import annotations

from mockdriver.cloud import IMMEDIATELY, Transition
from tests.cloud.small_region import SmallRegion
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import SmallDriver, add_shared_disk

HELD = Transition(held=True)
TWO_SECONDS = Transition(after_seconds=2)


def sequential_driver(
    *, attach: Transition = IMMEDIATELY, detach: Transition = IMMEDIATELY
) -> SmallDriver:
    """Return a driver for sequential calls, with the disk `vol` and the instance `i-1`."""
    region = SmallRegion(attach=attach, detach=detach)
    region.add_instance(slots=3)
    region.add_disk("vol")
    return SmallDriver(region)


def racing_driver_with_disks(
    seed: int = 0, *, attach: Transition = IMMEDIATELY, detach: Transition = IMMEDIATELY
) -> RacingDriver:
    """Return a driver for concurrent calls, with `vol`, `vol-shared`, `i-1` and `i-2`."""
    driver = RacingDriver(seed, attach=attach, detach=detach)
    driver.region.add_instance("i-1", slots=3)
    driver.region.add_instance("i-2", slots=3)
    driver.region.add_disk("vol")
    add_shared_disk(driver.region, "vol-shared")
    return driver

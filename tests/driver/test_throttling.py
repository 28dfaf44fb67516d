"""The driver retries throttled cloud calls, and then fails with UNAVAILABLE."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.cloud import Quota
from mockdriver.co.calling import CallResult
from mockdriver.driver.cloud_client.backoff import RETRY_TIMEOUT_SECONDS
from tests.cloud.small_region import SmallRegion
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import SmallDriver, assert_ok
from tests.seeds import seeds

ALWAYS_THROTTLED = Quota(burst=0, per_second=0)
CALLS: list[tuple[str, str, Callable[[SmallDriver], CallResult]]] = [
    ("describe_instances", "ControllerGetNodeInfo", lambda driver: driver.get_controller_info()),
    ("describe_types", "ControllerGetNodeInfo", lambda driver: driver.get_controller_info()),
    ("describe_instances", "NodeGetInfo", lambda driver: driver.call("NodeGetInfo")),
    ("describe_types", "NodeGetInfo", lambda driver: driver.call("NodeGetInfo")),
    ("attach", "ControllerPublishVolume", lambda driver: driver.publish("vol")),
    ("detach", "ControllerUnpublishVolume", lambda driver: driver.unpublish("vol-published")),
    ("describe_disks", "ControllerUnpublishVolume", lambda driver: driver.unpublish("vol", "")),
    ("describe_disks", "CreateVolume", lambda driver: driver.create("pvc-1")),
    ("create_disk", "CreateVolume", lambda driver: driver.create("pvc-1")),
    ("delete_disk", "DeleteVolume", lambda driver: driver.delete("vol")),
]
IDS = [f"{rpc}-{api}" for api, rpc, _ in CALLS]


def driver_with(api: str, quota: Quota, slots: int = 3) -> SmallDriver:
    """Return a driver with a rate limit on one cloud API.

    The disk `vol-published` is published on `i-1`, and the disk `vol` is unattached.
    """
    region = SmallRegion()
    region.add_instance(slots=slots)
    driver = SmallDriver(region)
    assert_ok(driver.publish(region.add_disk("vol-published")))
    region.add_disk("vol")
    region.api.set_quota(api, quota)
    return driver


@pytest.mark.parametrize(("api", "call"), [(api, call) for api, _, call in CALLS], ids=IDS)
def test_throttling_beyond_the_retry_timeout_returns_unavailable(
    api: str, call: Callable[[SmallDriver], CallResult]
) -> None:
    driver = driver_with(api, ALWAYS_THROTTLED)
    before = driver.region.states()
    result = call(driver)
    assert result.code == "UNAVAILABLE"
    assert result.message == (
        f"the cloud throttled {api} for {RETRY_TIMEOUT_SECONDS:g} s, and the driver gave up"
    )
    assert driver.region.states() == before


@pytest.mark.parametrize(("api", "call"), [(api, call) for api, _, call in CALLS], ids=IDS)
def test_throttled_call_succeeds_after_the_bucket_refills(
    api: str, call: Callable[[SmallDriver], CallResult]
) -> None:
    # The rate limit's token bucket gains a token every 4 s. The test spends the initial token, so
    # the call must wait for the next one.
    quota = Quota(burst=1, per_second=0.25)
    driver = driver_with(api, quota)
    assert driver.region.api._meters[api].take(quota, driver.runtime.now())
    assert call(driver).ok
    assert 4 <= driver.runtime.now() < RETRY_TIMEOUT_SECONDS


@pytest.mark.parametrize("seed", seeds(8))
def test_jitter_spreads_out_the_retries_of_concurrent_calls(seed: int) -> None:
    driver = RacingDriver(seed, quotas={"attach": ALWAYS_THROTTLED})
    driver.region.add_instance(slots=9)
    volumes = driver.region.add_disks(5)
    driver.run(*[lambda v=volume: driver.publish(v) for volume in volumes])
    # Only backoff jitter can make these durations differ.
    assert len({entry.duration_seconds for entry in driver.journal.entries()}) == 5

"""Cloud API rate limits: burst, refill, ids per call, delay and call counters."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.cloud import API_NAMES, CallContext, Quota
from mockdriver.cloud.errors import CallerGone, InstanceNotFound, Throttled, TooManyIds
from mockdriver.cloud.quotas import Meter
from tests.cloud.small_region import ZONE, SmallRegion
from tests.seeded_runtime import SeededRuntime


def region_with(name: str, quota: Quota) -> SmallRegion:
    region = SmallRegion(quotas={name: quota})
    region.add_instance("i-1")
    region.add_disk("vol")
    return region


def count_unthrottled(region: SmallRegion, attempts: int) -> int:
    """Return how many of `attempts` describe calls are not throttled."""
    passed = 0
    for _ in range(attempts):
        try:
            region.describe()
        except Throttled:
            continue
        passed += 1
    return passed


# -------------------------------------------------------------------------------- burst and refill


@pytest.mark.parametrize("burst", [1, 5, 20])
def test_calls_beyond_the_burst_are_throttled(burst: int) -> None:
    assert count_unthrottled(region_with("describe_instances", Quota(burst=burst)), 50) == burst


def test_bucket_refills_at_the_configured_rate() -> None:
    region = region_with("describe_instances", Quota(burst=10, per_second=2))
    assert count_unthrottled(region, 20) == 10
    region.runtime.advance(0.4)
    assert count_unthrottled(region, 20) == 0
    region.runtime.advance(0.1)
    assert count_unthrottled(region, 20) == 1
    region.runtime.advance(3)
    assert count_unthrottled(region, 20) == 6


def test_tokens_never_exceed_the_burst() -> None:
    region = region_with("describe_instances", Quota(burst=3, per_second=10))
    region.runtime.advance(1_000)
    assert count_unthrottled(region, 20) == 3


def test_unknown_instance_is_not_found_under_a_limit_per_instance() -> None:
    region = region_with("attach", Quota(burst=1, per_instance=True))
    with pytest.raises(InstanceNotFound):
        region.publish("vol", "unknown")


def test_limit_without_a_delay_gives_a_retry_no_head_start() -> None:
    region = region_with("describe_instances", Quota(burst=1))
    region.describe()
    assert region.caller.latency_start is None


def test_refill_tolerates_floating_point_rounding() -> None:
    bucket, quota = Meter("attach"), Quota(burst=1, per_second=1)
    assert bucket.take(quota, 0.0)
    moments = [0.1 * step for step in range(1, 10)]
    assert [bucket.take(quota, moment) for moment in moments] == [False] * 9
    # In floating point, ten times 0.1 adds up to slightly less than 1.
    assert bucket.take(quota, sum([0.1] * 10))


CALLS: dict[str, Callable[[SmallRegion], object]] = {
    "describe_instances": lambda region: region.describe(),
    "describe_types": lambda region: region.api.describe_types(["type-of-i-1"], region.caller),
    "describe_disks": lambda region: region.api.describe_disks(["vol"], region.caller),
    "attach": lambda region: region.publish("vol"),
    "detach": lambda region: region.unpublish("vol"),
    "create_disk": lambda region: region.api.create_disk(ZONE, 10, region.caller),
    "delete_disk": lambda region: region.api.delete_disk("vol", region.caller),
    "modify_disk": lambda region: region.api.modify_disk("vol", region.caller, size_gib=20),
    "create_snapshot": lambda region: region.api.create_snapshots(
        ["vol"], region.caller, ids=["snap"]
    ),
    "delete_snapshot": lambda region: region.api.delete_snapshots([], region.caller),
    "describe_snapshots": lambda region: region.api.find_snapshots("a", "b", region.caller),
}


@pytest.mark.parametrize("name", API_NAMES)
def test_every_api_can_be_throttled(name: str) -> None:
    region = region_with(name, Quota(burst=0))
    with pytest.raises(Throttled) as error:
        CALLS[name](region)
    assert error.value.api == name


# ------------------------------------------------------------------------------------ ids per call


def test_call_with_more_than_max_ids_fails() -> None:
    region = region_with("describe_instances", Quota(max_ids=2))
    assert len(region.api.describe_instances(["i-1", "i-1"], region.caller)) == 2
    with pytest.raises(TooManyIds) as error:
        region.api.describe_instances(["i-1"] * 3, region.caller)
    assert (error.value.api, error.value.given, error.value.max_ids) == (
        "describe_instances",
        3,
        2,
    )


def test_call_with_too_many_ids_is_counted_and_consumes_a_token() -> None:
    region = region_with("describe_disks", Quota(burst=1, max_ids=1))
    with pytest.raises(TooManyIds):
        region.api.describe_disks(["vol", "vol"], region.caller)
    with pytest.raises(Throttled):
        region.api.describe_disks(["vol"], region.caller)
    assert region.api_calls()["describe_disks"] == 2


# ------------------------------------------------------------------------------------------ delay


@pytest.mark.parametrize("name", API_NAMES)
def test_every_api_applies_its_delay(name: str) -> None:
    region = region_with(name, Quota(delay_seconds=0.05))
    if name == "detach":
        region.operator.attach("vol", "i-1")
    CALLS[name](region)
    assert region.runtime.now() == pytest.approx(0.05)


def test_describe_returns_the_state_at_the_end_of_its_delay() -> None:
    runtime = SeededRuntime(seed=1)
    region = SmallRegion(runtime=runtime, quotas={"describe_instances": Quota(delay_seconds=5)})
    region.add_instance()
    region.add_disk("vol")
    attachment_counts: list[int] = []

    def describe() -> None:
        attachment_counts.append(len(region.describe().attachments))

    def attach_in_the_middle() -> None:
        CallContext(runtime).sleep_until(2)
        region.operator.attach("vol", "i-1")

    runtime.run(describe, attach_in_the_middle)
    assert attachment_counts == [1]
    assert runtime.now() == 5


def test_call_canceled_during_the_api_delay_changes_nothing() -> None:
    runtime = SeededRuntime(seed=1)
    region = SmallRegion(runtime=runtime, quotas={"attach": Quota(delay_seconds=60)})
    region.add_instance()
    region.add_disk("vol")

    def publish() -> None:
        with pytest.raises(CallerGone):
            region.publish("vol")

    def cancel() -> None:
        CallContext(runtime).sleep_until(1)
        region.caller.cancel(CallerGone("the driver stopped"))

    runtime.run(publish, cancel)
    assert region.attached() == []
    assert runtime.now() == 1


# ------------------------------------------------------------------------------------ call counters


@pytest.mark.parametrize("name", API_NAMES)
@pytest.mark.parametrize("quota", [None, Quota(burst=100)], ids=["no quota", "a quota"])
def test_call_increments_only_the_counter_of_its_api(name: str, quota: Quota | None) -> None:
    region = SmallRegion(quotas={} if quota is None else {name: quota})
    region.add_instance()
    region.operator.attach(region.add_disk("vol"), "i-1")
    if name == "delete_disk":
        region.operator.detach("vol", "i-1")
    CALLS[name](region)
    assert region.api_calls() == dict.fromkeys(API_NAMES, 0) | {name: 1}

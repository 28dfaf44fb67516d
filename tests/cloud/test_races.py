"""Concurrent calls never allocate a slot twice, in any thread interleaving.

`YieldingStore` adds thread switches inside the store, so a change that the lock does not protect
fails for some seed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest

from mockdriver.cloud import Attachment, CallContext, Instance, Quota, Region, Transition
from mockdriver.cloud.errors import CloudError
from mockdriver.cloud.store import Store
from tests.cloud.small_region import SmallRegion
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seed_batches

SEEDS = seed_batches(40)


class YieldingStore(Store):
    """A store that yields to other threads between checking slots and adding an attachment."""

    def __init__(self, runtime: SeededRuntime, region: Region) -> None:
        super().__init__(region)
        self._runtime = runtime

    def slot_users(self, instance: Instance) -> int:
        users = super().slot_users(instance)
        self._runtime.advance(0)
        return users

    def add_attachment(self, *arguments: Any) -> Attachment:
        self._runtime.advance(0)
        return super().add_attachment(*arguments)


def yielding_region(seed: int, **arguments: object) -> SmallRegion:
    runtime = SeededRuntime(seed)
    region = SmallRegion(runtime=runtime, **arguments)  # type: ignore[arg-type]
    region.cloud.core.store = YieldingStore(runtime, region.cloud.core.store.region)
    return region


def run_all(region: SmallRegion, *actions: Callable[[], object]) -> Counter[str]:
    """Run the actions concurrently. Count their outcomes: "OK" or the error's class name."""
    results: Counter[str] = Counter()

    def counted(action: Callable[[], object]) -> Callable[[], None]:
        def act() -> None:
            try:
                action()
            except CloudError as error:
                results[type(error).__name__] += 1
            else:
                results["OK"] += 1

        return act

    assert isinstance(region.runtime, SeededRuntime)
    region.runtime.run(*map(counted, actions))
    return results


def publish_action(region: SmallRegion, disk: str, instance: str = "i-1") -> Callable[[], object]:
    def publish() -> Attachment:
        return region.api.attach(disk, instance, CallContext(region.runtime), tags={"by": "co"})

    return publish


@pytest.mark.parametrize("quota", [Quota(), Quota(delay_seconds=0.05)], ids=["no delay", "a delay"])
@pytest.mark.parametrize("free", [1, 4, 11])
@pytest.mark.parametrize("seeds", SEEDS)
def test_concurrent_attaches_fill_exactly_the_free_slots(
    free: int, quota: Quota, seeds: range
) -> None:
    for seed in seeds:
        region = yielding_region(seed, quotas={"attach": quota})
        region.add_instance(slots=free + 2, shared=True, interfaces=1, boot_disk="vol-boot")
        disks = region.add_disks(12)
        results = run_all(region, *[publish_action(region, disk) for disk in disks])
        assert results == {"OK": free, "SlotsExhausted": 12 - free}, seed
        assert region.operator.slot_users("i-1") == free + 2
        numbers = [item.number for item in region.operator.attachments("i-1")]
        assert len(set(numbers)) == free + 1


def test_only_one_of_two_instances_gets_a_single_attach_disk() -> None:
    winners: set[str] = set()
    for seed in range(40):  # Use enough seeds that each instance wins at least once.
        region = yielding_region(seed)
        region.add_instance("i-1", slots=1)
        region.add_instance("i-2", slots=1)
        region.add_disk("vol")
        publishes = [publish_action(region, "vol", instance) for instance in ("i-1", "i-2")]
        assert run_all(region, *publishes) == {"OK": 1, "TooManyAttachments": 1}, seed
        winners.update(name for name in ("i-1", "i-2") if region.attached(name) == ["vol"])
    assert winners == {"i-1", "i-2"}


@pytest.mark.parametrize("seeds", SEEDS)
def test_concurrent_attaches_of_one_disk_create_one_attachment(seeds: range) -> None:
    for seed in seeds:
        region = yielding_region(seed)
        region.add_instance(slots=1)
        region.add_disk("vol")
        assert run_all(region, *[publish_action(region, "vol")] * 6) == {"OK": 6}, seed
        assert [item.number for item in region.operator.attachments("i-1")] == [1]


@pytest.mark.parametrize("seeds", SEEDS)
def test_concurrent_detaches_and_attaches_never_exceed_the_slot_limit(seeds: range) -> None:
    outcomes: set[int] = set()
    for seed in seeds:
        region = yielding_region(seed, detach=Transition(after_seconds=1))
        region.add_instance(slots=3)
        old = region.attach_new(3, prefix="old")
        new = region.add_disks(4, prefix="new")

        def detach_action(disk: str, region: SmallRegion = region) -> Callable[[], object]:
            def detach_and_wait() -> None:
                detaching = region.api.detach(disk, "i-1", CallContext(region.runtime))
                assert detaching is not None
                region.operator.wait_until_settled(detaching, CallContext(region.runtime))

            return detach_and_wait

        def delayed_attach_action(disk: str, region: SmallRegion = region) -> Callable[[], object]:
            def attach_later() -> None:
                CallContext(region.runtime).sleep_until(1)
                publish_action(region, disk)()
                assert region.operator.slot_users("i-1") <= 3

            return attach_later

        results = run_all(
            region,
            *[detach_action(disk) for disk in old],
            *[delayed_attach_action(disk) for disk in new],
        )
        assert results == {"OK": 3 + 3, "SlotsExhausted": 1}, seed
        outcomes.add(region.operator.slot_users("i-1"))
    assert outcomes == {3}


@pytest.mark.parametrize("seeds", SEEDS)
def test_rate_limit_admits_exactly_its_burst_of_concurrent_calls(seeds: range) -> None:
    for seed in seeds:
        region = yielding_region(seed, quotas={"attach": Quota(burst=5)})
        region.add_instance(slots=12)
        disks = region.add_disks(12)
        results = run_all(region, *[publish_action(region, disk) for disk in disks])
        assert results == {"OK": 5, "Throttled": 7}, seed
        assert region.api_calls()["attach"] == 12

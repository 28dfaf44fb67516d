"""Many callers at once: slots are never given twice, whatever the order of the threads.

The store has turning points of its own here (`TurningStore`), so that a change which is not kept
together by the lock comes apart for some seed.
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

SEEDS = range(40)


class TurningStore(Store):
    """A store in the midst of whose questions another thread may get its turn."""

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


def turning_region(seed: int, **arguments: object) -> SmallRegion:
    runtime = SeededRuntime(seed)
    region = SmallRegion(runtime=runtime, **arguments)  # type: ignore[arg-type]
    region.cloud.core.store = TurningStore(runtime, region.cloud.core.store.region)
    return region


def run_all(region: SmallRegion, *actions: Callable[[], object]) -> Counter[str]:
    """Run the actions as threads; count what they answered, an error by its name."""
    answers: Counter[str] = Counter()

    def answering(action: Callable[[], object]) -> Callable[[], None]:
        def act() -> None:
            try:
                action()
            except CloudError as refusal:
                answers[type(refusal).__name__] += 1
            else:
                answers["OK"] += 1

        return act

    assert isinstance(region.runtime, SeededRuntime)
    region.runtime.run(*map(answering, actions))
    return answers


def publishing(region: SmallRegion, disk: str, instance: str = "i-1") -> Callable[[], object]:
    def publish() -> Attachment:
        return region.api.attach(disk, instance, CallContext(region.runtime), tags={"by": "co"})

    return publish


@pytest.mark.parametrize("quota", [Quota(), Quota(delay_seconds=0.05)], ids=["no delay", "a delay"])
@pytest.mark.parametrize("free", [1, 4, 11])
def test_of_twelve_attaches_as_many_succeed_as_there_are_free_slots(
    free: int, quota: Quota
) -> None:
    for seed in SEEDS:
        region = turning_region(seed, quotas={"attach": quota})
        region.add_instance(slots=free + 2, shared=True, interfaces=1, boot_disk="vol-boot")
        disks = region.add_disks(12)
        answers = run_all(region, *[publishing(region, disk) for disk in disks])
        assert answers == {"OK": free, "SlotsExhausted": 12 - free}, seed
        assert region.operator.slot_users("i-1") == free + 2
        numbers = [item.number for item in region.operator.attachments("i-1")]
        assert len(set(numbers)) == free + 1


def test_a_disk_for_one_instance_goes_to_one_of_two_that_want_it() -> None:
    winners: set[str] = set()
    for seed in SEEDS:
        region = turning_region(seed)
        region.add_instance("i-1", slots=1)
        region.add_instance("i-2", slots=1)
        region.add_disk("vol")
        wanting = [publishing(region, "vol", instance) for instance in ("i-1", "i-2")]
        assert run_all(region, *wanting) == {"OK": 1, "TooManyAttachments": 1}, seed
        winners.update(name for name in ("i-1", "i-2") if region.attached(name) == ["vol"])
    assert winners == {"i-1", "i-2"}


def test_many_attaches_of_one_disk_make_one_attachment() -> None:
    for seed in SEEDS:
        region = turning_region(seed)
        region.add_instance(slots=1)
        region.add_disk("vol")
        assert run_all(region, *[publishing(region, "vol")] * 6) == {"OK": 6}, seed
        assert [item.number for item in region.operator.attachments("i-1")] == [1]


def test_detaches_and_attaches_at_once_never_leave_more_slot_users_than_slots() -> None:
    outcomes: set[int] = set()
    for seed in SEEDS:
        region = turning_region(seed, detach=Transition(after_seconds=1))
        region.add_instance(slots=3)
        old = region.attach_new(3, prefix="old")
        new = region.add_disks(4, prefix="new")

        def replacing(disk: str, region: SmallRegion = region) -> Callable[[], object]:
            def replace_disk() -> None:
                leaving = region.api.detach(disk, "i-1", CallContext(region.runtime))
                assert leaving is not None
                region.operator.wait_until_settled(leaving, CallContext(region.runtime))

            return replace_disk

        def attaching_later(disk: str, region: SmallRegion = region) -> Callable[[], object]:
            def attach_later() -> None:
                CallContext(region.runtime).sleep_until(1)
                publishing(region, disk)()
                assert region.operator.slot_users("i-1") <= 3

            return attach_later

        answers = run_all(
            region, *[replacing(disk) for disk in old], *[attaching_later(disk) for disk in new]
        )
        assert answers == {"OK": 3 + 3, "SlotsExhausted": 1}, seed
        outcomes.add(region.operator.slot_users("i-1"))
    assert outcomes == {3}


def test_a_token_bucket_lets_exactly_its_burst_through() -> None:
    for seed in SEEDS:
        region = turning_region(seed, quotas={"attach": Quota(burst=5)})
        region.add_instance(slots=12)
        disks = region.add_disks(12)
        answers = run_all(region, *[publishing(region, disk) for disk in disks])
        assert answers == {"OK": 5, "Throttled": 7}, seed
        assert region.api_calls()["attach"] == 12

"""Saving and restoring the state of a whole cloud."""

from __future__ import annotations

import pytest

from mockdriver.cloud import CallContext, Cloud, Instance, Quota, Transition
from mockdriver.cloud.errors import Throttled
from tests.cloud.consistency import assert_consistent
from tests.cloud.small_region import ZONE, SmallRegion
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds


def instance_with_disks() -> SmallRegion:
    region = SmallRegion()
    region.add_instance("i-1", slots=9, boot_disk="boot")
    region.attach_new(2)
    return region


region = pytest.fixture(instance_with_disks)


@pytest.mark.parametrize("times", [1, 2])
def test_saved_state_is_unaffected_by_later_changes(region: SmallRegion, times: int) -> None:
    snapshot = region.cloud.snapshot()
    for _ in range(times):
        region.attach_new(3, prefix="new")
        region.operator.detach("vol-1", "i-1")
        region.cloud.restore(snapshot)
    assert region.attached() == ["boot", "vol-1", "vol-2"]
    assert not region.operator.has_disk("new-1")
    assert_consistent(region.cloud.core.store)


def test_restore_includes_the_region_settings() -> None:
    region = SmallRegion(attach=Transition(after_seconds=2), capacity_gib=7)
    snapshot = region.cloud.snapshot()
    other = Cloud(region.runtime, region="elsewhere", default_zone="z", zones_are_fixed=True)
    other.restore(snapshot)
    assert other.settings.default_zone == "region-1a"
    assert other.core.store.region == region.cloud.core.store.region
    other.operator.add_instance(Instance("i-1", "a new zone"))


def test_restore_preserves_the_remaining_time_of_a_transition(region: SmallRegion) -> None:
    region.operator.set_transitions(detach=Transition(after_seconds=10))
    region.operator.detach("vol-1", "i-1")
    region.runtime.advance(4)
    snapshot = region.cloud.snapshot()
    region.runtime.advance(100)
    region.cloud.restore(snapshot)
    region.runtime.advance(5)
    assert region.states()["vol-1"] == "detaching"
    region.runtime.advance(1)
    assert "vol-1" not in region.states()


def test_restore_includes_token_buckets_and_call_counters() -> None:
    region = SmallRegion(quotas={"attach": Quota(burst=2, per_second=1)})
    region.add_instance("i-1")
    region.publish(region.add_disk("vol"))
    snapshot = region.cloud.snapshot()
    region.publish("vol")
    region.runtime.advance(1_000)
    region.cloud.restore(snapshot)
    assert region.api_calls()["attach"] == 1
    region.publish("vol")
    with pytest.raises(Throttled):
        region.publish("vol")
    region.runtime.advance(1)
    region.publish("vol")


def test_restore_reuses_disk_ids_but_not_attachment_numbers(region: SmallRegion) -> None:
    snapshot = region.cloud.snapshot()
    first = region.api.create_disk(ZONE, 1, region.caller)
    number = region.publish(first.id).number
    position = region.cloud.core.store.disks.last_position
    region.cloud.restore(snapshot)
    second = region.api.create_disk(ZONE, 1, region.caller)
    assert second.id == first.id
    assert region.publish(second.id).number > number
    assert region.cloud.core.store.disks.last_position > position


def test_server_without_a_seed_reuses_no_id_after_a_restore(region: SmallRegion) -> None:
    region.cloud.core.run_id = "run"
    snapshot, first = region.cloud.snapshot(), region.cloud.fresh_id("vol")
    region.cloud.restore(snapshot)
    assert region.cloud.fresh_id("vol") != first


def test_restore_remembers_the_most_recently_removed_disks(
    region: SmallRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mockdriver.cloud.removed.MAX_REMOVED", 2)
    for id in "abc":
        region.operator.remove_disk(region.add_disk(id))
    region.api.modify_disk("vol-1", region.caller, size_gib=20)
    region.cloud.restore(region.cloud.snapshot())
    assert [disk.id for disk in region.cloud.core.store.removed_disks] == ["b", "c"]


def test_loading_a_cloud_snapshot_does_not_reuse_attachment_numbers(
    region: SmallRegion,
) -> None:
    last = max(item.number for item in region.operator.attachments("i-1"))
    other = SmallRegion()
    other.add_instance("i-1")
    other.attach_new(2)
    region.cloud.load(other.cloud.snapshot())
    assert [item.number for item in region.operator.attachments("i-1")] == [last + 1, last + 2]
    assert region.cloud.core.store.disks.last_position == 5
    assert_consistent(region.cloud.core.store)


@pytest.mark.parametrize("seed", seeds(25))
def test_restore_wakes_callers_waiting_for_a_removed_attachment(seed: int) -> None:
    runtime = SeededRuntime(seed)
    region = SmallRegion(attach=Transition(held=True), runtime=runtime)
    region.add_instance("i-1")
    region.add_disk("vol")
    snapshot = region.cloud.snapshot()
    attachment = region.operator.attach("vol", "i-1")
    results: list[object] = []

    def wait() -> None:
        results.append(region.operator.wait_until_settled(attachment, CallContext(runtime)))

    runtime.run(wait, lambda: region.cloud.restore(snapshot))
    assert results == [None]

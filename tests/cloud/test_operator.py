"""The cloud administrator's operations: the errors they raise, and how `force` overrides them."""

from __future__ import annotations

from dataclasses import replace

import pytest

from mockdriver.cloud import AttachmentState, CallContext, Instance, Transition
from mockdriver.cloud.errors import (
    AlreadyAttached,
    BootDiskInUse,
    DiskNotFound,
    InstanceTypeInUse,
    InstanceTypeNotFound,
    SlotsExhausted,
    TransitionUnderWay,
    ZoneMismatch,
    ZoneNotFound,
)
from tests.cloud.consistency import assert_consistent
from tests.cloud.small_region import CO_TAGS, OTHER_ZONE, ZONE, SmallRegion
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

HELD = Transition(held=True)


def two_instances() -> SmallRegion:
    region = SmallRegion()
    region.add_instance("i-1", slots=2, boot_disk="boot")
    region.add_instance("i-2", zone=OTHER_ZONE)
    return region


region = pytest.fixture(two_instances)


def test_forced_attach_still_rejects_duplicate_and_missing_disks(region: SmallRegion) -> None:
    region.operator.attach(region.add_disk("vol"), "i-1")
    with pytest.raises(AlreadyAttached):
        region.operator.attach("vol", "i-1", force=True)
    with pytest.raises(DiskNotFound):
        region.operator.attach("none", "i-1", force=True)


def test_forced_attach_replaces_a_detaching_attachment() -> None:
    region = SmallRegion(detach=HELD)
    region.add_instance("i-1")
    first = region.operator.attach(region.add_disk("vol"), "i-1")
    region.operator.detach("vol", "i-1")
    with pytest.raises(TransitionUnderWay):
        region.operator.attach("vol", "i-1")
    second = region.operator.attach("vol", "i-1", force=True)
    assert second.number > first.number
    assert region.states() == {"vol": "attached"}
    assert_consistent(region.cloud.core.store)


def test_boot_disk_can_be_force_detached_and_reattached(region: SmallRegion) -> None:
    with pytest.raises(BootDiskInUse):
        region.operator.detach("boot", "i-1")
    assert region.operator.detach("boot", "i-1", force=True) is None
    assert region.operator.disk("boot").boot
    assert region.listed("i-1") == []
    region.operator.attach("boot", "i-1")
    assert region.boot_disks("i-1") == ["boot"]


def test_removing_an_instance_type_in_use_requires_force(region: SmallRegion) -> None:
    with pytest.raises(InstanceTypeInUse) as error:
        region.operator.remove_instance_type("type-of-i-1")
    assert error.value.users == 1
    region.operator.remove_instance_type("type-of-i-1", force=True)
    # The instance now has no slot limit, and describing its type fails.
    region.attach_new(5)
    with pytest.raises(InstanceTypeNotFound):
        region.api.describe_types(["type-of-i-1"], region.caller)


def test_new_instance_uses_the_type_that_another_call_has_added(region: SmallRegion) -> None:
    type_ = replace(region.type_of("i-1"), slots=9)
    region.operator.add_instance(Instance("i-3", ZONE, type_.name), new_type=type_)
    assert region.type_of("i-3").slots == 2


def test_moving_an_instance_out_of_the_zone_of_its_disks_requires_force(
    region: SmallRegion,
) -> None:
    def moved(instance: Instance) -> Instance:
        return replace(instance, zone=OTHER_ZONE)

    with pytest.raises(ZoneMismatch) as error:
        region.operator.change_instance("i-1", moved)
    assert (error.value.disk, error.value.disk_zone) == ("boot", ZONE)
    region.operator.change_instance("i-1", moved, force=True)
    assert region.operator.instance("i-1").zone == OTHER_ZONE
    assert_consistent(region.cloud.core.store)


def test_boot_disk_attached_to_two_instances_is_deleted_with_the_last_instance() -> None:
    region = SmallRegion()
    region.add_instance("i-1", boot_disk="boot")
    region.add_instance("i-2")
    region.operator.attach("boot", "i-2", force=True)
    region.operator.terminate_instance("i-1")
    assert region.attached("i-2") == ["boot"]
    region.operator.terminate_instance("i-2")
    assert not region.operator.has_disk("boot")
    assert_consistent(region.cloud.core.store)


@pytest.mark.parametrize("state", list(AttachmentState))
def test_attachment_stays_in_a_manually_set_state_until_released(state: AttachmentState) -> None:
    region = SmallRegion()
    region.add_instance("i-1")
    region.publish(region.add_disk("vol"))
    changed = region.operator.change_attachment("vol", "i-1", state=state)
    assert changed.state is state
    region.runtime.advance(1e6)
    assert region.states() == {"vol": state.value}
    region.operator.release(disk="vol")
    removed = state is AttachmentState.DETACHING
    assert region.states() == ({} if removed else {"vol": "attached"})


def test_repeated_detach_leaves_the_disk_detaching_unless_immediately_is_set() -> None:
    region = SmallRegion(detach=HELD)
    region.add_instance("i-1")
    region.operator.attach(region.add_disk("vol"), "i-1")
    detaching = region.operator.detach("vol", "i-1")
    region.operator.set_transitions(detach=Transition())
    assert region.operator.detach("vol", "i-1") == detaching
    assert region.operator.detach("vol", "i-1", force=True) == detaching
    assert region.operator.detach("vol", "i-1", immediately=True) is None


def test_instance_cannot_move_to_an_unknown_zone_when_zones_are_fixed() -> None:
    region = SmallRegion(zones_are_fixed=True)
    region.operator.add_zone(ZONE)
    region.operator.add_instance(Instance("i-1", ZONE))
    with pytest.raises(ZoneNotFound):
        region.operator.change_instance(
            "i-1", lambda item: replace(item, zone=OTHER_ZONE), force=True
        )


def test_failed_attach_rolls_back_the_disk_it_created(region: SmallRegion) -> None:
    region.operator.attach("new-0", "i-1", make=True)
    with pytest.raises(SlotsExhausted):
        region.operator.attach("new-1", "i-1", make=True)
    assert region.operator.has_disk("new-0")
    assert not region.operator.has_disk("new-1")


def test_publish_keeps_the_tags_of_an_out_of_band_attachment(region: SmallRegion) -> None:
    region.operator.attach(region.add_disk("vol"), "i-1", tags={"owner": "me"})
    assert region.publish("vol").tags == {**CO_TAGS, "owner": "me"}


@pytest.mark.parametrize("seed", seeds(20))
@pytest.mark.parametrize("action", ["change", "remove_disk", "reattach"])
def test_operator_changes_wake_callers_waiting_for_the_attachment(seed: int, action: str) -> None:
    runtime = SeededRuntime(seed)
    region = SmallRegion(attach=Transition(held=True), runtime=runtime)
    region.add_instance("i-1")
    attachment = region.operator.attach(region.add_disk("vol"), "i-1")
    results: list[object] = []

    def wait() -> None:
        results.append(region.operator.wait_until_settled(attachment, CallContext(runtime)))

    def act() -> None:
        if action == "change":
            region.operator.change_attachment("vol", "i-1", state=AttachmentState.ATTACHED)
        elif action == "remove_disk":
            region.operator.remove_disk("vol", force=True)
        else:
            region.operator.detach("vol", "i-1", immediately=True)
            region.operator.attach("vol", "i-1")

    runtime.run(wait, act)
    (result,) = results
    assert (result is None) == (action != "change")

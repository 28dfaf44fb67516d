"""What an operator changes: refused with a typed error, and made anyway by force."""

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
from tests.cloud.consistency import check
from tests.cloud.small_region import CO_TAGS, OTHER_ZONE, ZONE, SmallRegion
from tests.seeded_runtime import SeededRuntime

HELD = Transition(held=True)


def two_instances() -> SmallRegion:
    region = SmallRegion()
    region.add_instance("i-1", slots=2, boot_disk="boot")
    region.add_instance("i-2", zone=OTHER_ZONE)
    return region


region = pytest.fixture(two_instances)


def test_force_does_not_attach_twice_nor_what_is_not_there(region: SmallRegion) -> None:
    region.operator.attach(region.add_disk("vol"), "i-1")
    with pytest.raises(AlreadyAttached):
        region.operator.attach("vol", "i-1", force=True)
    with pytest.raises(DiskNotFound):
        region.operator.attach("none", "i-1", force=True)


def test_by_force_a_new_attachment_takes_the_place_of_one_that_is_leaving() -> None:
    region = SmallRegion(detach=HELD)
    region.add_instance("i-1")
    first = region.operator.attach(region.add_disk("vol"), "i-1")
    region.operator.detach("vol", "i-1")
    with pytest.raises(TransitionUnderWay):
        region.operator.attach("vol", "i-1")
    second = region.operator.attach("vol", "i-1", force=True)
    assert second.number > first.number
    assert region.states() == {"vol": "attached"}
    check(region.cloud.core.store)


def test_a_boot_disk_is_detached_and_can_come_back(region: SmallRegion) -> None:
    with pytest.raises(BootDiskInUse):
        region.operator.detach("boot", "i-1")
    assert region.operator.detach("boot", "i-1", force=True) is None
    assert region.operator.disk("boot").boot
    assert region.listed("i-1") == []
    region.operator.attach("boot", "i-1")
    assert region.boot_disks("i-1") == ["boot"]


def test_a_type_goes_although_an_instance_has_it(region: SmallRegion) -> None:
    with pytest.raises(InstanceTypeInUse) as refusal:
        region.operator.remove_instance_type("type-of-i-1")
    assert refusal.value.users == 1
    region.operator.remove_instance_type("type-of-i-1", force=True)
    # The cloud knows of no limit any more, and whoever asks for the type is told so.
    region.attach_new(5)
    with pytest.raises(InstanceTypeNotFound):
        region.api.describe_types(["type-of-i-1"], region.caller)


def test_an_instance_moves_to_another_zone_than_its_disks(region: SmallRegion) -> None:
    def moved(instance: Instance) -> Instance:
        return replace(instance, zone=OTHER_ZONE)

    with pytest.raises(ZoneMismatch) as refusal:
        region.operator.change_instance("i-1", moved)
    assert (refusal.value.disk, refusal.value.disk_zone) == ("boot", ZONE)
    region.operator.change_instance("i-1", moved, force=True)
    assert region.operator.instance("i-1").zone == OTHER_ZONE
    check(region.cloud.core.store)


def test_a_boot_disk_that_is_forced_onto_another_instance_survives_its_own() -> None:
    region = SmallRegion()
    region.add_instance("i-1", boot_disk="boot")
    region.add_instance("i-2")
    region.operator.attach("boot", "i-2", force=True)
    region.operator.terminate_instance("i-1")
    assert region.attached("i-2") == ["boot"]
    region.operator.terminate_instance("i-2")
    assert not region.operator.has_disk("boot")
    check(region.cloud.core.store)


@pytest.mark.parametrize("state", list(AttachmentState))
def test_an_attachment_is_put_into_any_state_and_released_from_it(state: AttachmentState) -> None:
    region = SmallRegion()
    region.add_instance("i-1")
    region.publish(region.add_disk("vol"))
    changed = region.operator.change_attachment("vol", "i-1", state=state)
    assert changed.state is state
    region.runtime.advance(1e6)
    assert region.states() == {"vol": state.value}
    region.operator.release(disk="vol")
    gone = state is AttachmentState.DETACHING
    assert region.states() == ({} if gone else {"vol": "attached"})


def test_a_leaving_disk_goes_on_leaving_unless_it_is_to_go_immediately() -> None:
    region = SmallRegion(detach=HELD)
    region.add_instance("i-1")
    region.operator.attach(region.add_disk("vol"), "i-1")
    leaving = region.operator.detach("vol", "i-1")
    region.operator.set_transitions(detach=Transition())
    assert region.operator.detach("vol", "i-1") == leaving
    assert region.operator.detach("vol", "i-1", force=True) == leaving
    assert region.operator.detach("vol", "i-1", immediately=True) is None


def test_where_zones_are_fixed_an_instance_moves_to_a_known_one_only() -> None:
    region = SmallRegion(zones_are_fixed=True)
    region.operator.add_zone(ZONE)
    region.operator.add_instance(Instance("i-1", ZONE))
    with pytest.raises(ZoneNotFound):
        region.operator.change_instance(
            "i-1", lambda item: replace(item, zone=OTHER_ZONE), force=True
        )


def test_an_attach_makes_the_disk_and_takes_it_back_if_it_is_refused(region: SmallRegion) -> None:
    for n in range(1):
        region.operator.attach(f"made-{n}", "i-1", make=True)
    with pytest.raises(SlotsExhausted):
        region.operator.attach("made-1", "i-1", make=True)
    assert region.operator.has_disk("made-0")
    assert not region.operator.has_disk("made-1")


def test_an_attachment_with_an_operators_tag_is_adopted_and_keeps_it(region: SmallRegion) -> None:
    region.operator.attach(region.add_disk("vol"), "i-1", tags={"owner": "me"})
    assert region.publish("vol").tags == {**CO_TAGS, "owner": "me"}


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("what", ["change", "remove_disk", "attach_anew"])
def test_who_waits_for_an_attachment_notices_what_an_operator_does(seed: int, what: str) -> None:
    runtime = SeededRuntime(seed)
    region = SmallRegion(attach=Transition(held=True), runtime=runtime)
    region.add_instance("i-1")
    attachment = region.operator.attach(region.add_disk("vol"), "i-1")
    ends: list[object] = []

    def wait() -> None:
        ends.append(region.operator.wait_until_settled(attachment, CallContext(runtime)))

    def act() -> None:
        if what == "change":
            region.operator.change_attachment(
                "vol", "i-1", state=type(attachment.state)("attached")
            )
        elif what == "remove_disk":
            region.operator.remove_disk("vol", force=True)
        else:
            region.operator.detach("vol", "i-1", immediately=True)
            region.operator.attach("vol", "i-1")

    runtime.run(wait, act)
    (end,) = ends
    assert (end is None) == (what != "change")

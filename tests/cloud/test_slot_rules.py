"""Which devices use a slot, and which operations fail on a full instance."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from mockdriver.cloud import AttachmentState, Instance, InstanceType, Transition, slots
from mockdriver.cloud.errors import SlotsExhausted
from tests.cloud.small_region import SmallRegion


def assert_full(region: SmallRegion, instance: str = "i-1") -> SlotsExhausted:
    """Assert that attaching one more disk fails and changes nothing."""
    before = region.operator.attachments(instance)
    disk = region.add_fresh_disk()
    with pytest.raises(SlotsExhausted) as error:
        region.publish(disk, instance)
    assert region.operator.attachments(instance) == before
    return error.value


def assert_free_slots(region: SmallRegion, count: int, instance: str = "i-1") -> None:
    """Assert that exactly `count` more disks can be attached."""
    for _ in range(count):
        region.publish(region.add_fresh_disk(), instance)
    assert_full(region, instance)


@pytest.mark.parametrize(
    ("instance", "used_slots", "free_slots"),
    [
        ({"slots": 1}, 0, 1),
        ({"slots": 40}, 0, 40),
        ({"slots": 5, "shared": True, "interfaces": 3}, 3, 2),
        ({"slots": 5, "shared": False, "interfaces": 3}, 0, 5),
        ({"slots": 4, "boot_disk": "boot"}, 1, 3),
        ({"slots": 4, "boot_disk": "boot", "boot_uses_slot": False}, 0, 4),
    ],
)
def test_instance_accepts_one_disk_per_free_slot(
    instance: dict[str, Any], used_slots: int, free_slots: int
) -> None:
    region = SmallRegion()
    region.add_instance(**instance)
    assert region.operator.slot_users("i-1") == used_slots
    assert_free_slots(region, free_slots)


def test_slots_exhausted_error_reports_the_instance_and_slot_counts() -> None:
    region = SmallRegion()
    region.add_instance(slots=3, shared=True, interfaces=2, boot_disk="vol-boot")
    error = assert_full(region)
    assert (error.instance, error.slots, error.users) == ("i-1", 3, 3)


def test_boot_disk_that_uses_no_slot_can_be_attached_to_a_full_instance() -> None:
    region = SmallRegion()
    region.add_instance(slots=0, boot_disk="boot", boot_uses_slot=False)
    assert region.boot_disks() == ["boot"]


def test_attached_disk_frees_its_slot_when_it_becomes_an_exempt_boot_disk() -> None:
    region = SmallRegion()
    region.add_instance(slots=1, boot_uses_slot=False)
    region.attach_new(1)
    region.operator.change_disk("vol-1", lambda disk: replace(disk, boot=True))
    assert_free_slots(region, 1)


@pytest.mark.parametrize(
    ("interface_counts", "boot_disk_counts", "spare_slots"),
    [(False, False, 1), (True, False, 0), (False, True, 0)],
)
def test_only_a_type_that_exempts_both_default_devices_can_start_one_disk_over_its_limit(
    interface_counts: bool, boot_disk_counts: bool, spare_slots: int
) -> None:
    region = SmallRegion()
    type_ = InstanceType(
        "t", 1, first_interface_uses_slot=interface_counts, boot_disk_uses_slot=boot_disk_counts
    )
    region.operator.add_instance(Instance("i-1", "zone-a", "t"), new_type=type_)
    assert_free_slots(region, 1)
    for disk in region.add_disks(spare_slots):
        region.operator.attach(disk, "i-1", is_declared=True)
    with pytest.raises(SlotsExhausted):
        region.operator.attach(region.add_fresh_disk(), "i-1", is_declared=True)


def test_multi_attached_disk_uses_a_slot_on_each_instance() -> None:
    region = SmallRegion()
    region.add_disk("shared", max_attachments=2)
    for name in ("i-1", "i-2"):
        region.add_instance(name, slots=1)
        region.publish("shared", name)
        assert_full(region, name)


def test_adding_an_interface_can_exceed_the_slot_limit() -> None:
    region = SmallRegion()
    region.add_instance(slots=3, shared=True, interfaces=1)
    region.attach_new(2)
    region.operator.add_network_interface("i-1")
    assert assert_full(region).users == 4


@pytest.mark.parametrize("state", list(AttachmentState))
def test_attachment_uses_a_slot_and_is_listed_in_every_state(state: AttachmentState) -> None:
    region = SmallRegion()
    region.add_instance(slots=1)
    region.attach_new(1)
    region.operator.change_attachment("vol-1", "i-1", state=state)
    assert region.listed() == ["vol-1"]
    assert_full(region)


def test_timed_detach_frees_its_slot_without_a_describe_call() -> None:
    region = SmallRegion(detach=Transition(after_seconds=2))
    region.add_instance(slots=1)
    region.attach_new(1)
    region.unpublish("vol-1")
    region.runtime.advance(1)
    assert_full(region)
    region.runtime.advance(1)
    assert_free_slots(region, 1)


# ----------------------------------------------------------------------------------------- types


def test_instance_without_a_type_has_no_limit() -> None:
    region = SmallRegion()
    region.operator.add_instance(Instance(id="i-1", zone="zone-a"), network_interfaces=3)
    region.attach_new(200)
    assert len(region.attached()) == 200


def test_instance_can_change_to_a_type_with_too_few_slots() -> None:
    region = SmallRegion()
    region.add_instance(slots=5)
    region.attach_new(5)
    small = region.put_type("smaller", slots=2)
    region.operator.change_instance_type("i-1", small.name)
    assert len(region.attached()) == 5
    assert assert_full(region).slots == 2


def test_editing_a_type_affects_all_of_its_instances() -> None:
    region = SmallRegion()
    region.add_instance("i-1", slots=1)
    region.operator.add_instance(Instance(id="i-2", zone="zone-a", type="type-of-i-1"))
    region.put_type("i-1", slots=2)
    assert_free_slots(region, 2, "i-1")
    assert_free_slots(region, 2, "i-2")


def test_slot_counts_match_the_kep_example() -> None:
    """The example in KEP-6011 has 25 slots, which disks share with 2 network interfaces.

    The boot disk, one manually attached disk and 8 CSI volumes are attached.
    """
    region = SmallRegion()
    region.add_instance(slots=25, shared=True, interfaces=2, boot_disk="vol-boot")
    region.operator.attach(region.add_disk("vol-manual"), "i-1")
    published = region.attach_new(8)
    reported = slots.max_volumes_per_node(region.type_of(), 2)
    unknown = set(region.listed()) - set(published)
    assert (reported, unknown) == (23, {"vol-boot", "vol-manual"})
    assert_free_slots(region, reported - len(unknown) - len(published))
    assert len(region.attached()) == 10 + 13

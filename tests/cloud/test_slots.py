"""The pure functions of mockdriver.cloud.slots."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.cloud import InstanceType, slots
from tests.seeds import examples

DEDICATED = InstanceType(name="dedicated", slots=10)
SHARED = InstanceType(name="shared", slots=10, network_interfaces_share_slots=True)
BOOT_OUTSIDE = InstanceType(name="boot-outside", slots=10, boot_disk_uses_slot=False)
NO_LIMIT = InstanceType(name="no-limit", slots=None, network_interfaces_share_slots=True)

counts = st.integers(min_value=0, max_value=300)


@settings(derandomize=True, deadline=None, max_examples=examples(100))
@given(st.integers(min_value=0, max_value=200), counts, st.booleans(), st.booleans())
def test_reported_limit_is_between_one_and_the_slot_count(
    slot_count: int, network_interfaces: int, shared: bool, boot_uses_slot: bool
) -> None:
    type_ = InstanceType(
        name="any",
        slots=slot_count,
        network_interfaces_share_slots=shared,
        boot_disk_uses_slot=boot_uses_slot,
    )
    assert 1 <= slots.max_volumes_per_node(type_, network_interfaces) <= max(1, slot_count)


@pytest.mark.parametrize(
    ("type_", "used_slots", "reported"),
    [(DEDICATED, 7, 10), (SHARED, 9, 8), (BOOT_OUTSIDE, 6, 10), (NO_LIMIT, 9, 0)],
    ids=lambda value: getattr(value, "name", str(value)),
)
def test_used_slots_and_reported_limit_depend_on_the_instance_type(
    type_: InstanceType, used_slots: int, reported: int
) -> None:
    """The instance has seven disks, including the boot disk, and two network interfaces."""
    assert slots.slot_users(type_, disks=7, boot_disks=1, network_interfaces=2) == used_slots
    assert slots.max_volumes_per_node(type_, 2) == reported

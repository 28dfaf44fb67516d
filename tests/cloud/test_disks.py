"""Creating, finding and deleting disks by the API."""

from __future__ import annotations

import pytest

from mockdriver.cloud import Transition
from mockdriver.cloud.errors import DiskSizeNotAllowed, ZoneFull, ZoneNotFound
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion


@pytest.fixture
def region() -> SmallRegion:
    region = SmallRegion()
    region.operator.add_zone(ZONE)
    return region


def test_a_created_disk_gets_no_id_that_a_disk_out_of_band_has(region: SmallRegion) -> None:
    probe = SmallRegion()
    probe.operator.add_zone(ZONE)
    first_id = probe.api.create_disk(ZONE, 10, probe.caller).id
    region.add_disk(first_id)
    assert region.api.create_disk(ZONE, 10, region.caller).id != first_id


@pytest.mark.parametrize("size_gib", [-1, 0, 65_537])
def test_a_disk_past_the_smallest_or_the_largest_is_refused(
    region: SmallRegion, size_gib: int
) -> None:
    with pytest.raises(DiskSizeNotAllowed) as refusal:
        region.api.create_disk(ZONE, size_gib, region.caller)
    assert (refusal.value.size_gib, refusal.value.min_gib, refusal.value.max_gib) == (
        size_gib,
        1 / 2**30,
        65_536,
    )


def test_a_disk_is_never_created_in_an_unknown_zone_even_where_zones_are_open(
    region: SmallRegion,
) -> None:
    with pytest.raises(ZoneNotFound) as refusal:
        region.api.create_disk(OTHER_ZONE, 10, region.caller)
    assert (refusal.value.zone, refusal.value.zones) == (OTHER_ZONE, (ZONE,))


def test_disks_are_found_by_a_tag_oldest_first(region: SmallRegion) -> None:
    first = region.api.create_disk(ZONE, 10, region.caller, tags={"name": "a", "of": "x"})
    region.api.create_disk(ZONE, 10, region.caller, tags={"name": "b"})
    third = region.api.create_disk(ZONE, 10, region.caller, tags={"name": "a"})
    found = region.api.find_disks("name", "a", region.caller)
    assert [item.disk for item in found] == [first, third]


# ---------------------------------------------------------------------------------------- listing


def listed(region: SmallRegion, after: int = 0, limit: int = 100) -> tuple[list[str], bool]:
    """Return the ids of a page, and whether more follow."""
    page = region.api.list_disks(after, limit, region.caller)
    return [description.disk.id for _, description in page.items], page.more


@pytest.mark.parametrize(
    ("limit", "count", "more"), [(1, 1, True), (4, 4, True), (5, 5, False), (6, 5, False)]
)
def test_a_page_knows_whether_more_follow(
    limit: int, count: int, more: bool, region: SmallRegion
) -> None:
    ids = region.add_disks(5)
    assert listed(region, limit=limit) == (ids[:count], more)


def test_a_place_stays_good_when_its_disk_has_gone(region: SmallRegion) -> None:
    region.add_disks(3)
    page = region.api.list_disks(0, 2, region.caller)
    last_place = page.items[-1][0]
    region.api.delete_disk("vol-2", region.caller)
    region.add_disk("vol-2")
    assert listed(region, after=last_place) == (["vol-3", "vol-2"], False)
    assert listed(region, after=region.cloud.core.store.disks.last_place) == ([], False)


def test_a_listed_disk_comes_with_its_attachments_and_that_is_a_read() -> None:
    region = SmallRegion(attach=Transition(after_reads=2))
    region.add_instance()
    region.operator.attach(region.add_disk("vol"), "i-1")
    states = []
    for _ in range(3):
        ((_, description),) = region.api.list_disks(0, 9, region.caller).items
        states.append(description.attachments[0].state.value)
    assert states == ["attaching", "attaching", "attached"]


# ------------------------------------------------------------------------------------------- room


def test_a_zone_has_room_until_its_disks_fill_it() -> None:
    region = SmallRegion(capacity_gib=100)
    region.operator.add_zone(ZONE)
    region.operator.add_zone(OTHER_ZONE)
    region.api.create_disk(ZONE, 60, region.caller)
    with pytest.raises(ZoneFull) as refusal:
        region.api.create_disk(ZONE, 41, region.caller)
    assert (refusal.value.zone, refusal.value.size_gib, refusal.value.available_gib) == (
        ZONE,
        41,
        40,
    )
    last = region.api.create_disk(ZONE, 40, region.caller)
    assert region.cloud.core.store.available_gib(ZONE) == 0
    assert region.cloud.core.store.available_gib(OTHER_ZONE) == 100
    region.api.delete_disk(last.id, region.caller)
    assert region.cloud.core.store.available_gib(ZONE) == 40

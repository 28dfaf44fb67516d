"""Creating, finding, listing and deleting disks through the API."""

from __future__ import annotations

import pytest

from mockdriver.cloud import Transition
from mockdriver.cloud.errors import DiskSizeNotAllowed, DiskTypeNotFound, ZoneFull, ZoneNotFound
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion


@pytest.fixture
def region() -> SmallRegion:
    region = SmallRegion()
    region.operator.add_zone(ZONE)
    return region


def test_generated_snapshot_id_skips_ids_already_in_use(region: SmallRegion) -> None:
    first_id = SmallRegion().cloud.fresh_id("snap")
    region.operator.take_snapshot(first_id, region.add_disk("vol"))
    assert region.cloud.fresh_id("snap") != first_id


def test_generated_disk_id_skips_ids_already_in_use(region: SmallRegion) -> None:
    probe = SmallRegion()
    probe.operator.add_zone(ZONE)
    first_id = probe.api.create_disk(ZONE, 10, probe.caller).id
    region.add_disk(first_id)
    assert region.api.create_disk(ZONE, 10, region.caller).id != first_id


@pytest.mark.parametrize("size_gib", [-1, 0, 65_537])
def test_create_disk_rejects_a_size_out_of_range(region: SmallRegion, size_gib: int) -> None:
    with pytest.raises(DiskSizeNotAllowed) as error:
        region.api.create_disk(ZONE, size_gib, region.caller)
    assert (error.value.size_gib, error.value.min_gib, error.value.max_gib) == (
        size_gib,
        1 / 2**30,
        65_536,
    )


def test_create_disk_rejects_an_unknown_zone(
    region: SmallRegion,
) -> None:
    with pytest.raises(ZoneNotFound) as error:
        region.api.create_disk(OTHER_ZONE, 10, region.caller)
    assert (error.value.zone, error.value.zones) == (OTHER_ZONE, (ZONE,))


def test_create_disk_rejects_an_unknown_type(region: SmallRegion) -> None:
    with pytest.raises(DiskTypeNotFound):
        region.api.create_disk(ZONE, 10, region.caller, type="unknown")


def test_find_disks_returns_tagged_disks_oldest_first(region: SmallRegion) -> None:
    first = region.api.create_disk(ZONE, 10, region.caller, tags={"name": "a", "of": "x"})
    region.api.create_disk(ZONE, 10, region.caller, tags={"name": "b"})
    third = region.api.create_disk(ZONE, 10, region.caller, tags={"name": "a"})
    found = region.api.find_disks("name", "a", region.caller)
    assert [item.disk for item in found] == [first, third]


# ---------------------------------------------------------------------------------------- listing


def list_page(region: SmallRegion, after: int = 0, limit: int = 100) -> tuple[list[str], bool]:
    """Return the ids of a page, and whether more follow."""
    page = region.api.list_disks(after, limit, region.caller)
    return [description.disk.id for _, description in page.items], page.more


@pytest.mark.parametrize(
    ("limit", "count", "more"), [(1, 1, True), (4, 4, True), (5, 5, False), (6, 5, False)]
)
def test_page_reports_whether_more_disks_follow(
    limit: int, count: int, more: bool, region: SmallRegion
) -> None:
    ids = region.add_disks(5)
    assert list_page(region, limit=limit) == (ids[:count], more)


def test_page_cursor_survives_disk_deletion(region: SmallRegion) -> None:
    region.add_disks(3)
    page = region.api.list_disks(0, 2, region.caller)
    cursor = page.items[-1][0]
    region.api.delete_disk("vol-2", region.caller)
    region.add_disk("vol-2")
    assert list_page(region, after=cursor) == (["vol-3", "vol-2"], False)
    assert list_page(region, after=region.cloud.core.store.disks.last_position) == ([], False)


def test_next_page_repeats_no_disk_after_most_were_deleted(region: SmallRegion) -> None:
    for id in region.add_disks(9)[1:-1]:
        region.api.delete_disk(id, region.caller)
    ((cursor, _),) = region.api.list_disks(0, 1, region.caller).items
    assert list_page(region, after=cursor) == (["vol-9"], False)


def test_list_disks_includes_attachments_and_counts_as_a_read() -> None:
    region = SmallRegion(attach=Transition(after_reads=2))
    region.add_instance()
    region.operator.attach(region.add_disk("vol"), "i-1")
    states = []
    for _ in range(3):
        ((_, description),) = region.api.list_disks(0, 9, region.caller).items
        states.append(description.attachments[0].state.value)
    assert states == ["attaching", "attaching", "attached"]


# ----------------------------------------------------------------------------------------- capacity


def test_create_disk_fails_when_the_zone_is_full() -> None:
    region = SmallRegion(capacity_gib=100)
    region.operator.add_zone(ZONE)
    region.operator.add_zone(OTHER_ZONE)
    region.api.create_disk(ZONE, 60, region.caller)
    with pytest.raises(ZoneFull) as error:
        region.api.create_disk(ZONE, 41, region.caller)
    assert (error.value.zone, error.value.size_gib, error.value.available_gib) == (
        ZONE,
        41,
        40,
    )
    last = region.api.create_disk(ZONE, 40, region.caller)
    assert region.cloud.core.store.available_gib(ZONE) == 0
    assert region.cloud.core.store.available_gib(OTHER_ZONE) == 100
    region.api.delete_disk(last.id, region.caller)
    assert region.cloud.core.store.available_gib(ZONE) == 40

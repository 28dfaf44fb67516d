"""ListVolumes, its pagination, and ControllerGetVolume."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from csi_spec import csi_pb2
from mockdriver.cloud import Disk, Instance, Transition
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import LIST_VOLUMES_PUBLISHED_NODES
from mockdriver.driver.controller import paging
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.small_driver import SmallDriver, assert_ok, ids_of
from tests.seeds import examples


def small_driver(disks: int = 0, **options: Any) -> SmallDriver:
    """Return a driver with `disks` data disks and one instance with a boot disk."""
    region = SmallRegion()
    region.add_instance("i-1", boot_disk="vol-boot")
    region.add_disks(disks)
    return SmallDriver(region, **options)


def list_volumes(driver: SmallDriver, max_entries: int = 0, token: str = "") -> CallResult:
    request = csi_pb2.ListVolumesRequest(max_entries=max_entries, starting_token=token)
    return driver.call("ListVolumes", request)


def pages(driver: SmallDriver, max_entries: int = 0) -> Iterator[csi_pb2.ListVolumesResponse]:
    """Yield every page, following `next_token`."""
    token = ""
    while True:
        page = assert_ok(list_volumes(driver, max_entries, token))
        yield page
        token = page.next_token
        if not token:
            return


def all_ids(driver: SmallDriver, max_entries: int = 0) -> list[str]:
    return [id for page in pages(driver, max_entries) for id in ids_of(page)]


# ----------------------------------------------------------------------------------- listed volumes


def test_all_volumes_are_listed_in_creation_order() -> None:
    driver = small_driver(2)
    created = assert_ok(driver.create("pvc-1")).volume
    driver.region.add_disk("vol-late")
    assert all_ids(driver) == ["vol-1", "vol-2", created.volume_id, "vol-late"]


def test_boot_disks_are_not_listed() -> None:
    driver = small_driver(1)
    driver.region.add_instance("i-2", boot_disk="vol-boot-2")
    assert all_ids(driver) == ["vol-1"]
    assert all_ids(driver, 1) == ["vol-1"]


# ------------------------------------------------------------------------------- published nodes


def get(driver: SmallDriver, volume: str) -> CallResult:
    request = csi_pb2.ControllerGetVolumeRequest(volume_id=volume)
    return driver.call("ControllerGetVolume", request)


def listed_nodes(driver: SmallDriver, volume: str) -> list[str]:
    """Return a volume's published nodes. ListVolumes and ControllerGetVolume must agree."""
    entry = next(
        entry
        for entry in assert_ok(list_volumes(driver)).entries
        if entry.volume.volume_id == volume
    )
    response = assert_ok(get(driver, volume))
    assert response.status.published_node_ids == entry.status.published_node_ids
    assert response.volume == entry.volume
    assert entry.HasField("status")
    return list(entry.status.published_node_ids)


def test_published_nodes_follow_publish_and_unpublish() -> None:
    driver = small_driver(1)
    assert listed_nodes(driver, "vol-1") == []
    assert_ok(driver.publish("vol-1"))
    assert listed_nodes(driver, "vol-1") == ["i-1"]
    assert_ok(driver.unpublish("vol-1"))
    assert listed_nodes(driver, "vol-1") == []


@pytest.mark.parametrize(
    ("transitions", "act", "nodes"),
    [
        ({"attach": Transition(held=True)}, lambda operator: None, []),
        ({"detach": Transition(held=True)}, lambda operator: None, ["i-1"]),
        (
            {"detach": Transition(held=True)},
            lambda operator: operator.detach("vol", "i-1"),
            ["i-1"],
        ),
    ],
    ids=["attaching", "attached", "detaching"],
)
def test_published_nodes_include_detaching_but_not_attaching_volumes(
    transitions: dict[str, Transition], act: Callable[[Any], object], nodes: list[str]
) -> None:
    region = SmallRegion(**transitions)  # type: ignore[arg-type]
    region.add_instance("i-1")
    region.operator.attach(region.add_disk("vol"), "i-1")
    act(region.operator)
    assert listed_nodes(SmallDriver(region), "vol") == nodes


def test_list_volumes_omits_published_nodes_without_the_capability() -> None:
    driver = small_driver(1, switches={LIST_VOLUMES_PUBLISHED_NODES: False})
    assert_ok(driver.publish("vol-1"))
    (entry,) = assert_ok(list_volumes(driver)).entries
    assert not entry.HasField("status")
    assert list(assert_ok(get(driver, "vol-1")).status.published_node_ids) == ["i-1"]


@pytest.mark.parametrize("volume", ["vol-no-such", "vol-boot", "VOL-1", "vol-1 "])
def test_getting_a_boot_disk_or_unknown_volume_returns_not_found(volume: str) -> None:
    result = get(small_driver(1), volume)
    assert result.code == "NOT_FOUND"
    assert result.message == f"disk {volume!r} does not exist"


# ----------------------------------------------------------------------------------------- pages


@pytest.mark.parametrize(
    ("max_entries", "sizes"),
    [
        (0, [5]),
        (1, [1, 1, 1, 1, 1]),
        (2, [2, 2, 1]),
        (4, [4, 1]),
        (5, [5]),
        (6, [5]),
        (2**31 - 1, [5]),
    ],
)
def test_pages_respect_max_entries_and_the_last_has_no_token(
    max_entries: int, sizes: list[int]
) -> None:
    driver = small_driver(5)
    found = [ids_of(page) for page in pages(driver, max_entries)]
    assert [len(page) for page in found] == sizes
    assert [id for page in found for id in page] == [f"vol-{number}" for number in range(1, 6)]


@pytest.mark.parametrize("max_entries", [-1, -(2**31)])
def test_negative_max_entries_is_rejected(max_entries: int) -> None:
    result = list_volumes(small_driver(1), max_entries)
    assert result.code == "INVALID_ARGUMENT"
    assert result.message == f"max_entries: must not be negative, got {max_entries}"


@pytest.mark.parametrize(
    "token",
    [
        *("0", "-1", "+1", "01", " 1", "1 ", "1.0", "1e0", "0x1", "¹", "\u0661", "token", "vol-1"),
        *("5", "999999999999999999", "9" * 100, "\n", "%s%n", "../1", "None", "true"),
    ],
)
def test_invalid_starting_token_returns_aborted(token: str) -> None:
    result = list_volumes(small_driver(3), token=token)
    assert result.code == "ABORTED"
    assert result.message == f"starting_token: {token!r} was not issued by this driver"


def test_page_token_survives_volume_deletion() -> None:
    driver = small_driver(5)
    token = assert_ok(list_volumes(driver, 2)).next_token
    for volume in ("vol-2", "vol-3"):
        assert_ok(driver.delete(volume))
    assert ids_of(assert_ok(list_volumes(driver, 2, token))) == ["vol-4", "vol-5"]


CHANGES = st.lists(st.sampled_from(["add", "add boot", "delete", "page"]), min_size=1, max_size=40)


@settings(max_examples=examples(60), deadline=None)
@given(changes=CHANGES, max_entries=st.integers(1, 4), start=st.integers(0, 8))
def test_volume_that_exists_throughout_pagination_is_listed_exactly_once(
    changes: list[str], max_entries: int, start: int
) -> None:
    driver = small_driver(start)
    surviving, listed, token, started = set(all_ids(driver)), [], "", False
    for number, change in enumerate(changes):
        if change == "add":
            driver.region.add_disk(f"new-{number}")
        elif change == "add boot":
            driver.region.add_instance(f"i-{number}x", boot_disk=f"boot-{number}")
        elif change == "delete" and surviving:
            assert_ok(driver.delete(surviving.pop()))
        elif change == "page" and (token or not started):
            page = assert_ok(list_volumes(driver, max_entries, token))
            started, token = True, page.next_token
            assert len(page.entries) <= max_entries
            listed += ids_of(page)
    while token or not started:
        page = assert_ok(list_volumes(driver, max_entries, token))
        started, token = True, page.next_token
        listed += ids_of(page)
    assert len(listed) == len(set(listed))
    assert surviving <= set(listed)
    assert not any(id.startswith("boot") for id in listed)


# ---------------------------------------------------------------------------------------- page size


@pytest.mark.parametrize("max_entries", [0, 2_499])
def test_page_size_is_capped_at_1000_volumes(max_entries: int) -> None:
    driver = small_driver(2_500)
    found = list(pages(driver, max_entries))
    assert [len(page.entries) for page in found] == [1_000, 1_000, 500]
    assert len({id for page in found for id in ids_of(page)}) == 2_500


def test_published_nodes_are_truncated_to_fit_the_page(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(paging, "MAX_PAGE_BYTES", 30_000)
    driver = small_driver(1)
    nodes = [f"{number:0256d}" for number in range(130)]
    driver.operator.add_disk(Disk(id="vol-busy", zone=ZONE, max_attachments=len(nodes)))
    driver.region.add_disk("vol-last")
    for node in nodes:
        driver.operator.add_instance(Instance(id=node, zone=ZONE), network_interfaces=0)
        driver.operator.attach("vol-busy", node)
    found = list(pages(driver))
    assert max(page.ByteSize() for page in found) <= 30_000
    entries = {entry.volume.volume_id: entry for page in found for entry in page.entries}
    assert list(entries) == ["vol-1", "vol-busy", "vol-last"]
    reported = list(entries["vol-busy"].status.published_node_ids)
    assert reported == nodes[: len(reported)]
    assert len(reported) > 100


def test_volume_that_does_not_fit_starts_the_next_page(monkeypatch: pytest.MonkeyPatch) -> None:
    driver = small_driver(5)
    entry_bytes = assert_ok(list_volumes(driver)).entries[0].ByteSize() + paging.FRAME_BYTES
    monkeypatch.setattr(paging, "MAX_PAGE_BYTES", 2 * entry_bytes)
    assert [len(page.entries) for page in pages(driver)] == [2, 2, 1]


@pytest.mark.parametrize(("missing_bytes", "nodes"), [(0, ["i-1"]), (1, [])])
def test_published_node_is_listed_only_if_it_fits_beside_its_volume(
    missing_bytes: int, nodes: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    driver = small_driver(1)
    volume_bytes = assert_ok(list_volumes(driver)).entries[0].ByteSize()
    needed_bytes = volume_bytes + len("i-1") + 2 * paging.FRAME_BYTES
    monkeypatch.setattr(paging, "MAX_PAGE_BYTES", needed_bytes - missing_bytes)
    assert_ok(driver.publish("vol-1"))
    assert assert_ok(list_volumes(driver)).entries[0].status.published_node_ids == nodes

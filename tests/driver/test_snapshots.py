"""Snapshots of volumes, alone and in groups, and volumes that are made of something."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from mockdriver.cloud import Disk, Transition
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import (
    CLONE_VOLUME,
    CREATE_DELETE_SNAPSHOT,
    SNAPSHOT_ACCESSIBILITY_CONSTRAINTS,
)
from mockdriver.driver.errors import PathInTheWay
from mockdriver.driver.mounts.contents import Contents
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion
from tests.driver.small_driver import GIB, SmallDriver, assert_ok, in_zone, topology
from tests.driver.test_listing import ids_of as volume_ids_of


class Kept(Contents):
    """What disks and snapshots hold, as a text each."""

    def __init__(self) -> None:
        self.contents = {"vol": "hello"}

    def copy(self, copies: Mapping[str, str]) -> None:
        for from_id, to_id in copies.items():
            if self.contents.get(from_id) == "damaged":
                raise PathInTheWay("volume", "cannot be read")
            self.contents[to_id] = self.contents.get(from_id, "")

    def remove(self, id: str) -> None:
        self.contents.pop(id, None)


def driver_with(**options: Any) -> SmallDriver:
    """Return a driver with a node in each of two zones and the volume `vol` of 7 GiB."""
    region = SmallRegion(snapshot=options.pop("snapshot", Transition()))
    region.add_instance("i-1", boot_disk="boot")
    region.add_instance("i-2", zone=OTHER_ZONE)
    region.operator.add_disk(Disk("vol", ZONE, size_gib=7))
    return SmallDriver(region, contents=Kept(), **options)


def contents(driver: SmallDriver) -> dict[str, str]:
    kept = driver.driver.contents
    assert isinstance(kept, Kept)
    return kept.contents


def snapshot(
    driver: SmallDriver, name: str = "s", volume: str = "vol", **fields: Any
) -> CallResult:
    return driver.ask("CreateSnapshot", source_volume_id=volume, name=name, **fields)


def snapshot_id(driver: SmallDriver, name: str = "s", **fields: Any) -> str:
    return str(assert_ok(snapshot(driver, name, **fields)).snapshot.snapshot_id)


def restored(driver: SmallDriver, snapshot_id: str, name: str = "new", **fields: Any) -> CallResult:
    source = {"snapshot": {"snapshot_id": snapshot_id}}
    return driver.create(name, volume_content_source=source, **fields)


def cloned(driver: SmallDriver, volume_id: str, name: str = "new", **fields: Any) -> CallResult:
    return driver.create(name, volume_content_source={"volume": {"volume_id": volume_id}}, **fields)


def size(gib: int, limit: int = 0) -> dict[str, int]:
    return {"required_bytes": gib * GIB, "limit_bytes": limit * GIB}


# --------------------------------------------------------------------------------- taking them


def test_a_snapshot_tells_what_it_is_of() -> None:
    driver = driver_with()
    taken = assert_ok(snapshot(driver)).snapshot
    assert (taken.source_volume_id, taken.size_bytes, taken.ready_to_use) == ("vol", 7 * GIB, True)
    assert taken.creation_time.ToJsonString() == "2026-01-01T00:00:00Z"
    assert assert_ok(driver.ask("GetSnapshot", snapshot_id=taken.snapshot_id)).snapshot == taken


def test_a_name_is_one_snapshot_of_one_volume() -> None:
    driver = driver_with()
    first = assert_ok(snapshot(driver))
    driver.operator.remove_disk("vol")
    assert assert_ok(snapshot(driver)) == first
    assert snapshot(driver, volume="other").code == "ALREADY_EXISTS"


@pytest.mark.parametrize("volume", ["boot", "no-such"])
def test_what_is_no_volume_has_no_snapshot(volume: str) -> None:
    driver = driver_with()
    assert snapshot(driver, volume=volume).code == "NOT_FOUND"
    assert contents(driver) == {"vol": "hello"}


def test_a_snapshot_is_there_before_it_is_ready() -> None:
    driver = driver_with(snapshot=Transition(after_seconds=5))
    taken = assert_ok(snapshot(driver)).snapshot
    assert not taken.ready_to_use
    assert restored(driver, taken.snapshot_id).code == "ABORTED"
    driver.runtime.advance(5)
    assert assert_ok(snapshot(driver)).snapshot.ready_to_use
    assert restored(driver, taken.snapshot_id).ok


def test_who_asks_again_and_again_learns_when_it_is_ready() -> None:
    driver = driver_with(snapshot=Transition(after_reads=2))
    ready = [assert_ok(snapshot(driver)).snapshot.ready_to_use for _ in range(4)]
    assert ready == [False, False, False, True]


def test_a_snapshot_can_be_held_until_an_operator_lets_it_go() -> None:
    driver = driver_with(snapshot=Transition(held=True))
    snapshot(driver)
    driver.runtime.advance(1_000)
    assert not assert_ok(snapshot(driver)).snapshot.ready_to_use
    assert driver.operator.release(disk="vol") == 1
    assert assert_ok(snapshot(driver)).snapshot.ready_to_use


def test_a_snapshot_that_is_gone_is_deleted() -> None:
    driver = driver_with()
    id = snapshot_id(driver)
    for _ in range(2):
        assert driver.ask("DeleteSnapshot", snapshot_id=id).ok
    assert driver.ask("GetSnapshot", snapshot_id=id).code == "NOT_FOUND"
    assert contents(driver) == {"vol": "hello"}


# -------------------------------------------------------------------------------- listing them


def ids_of(answer: CallResult) -> list[str]:
    return [entry.snapshot.snapshot_id for entry in assert_ok(answer).entries]


def test_snapshots_are_listed_page_by_page_and_by_what_they_are() -> None:
    driver = driver_with()
    driver.region.add_disk("other")
    ids = [snapshot_id(driver, f"s-{n}", volume="other" if n == 2 else "vol") for n in range(5)]
    found, token = [], ""
    while True:
        page = driver.ask("ListSnapshots", max_entries=2, starting_token=token)
        found += ids_of(page)
        token = assert_ok(page).next_token
        if not token:
            break
    assert found == ids
    assert ids_of(driver.ask("ListSnapshots", source_volume_id="other")) == [ids[2]]
    assert ids_of(driver.ask("ListSnapshots", snapshot_id=ids[1])) == [ids[1]]
    assert ids_of(driver.ask("ListSnapshots", snapshot_id=ids[1], source_volume_id="other")) == []
    assert driver.ask("ListSnapshots", starting_token="x").code == "ABORTED"
    assert driver.ask("ListSnapshots", max_entries=-1).code == "INVALID_ARGUMENT"


# ------------------------------------------------------------------------ volumes made of them


@pytest.mark.parametrize("make", [restored, cloned])
def test_a_volume_has_what_its_source_had(make: Any) -> None:
    driver = driver_with()
    source = snapshot_id(driver) if make is restored else "vol"
    contents(driver)["vol"] = "hello" if make is cloned else "later"
    volume = assert_ok(make(driver, source)).volume
    assert contents(driver)[volume.volume_id] == "hello"
    assert volume.capacity_bytes == 7 * GIB
    kind = volume.content_source.WhichOneof("type")
    assert getattr(getattr(volume.content_source, kind), f"{kind}_id") == source
    assert assert_ok(make(driver, source)).volume == volume
    assert make(driver, "another").code == driver.create("new").code == "ALREADY_EXISTS"
    assert make(driver, "another", "newer").code == "NOT_FOUND"


def test_a_repeat_is_ok_when_the_source_has_gone() -> None:
    driver = driver_with()
    id = snapshot_id(driver)
    volume = assert_ok(restored(driver, id))
    driver.ask("DeleteSnapshot", snapshot_id=id)
    assert assert_ok(restored(driver, id)) == volume


@pytest.mark.parametrize(
    ("wanted", "code", "gib"),
    [
        (size(9), "OK", 9),
        (size(0, 8), "OK", 7),
        (size(6), "OUT_OF_RANGE", 0),
        (size(0, 6), "OUT_OF_RANGE", 0),
    ],
)
def test_a_volume_is_never_smaller_than_its_source(wanted: Any, code: str, gib: int) -> None:
    driver = driver_with()
    for answer in (
        restored(driver, snapshot_id(driver), "a", capacity_range=wanted),
        cloned(driver, "vol", "b", capacity_range=wanted),
    ):
        assert answer.code == code, answer.message
        assert code != "OK" or assert_ok(answer).volume.capacity_bytes == gib * GIB
    assert len(contents(driver)) == (4 if code == "OK" else 2)


@pytest.mark.parametrize(
    ("off", "make"), [(CREATE_DELETE_SNAPSHOT, restored), (CLONE_VOLUME, cloned)]
)
def test_a_source_is_refused_rather_than_the_volume_left_empty(off: Any, make: Any) -> None:
    driver = driver_with(switches={off: False})
    driver.operator.take_snapshot("snap", "vol")
    answer = make(driver, "snap")
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message.startswith("volume_content_source.")
    assert driver.cloud_calls() == {}


def test_a_copy_that_fails_leaves_nothing() -> None:
    driver = driver_with()
    contents(driver)["vol"] = "damaged"
    assert snapshot(driver).code == cloned(driver, "vol").code == "FAILED_PRECONDITION"
    assert list(contents(driver)) == ["vol"]
    assert ids_of(driver.ask("ListSnapshots")) == []
    assert volume_ids_of(assert_ok(driver.call("ListVolumes"))) == ["vol"]


# ------------------------------------------------------------------------------ where they are


def test_a_snapshot_can_be_for_one_zone_only() -> None:
    driver = driver_with()
    there = in_zone(OTHER_ZONE)
    taken = assert_ok(snapshot(driver, accessibility_requirements=there)).snapshot
    assert list(taken.accessible_topology) == [topology(OTHER_ZONE)]
    here = restored(driver, taken.snapshot_id, "a", accessibility_requirements=in_zone(ZONE))
    assert here.code == "RESOURCE_EXHAUSTED"
    for name, wanted in (
        ("b", {}),
        ("c", {"accessibility_requirements": in_zone(ZONE, OTHER_ZONE)}),
    ):
        volume = assert_ok(restored(driver, taken.snapshot_id, name, **wanted)).volume
        assert list(volume.accessible_topology) == [topology(OTHER_ZONE)]
    repeat = snapshot(driver, accessibility_requirements=in_zone(ZONE))
    assert repeat.code == "ALREADY_EXISTS"


def test_a_snapshot_that_is_everywhere_names_no_place() -> None:
    driver = driver_with()
    everywhere = in_zone(ZONE, OTHER_ZONE)
    assert not assert_ok(snapshot(driver, "a")).snapshot.accessible_topology
    answer = snapshot(driver, "b", accessibility_requirements=everywhere)
    assert not assert_ok(answer).snapshot.accessible_topology
    nowhere = snapshot(driver, "c", accessibility_requirements=in_zone("no-such"))
    assert nowhere.code == "RESOURCE_EXHAUSTED"


def test_without_the_capability_a_place_is_not_known() -> None:
    driver = driver_with(switches={SNAPSHOT_ACCESSIBILITY_CONSTRAINTS: False})
    taken = assert_ok(snapshot(driver, accessibility_requirements=in_zone("no-such"))).snapshot
    assert not taken.accessible_topology


# -------------------------------------------------------------------------------------- groups


def group(driver: SmallDriver, *volumes: str, name: str = "g", **fields: Any) -> CallResult:
    return driver.ask("CreateVolumeGroupSnapshot", name=name, source_volume_ids=volumes, **fields)


def members(taken: Any) -> dict[str, Any]:
    """Return what names a group and its snapshots in a request."""
    return {
        "group_snapshot_id": taken.group_snapshot_id,
        "snapshot_ids": [item.snapshot_id for item in taken.snapshots],
    }


def two_volumes(**options: Any) -> SmallDriver:
    driver = driver_with(**options)
    driver.region.add_disk("vol-2")
    return driver


def test_a_group_is_taken_at_one_moment() -> None:
    driver = two_volumes(snapshot=Transition(after_seconds=5))
    taken = assert_ok(group(driver, "vol", "vol-2")).group_snapshot
    assert [item.source_volume_id for item in taken.snapshots] == ["vol", "vol-2"]
    assert {item.group_snapshot_id for item in taken.snapshots} == {taken.group_snapshot_id}
    assert {item.creation_time.ToJsonString() for item in taken.snapshots} == {
        taken.creation_time.ToJsonString()
    }
    assert not taken.ready_to_use
    driver.runtime.advance(5)
    assert assert_ok(group(driver, "vol-2", "vol")).group_snapshot.ready_to_use
    assert assert_ok(
        driver.ask("GetVolumeGroupSnapshot", **members(taken))
    ).group_snapshot.ready_to_use


def test_a_group_is_whole_or_not_there() -> None:
    driver = two_volumes()
    assert group(driver, "vol", "no-such").code == "NOT_FOUND"
    contents(driver)["vol-2"] = "damaged"
    assert group(driver, "vol", "vol-2").code == "FAILED_PRECONDITION"
    assert ids_of(driver.ask("ListSnapshots")) == []
    assert contents(driver) == {"vol": "hello", "vol-2": "damaged"}


def test_a_name_is_one_group_of_the_same_volumes_and_parameters() -> None:
    driver = two_volumes()
    assert_ok(group(driver, "vol"))
    assert group(driver, "vol", "vol-2").code == "ALREADY_EXISTS"
    assert group(driver, "vol", parameters={"a": "b"}).code == "ALREADY_EXISTS"
    assert group(driver, "vol", "vol", name="other").code == "INVALID_ARGUMENT"


def test_a_group_goes_as_a_whole() -> None:
    driver = two_volumes()
    taken = assert_ok(group(driver, "vol", "vol-2")).group_snapshot
    one = taken.snapshots[0].snapshot_id
    assert driver.ask("DeleteSnapshot", snapshot_id=one).code == "INVALID_ARGUMENT"
    assert restored(driver, one).ok
    some = {**members(taken), "snapshot_ids": [one]}
    for rpc in ("GetVolumeGroupSnapshot", "DeleteVolumeGroupSnapshot"):
        assert driver.ask(rpc, **some).code == "INVALID_ARGUMENT"
    for _ in range(2):
        assert driver.ask("DeleteVolumeGroupSnapshot", **members(taken)).ok
    assert driver.ask("GetVolumeGroupSnapshot", **members(taken)).code == "NOT_FOUND"
    assert ids_of(driver.ask("ListSnapshots")) == []

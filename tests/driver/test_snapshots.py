"""Snapshots, group snapshots, and creating volumes from a snapshot or another volume."""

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
from mockdriver.mounts.contents import Contents
from mockdriver.request_errors import PathInTheWay
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import GIB, SmallDriver, assert_ok, in_zone, size, topology
from tests.driver.small_driver import ids_of as volume_ids_of


class InMemoryContents(Contents):
    """Stores the contents of each disk and snapshot as a string."""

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
    return SmallDriver(region, contents=InMemoryContents(), **options)


def contents(driver: SmallDriver) -> dict[str, str]:
    storage = driver.driver.contents
    assert isinstance(storage, InMemoryContents)
    return storage.contents


def snapshot(
    driver: SmallDriver, name: str = "s", volume: str = "vol", **fields: Any
) -> CallResult:
    return driver.call_with_fields("CreateSnapshot", source_volume_id=volume, name=name, **fields)


def snapshot_id(driver: SmallDriver, name: str = "s", **fields: Any) -> str:
    return str(assert_ok(snapshot(driver, name, **fields)).snapshot.snapshot_id)


def restore(driver: SmallDriver, snapshot_id: str, name: str = "new", **fields: Any) -> CallResult:
    source = {"snapshot": {"snapshot_id": snapshot_id}}
    return driver.create(name, volume_content_source=source, **fields)


def clone(driver: SmallDriver, volume_id: str, name: str = "new", **fields: Any) -> CallResult:
    return driver.create(name, volume_content_source={"volume": {"volume_id": volume_id}}, **fields)


# ----------------------------------------------------------------------------------------- creating


def test_snapshot_reports_its_source_size_and_creation_time() -> None:
    driver = driver_with()
    created = assert_ok(snapshot(driver)).snapshot
    assert (created.source_volume_id, created.size_bytes, created.ready_to_use) == (
        "vol",
        7 * GIB,
        True,
    )
    assert created.creation_time.ToJsonString() == "2026-01-01T00:00:00Z"
    assert (
        assert_ok(driver.call_with_fields("GetSnapshot", snapshot_id=created.snapshot_id)).snapshot
        == created
    )


def test_create_snapshot_is_idempotent_by_name() -> None:
    driver = driver_with()
    first = assert_ok(snapshot(driver))
    driver.operator.remove_disk("vol")
    assert assert_ok(snapshot(driver)) == first
    assert snapshot(driver, volume="other").code == "ALREADY_EXISTS"


@pytest.mark.parametrize("volume", ["boot", "no-such"])
def test_snapshot_of_a_boot_disk_or_unknown_volume_returns_not_found(volume: str) -> None:
    driver = driver_with()
    assert snapshot(driver, volume=volume).code == "NOT_FOUND"
    assert contents(driver) == {"vol": "hello"}


def test_snapshot_cannot_be_restored_until_it_is_ready() -> None:
    driver = driver_with(snapshot=Transition(after_seconds=5))
    created = assert_ok(snapshot(driver)).snapshot
    assert not created.ready_to_use
    assert restore(driver, created.snapshot_id).code == "ABORTED"
    driver.runtime.advance(5)
    assert assert_ok(snapshot(driver)).snapshot.ready_to_use
    assert restore(driver, created.snapshot_id).ok


def test_create_snapshot_retries_count_as_polls_until_the_snapshot_is_ready() -> None:
    driver = driver_with(snapshot=Transition(after_reads=2))
    ready = [assert_ok(snapshot(driver)).snapshot.ready_to_use for _ in range(4)]
    assert ready == [False, False, False, True]


def test_held_snapshot_becomes_ready_when_released() -> None:
    driver = driver_with(snapshot=Transition(held=True))
    snapshot(driver)
    driver.runtime.advance(1_000)
    assert not assert_ok(snapshot(driver)).snapshot.ready_to_use
    assert driver.operator.release(disk="vol") == 1
    assert assert_ok(snapshot(driver)).snapshot.ready_to_use


def test_delete_snapshot_is_idempotent() -> None:
    driver = driver_with()
    id = snapshot_id(driver)
    for _ in range(2):
        assert driver.call_with_fields("DeleteSnapshot", snapshot_id=id).ok
    assert driver.call_with_fields("GetSnapshot", snapshot_id=id).code == "NOT_FOUND"
    assert contents(driver) == {"vol": "hello"}


# ------------------------------------------------------------------------------------------ listing


def ids_of(result: CallResult) -> list[str]:
    return [entry.snapshot.snapshot_id for entry in assert_ok(result).entries]


def test_list_snapshots_supports_pagination_and_filters() -> None:
    driver = driver_with()
    driver.region.add_disk("other")
    ids = [snapshot_id(driver, f"s-{n}", volume="other" if n == 2 else "vol") for n in range(5)]
    found, token = [], ""
    while True:
        page = driver.call_with_fields("ListSnapshots", max_entries=2, starting_token=token)
        found += ids_of(page)
        token = assert_ok(page).next_token
        if not token:
            break
    assert found == ids
    assert ids_of(driver.call_with_fields("ListSnapshots", source_volume_id="other")) == [ids[2]]
    assert ids_of(driver.call_with_fields("ListSnapshots", snapshot_id=ids[1])) == [ids[1]]
    assert (
        ids_of(
            driver.call_with_fields("ListSnapshots", snapshot_id=ids[1], source_volume_id="other")
        )
        == []
    )
    assert driver.call_with_fields("ListSnapshots", starting_token="x").code == "ABORTED"
    assert driver.call_with_fields("ListSnapshots", max_entries=-1).code == "INVALID_ARGUMENT"


# ---------------------------------------------------------------------------- restoring and cloning


@pytest.mark.parametrize("create_from", [restore, clone])
def test_restored_or_cloned_volume_has_the_source_contents(create_from: Any) -> None:
    driver = driver_with()
    source = snapshot_id(driver) if create_from is restore else "vol"
    contents(driver)["vol"] = "hello" if create_from is clone else "later"
    volume = assert_ok(create_from(driver, source)).volume
    assert contents(driver)[volume.volume_id] == "hello"
    assert volume.capacity_bytes == 7 * GIB
    kind = volume.content_source.WhichOneof("type")
    assert getattr(getattr(volume.content_source, kind), f"{kind}_id") == source
    assert assert_ok(create_from(driver, source)).volume == volume
    assert create_from(driver, "another").code == driver.create("new").code == "ALREADY_EXISTS"
    assert create_from(driver, "another", "newer").code == "NOT_FOUND"


def test_restore_retry_succeeds_after_the_snapshot_is_deleted() -> None:
    driver = driver_with()
    id = snapshot_id(driver)
    volume = assert_ok(restore(driver, id))
    driver.call_with_fields("DeleteSnapshot", snapshot_id=id)
    assert assert_ok(restore(driver, id)) == volume


@pytest.mark.parametrize(
    ("requested", "code", "gib"),
    [
        (size(9), "OK", 9),
        (size(0, 8), "OK", 7),
        (size(6), "OUT_OF_RANGE", 0),
        (size(0, 6), "OUT_OF_RANGE", 0),
    ],
)
def test_new_volume_cannot_be_smaller_than_its_source(requested: Any, code: str, gib: int) -> None:
    driver = driver_with()
    for result in (
        restore(driver, snapshot_id(driver), "a", capacity_range=requested),
        clone(driver, "vol", "b", capacity_range=requested),
    ):
        assert result.code == code, result.message
        assert code != "OK" or assert_ok(result).volume.capacity_bytes == gib * GIB
    assert len(contents(driver)) == (4 if code == "OK" else 2)


@pytest.mark.parametrize(
    ("disabled", "create_from"), [(CREATE_DELETE_SNAPSHOT, restore), (CLONE_VOLUME, clone)]
)
def test_content_source_is_rejected_without_its_capability(disabled: Any, create_from: Any) -> None:
    driver = driver_with(switches={disabled: False})
    driver.operator.take_snapshot("snap", "vol")
    result = create_from(driver, "snap")
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.startswith("volume_content_source.")
    assert driver.cloud_calls() == {}


def test_failed_copy_leaves_no_volume_or_snapshot() -> None:
    driver = driver_with()
    contents(driver)["vol"] = "damaged"
    assert snapshot(driver).code == clone(driver, "vol").code == "FAILED_PRECONDITION"
    assert list(contents(driver)) == ["vol"]
    assert ids_of(driver.call_with_fields("ListSnapshots")) == []
    assert volume_ids_of(assert_ok(driver.call("ListVolumes"))) == ["vol"]


# ----------------------------------------------------------------------------------------- topology


def test_zonal_snapshot_can_be_restored_only_in_its_zone() -> None:
    driver = driver_with()
    other_zone = in_zone(OTHER_ZONE)
    created = assert_ok(snapshot(driver, accessibility_requirements=other_zone)).snapshot
    assert list(created.accessible_topology) == [topology(OTHER_ZONE)]
    wrong_zone = restore(driver, created.snapshot_id, "a", accessibility_requirements=in_zone(ZONE))
    assert wrong_zone.code == "RESOURCE_EXHAUSTED"
    for name, requested in (
        ("b", {}),
        ("c", {"accessibility_requirements": in_zone(ZONE, OTHER_ZONE)}),
    ):
        volume = assert_ok(restore(driver, created.snapshot_id, name, **requested)).volume
        assert list(volume.accessible_topology) == [topology(OTHER_ZONE)]
    retry = snapshot(driver, accessibility_requirements=in_zone(ZONE))
    assert retry.code == "ALREADY_EXISTS"
    assert snapshot(driver).ok


def test_snapshot_available_in_all_zones_reports_no_topology() -> None:
    driver = driver_with()
    everywhere = in_zone(ZONE, OTHER_ZONE)
    assert not assert_ok(snapshot(driver, "a")).snapshot.accessible_topology
    result = snapshot(driver, "b", accessibility_requirements=everywhere)
    assert not assert_ok(result).snapshot.accessible_topology
    unknown_zone = snapshot(driver, "c", accessibility_requirements=in_zone("no-such"))
    assert unknown_zone.code == "RESOURCE_EXHAUSTED"
    assert snapshot(driver, "a", accessibility_requirements=in_zone(ZONE)).ok


def test_preferred_zone_of_a_snapshot_must_be_requisite() -> None:
    requirement = {"requisite": [topology(ZONE)], "preferred": [topology(OTHER_ZONE)]}
    result = snapshot(driver_with(), accessibility_requirements=requirement)
    assert result.code == "INVALID_ARGUMENT"


def test_snapshot_topology_is_ignored_without_the_capability() -> None:
    driver = driver_with(switches={SNAPSHOT_ACCESSIBILITY_CONSTRAINTS: False})
    created = assert_ok(snapshot(driver, accessibility_requirements=in_zone("no-such"))).snapshot
    assert not created.accessible_topology


# -------------------------------------------------------------------------------------- groups


def group(driver: SmallDriver, *volumes: str, name: str = "g", **fields: Any) -> CallResult:
    return driver.call_with_fields(
        "CreateVolumeGroupSnapshot", name=name, source_volume_ids=volumes, **fields
    )


def members(created: Any) -> dict[str, Any]:
    """Return the request fields that identify a group snapshot and its members."""
    return {
        "group_snapshot_id": created.group_snapshot_id,
        "snapshot_ids": [item.snapshot_id for item in created.snapshots],
    }


def two_volumes(**options: Any) -> SmallDriver:
    driver = driver_with(**options)
    driver.region.add_disk("vol-2")
    return driver


def test_group_members_share_a_creation_time_and_readiness() -> None:
    driver = two_volumes(snapshot=Transition(after_seconds=5))
    created = assert_ok(group(driver, "vol", "vol-2")).group_snapshot
    assert [item.source_volume_id for item in created.snapshots] == ["vol", "vol-2"]
    assert {item.group_snapshot_id for item in created.snapshots} == {created.group_snapshot_id}
    assert {item.creation_time.ToJsonString() for item in created.snapshots} == {
        created.creation_time.ToJsonString()
    }
    assert not created.ready_to_use
    driver.runtime.advance(5)
    assert assert_ok(group(driver, "vol-2", "vol")).group_snapshot.ready_to_use
    assert assert_ok(
        driver.call_with_fields("GetVolumeGroupSnapshot", **members(created))
    ).group_snapshot.ready_to_use


def test_failed_group_snapshot_leaves_no_members() -> None:
    driver = two_volumes()
    assert group(driver, "vol", "no-such").code == "NOT_FOUND"
    contents(driver)["vol-2"] = "damaged"
    assert group(driver, "vol", "vol-2").code == "FAILED_PRECONDITION"
    assert ids_of(driver.call_with_fields("ListSnapshots")) == []
    assert contents(driver) == {"vol": "hello", "vol-2": "damaged"}


def test_group_snapshot_retry_requires_the_same_volumes_and_parameters() -> None:
    driver = two_volumes()
    assert_ok(group(driver, "vol"))
    assert group(driver, "vol", "vol-2").code == "ALREADY_EXISTS"
    assert group(driver, "vol", parameters={"a": "b"}).code == "ALREADY_EXISTS"
    assert group(driver, "vol", "vol", name="other").code == "INVALID_ARGUMENT"


def test_group_snapshot_can_be_deleted_only_as_a_whole() -> None:
    driver = two_volumes()
    created = assert_ok(group(driver, "vol", "vol-2")).group_snapshot
    member_id = created.snapshots[0].snapshot_id
    assert (
        driver.call_with_fields("DeleteSnapshot", snapshot_id=member_id).code == "INVALID_ARGUMENT"
    )
    assert restore(driver, member_id).ok
    partial = {**members(created), "snapshot_ids": [member_id]}
    for rpc in ("GetVolumeGroupSnapshot", "DeleteVolumeGroupSnapshot"):
        assert driver.call_with_fields(rpc, **partial).code == "INVALID_ARGUMENT"
    for _ in range(2):
        assert driver.call_with_fields("DeleteVolumeGroupSnapshot", **members(created)).ok
    assert driver.call_with_fields("GetVolumeGroupSnapshot", **members(created)).code == "NOT_FOUND"
    assert ids_of(driver.call_with_fields("ListSnapshots")) == []


def test_creation_time_keeps_its_nanoseconds():
    snapshot = {"id": "snap", "disk": "vol", "created": "2026-01-31T12:00:00.123456789Z"}
    driver = ScenarioDriver(disks=[{"id": "vol"}], snapshots=[snapshot])

    [entry] = assert_ok(driver.call("ListSnapshots")).entries

    assert entry.snapshot.creation_time.nanos == 123456789

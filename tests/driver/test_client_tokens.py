"""The driver does not repeat a mutation that the cloud committed but reported as failed."""

from unittest.mock import Mock

import pytest

from mockdriver.cloud.api import MUTATING_APIS
from tests.cloud.small_region import OTHER_ZONE, ZONE
from tests.driver.faulty_driver import call, cloud_calls, driver_with, last_entry
from tests.driver.small_driver import assert_ok, in_zone
from tests.faults.calls import make_fault


def fails_after(api, times=1, **failure):
    return make_fault(
        cloud_api=api, when="after", times=times, **(failure or {"error": "Throttled"})
    )


def resources(driver):
    return driver.region.cloud.inspect(
        lambda store: (list(store.disks), list(store.attachments), [s.id for s in store.snapshots])
    )


@pytest.mark.parametrize("api", sorted(MUTATING_APIS))
def test_retried_cloud_mutation_is_applied_only_once(api):
    healthy, throttled = driver_with(), driver_with(fails_after(api, times=2))
    for driver in (healthy, throttled):
        driver.operator.take_snapshot("snap", "vol")
        if api == "detach":
            assert_ok(driver.publish("vol"))
        assert call(driver, api) == "OK"
    assert resources(throttled) == resources(healthy)
    assert cloud_calls(last_entry(throttled))[-3:] == [
        (api, "Throttled"),
        (api, "Throttled"),
        (api, ""),
    ]
    assert throttled.cloud_calls()[api] == 3


def test_group_snapshot_succeeds_when_cloud_calls_are_retried():
    driver = driver_with(fails_after("create_snapshot"), fails_after("delete_snapshot"))
    created = driver.call_with_fields(
        "CreateVolumeGroupSnapshot", name="g", source_volume_ids=["vol"]
    )
    group = assert_ok(created).group_snapshot.group_snapshot_id
    (snapshot,) = resources(driver)[2]
    assert_ok(
        driver.call_with_fields(
            "DeleteVolumeGroupSnapshot", group_snapshot_id=group, snapshot_ids=[snapshot]
        )
    )
    assert resources(driver)[2] == []


def test_falling_back_to_another_zone_creates_no_second_disk(monkeypatch):
    driver = driver_with(fails_after("create_disk", error="ZoneFull"))
    driver.operator.add_zone(OTHER_ZONE)
    monkeypatch.setattr(driver.driver.contents, "copy", copy := Mock())
    clone = {"volume_content_source": {"volume": {"volume_id": "vol"}}}
    assert_ok(driver.create("v", accessibility_requirements=in_zone(ZONE, OTHER_ZONE), **clone))
    assert [source for made in copy.call_args_list for source in made.args[0]] == ["vol"]
    assert [disk.zone for disk in resources(driver)[0] if disk.tags] == [ZONE]


@pytest.mark.parametrize(
    ("api", "when", "removals"),
    [
        ("create_snapshot", "before", 1),
        ("create_snapshot", "after", 0),
        ("delete_disk", "before", 0),
        ("delete_disk", "after", 1),
        ("delete_snapshot", "before", 0),
        ("delete_snapshot", "after", 1),
    ],
)
def test_stored_contents_exist_only_while_their_disk_or_snapshot_exists(
    monkeypatch, api, when, removals
):
    driver = driver_with(make_fault(cloud_api=api, when=when, code="INTERNAL"))
    driver.operator.take_snapshot("snap", "vol")
    monkeypatch.setattr(driver.driver.contents, "remove", remove := Mock())
    assert call(driver, api) == "INTERNAL"
    assert remove.call_count == removals

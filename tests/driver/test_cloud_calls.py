"""The calls of the cloud's API that a CSI call causes stand with it in the journal."""

from __future__ import annotations

from dataclasses import replace

from mockdriver.cloud import Quota
from mockdriver.journal import CloudCall, Entry
from tests.cloud.small_region import SmallRegion
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import Peer, SmallDriver


def driver_over(region: SmallRegion) -> SmallDriver:
    """Return a driver with `vol` to publish on `i-1`."""
    region.add_instance(slots=3)
    region.add_disk("vol")
    return SmallDriver(region)


def last_entry(driver: SmallDriver) -> Entry:
    return driver.journal.entries()[-1]


def named(entry: Entry) -> list[tuple[str, tuple[str, ...], str]]:
    """Return the cloud calls of an entry without their durations."""
    return [(call.api, call.ids, call.error) for call in entry.cloud_calls]


def test_cloud_calls_stand_in_their_order_with_the_ids_they_name() -> None:
    driver = driver_over(SmallRegion())
    driver.get_controller_info()
    assert named(last_entry(driver)) == [
        ("describe_instances", ("i-1",), ""),
        ("describe_types", ("type-of-i-1",), ""),
    ]


def test_each_api_names_the_ids_that_it_was_given() -> None:
    driver = driver_over(SmallRegion())
    volume = driver.new_volume()
    assert named(last_entry(driver))[-1] == ("create_disk", (), "")
    driver.publish(volume)
    assert ("attach", (volume, "i-1"), "") in named(last_entry(driver))
    driver.unpublish(volume)
    assert ("detach", (volume, "i-1"), "") in named(last_entry(driver))
    driver.delete(volume)
    assert ("delete_disk", (volume,), "") in named(last_entry(driver))


def test_retries_of_a_throttled_call_are_recorded_too() -> None:
    quota = Quota(burst=1, per_second=1)
    driver = driver_over(SmallRegion(quotas={"describe_instances": quota}))
    driver.get_controller_info()
    driver.get_controller_info()
    *throttled, worked = named(last_entry(driver))
    assert worked == ("describe_instances", ("i-1",), "")
    assert set(throttled) == {("describe_instances", ("i-1",), "Throttled")}
    # One more was the first call's.
    assert len(throttled) + 2 == driver.cloud_calls()["describe_instances"]


def test_a_type_is_asked_for_once_and_again_when_an_operator_has_changed_it() -> None:
    driver = driver_over(SmallRegion())
    for _ in range(3):
        assert driver.controller_info().max_volumes_per_node == 3
    assert driver.cloud_calls() == {"describe_instances": 3, "describe_types": 1}
    driver.operator.change_type("type-of-i-1", lambda present: replace(present, slots=7))
    assert driver.controller_info().max_volumes_per_node == 7
    assert driver.cloud_calls()["describe_types"] == 2


def test_a_caller_that_leaves_during_a_cloud_call_is_recorded() -> None:
    driver = RacingDriver(0, quotas={"describe_instances": Quota(delay_seconds=10)})
    driver.region.add_instance(slots=3)
    peer = Peer()
    driver.run(lambda: driver.get_controller_info(peer=peer), driver.silently(3, peer.hang_up))
    assert last_entry(driver).cloud_calls == [
        CloudCall("describe_instances", ("i-1",), 3.0, "CallerGone")
    ]


def test_calls_that_run_at_once_record_their_own_cloud_calls() -> None:
    driver = RacingDriver(3, quotas={"describe_instances": Quota(delay_seconds=1)})
    for name in ("i-1", "i-2", "i-3"):
        driver.region.add_instance(name, slots=3)
    driver.run(*[lambda name=name: driver.node_info(name) for name in ("i-1", "i-2")])
    for entry in driver.journal.entries():
        node = entry.node_id
        assert [call.ids for call in entry.cloud_calls] == [(node,), (f"type-of-{node}",)]

"""The journal entry of a CSI call records the cloud API calls that it made."""

from __future__ import annotations

from dataclasses import replace

import pytest

from mockdriver.cloud import Quota
from mockdriver.journal import CloudCall, Entry
from tests.cloud.small_region import SmallRegion
from tests.driver.racing_driver import RacingDriver
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import Peer, SmallDriver


def driver_in(region: SmallRegion) -> SmallDriver:
    """Return a driver with the instance `i-1` and the unattached disk `vol`."""
    region.add_instance(slots=3)
    region.add_disk("vol")
    return SmallDriver(region)


def last_entry(driver: SmallDriver) -> Entry:
    return driver.journal.entries()[-1]


def recorded_calls(entry: Entry) -> list[tuple[str, tuple[str, ...], str]]:
    """Return the cloud calls of an entry without their durations."""
    return [(call.api, call.ids, call.error) for call in entry.cloud_calls]


def test_cloud_calls_are_recorded_in_order_with_their_ids() -> None:
    driver = driver_in(SmallRegion())
    driver.get_controller_info()
    assert recorded_calls(last_entry(driver)) == [
        ("describe_instances", ("i-1",), ""),
        ("describe_types", ("type-of-i-1",), ""),
    ]


def test_volume_mutations_record_their_resource_ids() -> None:
    driver = driver_in(SmallRegion())
    volume = driver.new_volume()
    assert recorded_calls(last_entry(driver))[-1] == ("create_disk", (), "")
    driver.publish(volume)
    assert ("attach", (volume, "i-1"), "") in recorded_calls(last_entry(driver))
    driver.unpublish(volume)
    assert ("detach", (volume, "i-1"), "") in recorded_calls(last_entry(driver))
    driver.delete(volume)
    assert ("delete_disk", (volume,), "") in recorded_calls(last_entry(driver))


def test_retries_of_a_throttled_call_are_recorded_too() -> None:
    quota = Quota(burst=1, per_second=1)
    driver = driver_in(SmallRegion(quotas={"describe_instances": quota}))
    driver.get_controller_info()
    driver.get_controller_info()
    *throttled, succeeded = recorded_calls(last_entry(driver))
    assert succeeded == ("describe_instances", ("i-1",), "")
    assert set(throttled) == {("describe_instances", ("i-1",), "Throttled")}
    # The cloud received the throttled calls, plus one successful call from each of the two RPCs.
    assert len(throttled) + 2 == driver.cloud_calls()["describe_instances"]


def test_instance_type_is_cached_until_it_changes() -> None:
    driver = driver_in(SmallRegion())
    for _ in range(3):
        assert driver.controller_info().max_volumes_per_node == 3
        driver.region.put_type("i-1", slots=3)
    assert driver.cloud_calls() == {"describe_instances": 3, "describe_types": 1}
    driver.operator.change_type("type-of-i-1", lambda type_: replace(type_, slots=7))
    assert driver.controller_info().max_volumes_per_node == 7
    assert driver.cloud_calls()["describe_types"] == 2


def test_cancellation_during_a_cloud_call_is_recorded() -> None:
    driver = RacingDriver(0, quotas={"describe_instances": Quota(delay_seconds=10)})
    driver.region.add_instance(slots=3)
    peer = Peer()
    driver.run(
        lambda: driver.get_controller_info(peer=peer), driver.later_without_result(3, peer.hang_up)
    )
    assert last_entry(driver).cloud_calls == [
        CloudCall("describe_instances", ("i-1",), 3.0, "CallerGone")
    ]


def test_concurrent_rpcs_record_only_their_own_cloud_calls() -> None:
    driver = RacingDriver(3, quotas={"describe_instances": Quota(delay_seconds=1)})
    for name in ("i-1", "i-2", "i-3"):
        driver.region.add_instance(name, slots=3)
    driver.run(*[lambda name=name: driver.node_info(name) for name in ("i-1", "i-2")])
    assert driver.codes() == ["OK", "OK"]
    for entry in driver.journal.entries():
        node = entry.node_id
        assert [call.ids for call in entry.cloud_calls] == [(node,), (f"type-of-{node}",)]


@pytest.mark.parametrize(("has_credentials", "calls"), [(True, 1), (False, 0)])
def test_node_get_info_calls_the_cloud_only_with_credentials(has_credentials, calls) -> None:
    driver = ScenarioDriver({"node_credentials": has_credentials}, instances=[{"id": "i-1"}])
    assert driver.node_info().node_id == "i-1"
    assert sum(meter.calls for meter in driver.driver.cloud.api.meters()) == calls


def test_cloud_call_records_its_duration() -> None:
    driver = driver_in(SmallRegion(quotas={"attach": Quota(delay_seconds=2)}))
    driver.pause(5)
    driver.publish("vol")
    assert [call.duration_seconds for call in last_entry(driver).cloud_calls] == [2]

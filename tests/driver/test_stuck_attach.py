"""With `stuck_attach_timeout`, an attach to a full instance waits for a slot."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import ImpatientPeer


def with_stuck_disks(instance_type=None, **cloud):
    """Return a driver whose only free slot has `a`, while `b` and `c` are stuck."""
    driver = ScenarioDriver(
        stuck_attach_timeout="90s",
        disk_types={"ssd": {}},
        instance_types={"t": instance_type or {"slots": 2, "network_interfaces_share_slots": True}},
        instances=[{"id": "i-1", "type": "t", "published": ["a"]}],
        disks=[{"id": id, "type": "ssd"} for id in "abc"],
        **cloud,
    )
    for id in "bc":
        assert driver.publish(id, peer=ImpatientPeer()).code == "CANCELLED"
    return driver


def states(driver):
    driver.controller_info()
    return {item.disk: item.state for item in driver.control("GetInstance", id="i-1").attachments}


@pytest.mark.parametrize("instance_type", [None, {"slots": 9, "disk_types": {"ssd": 1}}])
def test_oldest_stuck_attach_gets_the_freed_slot(instance_type):
    driver = with_stuck_disks(instance_type, one_operation_per_instance=True)

    assert driver.unpublish("a").ok

    assert states(driver) == {"b": "attached", "c": "attaching"}
    assert "waiting-for-slot" not in driver.control("GetAttachment", instance="i-1", disk="b").tags


def test_unpublish_removes_a_stuck_attachment():
    driver = with_stuck_disks()

    assert driver.unpublish("b").ok

    assert states(driver) == {"a": "attached", "c": "attaching"}


def test_stuck_attach_survives_an_export_and_then_times_out():
    driver = ScenarioDriver(text=with_stuck_disks().control("State.ExportScenario").yaml)
    assert not driver.control("State.GetServer").scenario_notices
    assert states(driver) == {"a": "attached", "b": "attaching", "c": "attaching"}

    driver.control("Clock.AdvanceClock", by="90s")

    assert states(driver) == {"a": "attached"}


def test_zero_timeout_rejects_the_attach_again():
    driver = with_stuck_disks()
    driver.unpublish("b")

    driver.control("ChangeCloudSettings", stuck_attach_timeout="0s")

    assert driver.publish("b").code == "RESOURCE_EXHAUSTED"

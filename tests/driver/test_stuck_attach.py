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


def test_stuck_attach_survives_an_export_and_stays_until_a_publish_gives_up():
    driver = ScenarioDriver(text=with_stuck_disks().control("State.ExportScenario").yaml)
    assert not driver.control("State.GetServer").scenario_notices
    assert states(driver) == {"a": "attached", "b": "attaching", "c": "attaching"}

    driver.control("Clock.AdvanceClock", by="90s")

    driver = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    driver.control("Clock.AdvanceClock", by="1ms")
    assert driver.publish("b").code == "INTERNAL"
    assert states(driver) == {"a": "attached", "c": "attaching"}


def test_abandoned_stuck_attach_is_a_leak():
    driver = with_stuck_disks()

    driver.control("Clock.AdvanceClock", by="1h")

    assert [leak.id for leak in driver.control("Journal.ExpectNoLeaks").leaks] == ["b", "c"]


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        ("Detach", {"instance": "i-1", "disk": "a"}),
        ("RemoveDisk", {"id": "a", "force": True}),
        ("RemoveNetworkInterface", {"instance": "i-1"}),
        ("ChangeInstanceType", {"name": "t", "slots": 3}),
    ],
)
def test_freed_slot_starts_the_usual_transition(rpc, fields):
    driver = with_stuck_disks(transitions={"attach": "held"})

    driver.control(rpc, **fields)
    assert states(driver)["b"] == "attaching"

    assert driver.control("Release").released == 1
    assert [states(driver)[id] for id in "bc"] == ["attached", "attaching"]


@pytest.mark.parametrize(("elapsed", "state"), [("14s", "attaching"), ("15s", "attached")])
def test_transition_starts_when_a_slow_detach_ends(elapsed, state):
    driver = with_stuck_disks(transitions={"attach": "5s", "detach": "10s"})
    driver.control("Detach", instance="i-1", disk="a")

    driver.control("Clock.AdvanceClock", by=elapsed)

    assert states(driver) == {"b": state, "c": "attaching"}


def test_zero_timeout_rejects_the_attach_again():
    driver = with_stuck_disks()
    driver.unpublish("b")

    driver.control("ChangeCloudSettings", stuck_attach_timeout="0s")

    assert driver.publish("b").code == "RESOURCE_EXHAUSTED"


def test_publish_gives_up_exactly_at_the_timeout():
    driver = with_stuck_disks()
    driver.control("Clock.AdvanceClock", by="89.5s")

    assert driver.publish("b").code == "INTERNAL"
    assert driver.driver.journal.entries()[-1].duration_seconds == pytest.approx(0.5)


def test_publish_never_gives_up_an_attach_that_the_administrator_holds():
    driver = with_stuck_disks()
    driver.control("ChangeAttachment", instance="i-1", disk="b", state="attaching")
    driver.control("Clock.AdvanceClock", by="1h")

    assert driver.publish("b", peer=ImpatientPeer()).code == "CANCELLED"

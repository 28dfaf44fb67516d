"""Eventually consistent reads."""

import random

import pytest

from mockdriver.cloud import CallContext
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok
from tests.seeds import seeds


def lagging(**cloud):
    return ScenarioDriver(read_lag="10s", instances=[{"published": ["v"]}], **cloud)


def advance(driver, seconds):
    runtime = driver.control_server.runtime
    CallContext(runtime).sleep_until(runtime.now() + seconds)


def cloud_view(driver):
    (view,) = driver.control_server.cloud.api.describe_instances(
        ["i-1"], CallContext(driver.control_server.runtime)
    )
    return [item.disk for item in view.attachments]


@pytest.mark.parametrize("node", ["i-1", ""])
@pytest.mark.parametrize("already_detached", [False, True])
def test_stale_read_does_not_list_an_unpublished_volume_after_a_driver_restart(
    node, already_detached
):
    driver = lagging()
    if already_detached:
        driver.control("Detach", instance="i-1", disk="v")
    assert_ok(driver.unpublish("v", node))
    driver.control("State.RestartDriver")
    assert (cloud_view(driver), driver.listed()) == (["v"], [])
    driver.control("State.Reset", parts=["cloud"])
    assert driver.listed() == ["v"]


def test_slow_stale_read_does_not_list_an_unpublished_volume():
    driver = lagging()
    assert_ok(driver.unpublish("v"))
    fault = {"cloud_api": "describe_instances", "when": "after", "delay": "15s"}
    driver.control("Faults.CreateFault", fault=fault)
    assert driver.listed() == []


def test_read_lag_starts_when_an_attachment_transition_ends():
    driver = lagging(transitions={"detach": "5s"})
    driver.control("Detach", instance="i-1", disk="v")
    advance(driver, 14)
    assert driver.listed() == ["v"]
    advance(driver, 1)
    assert driver.listed() == []


def test_changing_the_read_lag_makes_past_changes_visible():
    driver = lagging()
    driver.control("Attach", instance="i-1", disk="manual")
    assert driver.listed() == ["v"]
    assert driver.control("ChangeCloudSettings", read_lag="20s").read_lag == "20s"
    assert driver.listed() == ["v", "manual"]


@pytest.mark.parametrize("seed", seeds(3))
def test_driver_lists_current_attachments_while_cloud_reads_lag_ten_seconds(seed):
    driver, rng = lagging(disks=[{"id": "w"}, {"id": "x"}]), random.Random(seed)
    history = [{"v"}] * 10
    for _ in range(100):
        volume = rng.choice("vwx")
        assert_ok(driver.unpublish(volume) if volume in history[-1] else driver.publish(volume))
        history.append(history[-1] ^ {volume})
        assert sorted(driver.listed()) == sorted(history[-1])
        assert sorted(cloud_view(driver)) == sorted(history[-11])
        advance(driver, 1)


def test_stale_read_does_not_lower_the_node_side_limit_after_a_publish_takes_over_a_disk():
    driver = ScenarioDriver(instance_types={"t": {"slots": 3}}, instances={"type": "t"})
    driver.control("Attach", instance="i-1", disk="manual")
    driver.control("ChangeCloudSettings", read_lag="10s")
    assert driver.node_info().max_volumes_per_node == 2
    assert_ok(driver.publish("manual"))
    assert driver.node_info().max_volumes_per_node == 3


def test_boot_disk_stays_listed_after_an_unpublish():
    driver = ScenarioDriver(read_lag="10s", instances={"boot_disk": "boot"})
    assert_ok(driver.unpublish("boot"))
    assert driver.listed() == ["boot"]


def test_replaced_instance_does_not_list_the_volumes_of_its_predecessor():
    driver = lagging()
    assert_ok(driver.publish("v"))
    driver.control("RemoveInstance", id="i-1")
    driver.control("AddInstance", id="i-1")
    assert driver.listed() == []

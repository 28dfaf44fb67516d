"""A driver with `report_published_volumes: false`."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver


@pytest.fixture
def driver():
    return ScenarioDriver(
        {"report_published_volumes": False},
        instance_types={"t": {"slots": 2}},
        instances=[{"id": "i-1", "type": "t", "boot_disk": "boot"}],
        disks=[{"id": "a"}, {"id": "b"}],
    )


def test_control_api_reports_the_same_as_csi(driver):
    for info in driver.controller_info(), driver.control("GetNodeInfo", node_id="i-1"):
        assert (info.max_volumes_per_node, list(info.published_volumes)) == (1, [])


def test_omitted_list_does_not_tell_the_co_that_a_volume_is_detached(driver):
    driver.publish("a")
    driver.controller_info()

    driver.delete("a")

    assert "delete-in-use" in str(driver.control("Journal.VerifyRules"))


@pytest.mark.parametrize("slots", [2, 3])
def test_only_a_higher_limit_justifies_a_retry_on_a_full_node(driver, slots):
    driver.publish("a")
    assert driver.publish("b").code == "RESOURCE_EXHAUSTED"
    driver.control("ChangeInstanceType", name="t", slots=slots)
    driver.controller_info()

    driver.publish("b")

    assert ("exhausted-retry" in str(driver.control("Journal.VerifyRules"))) == (slots == 2)

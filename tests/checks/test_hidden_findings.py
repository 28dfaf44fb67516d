"""A tolerance for one circumstance does not hide a finding in another."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver


@pytest.mark.parametrize("order", [list, reversed])
def test_limit_holds_for_a_node_that_used_both_flows(order):
    driver = ScenarioDriver(
        instance_types={"t": {"slots": 2}},
        instances=[{"id": "i-1", "type": "t", "zone": "a", "boot_disk": "boot"}],
    )
    for look_up in order([driver.node_info, driver.controller_info]):
        look_up("i-1")
    for _ in range(2):
        driver.publish(driver.new_volume("a"), "i-1")

    [warning] = driver.control("Journal.VerifyRules", enable=["over-limit"]).warnings
    assert warning.endswith("a limit of 1 (2 reported - 1 non-CSI)")

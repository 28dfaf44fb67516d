"""`boot_disk` means the same for listed instances, templates and AddInstance."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver


def boot_disks(driver):
    return [item.boot_disk for item in driver.control("ListInstances").instances]


@pytest.mark.parametrize("provider", ["generic", "aws"])
@pytest.mark.parametrize("value", [False, "False", "no", "off", True, "yes", "unset"])
def test_boot_disk_key_means_the_same_in_instances_templates_and_add_instance(provider, value):
    key = {} if value == "unset" else {"boot_disk": value}
    driver = ScenarioDriver(provider=provider, instances={"id": "a", **key}, instance_template=key)
    driver.control("AddInstance", id="b", **{name: str(value) for name in key})
    driver.control_server.server.state.join("c")
    expected = value in (True, "yes") or (value == "unset" and provider == "aws")
    assert [bool(id) for id in boot_disks(driver)] == [expected] * 3
    assert driver.control("GetCloud").disks == 3 * expected


@pytest.mark.parametrize("value", [None, False])
def test_export_keeps_a_template_without_a_boot_disk(value):
    original = ScenarioDriver(provider="aws", instance_template={"boot_disk": value})
    driver = ScenarioDriver(text=original.control("State.ExportScenario").yaml)
    driver.control_server.server.state.join("joined")
    assert boot_disks(driver) == [""]

"""The Identity service, and the capabilities that each service advertises."""

from __future__ import annotations

from typing import Any

import pytest

from mockdriver.driver.capabilities import ALL, Capability
from mockdriver.scenario.capability_names import NAMES
from tests.driver.small_driver import SmallDriver, assert_ok

ADVERTISED_BY = {
    "plugin": "GetPluginCapabilities",
    "controller": "ControllerGetCapabilities",
    "node": "NodeGetCapabilities",
    "group_controller": "GroupControllerGetCapabilities",
}


def advertised(driver: SmallDriver, service: str) -> list[str]:
    """Return the names of the capabilities that a service advertises, in its order."""
    response = assert_ok(driver.call(ADVERTISED_BY[service]))

    def name(item: Any) -> str:
        holder = getattr(item, item.WhichOneof("type"))
        return str(holder.Type.Name(holder.type))

    return [name(item) for item in response.capabilities]


def test_get_plugin_info_returns_the_name_and_version() -> None:
    response = assert_ok(SmallDriver().call("GetPluginInfo"))
    assert (response.name, response.vendor_version) == ("mock.csi.example.com", "1.2.3")


def test_probe_reports_ready() -> None:
    assert assert_ok(SmallDriver().call("Probe")).ready.value is True


def test_all_capabilities_except_offline_expansion_are_advertised_by_default() -> None:
    driver = SmallDriver()
    for service, names in NAMES.items():
        assert advertised(driver, service) == [name for name in names if name != "OFFLINE"]


@pytest.mark.parametrize("capability", ALL, ids=str)
def test_each_capability_switch_changes_exactly_one_advertised_capability(
    capability: Capability,
) -> None:
    default = advertised(SmallDriver(), capability.service)
    enabled = capability.name not in default
    switched = advertised(SmallDriver(switches={capability: enabled}), capability.service)
    assert set(default) ^ set(switched) == {capability.name}

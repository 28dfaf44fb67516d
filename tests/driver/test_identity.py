"""The Identity service: who the plugin is and which services it has."""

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


def test_the_plugin_has_a_name_and_a_version() -> None:
    response = assert_ok(SmallDriver().call("GetPluginInfo"))
    assert (response.name, response.vendor_version) == ("mock.csi.example.com", "1.2.3")


def test_the_plugin_is_ready_as_soon_as_it_answers() -> None:
    assert assert_ok(SmallDriver().call("Probe")).ready.value is True


def test_all_of_csi_is_advertised_but_that_volumes_grow_only_while_nobody_uses_them() -> None:
    driver = SmallDriver()
    for service, names in NAMES.items():
        assert advertised(driver, service) == [name for name in names if name != "OFFLINE"]


@pytest.mark.parametrize("capability", ALL, ids=str)
def test_each_is_switched_alone(capability: Capability) -> None:
    usual = advertised(SmallDriver(), capability.service)
    on = capability.name not in usual
    found = advertised(SmallDriver(switches={capability: on}), capability.service)
    assert set(usual) ^ set(found) == {capability.name}

"""The capabilities that the CO can rely on, even if a fault has changed a capability response."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from mockdriver.checks.tables import BoundedDict
from mockdriver.driver.capabilities import ALL, CONTROLLER_SERVICE, Capabilities, Capability

SERVICES = {
    "GetPluginCapabilities": "plugin",
    "ControllerGetCapabilities": "controller",
    "NodeGetCapabilities": "node",
    "GroupControllerGetCapabilities": "group_controller",
}
"""The service whose capabilities each RPC returns."""


class ToldCapabilities:
    """`on` and `off` hold the capabilities about which the driver and all its responses agree.

    A rule applies only if its capability is in the right set. For example, a CO that was once told
    that the node does not stage volumes may skip NodeStageVolume.
    """

    def __init__(self, actual: Capabilities) -> None:
        self.misreported = BoundedDict[Capability, None](2 * len(ALL))
        self.set_actual(actual)

    def set_actual(self, actual: Capabilities) -> None:
        self.actual = actual
        self.on = frozenset(actual) - set(self.misreported)
        self.off = frozenset(ALL) - frozenset(actual) - set(self.misreported)

    def tell(self, rpc: str, response: Any) -> None:
        """Record the response of one of the SERVICES."""
        service = SERVICES[rpc]
        told = {Capability(service, name) for name in _names(response)}
        wrong = told ^ {item for item in self.actual if item.service == service}
        if CONTROLLER_SERVICE in wrong:
            wrong |= {item for item in self.actual if item.service == "controller"}
        self.misreported.update(dict.fromkeys(wrong))
        self.set_actual(self.actual)


def _names(response: Any) -> Iterator[str]:
    for capability in response.capabilities:
        for field, value in capability.ListFields():
            names = field.message_type.fields_by_name["type"].enum_type.values_by_number
            if value.type in names:
                yield names[value.type].name

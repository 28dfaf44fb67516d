"""The CSI capabilities, the switches that turn them on or off, and their dependencies."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar

from mockdriver.scenario.capability_names import NAMES
from mockdriver.validation.scalars import BOOLEANS

_Response = TypeVar("_Response", bound=Any)

_FIELDS = {"Service": "service", "VolumeExpansion": "volume_expansion", "RPC": "rpc"}
"""Maps the message that declares a capability enum to the response field that holds it."""


@dataclass(frozen=True, slots=True, order=True)
class Capability:
    """A CSI capability. `service` and `name` are spelled as in scenario files."""

    service: str
    name: str

    def __str__(self) -> str:
        return f"{self.service}.{self.name}"


ALL = (
    CONTROLLER_SERVICE := Capability("plugin", "CONTROLLER_SERVICE"),
    VOLUME_ACCESSIBILITY_CONSTRAINTS := Capability("plugin", "VOLUME_ACCESSIBILITY_CONSTRAINTS"),
    GROUP_CONTROLLER_SERVICE := Capability("plugin", "GROUP_CONTROLLER_SERVICE"),
    SNAPSHOT_METADATA_SERVICE := Capability("plugin", "SNAPSHOT_METADATA_SERVICE"),
    SNAPSHOT_ACCESSIBILITY_CONSTRAINTS := Capability(
        "plugin", "SNAPSHOT_ACCESSIBILITY_CONSTRAINTS"
    ),
    ONLINE := Capability("plugin", "ONLINE"),
    OFFLINE := Capability("plugin", "OFFLINE"),
    CREATE_DELETE_VOLUME := Capability("controller", "CREATE_DELETE_VOLUME"),
    PUBLISH_UNPUBLISH_VOLUME := Capability("controller", "PUBLISH_UNPUBLISH_VOLUME"),
    LIST_VOLUMES := Capability("controller", "LIST_VOLUMES"),
    GET_CAPACITY := Capability("controller", "GET_CAPACITY"),
    CREATE_DELETE_SNAPSHOT := Capability("controller", "CREATE_DELETE_SNAPSHOT"),
    LIST_SNAPSHOTS := Capability("controller", "LIST_SNAPSHOTS"),
    CLONE_VOLUME := Capability("controller", "CLONE_VOLUME"),
    PUBLISH_READONLY := Capability("controller", "PUBLISH_READONLY"),
    EXPAND_VOLUME := Capability("controller", "EXPAND_VOLUME"),
    LIST_VOLUMES_PUBLISHED_NODES := Capability("controller", "LIST_VOLUMES_PUBLISHED_NODES"),
    GET_VOLUME := Capability("controller", "GET_VOLUME"),
    SINGLE_NODE_MULTI_WRITER := Capability("controller", "SINGLE_NODE_MULTI_WRITER"),
    MODIFY_VOLUME := Capability("controller", "MODIFY_VOLUME"),
    GET_SNAPSHOT := Capability("controller", "GET_SNAPSHOT"),
    GET_VOLUME_HEALTH := Capability("controller", "GET_VOLUME_HEALTH"),
    LIST_VOLUME_HEALTH := Capability("controller", "LIST_VOLUME_HEALTH"),
    GET_NODE_INFO := Capability("controller", "GET_NODE_INFO"),
    STAGE_UNSTAGE_VOLUME := Capability("node", "STAGE_UNSTAGE_VOLUME"),
    GET_VOLUME_STATS := Capability("node", "GET_VOLUME_STATS"),
    NODE_EXPAND_VOLUME := Capability("node", "EXPAND_VOLUME"),
    NODE_SINGLE_NODE_MULTI_WRITER := Capability("node", "SINGLE_NODE_MULTI_WRITER"),
    VOLUME_MOUNT_GROUP := Capability("node", "VOLUME_MOUNT_GROUP"),
    NODE_GET_VOLUME_HEALTH := Capability("node", "GET_VOLUME_HEALTH"),
    GET_STORAGE_HEALTH := Capability("node", "GET_STORAGE_HEALTH"),
    NODE_INFO_FROM_CONTROLLER := Capability("node", "NODE_INFO_FROM_CONTROLLER"),
    CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT := Capability(
        "group_controller", "CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT"
    ),
)
"""Every capability, in enum order. All except `OFFLINE` are on by default."""

_NO_NODE_INFO = ": nodes would register without topology and limit (KEP-6011, New Capabilities)"

_DEPENDENCIES = (
    (NODE_INFO_FROM_CONTROLLER, GET_NODE_INFO, _NO_NODE_INFO),
    (NODE_INFO_FROM_CONTROLLER, CONTROLLER_SERVICE, _NO_NODE_INFO),
    (LIST_VOLUME_HEALTH, GET_VOLUME_HEALTH, " (CSI spec, ControllerListVolumeHealth)"),
    (GET_NODE_INFO, PUBLISH_UNPUBLISH_VOLUME, " (KEP-6011, New Capabilities)"),
    (
        LIST_VOLUMES_PUBLISHED_NODES,
        PUBLISH_UNPUBLISH_VOLUME,
        " (CSI spec, ControllerGetCapabilities)",
    ),
)
"""Each row has a capability, the capability that it requires, and a suffix for the warning."""


class CapabilityError(ValueError):
    """A capability switch is malformed, or names an unknown or ambiguous capability."""


def parse_switch(text: str) -> tuple[Capability, bool]:
    """Parse `[service.]NAME=on|off`, in any letter case. Raises CapabilityError.

    The service is optional if the name is unique among all CSI capabilities.
    """
    name, _, value = text.partition("=")
    if value.lower() not in BOOLEANS:
        raise CapabilityError(f"{text}: expected [service.]NAME=on|off")
    service, dot, short = name.lower().rpartition(".")
    matches = [
        item for item in ALL if item.name.lower() == short and (not dot or item.service == service)
    ]
    if len(matches) > 1:
        raise CapabilityError(
            f"{name}: the name is ambiguous; use one of: {', '.join(map(str, matches))}"
        )
    if not matches:
        known = ", ".join(map(str, ALL))
        raise CapabilityError(f"{name}: unknown capability; expected one of: {known}")
    return matches[0], BOOLEANS[value.lower()]


def is_on_by_default(capability: Capability) -> bool:
    """Return whether a capability is on by default.

    Only OFFLINE is off, because the driver can expand volumes that are in use.
    """
    return capability != OFFLINE


class Capabilities:
    """The capabilities that are on."""

    def __init__(self, switches: Mapping[Capability, bool] | None = None) -> None:
        switches = switches or {}
        self._on = frozenset(item for item in ALL if switches.get(item, is_on_by_default(item)))

    def __contains__(self, capability: Capability) -> bool:
        return capability in self._on

    def __iter__(self) -> Iterator[Capability]:
        return (item for item in ALL if item in self._on)

    def all_on(self, *capabilities: Capability) -> bool:
        return self._on.issuperset(capabilities)

    def advertised(self, service: str, response: _Response) -> _Response:
        """Add the enabled capabilities of `service` to an empty response."""
        for value in [NAMES[service][item.name] for item in self if item.service == service]:
            field = _FIELDS[value.type.full_name.split(".")[-2]]
            getattr(response.capabilities.add(), field).type = value.number
        return response

    def broken_invariants(self) -> Iterable[str]:
        """Yield a warning for each violated dependency between capabilities.

        Violations are not errors, because tests of a CO need misconfigured drivers.
        """
        for capability, required, reason in _DEPENDENCIES:
            if capability in self and required not in self:
                yield f"{capability.name} is on without {required.name}{reason}"
        can_expand = EXPAND_VOLUME in self or NODE_EXPAND_VOLUME in self
        has_expansion_mode = ONLINE in self or OFFLINE in self
        if can_expand != has_expansion_mode:
            yield (
                "EXPAND_VOLUME requires ONLINE or OFFLINE, and vice versa "
                "(CSI spec, VolumeExpansion)"
            )

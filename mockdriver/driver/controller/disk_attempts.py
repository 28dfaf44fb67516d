"""The order in which CreateVolume tries zones and disk types for a new disk."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from csi_spec import csi_pb2
from mockdriver.cloud import Disk, DiskSnapshot
from mockdriver.driver import topology
from mockdriver.driver.context import DriverContext
from mockdriver.driver.controller import placement
from mockdriver.driver.disk_types import Choices
from mockdriver.driver.new_volumes import lowercase_keys
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import NoAccessibleZone


class _Candidates(NamedTuple):
    """The zones that are left for one disk type, best first, and how many of them a disk spans."""

    zones: list[str]
    replicas: int


class DiskAttempts:
    """The combinations of disk type and zone that CreateVolume has not yet ruled out.

    Zones are tried in order of preference, and all disk types are tried in one zone before the
    next. With `driver.error_mapping`, a full zone is final, because each real driver picks a zone
    once.
    """

    def __init__(
        self,
        context: DriverContext,
        request: csi_pb2.CreateVolumeRequest,
        source: Disk | DiskSnapshot | None,
        types: Choices,
    ) -> None:
        """Find the candidates for a request. Raises NoAccessibleZone."""
        requirement = request.accessibility_requirements
        if len(types) > 1 and requirement.preferred and context.has_topology:
            types = placement.attachable_first(context, types, requirement.preferred[0])
        source_zone = _zone_of_clone(context, request, source)
        ignores_request = source_zone is not None and context.region.provider.clones_ignore_topology
        zones = () if ignores_request else _zones_for(context, request, source)
        if source_zone is not None:
            zones = list(dict.fromkeys([source_zone, *zones]))
        self._leaves_full_zones = context.config.error_mapping == "spec"
        if not self._leaves_full_zones and context.region.provider.parameters.type_lists is None:
            # Only a real driver that has fallback lists tries a second disk type.
            types = dict(islice(types.items(), 1))
        self._ranks = {zone: rank for rank, zone in enumerate(zones)}
        self._remaining = {
            name: _candidates(context, zones, replicas, source_zone)
            for name, replicas in types.items()
        }
        if context.has_topology and not ignores_request:
            for candidates in self._remaining.values():
                if candidates.replicas > len(zones):  # The driver has added zones of its own.
                    placement.require_all(context, requirement.requisite)

    def best(self) -> tuple[str | None, list[str]]:
        """Return the type and the zones to try next."""
        name = min(self._remaining, key=self._rank)
        zones, count = self._remaining[name]
        return name, zones[:count]

    def rule_out(self, name: str | None, zone: str, *, is_full: bool) -> bool:
        """Record that a zone rejected a type, and return whether any attempt remains."""
        zones, count = self._remaining[name]
        zones.remove(zone)
        if len(zones) < count or (is_full and not self._leaves_full_zones):
            del self._remaining[name]
        return bool(self._remaining)

    def rule_out_type(self, name: str | None) -> bool:
        """Record that a type's quota is used up, and return whether to try another type.

        No real driver does.
        """
        del self._remaining[name]
        return self._leaves_full_zones and bool(self._remaining)

    def _rank(self, name: str | None) -> int:
        return self._ranks.get(self._remaining[name].zones[0], len(self._ranks))


def _candidates(
    context: DriverContext, zones: Sequence[str], replicas: int, source_zone: str | None
) -> _Candidates:
    """Return the candidates for a disk type. A zonal clone can only be in `source_zone`."""
    if replicas > 1:
        return _Candidates(*placement.with_replicas(context, zones, replicas))
    return _Candidates([source_zone] if source_zone else list(zones), 1)


def parameter_zones(context: DriverContext, parameters: Mapping[str, str]) -> list[str]:
    """Return the zones that a StorageClass lists, if the provider has a parameter for that."""
    key = context.region.provider.parameters.zones
    value = lowercase_keys(context.effective_parameters(parameters)).get(key, "") if key else ""
    return [zone for zone in dict.fromkeys(value.split(",")) if zone]


def _zones_for(
    context: DriverContext, request: csi_pb2.CreateVolumeRequest, source: Disk | DiskSnapshot | None
) -> Sequence[str]:
    """Return the zones that a new volume may be in, best first."""
    if listed := parameter_zones(context, request.parameters):
        return _best_listed(context, request.accessibility_requirements, source, listed)
    if restricted := _restricted_zones(context, request.accessibility_requirements, source):
        return restricted
    zones = _all_zones(context)
    return zones[:1] if context.has_topology else zones


def _best_listed(
    context: DriverContext,
    requirement: csi_pb2.TopologyRequirement,
    source: Disk | DiskSnapshot | None,
    listed: Sequence[str],
) -> Sequence[str]:
    """Return the best of the zones that a StorageClass lists. Raises NoAccessibleZone.

    If the requirement allows none of them, the StorageClass wins, as in Alibaba's driver.
    """
    with suppress(NoAccessibleZone):
        allowed = _restricted_zones(context, requirement, source) or _all_zones(context)
        if common := [zone for zone in allowed if zone in listed]:
            return common
    known = [*context.region.zones(), *context.region.new_zones(listed)]
    if usable := [zone for zone in listed if zone in known]:
        return usable
    raise NoAccessibleZone(
        f"parameters[{context.region.provider.parameters.zones}]: region {context.region.name} has "
        f"no zone {single_quoted(','.join(listed))}; set cloud.region or cloud.zones, or use one "
        f"of: {', '.join(known)}"
    )


def _restricted_zones(
    context: DriverContext,
    requirement: csi_pb2.TopologyRequirement,
    source: Disk | DiskSnapshot | None,
) -> Sequence[str]:
    """Return the zones that the requirement, or else a source snapshot, limits a volume to.

    The result is empty if there is no such limit.
    """
    if not context.has_topology:
        return ()
    if not topology.is_empty(requirement):
        return placement.zones_to_try(context, requirement)
    return source.zones if isinstance(source, DiskSnapshot) else ()


def _all_zones(context: DriverContext) -> list[str]:
    """Return the cloud's zones, starting with the first instance's. Raises NoAccessibleZone."""
    zones = context.region.zones()
    if (first := context.region.zone_of_first_instance()) is not None:
        zones = list(dict.fromkeys([first, *zones]))
    if not zones:
        raise NoAccessibleZone("the cloud has no zone to create a volume in")
    return zones


def _zone_of_clone(
    context: DriverContext,
    request: csi_pb2.CreateVolumeRequest,
    source: Disk | DiskSnapshot | None,
) -> str | None:
    """Return the source volume's zone if the cloud keeps clones there and the driver may use it."""
    is_bound = context.has_topology and context.region.settings.clones_stay_in_zone
    if not is_bound or not isinstance(source, Disk) or len(source.zones) > 1:
        return None
    if listed := parameter_zones(context, request.parameters):
        return source.zone if source.zone in listed else None
    if context.region.provider.clones_ignore_topology:
        return source.zone
    requisite = request.accessibility_requirements.requisite
    is_allowed = not requisite or placement.accessible(context, source.zones, requisite)
    return source.zone if is_allowed else None

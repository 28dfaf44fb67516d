"""Matches topology requirements against the cloud's zones and nodes.

An "extra" key or segment is a topology key or segment other than the zone and the region, such as
one that an instance type declares.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import Instance, InstanceType
from mockdriver.driver.context import DriverContext
from mockdriver.driver.disk_types import MIN_REGIONAL_ZONES, Choices
from mockdriver.driver.topology import check_preferred
from mockdriver.request_errors import NoAccessibleZone

_WELL_KNOWN_ZONE = "topology.kubernetes.io/zone"


def check(context: DriverContext, requirement: csi_pb2.TopologyRequirement) -> None:
    """Raise InvalidField for a requirement that is invalid or has an unknown topology key."""
    if not context.topology.ignores_unknown_keys:
        context.topology.keys.check_known(
            requirement, lambda key: context.region.has_topology_keys([key])
        )
    check_preferred(requirement)


def zones_for(context: DriverContext, topologies: Iterable[csi_pb2.Topology]) -> list[str]:
    """Return the cloud's zones, and the zones in `topologies` that it would add for a new disk."""
    values = [value for topology in topologies for value in topology.segments.values()]
    return [*context.region.zones(), *context.region.new_zones(values)]


def zones_to_try(context: DriverContext, requirement: csi_pb2.TopologyRequirement) -> list[str]:
    """Return the zones that satisfy a requirement, best first; raises NoAccessibleZone."""
    requested = _without_extra_keys(context, [*requirement.preferred, *requirement.requisite])
    return context.topology.keys.zones_to_try(
        csi_pb2.TopologyRequirement(preferred=requested),
        zones_for(context, requested),
        context.region.name,
    )


def accessible(
    context: DriverContext, zones: Iterable[str], topologies: Iterable[csi_pb2.Topology]
) -> list[str]:
    """Return the `zones` that are accessible from at least one of the topologies."""
    requested, keys = _without_extra_keys(context, topologies), context.topology.keys
    return [zone for zone in zones if keys.meets(requested, zone, context.region.name)]


def with_replicas(
    context: DriverContext, requested: Sequence[str], replicas: int
) -> tuple[list[str], int]:
    """Return the candidate zones of a regional disk, and how many of them it needs.

    The `requested` zones come first. If there are fewer of them than the disk needs, other zones
    make up the difference. This is the only case in which CSI lets a driver choose a zone that is
    not requisite.
    """
    zones = context.region.zones_in_use_first()
    if len(zones) < MIN_REGIONAL_ZONES:
        raise NoAccessibleZone("a regional disk needs at least two zones; add one to cloud.zones")
    count = min(replicas, len(zones))
    return list(dict.fromkeys([*requested, *zones]))[: max(count, len(requested))], count


def require_all(context: DriverContext, requisite: Iterable[csi_pb2.Topology]) -> None:
    """Raise NoAccessibleZone unless the cloud has a zone for each requisite topology.

    A regional disk may span other zones in addition to the requisite ones, but not instead of one.
    """
    for topology in requisite:
        zones_to_try(context, csi_pb2.TopologyRequirement(requisite=[topology]))


def attachable_first(context: DriverContext, types: Choices, topology: csi_pb2.Topology) -> Choices:
    """Reorder `types` so that those that some node in `topology` can attach come first."""
    zones = accessible(context, context.region.zones(), [topology])
    driver_keys = {key.lower() for key in context.topology.keys.names}
    segments = ((key.lower(), value) for key, value in topology.segments.items())
    extra = {(key, value) for key, value in segments if key not in driver_keys}
    extra = _without_ignored_keys(context, extra)
    limits = [
        type_.disk_types
        for instance, type_ in context.region.nodes()
        if instance.zone in zones and extra <= _extra_segments(context, instance, type_)
    ]
    accepted = [name for name in types if any(not item or item.get(name or "") for item in limits)]
    return {name: types[name] for name in (*accepted, *types)}


def _extra_segments(
    context: DriverContext, instance: Instance, type_: InstanceType
) -> frozenset[tuple[str, str]]:
    segments = context.topology.keys.extra_segments(instance, type_)
    return frozenset((key.lower(), value) for key, value in segments.items())


def _without_ignored_keys(
    context: DriverContext, extra: set[tuple[str, str]]
) -> set[tuple[str, str]]:
    """Drop the extra segments whose keys nothing reports, if the driver ignores such keys."""
    if not context.topology.ignores_unknown_keys:
        return extra
    node_keys = {key.lower() for key in context.topology.keys.node_keys}
    is_declared = context.region.has_topology_keys
    return {(key, value) for key, value in extra if key in node_keys or is_declared([key])}


def _well_known_zone(context: DriverContext, extra: set[tuple[str, str]]) -> str | None:
    """Return the zone under Kubernetes' own zone label, if the driver would ignore that key.

    Ignoring it would put the disk in a zone that the StorageClass excludes.
    """
    zone = dict(extra).get(_WELL_KNOWN_ZONE)
    if zone is None or _without_ignored_keys(context, {(_WELL_KNOWN_ZONE, zone)}):
        return None
    return zone if zone in context.region.zones() or context.region.new_zones([zone]) else None


def _without_extra_keys(
    context: DriverContext, topologies: Iterable[csi_pb2.Topology]
) -> list[csi_pb2.Topology]:
    """Rewrite topologies without extra keys, because a disk is accessible from its whole zone.

    A topology that has extra keys but no zone is replaced by one topology for each zone in which a
    node reports those extra segments.
    """
    keys, result = context.topology.keys, []
    zone_keys = {key.lower() for key in (keys.zone, *keys.zone_aliases)}
    driver_keys = {key.lower() for key in keys.names}
    node_keys = {key.lower() for key in keys.node_keys}
    nodes = None
    for topology in topologies:
        segments = {key.lower(): value for key, value in topology.segments.items()}
        extra = {(key, segments.pop(key)) for key in segments.keys() - driver_keys}
        if not extra:
            result.append(topology)
            continue
        if not zone_keys & segments.keys() and (zone := _well_known_zone(context, extra)):
            segments[keys.zone.lower()] = zone
        if not (extra := _without_ignored_keys(context, extra)):
            result.append(csi_pb2.Topology(segments=segments))
        elif zone_keys & segments.keys():
            if context.region.has_topology_keys(key for key, _ in extra if key not in node_keys):
                result.append(csi_pb2.Topology(segments=segments))
        else:
            nodes = nodes or dict.fromkeys(
                (instance.zone, _extra_segments(context, instance, type_))
                for instance, type_ in context.region.nodes()
            )
            zones = dict.fromkeys(zone for zone, reported in nodes if extra <= reported)
            result += [csi_pb2.Topology(segments={**segments, keys.zone: zone}) for zone in zones]
    return result

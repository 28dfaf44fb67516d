"""Matches topology requirements against the cloud's zones and its nodes' extra segments."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

from csi_spec import csi_pb2
from mockdriver.cloud.store import Store
from mockdriver.driver.context import DriverContext
from mockdriver.driver.disk_types import MIN_REGIONAL_ZONES
from mockdriver.driver.errors import NoAccessibleZone


def check(context: DriverContext, requirement: csi_pb2.TopologyRequirement) -> None:
    """Raise InvalidField for a requirement that is invalid or has a key that nothing reports."""
    context.topology_keys.check(
        requirement, lambda key: context.cloud.inspect(lambda store: store.has_topology_key(key))
    )


def zones_to_try(context: DriverContext, requirement: csi_pb2.TopologyRequirement) -> list[str]:
    """Return the zones that satisfy a requirement, best first; raises NoAccessibleZone."""
    wanted = _zonal(context, [*requirement.preferred, *requirement.requisite])
    return context.topology_keys.zones_to_try(
        csi_pb2.TopologyRequirement(preferred=wanted), context.cloud.zones(), context.cloud.region
    )


def accessible(
    context: DriverContext, zones: Iterable[str], topologies: Iterable[csi_pb2.Topology]
) -> list[str]:
    """Return those of `zones` that are accessible from at least one of the topologies."""
    wanted, keys = _zonal(context, topologies), context.topology_keys
    return [zone for zone in zones if keys.meets(wanted, zone, context.cloud.region)]


def with_replicas(
    context: DriverContext, wanted: Sequence[str], replicas: int
) -> tuple[list[str], int]:
    """Return the candidate zones of a regional disk, and how many of them it needs.

    CSI lets the plugin add zones of its own only if fewer are requisite than the disk needs.
    """
    with context.cloud.core as store:  # prefer zones that are in use
        zones = sorted((zone.name for zone in store.zones), key=lambda z: not store.zone_users(z))
    if len(zones) < MIN_REGIONAL_ZONES:
        raise NoAccessibleZone("a regional disk needs at least two zones; add one to cloud.zones")
    count = min(replicas, len(zones))
    return list(dict.fromkeys([*wanted, *zones]))[: max(count, len(wanted))], count


def _zonal(
    context: DriverContext, topologies: Iterable[csi_pb2.Topology]
) -> list[csi_pb2.Topology]:
    """Rewrite topologies without extra keys, because a disk is accessible from its whole zone.

    A topology that names no zone stands for the zones of the nodes that have its extra segments.
    """
    keys, result = context.topology_keys, []
    zone_keys = {key.lower() for key in (keys.zone, *keys.zone_aliases)}
    own_keys = {key.lower() for key in keys.names}
    nodes = None
    for topology in topologies:
        segments = {key.lower(): value for key, value in topology.segments.items()}
        extra = {(key, segments.pop(key)) for key in segments.keys() - own_keys}
        if not extra:
            result.append(topology)
        elif zone_keys & segments.keys():
            if context.cloud.inspect(partial(_are_reported, extra)):
                result.append(csi_pb2.Topology(segments=segments))
        else:
            nodes = nodes or context.cloud.inspect(_node_segments)
            zones = dict.fromkeys(zone for zone, reported in nodes if extra <= reported)
            result += [csi_pb2.Topology(segments={**segments, keys.zone: zone}) for zone in zones]
    return result


def _are_reported(segments: Iterable[tuple[str, str]], store: Store) -> bool:
    return all(store.has_topology_key(key) for key, _ in segments)


def _node_segments(store: Store) -> list[tuple[str, frozenset[tuple[str, str]]]]:
    """Return each distinct pair of a zone and the extra segments of a node in it."""
    pairs = []
    for instance in store.instances:
        extra = {**store.type_of(instance).topology, **instance.topology}
        pairs.append((instance.zone, frozenset((k.lower(), v) for k, v in extra.items())))
    return list(dict.fromkeys(pairs))

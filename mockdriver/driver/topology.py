"""The driver's topology keys, and conversions between zones and CSI topologies."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, lru_cache

from csi_spec import csi_pb2
from mockdriver.cloud import Cloud, Instance, InstanceType
from mockdriver.cloud.resources import GENERIC_PROVIDER, NO_TAGS
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField, NoAccessibleZone
from mockdriver.scenario.codec import record
from mockdriver.scenario.driver_model import is_topology_value
from mockdriver.scenario.provider_model import provider

_MAX_PREFIX_LENGTH = 63
_Segments = frozenset[tuple[str, str]]


@dataclass(frozen=True, slots=True)
class TopologyKeys:
    """The driver's topology keys. If `region` is None, the region is not reported.

    NodeGetInfo and ControllerGetNodeInfo must use the same keys, because existing volumes refer to
    them (KEP-6011, "Topology key consistency").

    The fields are documented in mockdriver/scenario/driver_model.py.
    """

    zone: str
    region: str | None = None
    zone_aliases: tuple[str, ...] = ()
    instance: str | None = None
    node_segments: Mapping[str, str] = field(default_factory=dict, hash=False)
    volume_keys: tuple[str, ...] = ()
    regional_volume_keys: tuple[str, ...] = ()

    @property
    def names(self) -> list[str]:
        """The zone and region keys."""
        return [key for key in (self.zone, *self.zone_aliases, self.region) if key]

    @property
    def node_keys(self) -> list[str]:
        """The keys that only nodes report."""
        return [key for key in (*self.node_segments, self.instance) if key]

    def extra_segments(self, instance: Instance, type_: InstanceType) -> dict[str, str]:
        """Return what a node reports besides its zone and region."""
        segments = dict(self.node_segments)
        # A kubelet turns segments into labels, so an invalid value would fail its registration.
        if self.instance and is_topology_value(instance.id):
            segments[self.instance] = instance.id
        return {**segments, **type_.topology, **instance.topology}

    @classmethod
    def generic(cls, driver_name: str) -> TopologyKeys:
        """Derive the keys from a driver name. CSI requires a lowercase domain as the prefix."""
        labels = (label.strip("-") for label in driver_name.lower().replace("_", "-").split("."))
        domain = ".".join(filter(None, labels))
        prefix = f"topology.{domain}"
        if len(prefix) > _MAX_PREFIX_LENGTH:
            prefix = domain
        return cls(zone=f"{prefix}/zone", region=f"{prefix}/region")

    def of_zone(self, zone: str, region: str) -> csi_pb2.Topology:
        """Return the topology of a zone, omitting any key whose value would be empty."""
        segments = (
            (self.zone, zone),
            (self.region, region),
            *((key, zone) for key in self.zone_aliases),
        )
        return csi_pb2.Topology(segments={key: value for key, value in segments if key and value})

    def zone_in(self, topology: csi_pb2.Topology) -> str | None:
        """Return the zone that a topology names under one of these keys, if it does."""
        segments = dict(_segments(topology))
        zone_keys = (key.lower() for key in (self.zone, *self.zone_aliases))
        return next((segments[key] for key in zone_keys if key in segments), None)

    def check_known(
        self, requirement: csi_pb2.TopologyRequirement, is_extra: Callable[[str], bool]
    ) -> None:
        """Raise InvalidField for a key that is neither one of these keys nor an extra key."""
        requested = _distinct((*requirement.requisite, *requirement.preferred))
        known = [*self.names, *self.node_keys]
        for key in dict.fromkeys(key for item in requested for key, _ in item):
            if key not in map(str.lower, known) and not is_extra(key):
                raise InvalidField(
                    "accessibility_requirements",
                    f"unknown topology key {single_quoted(key)}; expected one of: "
                    f"{', '.join(known)}",
                )

    def zones_to_try(
        self, requirement: csi_pb2.TopologyRequirement, zones: Iterable[str], region: str
    ) -> list[str]:
        """Return the candidate zones for a valid requirement, best first.

        Preferred topologies come first, then requisite ones, each in request order (CSI spec,
        TopologyRequirement). Raises NoAccessibleZone if no zone matches.
        """
        zone_segments = {zone: self._zone_segments(zone, region) for zone in zones}
        matching = dict.fromkeys(
            zone
            for requested in _distinct((*requirement.preferred, *requirement.requisite))
            for zone, segments in zone_segments.items()
            if requested <= segments
        )
        if not matching:
            raise NoAccessibleZone(
                "accessibility_requirements: no zone matches the requested topologies; "
                f"the zones are: {', '.join(zone_segments)}"
            )
        return list(matching)

    def meets(self, topologies: Iterable[csi_pb2.Topology], zone: str, region: str) -> bool:
        """Return whether a zone is accessible from at least one of the topologies."""
        zone_segments = self._zone_segments(zone, region)
        return any(requested <= zone_segments for requested in _distinct(topologies))

    def _zone_segments(self, zone: str, region: str) -> _Segments:
        return _segments(self.of_zone(zone, region))


_zone_topology = lru_cache(maxsize=256)(TopologyKeys.of_zone)
"""A cached `TopologyKeys.of_zone`, because protobuf maps are slow to build and zones are few.

The result is shared, so callers must not modify it.
"""


class TopologyBuilder:
    """Builds the topologies that the Controller and Node services report.

    `keys` overrides the provider's keys. `enabled` is whether the topology capability is on.
    """

    def __init__(
        self, cloud: Cloud, driver_name: str, keys: TopologyKeys | None, *, enabled: bool
    ) -> None:
        self._cloud = cloud
        self._driver_name = driver_name
        self._keys = keys
        self._enabled = enabled

    @property
    def keys(self) -> TopologyKeys:
        # Look up the keys on each use, because a state file can replace the cloud and its provider.
        return self._keys or _default_keys(self._cloud.settings.provider, self._driver_name)

    @property
    def ignores_unknown_keys(self) -> bool:
        """Whether a requested key that no node reports is ignored, as real cloud drivers do."""
        return self._cloud.settings.provider != GENERIC_PROVIDER

    def of_zone(self, zone: str, extra: Mapping[str, str] = NO_TAGS) -> csi_pb2.Topology:
        """Return a zone's topology with extra segments, which never replace zone or region."""
        topology = _zone_topology(self.keys, zone, self._cloud.region)
        return csi_pb2.Topology(segments={**extra, **topology.segments}) if extra else topology

    def of_volume(self, zones: Sequence[str], extra: Mapping[str, str]) -> list[csi_pb2.Topology]:
        """Return the accessible topology of a disk in `zones`, without duplicates.

        If `volume_keys` is set, only those zone and region keys are reported. For a disk that spans
        every zone, `regional_volume_keys` takes precedence.
        """
        keys = self.keys
        reported = keys.volume_keys
        if keys.regional_volume_keys and len(zones) > 1 and set(zones) >= set(self._cloud.zones()):
            reported = keys.regional_volume_keys
        if not reported:
            return [self.of_zone(zone, extra) for zone in zones]
        distinct = dict.fromkeys(
            tuple([(key, self.of_zone(zone).segments[key]) for key in reported]) for zone in zones
        )
        return [csi_pb2.Topology(segments={**extra, **dict(pairs)}) for pairs in distinct]

    def of_node(self, instance: Instance, type_: InstanceType) -> csi_pb2.Topology | None:
        """Return a node's topology, or None if the topology capability is off, as CSI requires."""
        if not self._enabled:
            return None
        return self.of_zone(instance.zone, self.keys.extra_segments(instance, type_))


@cache
def _default_keys(provider_name: str, driver_name: str) -> TopologyKeys:
    keys = provider(provider_name).topology_keys
    return TopologyKeys.generic(driver_name) if keys is None else record(TopologyKeys, keys)


def _distinct(topologies: Iterable[csi_pb2.Topology]) -> list[_Segments]:
    """Return each distinct set of segments. A request can contain thousands of duplicates."""
    return list(dict.fromkeys(map(_segments, topologies)))


def _segments(topology: csi_pb2.Topology) -> _Segments:
    """Return the segments in a comparable form. CSI's topology keys are case-insensitive."""
    return frozenset((key.lower(), value) for key, value in topology.segments.items())


def check_preferred(requirement: csi_pb2.TopologyRequirement) -> None:
    """Raise InvalidField if a preferred topology is missing from a non-empty requisite list."""
    requisite, preferred = _distinct(requirement.requisite), _distinct(requirement.preferred)
    if requisite and not set(preferred) <= set(requisite):
        raise InvalidField(
            "accessibility_requirements.preferred",
            "every preferred topology must also be requisite",
        )


def is_empty(requirement: csi_pb2.TopologyRequirement) -> bool:
    """Return whether a requirement is unset or empty.

    Nomad sends an empty requirement when it has no constraints.
    """
    return not (requirement.requisite or requirement.preferred)

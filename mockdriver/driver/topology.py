"""Topology: a driver's keys, to and from CSI messages."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import cache, lru_cache

from csi_spec import csi_pb2
from mockdriver.cloud import Cloud, Instance, InstanceType
from mockdriver.cloud.errors import quoted
from mockdriver.cloud.resources import NO_TAGS
from mockdriver.driver.errors import InvalidField, NoAccessibleZone
from mockdriver.journal.violations import Rule
from mockdriver.scenario.codec import record
from mockdriver.scenario.provider_model import provider

_MAX_PREFIX_LENGTH = 63
_Segments = frozenset[tuple[str, str]]


@dataclass(frozen=True, slots=True)
class TopologyKeys:
    """The keys that this driver's topology has, the same in NodeGetInfo and ControllerGetNodeInfo.

    KEP-6011, "Topology key consistency": existing volumes refer to them. Without a key for it, the
    region is not told.
    """

    zone: str
    region: str | None = None
    zone_aliases: tuple[str, ...] = ()

    @property
    def names(self) -> list[str]:
        return [key for key in (self.zone, *self.zone_aliases, self.region) if key]

    @classmethod
    def generic(cls, driver_name: str) -> TopologyKeys:
        """Derive the keys from a driver name. CSI wants a lowercase domain name as the prefix."""
        labels = (label.strip("-") for label in driver_name.lower().replace("_", "-").split("."))
        domain = ".".join(filter(None, labels))
        prefix = f"topology.{domain}"
        if len(prefix) > _MAX_PREFIX_LENGTH:
            prefix = domain
        return cls(zone=f"{prefix}/zone", region=f"{prefix}/region")

    def of_zone(self, zone: str, region: str) -> csi_pb2.Topology:
        """Return the topology of a zone. A key without a value is left out, never empty."""
        segments = (
            (self.zone, zone),
            (self.region, region),
            *((key, zone) for key in self.zone_aliases),
        )
        return csi_pb2.Topology(segments={key: value for key, value in segments if key and value})

    def check(
        self,
        requirement: csi_pb2.TopologyRequirement,
        is_extra: Callable[[str], bool] = lambda _: False,
    ) -> None:
        """Raise InvalidField for a requirement that breaks a rule of CSI, or has unknown keys."""
        field = "accessibility_requirements"
        requisite, preferred = _distinct(requirement.requisite), _distinct(requirement.preferred)
        known = self.names
        for key in dict.fromkeys(key for item in (*requisite, *preferred) for key, _ in item):
            if key not in map(str.lower, known) and not is_extra(key):
                raise InvalidField(
                    field,
                    f"unknown topology key {quoted(key)}; expected one of: {', '.join(known)}",
                    Rule.TOPOLOGY_REQUIREMENT,
                )
        if requisite and not set(preferred) <= set(requisite):
            raise InvalidField(
                f"{field}.preferred",
                "every preferred topology must also be requisite",
                Rule.TOPOLOGY_REQUIREMENT,
            )

    def zones_to_try(
        self, requirement: csi_pb2.TopologyRequirement, zones: Iterable[str], region: str
    ) -> list[str]:
        """Return the zones to create a volume in, best first, for a requirement without flaws.

        Preferred topologies first, then requisite ones, each in the order given (CSI spec,
        TopologyRequirement). Raises NoAccessibleZone if none of those named can be had.
        """
        offered = {zone: self._offered(zone, region) for zone in zones}
        found = dict.fromkeys(
            zone
            for wanted in _distinct((*requirement.preferred, *requirement.requisite))
            for zone, segments in offered.items()
            if wanted <= segments
        )
        if not found:
            raise NoAccessibleZone(
                "accessibility_requirements: no zone matches the requested topologies; "
                f"the zones are: {', '.join(offered)}"
            )
        return list(found)

    def meets(self, topologies: Iterable[csi_pb2.Topology], zone: str, region: str) -> bool:
        """Tell whether what is in a zone is accessible from one of the topologies."""
        offered = self._offered(zone, region)
        return any(wanted <= offered for wanted in _distinct(topologies))

    def _offered(self, zone: str, region: str) -> _Segments:
        return _segments(self.of_zone(zone, region))


_zone_topology = lru_cache(maxsize=256)(TopologyKeys.of_zone)
"""Protobuf maps are slow to build and zones are few. Callers must not modify the result."""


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
        # Not fixed at start-up: a state file can replace the cloud, and with it the provider.
        return self._keys or _default_keys(self._cloud.settings.provider, self._driver_name)

    def of_zone(self, zone: str, extra: Mapping[str, str] = NO_TAGS) -> csi_pb2.Topology:
        """Return a zone's topology with extra segments, which never replace zone or region."""
        topology = _zone_topology(self.keys, zone, self._cloud.region)
        return csi_pb2.Topology(segments={**extra, **topology.segments}) if extra else topology

    def of_node(self, instance: Instance, type_: InstanceType) -> csi_pb2.Topology | None:
        """Return a node's topology. CSI forbids reporting one without the topology capability."""
        if not self._enabled:
            return None
        return self.of_zone(instance.zone, {**type_.topology, **instance.topology})


@cache
def _default_keys(provider_name: str, driver_name: str) -> TopologyKeys:
    keys = provider(provider_name).topology_keys
    return TopologyKeys.generic(driver_name) if keys is None else record(TopologyKeys, keys)


def _distinct(topologies: Iterable[csi_pb2.Topology]) -> list[_Segments]:
    """Return the segments of topologies, each once: a peer can send thousands that are alike."""
    return list(dict.fromkeys(map(_segments, topologies)))


def _segments(topology: csi_pb2.Topology) -> _Segments:
    """Return the segments in a comparable form. CSI's topology keys are case-insensitive."""
    return frozenset((key.lower(), value) for key, value in topology.segments.items())


def is_empty(requirement: csi_pb2.TopologyRequirement) -> bool:
    """Tell whether a requirement is unset or empty. Nomad sends an empty one to mean none."""
    return not (requirement.requisite or requirement.preferred)

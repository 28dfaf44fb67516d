"""Rules about the topologies in a request, and about where a volume is used."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache

from mockdriver.checks.history import History, Segments, segments_of
from mockdriver.checks.steps import Call
from mockdriver.driver import capabilities as can
from mockdriver.driver import topology
from mockdriver.driver.context import DriverContext
from mockdriver.driver.status import truncate
from mockdriver.journal.violations import Deviation, Finding, Findings, Hazard, Rule
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField
from mockdriver.scenario.driver_model import is_topology_key, is_topology_value


def accessibility(call: Call, history: History, driver: DriverContext) -> Findings:
    """Check that a volume is accessible from a node, according to their reported topologies.

    If no response has reported the topology of the volume or of the node, its zones in the cloud
    are used instead.
    """
    if can.VOLUME_ACCESSIBILITY_CONSTRAINTS not in history.capabilities.on:
        return
    volume_id = call.request.volume_id
    volume = history.volumes.get(volume_id)
    of_volume = None if volume is None else volume.topologies
    of_node = history.node_topologies.get(call.node_id)
    if of_volume is None or of_node is None:
        with driver.cloud.core as store:
            disk, instance = store.disks.get(volume_id), store.instances.get(call.node_id)
            is_attached = (volume_id, call.node_id) in store.attachments
        if disk is None or instance is None or is_attached or instance.zone in disk.zones:
            return
        of_volume = of_zones(disk.zones, driver) if of_volume is None else of_volume
        of_node = of_zones([instance.zone], driver) if of_node is None else of_node
    if of_volume:
        of_volume = [*of_volume, *history.told_topologies.get(volume_id, ())]
    if difference := mismatch(of_volume, of_node):
        key, volume_value, node_value = map(single_quoted, difference)
        detail = f"{key} is {volume_value} for the volume, but {node_value} for node"
        yield Finding(Rule.ACCESSIBILITY, f"{detail} {single_quoted(call.node_id)}")


def topology_requirement(call: Call, history: History, driver: DriverContext) -> Findings:
    requirement = call.request.accessibility_requirements
    capability = (
        can.VOLUME_ACCESSIBILITY_CONSTRAINTS
        if call.rpc == "CreateVolume"
        else can.SNAPSHOT_ACCESSIBILITY_CONSTRAINTS
    )
    if topology.is_empty(requirement) or capability not in driver.config.capabilities:
        return
    try:
        topology.check_preferred(requirement)
    except InvalidField as error:
        yield Finding(Rule.TOPOLOGY_REQUIREMENT, str(error))
        return
    try:
        driver.topology.keys.check_known(
            requirement,
            lambda key: key in history.topology_keys or driver.region.has_topology_keys([key]),
        )
    except InvalidField as error:
        detail = truncate(str(error))
        finding = Finding(Rule.TOPOLOGY_REQUIREMENT, detail, Deviation.ALLOWED_TOPOLOGIES)
        # A CO may send only what the plugin supports, and this one accepts any key.
        is_accepted = driver.topology.ignores_unknown_keys
        yield finding.as_warning(Hazard.IGNORED_TOPOLOGY_KEY) if is_accepted else finding


def syntax(call: Call, history: History, driver: DriverContext) -> Findings:
    """Check the keys and values of a request's topologies, except those of the plugin itself."""
    if call.rpc == "GetCapacity":
        field, requested = "accessible_topology", [call.request.accessible_topology]
    elif not call.request.HasField("accessibility_requirements"):
        return
    else:
        field, requirement = "accessibility_requirements", call.request.accessibility_requirements
        requested = [*requirement.requisite, *requirement.preferred]
    # A request can have a topology for each node, but they repeat a few zones.
    for segments in dict.fromkeys(tuple(sorted(item.segments.items())) for item in requested):
        if not _is_well_formed(segments):
            for problem in _syntax_problems(dict(segments), history, driver):
                yield Finding(Rule.FIELD_VALUE, f"{field}: {problem}", Deviation.ALLOWED_TOPOLOGIES)
                return


@lru_cache(maxsize=1_000)
def _is_well_formed(segments: tuple[tuple[str, str], ...]) -> bool:
    values = {key.lower(): value for key, value in segments}
    return len(values) == len(segments) and all(
        is_topology_key(key) and is_topology_value(value) for key, value in values.items()
    )


def _syntax_problems(segments: Segments, history: History, driver: DriverContext) -> Iterator[str]:
    own = [
        *(item for topologies in history.node_topologies.values() for item in topologies),
        *(item for volume in history.volumes.values() for item in volume.topologies or ()),
        *of_zones(driver.region.zones(), driver),
    ]
    node_keys = {key.lower() for key in driver.topology.keys.node_keys}
    spellings: dict[str, str] = {}
    for spelling, value in segments.items():
        key = spelling.lower()
        if key in node_keys or driver.region.has_topology_keys([key]):
            continue  # A scenario can give these keys any spelling and any value.
        own_values = {item[key] for item in own if key in item}
        if spellings.setdefault(key, spelling) != spelling:
            first = single_quoted(spellings[key])
            yield f"the topology keys {first} and {single_quoted(spelling)} differ only in case"
        elif not own_values and not is_topology_key(key):
            yield f"{single_quoted(spelling)} is not a valid topology key"
        elif value not in own_values and not is_topology_value(value):
            yield f"{single_quoted(value)} is not a valid value for {single_quoted(spelling)}"


def of_zones(zones: Iterable[str], driver: DriverContext) -> list[Segments]:
    return segments_of(map(driver.topology.of_zone, zones))


def mismatch(left: list[Segments], right: list[Segments]) -> tuple[str, str, str] | None:
    """Return None if a topology in `left` is compatible with one in `right`, or if a list is empty.

    Otherwise return an example of the conflict: a key, its value in `left` and its value in
    `right`. Two topologies are compatible if they agree on every key that they share.
    """
    first = None
    for one in left:
        for other in right:
            keys = [key for key in one if other.get(key, one[key]) != one[key]]
            if not keys:
                return None
            first = first or (min(keys), one[min(keys)], other[min(keys)])
    return first

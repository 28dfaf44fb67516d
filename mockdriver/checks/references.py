"""Rules about how a request uses the IDs, contexts, sizes and topologies of earlier responses."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from mockdriver.checks.history import History, Segments, SnapshotHistory, segments_of
from mockdriver.checks.steps import Call
from mockdriver.driver import capabilities as can
from mockdriver.driver import snapshots, topology
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.context import DriverContext
from mockdriver.driver.new_volumes import KUBERNETES_PREFIX, NAME_TAG
from mockdriver.driver.status import truncate
from mockdriver.journal.violations import Deviation, Finding, Findings, Hazard, Rule
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField

_ADDED_BY_KUBERNETES = (KUBERNETES_PREFIX, "storage.kubernetes.io/")


def node_id(call: Call, history: History, driver: DriverContext) -> Findings:
    if (
        history.node_ids
        and call.node_id not in history.node_ids
        and driver.cloud.inspect(lambda store: call.node_id not in store.instances)
    ):
        detail = f"NodeGetInfo never returned the node_id {single_quoted(call.node_id)}"
        yield Finding(Rule.NODE_ID, detail)


def volume_context(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    if volume is not None and (returned := volume.volume_context) is not None:
        sent = {
            key: value
            for key, value in call.request.volume_context.items()
            if key in returned or not key.startswith(_ADDED_BY_KUBERNETES)
        }
        if sent != returned:
            detail = _difference("volume_context", sent, "CreateVolume", returned)
            yield Finding(Rule.VOLUME_CONTEXT, detail)


def publish_context(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    returned = None if volume is None else volume.publish_contexts.get(call.node_id)
    if returned is not None and (sent := dict(call.request.publish_context)) != returned:
        detail = _difference("publish_context", sent, "ControllerPublishVolume", returned)
        yield Finding(Rule.PUBLISH_CONTEXT, detail)


def _difference(field: str, sent: Mapping[str, str], rpc: str, returned: Mapping[str, str]) -> str:
    """Name the first key that differs. Values are left out because they may be sensitive."""
    key, _ = min(sent.items() ^ returned.items())
    change = "is missing" if key not in sent else "was changed" if key in returned else "was added"
    return f"{field} differs from the {rpc} response: the key {single_quoted(key)} {change}"


def foreign_volume(call: Call, history: History, driver: DriverContext) -> Findings:
    for volume_id in _operands(call):
        if volume_id not in history.volumes and (node := _owner(volume_id, call.node_id, driver)):
            subject = (
                "the volume" if hasattr(call.request, "volume_id") else single_quoted(volume_id)
            )
            detail = f"{subject} was attached to node {single_quoted(node)} out of band"
            yield Finding(Rule.FOREIGN_VOLUME, detail)
            return


def _operands(call: Call) -> Sequence[str]:
    request = call.request
    match call.rpc:
        case "CreateVolume":
            source = request.volume_content_source.volume.volume_id
            return [source] if source else []
        case "CreateSnapshot":
            return [request.source_volume_id]
        case "CreateVolumeGroupSnapshot":
            return list(request.source_volume_ids)
    return [request.volume_id]


def _owner(volume_id: str, node_id: str, driver: DriverContext) -> str:
    """Return the node to which a non-CSI disk is attached, or an empty string.

    A non-CSI disk is a disk that the driver has neither created nor attached.
    """
    disk, attachments = driver.cloud.inspect(
        lambda store: (store.disks.get(volume_id), store.attachments_of(volume_id))
    )
    attachments = [item for item in attachments if node_id in ("", item.instance)]
    if disk is None or NAME_TAG in disk.tags or not attachments:
        return ""
    return attachments[0].instance if all(is_out_of_band(item.tags) for item in attachments) else ""


def accessibility(call: Call, history: History, driver: DriverContext) -> Findings:
    """Check that a volume is accessible from a node, according to their reported topologies.

    If no response has reported the topology of the volume or of the node, its zones in the cloud
    are used instead.
    """
    if not driver.has_topology:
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
        of_volume = _of_zones(disk.zones, driver) if of_volume is None else of_volume
        of_node = _of_zones([instance.zone], driver) if of_node is None else of_node
    if difference := _mismatch(of_volume, of_node):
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


def restore(call: Call, history: History, driver: DriverContext) -> Findings:
    request = call.request
    snapshot_id = request.volume_content_source.snapshot.snapshot_id
    if not snapshot_id or (snapshot := _snapshot(snapshot_id, history, driver)) is None:
        return
    unit, limits = driver.config.size_unit_bytes, request.capacity_range
    size = -(-limits.required_bytes // unit) * unit or limits.limit_bytes
    if 0 < size < snapshot.size_bytes:
        detail = f"capacity_range asks for {size} bytes, but the snapshot has {snapshot.size_bytes}"
        yield Finding(Rule.FIELD_VALUE, detail)
    if snapshot.topologies and driver.has_topology:
        # Preferred topologies alone leave a plugin free to restore the snapshot elsewhere.
        requested = segments_of(request.accessibility_requirements.requisite)
        if difference := _mismatch(snapshot.topologies, requested):
            key, snapshot_value, requested_value = map(single_quoted, difference)
            detail = f"{key} is {snapshot_value} for the snapshot, but {requested_value}"
            yield Finding(Rule.ACCESSIBILITY, f"{detail} in accessibility_requirements")


def group_snapshot(call: Call, history: History, driver: DriverContext) -> Findings:
    id = call.request.snapshot_id
    group_id = history.snapshot_groups.get(id)
    if group_id is None and (actual := driver.cloud.inspect(lambda store: store.snapshots.get(id))):
        group_id = actual.tags.get(snapshots.GROUP_TAG)
    if group_id:
        detail = f"the snapshot belongs to group {single_quoted(group_id)}"
        yield Finding(Rule.GROUP_SNAPSHOT, f"{detail}; use DeleteVolumeGroupSnapshot")


def _snapshot(id: str, history: History, driver: DriverContext) -> SnapshotHistory | None:
    """Return a snapshot as it was reported to the CO, or its current state if it never was."""
    if id in history.snapshots:
        return history.snapshots[id]
    actual = driver.cloud.inspect(lambda store: store.snapshots.get(id))
    return None if actual is None else SnapshotHistory.of(snapshots.to_csi(driver, actual))


def _of_zones(zones: Iterable[str], driver: DriverContext) -> list[Segments]:
    return segments_of(map(driver.topology.of_zone, zones))


def _mismatch(left: list[Segments], right: list[Segments]) -> tuple[str, str, str] | None:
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

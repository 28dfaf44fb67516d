"""Rules about how a request uses the IDs, contexts and snapshots of earlier responses."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from mockdriver.checks.history import History, SnapshotHistory, segments_of
from mockdriver.checks.steps import Call
from mockdriver.checks.topologies import mismatch
from mockdriver.deprecated import forward_names
from mockdriver.driver import capabilities as can
from mockdriver.driver import snapshots
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.context import DriverContext
from mockdriver.driver.new_volumes import KUBERNETES_PREFIX, NAME_TAG
from mockdriver.journal.violations import Finding, Findings, Hazard, Rule
from mockdriver.message_text import single_quoted

forward_names(globals())

_ADDED_BY_KUBERNETES = (KUBERNETES_PREFIX, "storage.kubernetes.io/")


def node_id(call: Call, history: History, driver: DriverContext) -> Findings:
    # Until a CO calls NodeGetInfo, it takes its node IDs from somewhere else, such as a test.
    if history.node_ids and _is_invented(call.node_id, history, driver):
        detail = f"NodeGetInfo never returned the node_id {single_quoted(call.node_id)}"
        yield Finding(Rule.NODE_ID, detail)


def unpublished_node(call: Call, history: History, driver: DriverContext) -> Findings:
    """Report an unpublish that returns OK but cannot detach anything, such as one by host name."""
    # A CO must undo a publish that may have happened, whichever node ID it had.
    if not call.node_id or history.steps.has_record(call.request.volume_id, call.node_id):
        return
    if _is_invented(call.node_id, history, driver):
        detail = f"NodeGetInfo never returned the node_id {single_quoted(call.node_id)}"
        yield Finding(Hazard.UNKNOWN_NODE, f"{detail}, so the volume stays attached to its nodes")


def _is_invented(node_id: str, history: History, driver: DriverContext) -> bool:
    """Return whether no node has had this ID, and no response has contained it."""
    return not (
        node_id in history.node_ids
        or driver.cloud.inspect(
            lambda store: node_id in store.instances or node_id in store.tombstones
        )
        or node_id in history.listed_node_ids
    )


def volume_context(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    if volume is not None and (returned := volume.volume_context) is not None:
        context = call.request.volume_context
        sent = {
            key: context[key]
            for key in context
            if key in returned or not key.startswith(_ADDED_BY_KUBERNETES)
        }
        if sent != returned:
            detail = _difference("volume_context", sent, "CreateVolume", returned)
            yield Finding(Rule.VOLUME_CONTEXT, detail)


def publish_context(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    contexts = {} if volume is None else volume.publish_contexts
    returned = [contexts[id] for id in history.ids_of(call.node_id) if id in contexts]
    if returned and (sent := dict(call.request.publish_context)) not in returned:
        detail = _difference("publish_context", sent, "ControllerPublishVolume", returned[0])
        yield Finding(Rule.PUBLISH_CONTEXT, detail)


def _difference(field: str, sent: Mapping[str, str], rpc: str, returned: Mapping[str, str]) -> str:
    """Name the first key that differs. Values are left out because they may be sensitive."""
    key, _ = min(sent.items() ^ returned.items())
    change = "is missing" if key not in sent else "was changed" if key in returned else "was added"
    return f"{field} differs from the {rpc} response: the key {single_quoted(key)} {change}"


def foreign_volume(call: Call, history: History, driver: DriverContext) -> Findings:
    """Report a call for a volume whose attachment the CO knows to be someone else's.

    The CO knows that if a lookup has listed the volume, or if the call itself names the node.
    """
    for volume_id in _operands(call):
        if volume_id in history.volumes:
            continue
        for node in _foreign_nodes(volume_id, call.node_id, driver):
            if not call.node_id and volume_id not in history.listed_on(node):
                continue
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


def _foreign_nodes(volume_id: str, node_id: str, driver: DriverContext) -> list[str]:
    """Return the nodes to which a non-CSI disk is attached. `node_id` selects one of them.

    A non-CSI disk is a disk that the driver has neither created nor attached.
    """
    disk, attachments = driver.cloud.inspect(
        lambda store: (store.disks.get(volume_id), store.attachments_of(volume_id))
    )
    attachments = [item for item in attachments if node_id in ("", item.instance)]
    if disk is None or NAME_TAG in disk.tags:
        return []
    is_foreign = all(is_out_of_band(item.tags) for item in attachments)
    return [item.instance for item in attachments if is_foreign]


def restore(call: Call, history: History, driver: DriverContext) -> Findings:
    request = call.request
    snapshot_id = request.volume_content_source.snapshot.snapshot_id
    if not snapshot_id or (snapshot := _snapshot(snapshot_id, history, driver)) is None:
        return
    unit, limits = driver.config.size_unit_bytes, request.capacity_range
    size = _round_up(limits.required_bytes, unit) or limits.limit_bytes
    if 0 < size < snapshot.size_bytes:
        detail = f"capacity_range asks for {size} bytes, but the snapshot has {snapshot.size_bytes}"
        finding = Finding(Rule.FIELD_VALUE, detail)
        # required_bytes is only a minimum, so without a low limit the plugin may use a larger size.
        is_impossible = 0 < limits.limit_bytes < snapshot.size_bytes
        yield finding if is_impossible else finding.as_warning(Hazard.SMALL_RESTORE)
    if snapshot.topologies and can.VOLUME_ACCESSIBILITY_CONSTRAINTS in history.capabilities.on:
        # Preferred topologies alone leave a plugin free to restore the snapshot elsewhere.
        requested = segments_of(request.accessibility_requirements.requisite)
        if difference := mismatch(snapshot.topologies, requested):
            key, snapshot_value, requested_value = map(single_quoted, difference)
            detail = f"{key} is {snapshot_value} for the snapshot, but {requested_value}"
            yield Finding(Rule.ACCESSIBILITY, f"{detail} in accessibility_requirements")


def _round_up(number: int, unit: int) -> int:
    return (number + unit - 1) // unit * unit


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

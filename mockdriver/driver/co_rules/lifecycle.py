"""Rules that relate a request to earlier calls: ordering, paths and contexts."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from csi_spec import csi_pb2
from mockdriver.cloud.errors import quoted
from mockdriver.driver import capabilities as can
from mockdriver.driver import inline_volumes
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.co_rules.call import Call, Findings
from mockdriver.driver.co_rules.history import ATTACHED, PUBLISHED, STAGED, History, Step, step_of
from mockdriver.driver.context import DriverContext
from mockdriver.driver.mounts import safe_path
from mockdriver.driver.new_volumes import KUBERNETES_PREFIX, NAME_TAG
from mockdriver.journal.violations import Rule

_ADDED_BY_KUBERNETES = (KUBERNETES_PREFIX, "storage.kubernetes.io/")
_Unpublish = csi_pb2.ControllerUnpublishVolumeRequest


def _node_id(call: Call, history: History, driver: DriverContext) -> Findings:
    if (
        history.node_ids
        and call.node_id not in history.node_ids
        and driver.cloud.inspect(lambda store: call.node_id not in store.instances)
    ):
        yield Rule.NODE_ID, f"NodeGetInfo never returned the node_id {quoted(call.node_id)}"


def _volume_context(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    if volume is not None and (returned := volume.volume_context) is not None:
        sent = {
            key: value
            for key, value in call.request.volume_context.items()
            if key in returned or not key.startswith(_ADDED_BY_KUBERNETES)
        }
        if sent != returned:
            yield Rule.VOLUME_CONTEXT, _difference("volume_context", sent, "CreateVolume", returned)


def _publish_context(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    returned = None if volume is None else volume.publish_contexts.get(call.node_id)
    if returned is not None and (sent := dict(call.request.publish_context)) != returned:
        detail = _difference("publish_context", sent, "ControllerPublishVolume", returned)
        yield Rule.PUBLISH_CONTEXT, detail


def _difference(field: str, sent: Mapping[str, str], rpc: str, returned: Mapping[str, str]) -> str:
    """Name the first key that differs. Values are left out because they may be sensitive."""
    key, _ = min(sent.items() ^ returned.items())
    change = "is missing" if key not in sent else "was changed" if key in returned else "was added"
    return f"{field} differs from the {rpc} response: the key {quoted(key)} {change}"


def _setup_order(call: Call, history: History, driver: DriverContext) -> Findings:
    request, capabilities = call.request, driver.config.capabilities
    if call.rpc == "NodePublishVolume" and inline_volumes.is_requested(request):
        return  # Inline volumes are neither attached nor staged.
    if can.PUBLISH_UNPUBLISH_VOLUME in capabilities and not history.is_done(
        request.volume_id, Step(ATTACHED, call.node_id)
    ):
        yield Rule.SETUP_ORDER, "ControllerPublishVolume has not succeeded for this volume and node"
    if call.rpc == "NodePublishVolume" and can.STAGE_UNSTAGE_VOLUME in capabilities:
        path = safe_path.normalize(request.staging_target_path)
        if not request.staging_target_path:
            yield Rule.REQUIRED_FIELD, "staging_target_path is required with STAGE_UNSTAGE_VOLUME"
        elif not history.is_done(request.volume_id, Step(STAGED, call.node_id, path)):
            yield Rule.SETUP_ORDER, f"NodeStageVolume has not succeeded at {quoted(path)}"


def _unique_path(call: Call, history: History, driver: DriverContext) -> Findings:
    volume_id, step = call.request.volume_id, step_of(call)
    for other in driver.mounts.volumes_at(step.path, call.node_id):
        if other != volume_id:
            yield Rule.UNIQUE_PATH, f"volume {quoted(other)} already uses {quoted(step.path)}"
            break
    if step.state == STAGED:
        staged = [
            mount for mount in history.mounts(volume_id, call.node_id) if mount.state == STAGED
        ]
        if staged and step not in staged:
            yield Rule.UNIQUE_PATH, f"the volume is already staged at {quoted(staged[0].path)}"


def _unstage_order(call: Call, history: History, _: DriverContext) -> Findings:
    mounts = history.mounts(call.request.volume_id, call.node_id)
    if mounts and mounts[0].state == PUBLISHED:
        yield Rule.TEARDOWN_ORDER, f"the volume is still published at {quoted(mounts[0].path)}"


def _detach_order(call: Call, history: History, driver: DriverContext) -> Findings:
    # With any other reason, the CO declares that the node may not have cleaned up.
    if call.request.reason in (_Unpublish.UNKNOWN, _Unpublish.NODE_CLEANUP_SUCCEEDED):
        claim = "reason is NODE_CLEANUP_SUCCEEDED, but " if call.request.reason else ""
        if use := _remaining_use(call, history, driver):
            yield Rule.TEARDOWN_ORDER, claim + use


def _delete_order(call: Call, history: History, driver: DriverContext) -> Findings:
    # With attachments, ControllerUnpublishVolume is where the order is checked.
    attaches = can.PUBLISH_UNPUBLISH_VOLUME in driver.config.capabilities
    if not attaches and (use := _remaining_use(call, history, driver)):
        yield Rule.TEARDOWN_ORDER, use


def _remaining_use(call: Call, history: History, driver: DriverContext) -> str | None:
    """Describe a mount that the CO has not torn down, on a node that still exists."""
    mounts = history.mounts(call.request.volume_id, call.node_id)
    live = mounts and driver.cloud.inspect(
        lambda store: [step for step in mounts if step.node_id in store.instances]
    )
    if not live:
        return None
    state, node_id, path = live[0]
    return f"the volume is still {state} on node {quoted(node_id)} at {quoted(path)}"


def _foreign_volume(call: Call, history: History, driver: DriverContext) -> Findings:
    volume_id = call.request.volume_id
    if volume_id in history.volumes:
        return
    disk, attachments = driver.cloud.inspect(
        lambda store: (store.disks.get(volume_id), store.attachments_of(volume_id))
    )
    attachments = [item for item in attachments if call.node_id in ("", item.instance)]
    if disk is None or NAME_TAG in disk.tags or not attachments:
        return
    if all(is_out_of_band(item.tags) for item in attachments):
        node = quoted(attachments[0].instance)
        yield Rule.FOREIGN_VOLUME, f"the volume was attached to node {node} out of band"


def _expand_order(call: Call, history: History, _: DriverContext) -> Findings:
    if not history.mounts(call.request.volume_id, call.node_id):
        yield Rule.SETUP_ORDER, "the volume is neither staged nor published on this node"


def _node_expansion(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    if volume is not None and volume.unexpanded and step_of(call) in volume.unexpanded:
        yield Rule.NODE_EXPANSION, "the expanded volume was used without NodeExpandVolume"


CHECKS: Mapping[str, tuple[Callable[[Call, History, DriverContext], Findings], ...]] = {
    "ControllerGetNodeInfo": (_node_id,),
    "ControllerPublishVolume": (_node_id, _volume_context),
    "ControllerUnpublishVolume": (_detach_order, _foreign_volume),
    "ControllerExpandVolume": (_foreign_volume,),
    "ControllerModifyVolume": (_foreign_volume,),
    "DeleteVolume": (_delete_order, _foreign_volume),
    "ValidateVolumeCapabilities": (_volume_context,),
    "NodeStageVolume": (_setup_order, _unique_path, _volume_context, _publish_context),
    "NodePublishVolume": (_setup_order, _unique_path, _volume_context, _publish_context),
    "NodeUnpublishVolume": (_node_expansion,),
    "NodeUnstageVolume": (_unstage_order,),
    "NodeExpandVolume": (_expand_order,),
}
"""The checks that run before each RPC."""

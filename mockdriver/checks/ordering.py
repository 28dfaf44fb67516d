"""Rules and warnings about the order in which a volume is set up, shared and torn down."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from csi_spec import csi_pb2
from mockdriver.checks import topologies
from mockdriver.checks.history import History
from mockdriver.checks.steps import ATTACHED, PUBLISHED, STAGED, Belief, Call, Step, step_of
from mockdriver.cloud import InstanceState
from mockdriver.driver import access, inline_volumes
from mockdriver.driver import capabilities as can
from mockdriver.driver.context import DriverContext
from mockdriver.journal.violations import Deviation, Finding, Findings, Hazard, Rule, Violations
from mockdriver.message_text import single_quoted
from mockdriver.mounts import safe_path

_Unpublish = csi_pb2.ControllerUnpublishVolumeRequest
_Mode = csi_pb2.VolumeCapability.AccessMode


def setup_order(call: Call, history: History, driver: DriverContext) -> Findings:
    request, capabilities = call.request, history.capabilities.on
    if call.rpc == "NodePublishVolume" and inline_volumes.is_requested(request):
        return  # Inline volumes are neither attached nor staged.
    if can.PUBLISH_UNPUBLISH_VOLUME in capabilities and not driver.config.attach_on_stage:
        steps = [Step(ATTACHED, id) for id in history.ids_of(call.node_id)]
        yield from min(
            (list(_require(request.volume_id, step, history)) for step in steps), key=len
        )
    if call.rpc == "NodePublishVolume" and can.STAGE_UNSTAGE_VOLUME in capabilities:
        if path := safe_path.normalize(request.staging_target_path):
            yield from _require(request.volume_id, Step(STAGED, call.node_id, path), history)
        else:
            detail = "staging_target_path is required with STAGE_UNSTAGE_VOLUME"
            yield Finding(Rule.REQUIRED_FIELD, detail)


def _require(volume_id: str, step: Step, history: History) -> Findings:
    """Report a finding unless the CO knows that `step`, an attach or a stage, has succeeded."""
    if history.steps.is_certain(volume_id, step):
        return
    belief = history.steps.belief(volume_id, step)
    if not belief.done:
        yield Finding(
            Rule.SETUP_ORDER,
            f"NodeStageVolume has not succeeded at {single_quoted(step.path)}"
            if step.path
            else "ControllerPublishVolume has not succeeded for this volume and node",
        )
    elif doubt := belief.doubt:
        yield Finding(
            Rule.SETUP_ORDER if doubt.unanswered or not belief.exists else Hazard.UNKNOWN_OUTCOME,
            f"the volume may no longer be {_place(step)}: {doubt}",
            Deviation.HARMLESS_ASSUMPTION if belief.exists and not doubt.unanswered else None,
        )


def unique_path(call: Call, history: History, driver: DriverContext) -> Findings:
    volume_id, step = call.request.volume_id, step_of(call)
    for other in history.steps.volumes_at(step):
        if other != volume_id:
            mounts = history.steps.mounts(other, call.node_id)
            mounts = [item for item in mounts if item.step.path == step.path]
            # CSI requires a target path to be unique, but says no such thing of a staging path.
            only_staged = step.state == STAGED and not _in_state(PUBLISHED, mounts)
            for item in _report(
                Rule.UNIQUE_PATH, mounts, driver, "", f"volume {single_quoted(other)}"
            ):
                yield item.as_warning(Hazard.SHARED_STAGING_PATH) if only_staged else item
    if step.state == STAGED:
        staged = _in_state(STAGED, history.steps.mounts(volume_id, call.node_id))
        if all(item.step != step for item in staged):
            yield from _report(Rule.UNIQUE_PATH, staged, driver)


def unstage_order(call: Call, history: History, driver: DriverContext) -> Findings:
    targets = _in_state(PUBLISHED, history.steps.mounts(call.request.volume_id, call.node_id))
    yield from _report(Rule.TEARDOWN_ORDER, targets, driver)


def detach_order(call: Call, history: History, driver: DriverContext) -> Findings:
    reason = call.request.reason
    mounts = _on_existing_nodes(history.steps.mounts(call.request.volume_id, call.node_id), driver)
    if reason in (_Unpublish.UNKNOWN, _Unpublish.NODE_CLEANUP_SUCCEEDED):
        claim = "reason is NODE_CLEANUP_SUCCEEDED, but " if reason else ""
        yield from _report(Rule.TEARDOWN_ORDER, mounts, driver, claim)
        return
    # The remaining reasons declare that the node did not clean up. Only mounts that still exist
    # count, because stopping or rebooting a node removes its mounts.
    live = [item for item in mounts if item.exists]
    if reason == _Unpublish.NODE_OUT_OF_SERVICE:
        claim = "reason is NODE_OUT_OF_SERVICE, but the instance was not stopped or rebooted, and "
        yield from _report(Rule.TEARDOWN_ORDER, live, driver, claim)
    else:
        yield from _report(Hazard.FORCED_DETACH, live, driver)


def delete_order(call: Call, history: History, driver: DriverContext) -> Findings:
    uses = _uses(call.request.volume_id, history, driver)
    if _co_attaches(driver):
        yield from _report(Hazard.DELETE_IN_USE, uses, driver)
        return
    is_published = any(item.exists for item in _in_state(PUBLISHED, uses))
    for finding in _report(Rule.TEARDOWN_ORDER, uses, driver):
        deviation = finding.deviation or (None if is_published else Deviation.DELETE_BEFORE_UNSTAGE)
        yield finding.as_warning(Hazard.DELETE_IN_USE)._replace(deviation=deviation)
        # The leak check finds a mount that stays, but not one that a timeout has left in doubt.
        if not finding.deviation and not any(item.exists for item in uses):
            history.due_unstages[call.request.volume_id] = Violations(
                Hazard.DELETE_IN_USE, 1, call.sequence, call.rpc, finding.detail, None, finding.rule
            )


def offline_expansion(call: Call, history: History, driver: DriverContext) -> Findings:
    volume_id = call.request.volume_id
    if can.OFFLINE not in history.capabilities.on or can.ONLINE not in history.capabilities.off:
        return
    # Check only a request that grows the volume. Repeating a finished expansion is harmless.
    if call.request.capacity_range.required_bytes > history.size_of(volume_id):
        claim = f"the capability {can.ONLINE} is off, but "
        yield from _report(Rule.OFFLINE_EXPANSION, _uses(volume_id, history, driver), driver, claim)


def second_node(call: Call, history: History, driver: DriverContext) -> Findings:
    attachments = history.steps.attachments(call.request.volume_id)
    others = [item for item in attachments if item.step.node_id != call.node_id]
    if others:
        tags = history.steps.requested_access(call)
        conflicts = [item for item in others if access.in_conflict(tags, item.tags)]
        claim = (
            f"the volume is requested as {tags[access.ACCESS_MODE]} on "
            f"{single_quoted(call.node_id)}"
        )
        conflicts = _on_existing_nodes(conflicts, driver)
        yield from _report(Hazard.SECOND_NODE, conflicts, driver, f"{claim}, but ", "it")


def attaching_stage(call: Call, history: History, driver: DriverContext) -> Findings:
    """Apply the placement rules of ControllerPublishVolume to a stage that takes its place."""
    if driver.config.attach_on_stage and not history.steps.is_certain(
        call.request.volume_id, Step(ATTACHED, call.node_id)
    ):
        yield from topologies.accessibility(call, history, driver)
        for finding in second_node(call, history, driver):
            yield finding._replace(deviation=Deviation.UNCOORDINATED_STAGE)


def second_target(call: Call, history: History, driver: DriverContext) -> Findings:
    mode = call.request.volume_capability.access_mode.mode
    if mode in access.SEVERAL_TARGETS:
        return
    targets = _in_state(PUBLISHED, history.steps.mounts(call.request.volume_id, call.node_id))
    others = [item for item in targets if item.step != step_of(call)]
    claim = f"{access.name_of(mode)} allows one target, but "
    for finding in _report(Hazard.SECOND_TARGET, others, driver, claim):
        is_legacy = mode == _Mode.SINGLE_NODE_WRITER
        yield finding._replace(deviation=Deviation.LEGACY_ACCESS_MODE) if is_legacy else finding


def expand_order(call: Call, history: History, driver: DriverContext) -> Findings:
    volume_id = call.request.volume_id
    if not any(item.done for item in history.steps.mounts(volume_id, call.node_id)):
        yield Finding(Rule.SETUP_ORDER, "the volume is neither staged nor published on this node")
    if can.EXPAND_VOLUME in history.capabilities.on:
        volume = history.volumes.get(volume_id)
        size = (volume.size_before_expansion if volume else 0) or history.size_of(volume_id)
        if 0 < size < (required := call.request.capacity_range.required_bytes):
            detail = f"ControllerExpandVolume has not succeeded for {required} bytes"
            is_pending = volume is not None and volume.size_before_expansion
            yield Finding(Rule.SETUP_ORDER, detail, None if is_pending else Deviation.DECLARED_SIZE)


def staging_path(call: Call, history: History, _: DriverContext) -> Findings:
    """Check that `staging_target_path`, if set, is the path at which the volume was staged."""
    if path := safe_path.normalize(call.request.staging_target_path):
        staged = _in_state(STAGED, history.steps.mounts(call.request.volume_id, call.node_id))
        if staged and all(item.step.path != path for item in staged):
            actual = single_quoted(staged[0].step.path)
            detail = (
                f"staging_target_path is {single_quoted(path)}, but the volume is "
                f"staged at {actual}"
            )
            yield Finding(Hazard.UNUSABLE_PATH, detail, former_rule=Rule.FIELD_VALUE)


def node_expansion(call: Call, history: History, _: DriverContext) -> Findings:
    volume = history.volumes.get(call.request.volume_id)
    if volume is not None and volume.unexpanded and step_of(call) in volume.unexpanded:
        detail = "the expanded volume was used without NodeExpandVolume"
        yield Finding(Hazard.NODE_EXPANSION, detail, former_rule=Hazard.NODE_EXPANSION)


def _co_attaches(driver: DriverContext) -> bool:
    config = driver.config
    return can.PUBLISH_UNPUBLISH_VOLUME in config.capabilities and not config.attach_on_stage


def _uses(volume_id: str, history: History, driver: DriverContext) -> list[Belief]:
    """Return a volume's attachments, or its mounts if the CO does not attach."""
    attaches = _co_attaches(driver)
    steps = history.steps
    return _on_existing_nodes((steps.attachments if attaches else steps.mounts)(volume_id), driver)


def _in_state(state: str, beliefs: Iterable[Belief]) -> list[Belief]:
    return [item for item in beliefs if item.step.state == state]


def _on_existing_nodes(beliefs: list[Belief], driver: DriverContext) -> list[Belief]:
    return beliefs and driver.cloud.inspect(
        lambda store: [item for item in beliefs if item.step.node_id in store.instances]
    )


def _report(
    rule: Rule | Hazard,
    remaining: Sequence[Belief],
    driver: DriverContext,
    claim: str = "",
    subject: str = "the volume",
) -> Findings:
    """Report that a volume is still in use, with only the most serious finding.

    `remaining` holds the attachments or mounts that the CO has not yet torn down. The message
    starts with `claim`, followed by `subject`.
    """
    findings = [_judge(rule, item, driver, f"{claim}{subject}") for item in remaining]
    if findings:
        yield min(findings, key=lambda item: (item.deviation is not None, item.rule is not rule))


def _judge(rule: Rule | Hazard, belief: Belief, driver: DriverContext, subject: str) -> Finding:
    step, doubt = belief.step, belief.doubt
    if doubt is None and belief.exists:
        return Finding(rule, f"{subject} is still {_place(step)}")
    detail = f"{subject} may be {_place(step)}: {doubt or 'no response has shown otherwise'}"
    if belief.exists:
        return Finding(rule, detail)
    if belief.done or doubt is None:
        return Finding(rule, detail, Deviation.HARMLESS_ASSUMPTION)
    if not doubt.unanswered:
        # The CO received an error that left the outcome open, and assumed that the attachment or
        # mount does not exist. That was risky but correct, so report only a warning.
        warning = Hazard.UNKNOWN_OUTCOME if isinstance(rule, Rule) else rule
        return Finding(warning, detail, Deviation.HARMLESS_ASSUMPTION)
    is_known = doubt.refused or step.state == ATTACHED or _is_stopped(step.node_id, driver)
    return Finding(rule, detail, Deviation.HARMLESS_ASSUMPTION if is_known else None)


def _is_stopped(node_id: str, driver: DriverContext) -> bool:
    instance = driver.cloud.inspect(lambda store: store.instances.get(node_id))
    return instance is not None and instance.state is InstanceState.STOPPED


def _place(step: Step) -> str:
    if step.state == ATTACHED:
        return f"attached to node {single_quoted(step.node_id)}"
    return f"{step.state} on node {single_quoted(step.node_id)} at {single_quoted(step.path)}"

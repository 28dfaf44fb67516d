"""Tracks the state of each volume as the CO knows it from responses.

That can differ from the actual state: a fault can replace a response, and an administrator can
detach a disk. Rules are checked against the responses that the CO received. If there were none, as
for volumes that a scenario starts with, the actual state is used.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from mockdriver.cloud import AttachmentState
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.co_rules.call import Call
from mockdriver.driver.context import DriverContext
from mockdriver.driver.mounts import safe_path

MAX_VOLUMES = 200_000
"""Beyond this, the oldest volume's history is dropped."""

ATTACHED, STAGED, PUBLISHED = "attached", "staged", "published"

_SETUP = {
    "ControllerPublishVolume": ATTACHED,
    "NodeStageVolume": STAGED,
    "NodePublishVolume": PUBLISHED,
}
_TEARDOWN = {
    "ControllerUnpublishVolume": ATTACHED,
    "NodeUnstageVolume": STAGED,
    "NodeUnpublishVolume": PUBLISHED,
}
_PATH_FIELDS = {STAGED: "staging_target_path", PUBLISHED: "target_path"}

RECORDED_RPCS = frozenset(
    {*_SETUP, *_TEARDOWN}
    | {"CreateVolume", "DeleteVolume", "ControllerExpandVolume", "NodeExpandVolume", "NodeGetInfo"}
)


class Step(NamedTuple):
    """One step of a volume's lifecycle on a node. An attachment has no path."""

    state: str
    node_id: str
    path: str = ""


def step_of(call: Call) -> Step:
    """Return the step that a lifecycle RPC sets up or tears down."""
    state = _SETUP.get(call.rpc) or _TEARDOWN[call.rpc]
    if state == ATTACHED:
        return Step(state, call.node_id)
    return Step(
        state, call.node_id, safe_path.normalize(getattr(call.request, _PATH_FIELDS[state]))
    )


@dataclass(slots=True)
class VolumeHistory:
    volume_context: Mapping[str, str] | None = None
    publish_contexts: dict[str, Mapping[str, str]] = field(default_factory=dict)
    steps: dict[Step, bool] = field(default_factory=dict)
    """Whether the CO may consider a step done. This overrides the actual state."""
    capacity_bytes: int = 0
    unexpanded: set[Step] | None = None
    """While NodeExpandVolume is outstanding, the targets that were published without it."""


class History:
    """The lifecycle history of all volumes. Not thread-safe."""

    def __init__(self, context: DriverContext) -> None:
        self._cloud = context.cloud
        self._mounts = context.mounts
        self.volumes: OrderedDict[str, VolumeHistory] = OrderedDict()
        self.node_ids: set[str] = set()
        """The node IDs that the CO can know from NodeGetInfo. Empty until the first response."""

    def is_done(self, volume_id: str, step: Step) -> bool:
        volume = self.volumes.get(volume_id)
        if volume is not None and step in volume.steps:
            return volume.steps[step]
        return self._exists(volume_id, step)

    def mounts(self, volume_id: str, node_id: str = "") -> list[Step]:
        """Return where a volume is published, then where it is staged, on one node or on all."""
        steps = dict.fromkeys(self._actual_mounts(volume_id, node_id), True)
        if volume := self.volumes.get(volume_id):
            steps |= volume.steps
        return sorted(
            step
            for step, done in steps.items()
            if done and step.path and node_id in ("", step.node_id)
        )

    def begin(self, call: Call) -> None:
        """Pin the state of a call's step, so that only a successful response changes it."""
        if call.node_id and (call.rpc in _SETUP or call.rpc in _TEARDOWN):
            volume_id, step = call.request.volume_id, step_of(call)
            done = self.is_done(volume_id, step)
            if done or call.rpc in _SETUP:
                self._volume(volume_id).steps[step] = done

    def succeed(self, call: Call, response: Any) -> None:
        """Record the successful response to one of RECORDED_RPCS."""
        if call.rpc == "NodeGetInfo":
            if not self.node_ids:  # Other nodes may have registered with an earlier process.
                self.node_ids = self._cloud.inspect(lambda store: {i.id for i in store.instances})
            self.node_ids.add(response.node_id)
        elif call.rpc == "CreateVolume":
            volume = self._volume(response.volume.volume_id)
            volume.volume_context = dict(response.volume.volume_context)
            volume.capacity_bytes = response.volume.capacity_bytes
        elif call.rpc == "DeleteVolume":
            self.volumes.pop(call.request.volume_id, None)
        elif call.rpc == "ControllerExpandVolume":
            volume = self._volume(call.request.volume_id)
            if response.node_expansion_required and response.capacity_bytes > volume.capacity_bytes:
                volume.unexpanded = volume.unexpanded or set()
            volume.capacity_bytes = response.capacity_bytes
        elif call.rpc in _SETUP:
            self._set_up(call, response)
        elif call.rpc in _TEARDOWN:
            self._tear_down(call)

    def end(self, call: Call) -> None:
        """Drop the records that are redundant with the actual state."""
        volume_id = getattr(call.request, "volume_id", "")
        volume = self.volumes.get(volume_id)
        if volume is None:
            return
        if call.rpc == "NodeExpandVolume":
            volume.unexpanded = None
        elif call.rpc in _SETUP or call.rpc in _TEARDOWN:
            step = step_of(call)
            if volume.steps.get(step) is False and not self._exists(
                volume_id, step, include_attaching=True
            ):
                del volume.steps[step]
            if not volume.steps and self._cloud.inspect(lambda store: volume_id not in store.disks):
                del self.volumes[volume_id]

    def _set_up(self, call: Call, response: Any) -> None:
        volume, step = self._volume(call.request.volume_id), step_of(call)
        if step.state == ATTACHED:
            volume.publish_contexts[step.node_id] = dict(response.publish_context)
        elif (
            step.state == PUBLISHED
            and volume.unexpanded is not None
            and not (volume.steps.get(step) or call.request.readonly)
        ):
            volume.unexpanded.add(step)
        volume.steps[step] = True

    def _tear_down(self, call: Call) -> None:
        volume, step = self.volumes.get(call.request.volume_id), step_of(call)
        if volume is None:
            return
        if step.state == ATTACHED:
            for other in [other for other in volume.steps if step.node_id in ("", other.node_id)]:
                del volume.steps[other]
                volume.publish_contexts.pop(other.node_id, None)
        elif volume.unexpanded:
            volume.unexpanded.discard(step)
        volume.steps[step] = False

    def _volume(self, volume_id: str) -> VolumeHistory:
        if volume_id not in self.volumes:
            self.volumes[volume_id] = VolumeHistory()
            if len(self.volumes) > MAX_VOLUMES:
                self.volumes.popitem(last=False)
        return self.volumes[volume_id]

    def _exists(self, volume_id: str, step: Step, *, include_attaching: bool = False) -> bool:
        if step.state != ATTACHED:
            return step in self._actual_mounts(volume_id, step.node_id)
        attachment = self._cloud.inspect(
            lambda store: store.attachments.get((volume_id, step.node_id))
        )
        if attachment is None or is_out_of_band(attachment.tags):
            return False
        return include_attaching or attachment.state is not AttachmentState.ATTACHING

    def _actual_mounts(self, volume_id: str, node_id: str) -> list[Step]:
        steps: list[Step] = []
        for node in [node_id] if node_id else self._mounts.nodes_using(volume_id):
            published, staged = self._mounts.paths_of(volume_id, node)
            steps += [Step(PUBLISHED, node, path) for path in published]
            steps += [Step(STAGED, node, path) for path in staged]
        return steps

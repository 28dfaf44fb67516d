"""Tracks where each volume is attached, staged and published, as the CO knows it from responses.

Each such attachment or mount is called a step. The CO's view can differ from the actual state: a
fault can replace a response, and an administrator can detach a disk. If the CO received no response
for a step, as for volumes that a scenario starts with, the actual state is used.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Annotated, Any, NamedTuple

from pydantic import BeforeValidator, PlainSerializer, WrapSerializer

from mockdriver.checks.tables import BoundedDict, Tables
from mockdriver.checks.told_capabilities import ToldCapabilities
from mockdriver.cloud import AttachmentState
from mockdriver.cloud.resources import NO_TAGS
from mockdriver.driver import access
from mockdriver.driver.capabilities import PUBLISH_READONLY
from mockdriver.driver.context import DriverContext
from mockdriver.driver.status import NOT_FINAL
from mockdriver.journal import Journal
from mockdriver.journal.entry import RUNNING
from mockdriver.mounts import safe_path

MAX_RECORDS = 200_000
"""The limit on each table of the history. Beyond it, the oldest record is dropped."""

MAX_STEPS = 10_000
"""The maximum number of nodes tracked per volume, and of paths per volume on one node."""

ATTACHED, STAGED, PUBLISHED = "attached", "staged", "published"

SETUP = {
    "ControllerPublishVolume": ATTACHED,
    "NodeStageVolume": STAGED,
    "NodePublishVolume": PUBLISHED,
}
TEARDOWN = {
    "ControllerUnpublishVolume": ATTACHED,
    "NodeUnstageVolume": STAGED,
    "NodeUnpublishVolume": PUBLISHED,
}
STEP_RPCS = SETUP | TEARDOWN
_ATTACHING = AttachmentState.ATTACHING
_PATH_FIELDS = {STAGED: "staging_target_path", PUBLISHED: "target_path"}

_NO_RESPONSE = frozenset({"DEADLINE_EXCEEDED", "CANCELLED", RUNNING})
UNKNOWN_OUTCOME = NOT_FINAL | {RUNNING}
"""The status codes that leave open whether the operation happened. Other errors are final."""


class Call(NamedTuple):
    """A parsed request. `node_id` comes from the request or the socket, and can be empty."""

    rpc: str
    request: Any
    node_id: str
    sequence: int


class Step(NamedTuple):
    """An attachment, a staging mount or a target mount of a volume on a node.

    `state` is ATTACHED, STAGED or PUBLISHED. `path` is empty for an attachment.
    """

    state: str
    node_id: str
    path: str = ""


def step_of(call: Call) -> Step:
    """Return the step that one of STEP_RPCS sets up or tears down."""
    state = STEP_RPCS[call.rpc]
    if state == ATTACHED:
        return Step(state, call.node_id)
    return Step(
        state, call.node_id, safe_path.normalize(getattr(call.request, _PATH_FIELDS[state]))
    )


class Doubt(NamedTuple):
    """A call with an unknown outcome, which may have set up or torn down a step.

    `refused` is true if a retry of the call failed with a code that is not in UNKNOWN_OUTCOME.
    """

    sequence: int
    rpc: str
    code: str
    refused: bool = False

    @property
    def unanswered(self) -> bool:
        return self.code in _NO_RESPONSE

    def __str__(self) -> str:
        outcome = "is still in flight" if self.code == RUNNING else f"ended with {self.code}"
        return f"call {self.sequence}, {self.rpc}, {outcome}"


class Belief(NamedTuple):
    """The CO's view of a step, next to the actual state.

    `done` is whether the step is set up according to the responses. `doubt` is a call with an
    unknown outcome that may have changed this. `exists` is whether the step is actually set up.
    """

    step: Step
    done: bool
    doubt: Doubt | None
    exists: bool
    tags: Mapping[str, str] = NO_TAGS
    """For an attachment, the access mode and readonly flag that the CO requested."""


@dataclass(slots=True)
class _Record:
    done: bool
    sequence: int
    """The journal's sequence number when a call for this step last began or ended."""
    tags: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    doubt: Doubt | None = None
    running: tuple[Doubt, ...] = ()
    written_off: bool = False
    """Whether this mount was left on the node when ControllerUnpublishVolume succeeded.

    The CO may use such a mount again, but is not required to remove it.
    """
    was_unlisted: bool = False
    """Whether a later response showed that this attachment is gone, as after a manual detach.

    A CO need not read such responses, so it may assume either state.
    """


# JSON has only string keys. The copy lets other calls change the records during serialization.
_StepKey = Annotated[Step, BeforeValidator(json.loads), PlainSerializer(json.dumps)]
_Copied = WrapSerializer(lambda items, serialize: serialize(items.copy()))
_RecordsByNode = Annotated[dict[str, Annotated[dict[_StepKey, _Record], _Copied]], _Copied]


class Steps:
    """The steps of all volumes. Not thread-safe."""

    def __init__(
        self, context: DriverContext, capabilities: ToldCapabilities, journal: Journal
    ) -> None:
        self._cloud = context.cloud
        self._mounts = context.mounts
        self._capabilities = capabilities
        self._journal = journal
        self._volumes = BoundedDict[str, _RecordsByNode](MAX_RECORDS)
        self._volume_by_path = BoundedDict[tuple[str, str], str](MAX_RECORDS)
        self._volumes_by_node = BoundedDict[str, dict[str, None]](MAX_RECORDS)
        """The volumes that have a record of an attachment on each node."""
        self.tables: Tables = {"steps": self._volumes, "paths": self._volume_by_path}

    def resume(self) -> None:
        """Index an earlier process's records, and fail the calls that it left in flight."""
        for volume_id, nodes in self._volumes.items():
            for step, record in (item for records in nodes.values() for item in records.items()):
                if step.state == ATTACHED:
                    self._volumes_by_node.setdefault(step.node_id, {})[volume_id] = None
                for call in record.running:
                    record.doubt = _after_error(record.doubt, call._replace(code="UNAVAILABLE"))
                record.running = ()

    def adopt(self, volume_id: str, step: Step) -> _Record:
        """Record that the CO knows the actual state of a step."""
        belief = self.belief(volume_id, step)
        return self._put(volume_id, step, _Record(belief.done, 0, belief.tags))

    def __contains__(self, volume_id: str) -> bool:
        return volume_id in self._volumes

    def has_record(self, volume_id: str, node_id: str) -> bool:
        return bool(self._records(volume_id, node_id))

    def volumes_on(self, node_id: str) -> Collection[str]:
        """Return the volumes that the CO has attached to a node, or has tried to."""
        return self._volumes_by_node.get(node_id, ())

    def nodes_of(self, volume_id: str) -> Collection[str]:
        """Return the nodes on which a volume has a step."""
        return self._volumes.get(volume_id, ())

    def is_certain(self, volume_id: str, step: Step) -> bool:
        """Return whether the CO was told that a step is done, and has not tried to undo it."""
        record = self._records(volume_id, step.node_id).get(step)
        return record is not None and record.done and not (record.doubt or record.running)

    def belief(self, volume_id: str, step: Step) -> Belief:
        record = self._records(volume_id, step.node_id).get(step)
        tags, is_complete = self._actual_step(volume_id, step)
        if record is not None and not record.written_off:
            return self._belief(step, record, tags)
        if tags is None:
            return Belief(step, done=False, doubt=None, exists=False)
        return self._unrecorded(volume_id, step, tags, done=is_complete)

    def attachments(self, volume_id: str) -> list[Belief]:
        """Return the attachments that the CO must assume to exist."""
        return self._in_use(volume_id, "", attachments=True)

    def mounts(self, volume_id: str, node_id: str = "") -> list[Belief]:
        """Return the mounts that the CO must assume to exist, on one node or on all."""
        return self._in_use(volume_id, node_id, attachments=False)

    def volumes_at(self, step: Step) -> list[str]:
        """Return the volumes that may use a step's path."""
        latest = self._volume_by_path.get((step.node_id, step.path))
        actual = self._mounts.volumes_at(step.path, step.node_id)
        return actual if latest is None or latest in actual else [*actual, latest]

    def requested_access(self, call: Call) -> Mapping[str, str]:
        """Return the attachment tags that describe a publish or a stage."""
        request = call.request
        if call.rpc == "NodeStageVolume":
            return access.stage_tags(request.volume_capability.access_mode.mode)
        tags = access.publish_tags(request.volume_capability.access_mode.mode, request.readonly)
        supports_readonly = PUBLISH_READONLY in self._capabilities.actual
        return tags if supports_readonly else {**tags, access.READONLY: "unknown"}

    def begin(self, call: Call) -> None:
        """Record the state of the steps that a call affects, before the call runs.

        From then on, the record follows the response that the CO receives, and not what the call
        actually did. The two can differ, for example if a fault replaces the response.
        """
        volume_id, is_setup = call.request.volume_id, call.rpc in SETUP
        for step in self._steps_of(call):
            record = self._records(volume_id, step.node_id).get(step) or self.adopt(volume_id, step)
            record.sequence = self._journal.sequence
            if record.done != is_setup:
                record.running += (Doubt(call.sequence, call.rpc, RUNNING),)
                if call.rpc == "ControllerPublishVolume":
                    record.tags = self.requested_access(call)

    def succeed(self, call: Call) -> None:
        volume_id = call.request.volume_id
        for step in self._steps_of(call):
            record = self._put(volume_id, step, _Record(call.rpc in SETUP, self._journal.sequence))
            if call.rpc == "ControllerPublishVolume":
                record.tags = self.requested_access(call)
            elif record.done:
                self._volume_by_path[step.node_id, step.path] = volume_id
            elif self._volume_by_path.get((step.node_id, step.path)) == volume_id:
                del self._volume_by_path[step.node_id, step.path]
            self._drop_if_redundant(volume_id, step)
        if call.rpc == "ControllerUnpublishVolume":
            self._write_off_mounts(call)

    def fail(self, call: Call, code: str) -> None:
        volume_id = call.request.volume_id
        for step in self._steps_of(call):
            record = self._records(volume_id, step.node_id).get(step)
            if record is None:
                continue
            record.sequence = self._journal.sequence
            if call.rpc in SETUP and code in UNKNOWN_OUTCOME:
                record.was_unlisted = False
            others = tuple(item for item in record.running if item.sequence != call.sequence)
            # The call is absent from `running` if it could not have changed the step, or if another
            # call for the step has succeeded since. Its failure then adds no doubt.
            if others != record.running:
                record.running = others
                record.doubt = _after_error(record.doubt, Doubt(call.sequence, call.rpc, code))
            self._drop_if_redundant(volume_id, step)

    def settle(self, listing: Call, volume_id: str, node_id: str, *, is_listed: bool) -> None:
        """Record that a response to `listing` showed whether a volume is attached to a node.

        The response proves nothing if it overlapped a call for that attachment, or if the cloud is
        still attaching or detaching the volume (CSI spec, ControllerGetNodeInfo).
        """
        step = Step(ATTACHED, node_id)
        record = self._records(volume_id, node_id).get(step)
        if record is None or (record.done == is_listed and not record.doubt):
            return
        if record.running or listing.sequence <= record.sequence:
            return
        with self._cloud.core as store:
            attachment = store.attachments.get((volume_id, node_id))
        if attachment is not None and attachment.state is not AttachmentState.ATTACHED:
            return
        if record.done == is_listed:
            record.doubt = None
            self._drop_if_redundant(volume_id, step)
        elif record.done:
            record.was_unlisted = True
        self._volumes.touch(volume_id)

    def forget_undone(self, volume_id: str) -> None:
        """Drop the records that a deleted volume no longer needs."""
        for records in list(self._volumes.get(volume_id, {}).values()):
            for step in list(records):
                self._drop_if_redundant(volume_id, step)

    def _write_off_mounts(self, call: Call) -> None:
        """Stop expecting a teardown of the mounts that remain after a detach."""
        volume_id = call.request.volume_id
        for step, record in self._with_actual(volume_id, call.node_id, attachments=False).items():
            usable = record is None or record.done or record.written_off
            self._put(volume_id, step, _Record(False, call.sequence, written_off=usable))
            self._drop_if_redundant(volume_id, step)

    def _steps_of(self, call: Call) -> list[Step]:
        if call.node_id:
            return [step_of(call)]
        if call.rpc == "ControllerUnpublishVolume":
            return list(self._with_actual(call.request.volume_id, "", attachments=True))
        return []

    def _in_use(self, volume_id: str, node_id: str, *, attachments: bool) -> list[Belief]:
        actual = self._actual(volume_id, node_id, attachments=attachments)
        recorded = self._recorded(volume_id, node_id, attachments=attachments)
        if not actual and not recorded:
            return []
        beliefs = [self._belief(step, item, actual.get(step)) for step, item in recorded.items()]
        beliefs += [
            self._unrecorded(volume_id, step, tags, done=True)
            for step, tags in actual.items()
            if step not in recorded
        ]
        return sorted((item for item in beliefs if item.done or item.doubt), key=lambda b: b.step)

    def _unrecorded(
        self, volume_id: str, step: Step, tags: Mapping[str, str], *, done: bool
    ) -> Belief:
        """Return the CO's view of a step that exists, although it has no record."""
        if not access.is_attached_by_node(tags):
            return Belief(step, done, doubt=None, exists=True, tags=tags)
        # The CO knows as much about this attachment as about the stage that made it.
        for mount in self.mounts(volume_id, step.node_id):
            if mount.step.state == STAGED:
                return Belief(step, mount.done, mount.doubt, exists=True, tags=tags)
        return Belief(step, done=False, doubt=None, exists=True)

    def _belief(self, step: Step, record: _Record, actual: Mapping[str, str] | None) -> Belief:
        exists = actual is not None
        if record.was_unlisted:
            return Belief(step, False, None, exists)
        doubt = record.running[0] if record.running else record.doubt
        return Belief(step, record.done, doubt, exists, record.tags)

    def _records(self, volume_id: str, node_id: str) -> dict[Step, _Record]:
        return self._volumes.get(volume_id, {}).get(node_id, {})

    def _recorded(self, volume_id: str, node_id: str, *, attachments: bool) -> dict[Step, _Record]:
        if volume_id not in self._volumes:
            return {}
        nodes = [node_id] if node_id else self._volumes[volume_id]
        return {
            step: record
            for node in nodes
            for step, record in self._records(volume_id, node).items()
            if (step.state == ATTACHED) == attachments
        }

    def _with_actual(
        self, volume_id: str, node_id: str, *, attachments: bool
    ) -> dict[Step, _Record | None]:
        return {
            **dict.fromkeys(self._actual(volume_id, node_id, attachments=attachments)),
            **self._recorded(volume_id, node_id, attachments=attachments),
        }

    def _put(self, volume_id: str, step: Step, record: _Record) -> _Record:
        if volume_id not in self._volumes:
            self._volumes[volume_id] = {}
        nodes = self._volumes[volume_id]
        records = nodes.setdefault(step.node_id, {})
        if step.state == ATTACHED and step not in records:
            volumes = self._volumes_by_node.get(step.node_id)
            if volumes is None:
                volumes = self._volumes_by_node[step.node_id] = {}
            volumes[volume_id] = None
            if len(volumes) > MAX_STEPS:
                del volumes[next(iter(volumes))]
        records[step] = record
        if len(records) > MAX_STEPS:
            del records[next(iter(records))]
        if len(nodes) > MAX_STEPS:
            del nodes[next(iter(nodes))]
        return record

    def _drop_if_redundant(self, volume_id: str, step: Step) -> None:
        """Drop a step's record if the step does not exist and the CO has no reason to think so."""
        records = self._records(volume_id, step.node_id)
        record = records.get(step)
        if record is None or record.done or record.doubt or record.running:
            return
        if self._actual_step(volume_id, step)[0] is None:
            del records[step]
            if step.state == ATTACHED:
                self._volumes_by_node.get(step.node_id, {}).pop(volume_id, None)
            if not records:
                del self._volumes[volume_id][step.node_id]
                if not self._volumes[volume_id]:
                    del self._volumes[volume_id]

    def _actual(
        self, volume_id: str, node_id: str, *, attachments: bool
    ) -> dict[Step, Mapping[str, str]]:
        """Return all CSI attachments with their tags, or the mounts on one node or on all."""
        if attachments:
            with self._cloud.core as store:
                found = store.attachments_of(volume_id)
            return {
                Step(ATTACHED, item.instance): access.known_access(item.tags)
                for item in found
                if not access.is_out_of_band(item.tags)
            }
        steps: list[Step] = []
        for node in [node_id] if node_id else self._mounts.nodes_using(volume_id):
            published, staged = self._mounts.paths_of(volume_id, node)
            steps += [Step(PUBLISHED, node, path) for path in published]
            steps += [Step(STAGED, node, path) for path in staged]
        return dict.fromkeys(steps, NO_TAGS)

    def _actual_step(self, volume_id: str, step: Step) -> tuple[Mapping[str, str] | None, bool]:
        """Return a step's tags, or None if it does not exist, and whether its setup has ended."""
        if step.state != ATTACHED:
            tags = self._actual(volume_id, step.node_id, attachments=False).get(step)
            return tags, tags is not None
        with self._cloud.core as store:
            item = store.attachments.get((volume_id, step.node_id))
        if item is None or access.is_out_of_band(item.tags):
            return None, False
        return access.known_access(item.tags), item.state is not _ATTACHING


def _after_error(earlier: Doubt | None, failed: Doubt) -> Doubt | None:
    """Return the call whose outcome remains unknown after the attempt `failed`, if any.

    `earlier` is a previous attempt with an unknown outcome. Even if `failed` ended with a final
    error, that error does not reveal what `earlier` did, so `earlier` stays in doubt.
    """
    if failed.code not in UNKNOWN_OUTCOME:
        return earlier and earlier._replace(refused=True)
    return earlier._replace(refused=False) if earlier and earlier.unanswered else failed

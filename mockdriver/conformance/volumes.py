"""Creates, publishes and deletes the test volumes. No other module changes the driver's state."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from csi_spec import csi_pb2
from mockdriver.conformance.default_checks import NodeInfo
from mockdriver.conformance.plugin import (
    ATTEMPTS,
    EXHAUSTED,
    TIMEOUT,
    TRANSIENT,
    CallError,
    Interrupted,
    Plugin,
)
from mockdriver.conformance.report import Leftover, Report
from mockdriver.conformance.settings import Settings
from mockdriver.runtime.tokens import new_secret

_MAX_CLEANUP_TIMEOUTS = 4
"""After this many timeouts in a row, the cleanup gives up on the driver."""

_PAGE_SIZE = 500
_MAX_PAGES = 200
_GIB = 1 << 30


class QuotaExceeded(Exception):
    """CreateVolume keeps returning RESOURCE_EXHAUSTED, which CSI prescribes for a full quota."""


class State(Enum):
    """What the cleanup knows about a test volume."""

    MAY_EXIST = auto()
    """The initial state. No DeleteVolume has succeeded."""
    DELETED = auto()
    """DeleteVolume succeeded, and ListVolumes has not contradicted it."""
    STILL_LISTED = auto()
    """DeleteVolume succeeded, but ListVolumes may still have the volume. It is deleted again."""
    NOT_OURS = auto()
    """CreateVolume seems to have returned another volume, which must never be deleted."""


@dataclass(slots=True)
class Volume:
    name: str
    id: str = ""
    context: dict[str, str] | None = None
    state: State = State.MAY_EXIST
    problem: str = "the cleanup did not reach it"
    """For the report: why the volume is not DELETED."""
    needs_unpublish: bool = False
    """Set before the publish call, because a failed publish can still attach the volume."""
    may_have_other_id: bool = False
    """Whether the driver may have created this volume under an ID that this run does not know.

    Set if CreateVolume fails other than with RESOURCE_EXHAUSTED or returns no ID, or if
    ControllerPublishVolume returns NOT_FOUND.
    """

    @property
    def needs_cleanup(self) -> bool:
        if self.state is State.NOT_OURS:
            return self.needs_unpublish
        return self.state is not State.DELETED

    @property
    def was_refused(self) -> bool:
        """Whether every CreateVolume returned RESOURCE_EXHAUSTED, so the volume does not exist."""
        return self.state is State.MAY_EXIST and not self.id and not self.may_have_other_id


class Volumes:
    """The test volumes of one conformance run.

    A volume is recorded before CreateVolume is sent, so the cleanup finds it even if the response
    is lost.
    """

    def __init__(
        self,
        settings: Settings,
        plugin: Plugin,
        node_id: str,
        node: NodeInfo,
        notify: Callable[[str], None],
        *,
        can_list: bool,
    ) -> None:
        self._settings = settings
        self._plugin = plugin
        self._node_id = node_id
        self._topology = node.topology
        self._notify = notify
        self._can_list = can_list
        self._prefix = f"mockdriver-conformance-{new_secret().hex()[:12]}"
        self._capability = {settings.access_type: {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
        self._known_ids = set(node.volumes)
        self._volumes: list[Volume] = []

    def create(self) -> Volume:
        """Create a test volume. Raises QuotaExceeded or CallError."""
        if not self._volumes:
            # Record the IDs of the existing volumes. If a faulty CreateVolume returns one of them,
            # the cleanup must not delete that volume.
            self._known_ids |= self._list()
        volume = Volume(f"{self._prefix}-{len(self._volumes) + 1}")
        self._notify(f"Creating volume {volume.name}")
        self._volumes.append(volume)
        try:
            self._plugin.retry(lambda: self._create(volume))
        except CallError as error:
            if error.code == EXHAUSTED:
                raise QuotaExceeded(f"check the account's volume quota: {error}") from None
            raise
        return volume

    def publish(self, volume: Volume, *, node_is_full: bool = False) -> None:
        """Unless `node_is_full`, RESOURCE_EXHAUSTED may mean throttling, and is retried."""
        volume.needs_unpublish = True
        fields = {"volume_capability": self._capability, "volume_context": volume.context}
        try:
            self._plugin.retry(
                lambda: self._call(
                    "ControllerPublishVolume", volume, node_id=self._node_id, **fields
                ),
                TRANSIENT - {EXHAUSTED} if node_is_full else TRANSIENT,
            )
        except CallError as error:
            volume.may_have_other_id |= error.code == "NOT_FOUND"
            raise

    def unpublish(self, volume: Volume, meanwhile: Callable[[], None]) -> None:
        self._plugin.retry(lambda: self._unpublish(volume, meanwhile))

    def clean_up(self, report: Report) -> None:
        """Delete every volume, and report those that may remain."""
        with suppress(Interrupted):
            self._delete_all()
        created = [volume for volume in self._volumes if not volume.was_refused]
        if not created:
            report.skip(["cleanup"], "no volume was created")
            return
        remaining = [volume for volume in created if volume.state is not State.DELETED]
        redact = self._plugin.show.redact
        report.leftovers = [Leftover(v.name, redact(v.id), v.problem) for v in remaining]
        if remaining:
            # A volume that is still listed after a successful delete is only a warning, because
            # cloud listings can be eventually consistent.
            report.add(
                "cleanup",
                "warn" if all(v.state is State.STILL_LISTED for v in remaining) else "fail",
                f"may remain: {', '.join(volume.name for volume in remaining)}",
            )
        else:
            report.add("cleanup", "pass", f"{len(created)} deleted")

    def _delete_all(self) -> None:
        timeouts = 0
        for attempt in range(ATTEMPTS):
            pending = [v for v in reversed(self._volumes) if v.needs_cleanup]
            if not pending:
                return
            self._plugin.back_off(attempt)
            for volume in pending:
                try:
                    self._delete(volume)
                    timeouts = 0
                except CallError as error:
                    volume.problem = str(error)
                    timeouts = timeouts + 1 if error.code == TIMEOUT else 0
                    if timeouts == _MAX_CLEANUP_TIMEOUTS:
                        return
            self._confirm_deletions([v for v in pending if v.state is State.DELETED])

    def _delete(self, volume: Volume) -> None:
        if not volume.id:
            # No response supplied the ID, so repeat the idempotent CreateVolume to get it.
            self._create(volume)
        if volume.needs_unpublish:
            try:
                self._unpublish(volume)
            except CallError as error:
                if error.code != "NOT_FOUND":
                    raise
        if volume.state is State.NOT_OURS:
            volume.needs_unpublish = False
            return
        # A canceled publish can finish late, attach the volume and make DeleteVolume fail.
        # `needs_unpublish` therefore stays set, so that each retry unpublishes first.
        self._call("DeleteVolume", volume)
        volume.state = State.DELETED

    def _confirm_deletions(self, deleted: list[Volume]) -> None:
        try:
            listed = self._list() if deleted else set()
        except CallError:
            return
        new = listed - self._known_ids
        for volume in deleted:
            if volume.id in listed:
                volume.state = State.STILL_LISTED
                volume.problem = "DeleteVolume succeeded, but ListVolumes still has it"
            elif new and volume.may_have_other_id:
                volume.state = State.STILL_LISTED
                volume.problem = f"it may be one of the new volumes {self._plugin.show.items(new)}"

    def _create(self, volume: Volume) -> None:
        topologies = [{"segments": self._topology}]
        requirements = {"requisite": topologies, "preferred": topologies}
        try:
            created = self._plugin.call(
                "CreateVolume",
                name=volume.name,
                capacity_range={"required_bytes": self._settings.volume_gib * _GIB},
                volume_capabilities=[self._capability],
                parameters=self._settings.parameters,
                secrets=self._settings.secrets,
                accessibility_requirements=requirements if self._topology else None,
            ).volume
        except CallError as error:
            volume.may_have_other_id |= error.code != EXHAUSTED
            raise
        except Interrupted:
            volume.may_have_other_id = True
            raise
        if not created.volume_id:
            volume.may_have_other_id = True
            raise CallError("CreateVolume", "INVALID_RESPONSE", "volume_id is empty")
        self._require_new(volume, created)
        volume.id, volume.context = created.volume_id, dict(created.volume_context)
        self._known_ids.add(volume.id)

    def _require_new(self, volume: Volume, created: csi_pb2.Volume) -> None:
        """Raise CallError if CreateVolume seems to have returned some other volume."""
        if created.volume_id in self._known_ids:
            problem = "is an existing volume"
        elif 0 < created.capacity_bytes < self._settings.volume_gib * _GIB:
            problem = "is smaller than requested, so it may be an existing volume"
        else:
            return
        id = self._plugin.show.text(created.volume_id)
        error = CallError("CreateVolume", "INVALID_RESPONSE", f"{id} {problem}")
        for suspect in self._volumes:
            # Without ListVolumes, this run does not know which volumes existed before it began. If
            # an earlier CreateVolume returned the same ID, that call may also have returned someone
            # else's volume, so the cleanup must not delete it for either call.
            if suspect is volume or (suspect.id == created.volume_id and not self._can_list):
                suspect.state, suspect.problem = State.NOT_OURS, str(error)
        raise error

    def _unpublish(self, volume: Volume, meanwhile: Callable[[], None] | None = None) -> None:
        reason = csi_pb2.ControllerUnpublishVolumeRequest.NODE_CLEANUP_SUCCEEDED
        self._call(
            "ControllerUnpublishVolume",
            volume,
            meanwhile=meanwhile,
            node_id=self._node_id,
            reason=reason,
        )

    def _call(self, rpc: str, volume: Volume, **fields: Any) -> None:
        self._plugin.call(rpc, volume_id=volume.id, secrets=self._settings.secrets, **fields)

    def others_on_node(self) -> int:
        """Return how many volumes ListVolumes shows on the node, besides the test volumes."""
        return len(self._list(self._node_id) - {volume.id for volume in self._volumes})

    def _list(self, node_id: str | None = None) -> set[str]:
        ids: set[str] = set()
        if not self._can_list:
            return ids
        token = ""
        for _ in range(_MAX_PAGES):
            page = self._plugin.call_with_retries(
                "ListVolumes", max_entries=_PAGE_SIZE, starting_token=token
            )
            ids.update(
                entry.volume.volume_id
                for entry in page.entries
                if node_id is None or node_id in entry.status.published_node_ids
            )
            if not (token := page.next_token):
                return ids
        raise CallError("ListVolumes", "INVALID_RESPONSE", f"more than {_MAX_PAGES} pages")

"""Creates, publishes and deletes the test volumes. No other module changes the driver's state."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from csi_spec import csi_pb2
from mockdriver.conformance.default_checks import NodeInfo
from mockdriver.conformance.plugin import CallError, Interrupted, Plugin
from mockdriver.conformance.report import Leftover, Report
from mockdriver.conformance.settings import Settings
from mockdriver.runtime.secret_generation import new_secret

BACKOFF_SECONDS = (0.0, 0.5, 1.0, 2.0, 4.0)
"""The delay before each attempt of a call, and before each round of the cleanup."""

_TIMEOUT = "DEADLINE_EXCEEDED"
_TRANSIENT = {"ABORTED", "UNAVAILABLE", _TIMEOUT}
_MAX_CALL_TIMEOUTS = 2
_MAX_CLEANUP_TIMEOUTS = 4
"""After this many timeouts in a row, the cleanup gives up on the driver."""

_PAGE_SIZE = 500
_MAX_PAGES = 200
_GIB = 1 << 30


@dataclass(slots=True)
class Volume:
    name: str
    id: str = ""
    context: dict[str, str] | None = None
    needs_unpublish: bool = False
    """Set before the publish call, because a failed publish can still attach the volume."""
    deleted: bool = False
    not_ours: bool = False
    """Whether CreateVolume seems to have returned another volume, which must not be deleted."""
    may_have_other_id: bool = False
    """Whether the driver may have created this volume under an ID that this run does not know.

    Set if CreateVolume fails or returns no ID, or if ControllerPublishVolume returns NOT_FOUND.
    """
    problem: str = "the cleanup did not reach it"
    """The reason why the volume may still exist. Empty once the volume is deleted."""

    @property
    def needs_cleanup(self) -> bool:
        return self.needs_unpublish if self.not_ours else bool(self.problem)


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
        if not self._volumes:
            # Record the IDs of the existing volumes. If a faulty CreateVolume returns one of them,
            # the cleanup must not delete that volume.
            self._known_ids |= self._retry(self._list)
        volume = Volume(f"{self._prefix}-{len(self._volumes) + 1}")
        self._notify(f"Creating volume {volume.name}")
        self._volumes.append(volume)
        self._retry(lambda: self._create(volume))
        return volume

    def publish(self, volume: Volume) -> None:
        volume.needs_unpublish = True
        fields = {"volume_capability": self._capability, "volume_context": volume.context}
        try:
            self._retry(
                lambda: self._call(
                    "ControllerPublishVolume", volume, node_id=self._node_id, **fields
                )
            )
        except CallError as error:
            volume.may_have_other_id |= error.code == "NOT_FOUND"
            raise

    def unpublish(self, volume: Volume) -> None:
        self._retry(lambda: self._unpublish(volume))

    def clean_up(self, report: Report) -> None:
        """Delete every volume, and report those that may remain."""
        if not self._volumes:
            report.skip(["cleanup"], "no volume was created")
            return
        with suppress(Interrupted):
            self._delete_all()
        remaining = [volume for volume in self._volumes if volume.problem]
        redact = self._plugin.show.redact
        report.leftovers = [Leftover(v.name, redact(v.id), v.problem) for v in remaining]
        if remaining:
            # A volume that is still listed after a successful delete is only a warning, because
            # cloud listings can be eventually consistent.
            report.add(
                "cleanup",
                "warn" if all(volume.deleted for volume in remaining) else "fail",
                f"may remain: {', '.join(volume.name for volume in remaining)}",
            )
        else:
            report.add("cleanup", "pass", f"{len(self._volumes)} deleted")

    def _delete_all(self) -> None:
        timeouts = 0
        for seconds in BACKOFF_SECONDS:
            pending = [v for v in reversed(self._volumes) if v.needs_cleanup]
            if not pending:
                return
            self._plugin.pause(seconds)
            for volume in pending:
                try:
                    self._delete(volume)
                    timeouts = 0
                except CallError as error:
                    volume.problem = str(error)
                    timeouts = timeouts + 1 if error.code == _TIMEOUT else 0
                    if timeouts == _MAX_CLEANUP_TIMEOUTS:
                        return
            self._confirm_deletions([volume for volume in pending if not volume.problem])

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
        if volume.not_ours:
            volume.needs_unpublish = False
            return
        # A canceled publish can finish late, attach the volume and make DeleteVolume fail.
        # `needs_unpublish` therefore stays set, so that each retry unpublishes first.
        self._call("DeleteVolume", volume)
        volume.deleted, volume.problem = True, ""

    def _confirm_deletions(self, deleted: list[Volume]) -> None:
        try:
            listed = self._list() if deleted else set()
        except CallError:
            return
        new = listed - self._known_ids
        for volume in deleted:
            if volume.id in listed:
                volume.problem = "DeleteVolume succeeded, but ListVolumes still has it"
            elif new and volume.may_have_other_id:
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
        except (CallError, Interrupted):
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
                suspect.not_ours, suspect.problem = True, str(error)
        raise error

    def _unpublish(self, volume: Volume) -> None:
        reason = csi_pb2.ControllerUnpublishVolumeRequest.NODE_CLEANUP_SUCCEEDED
        self._call("ControllerUnpublishVolume", volume, node_id=self._node_id, reason=reason)

    def _call(self, rpc: str, volume: Volume, **fields: Any) -> None:
        self._plugin.call(rpc, volume_id=volume.id, secrets=self._settings.secrets, **fields)

    def _list(self) -> set[str]:
        ids: set[str] = set()
        if not self._can_list:
            return ids
        token = ""
        for _ in range(_MAX_PAGES):
            page = self._plugin.call("ListVolumes", max_entries=_PAGE_SIZE, starting_token=token)
            ids.update(entry.volume.volume_id for entry in page.entries)
            if not (token := page.next_token):
                return ids
        raise CallError("ListVolumes", "INVALID_RESPONSE", f"more than {_MAX_PAGES} pages")

    def _retry(self, call: Callable[[], Any]) -> Any:
        """Repeat a call after transient errors, as a CO would."""
        timeouts = 0
        for seconds in BACKOFF_SECONDS[1:]:
            try:
                return call()
            except CallError as error:
                timeouts += error.code == _TIMEOUT
                if error.code not in _TRANSIENT or timeouts == _MAX_CALL_TIMEOUTS:
                    raise
            self._plugin.pause(seconds)
        return call()

"""Track which volumes Kubernetes manages on each node (KEP-6011, "Race Condition Mitigation")."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass

import grpc

from mockdriver.co.volume_records import VolumeRecords
from mockdriver.sidecar.errors import ApiError, LookupFailed, StaleSnapshot
from mockdriver.sidecar.informer import Informer
from mockdriver.sidecar.kubernetes import PERSISTENT_VOLUMES, VOLUME_ATTACHMENTS, Json, Kubernetes

_RESOURCE_EXHAUSTED, _ = grpc.StatusCode.RESOURCE_EXHAUSTED.value
_IN_TREE = ""
"""A placeholder for the ID of a migrated in-tree volume. Computing the real ID would require the Go
library csi-translation-lib."""


@dataclass(slots=True)
class _Attachment:
    uid: str
    node: str
    volume_id: str
    error: Json | None = None


class Attachments(Informer):
    """Tracks the volumes that Kubernetes manages on each node.

    A volume is managed if it has a VolumeAttachment for this driver. The watch can lag, so the
    proxy also calls `record` for each ControllerPublishVolume request that it forwards.
    """

    def __init__(self, kubernetes: Kubernetes, driver_name: str, sync_timeout: float) -> None:
        super().__init__(kubernetes, VOLUME_ATTACHMENTS)
        self.on_exhausted: Callable[[str], None] | None = None
        """Called with the node name when a VolumeAttachment reports RESOURCE_EXHAUSTED."""
        self._driver_name = driver_name
        self._sync_timeout = sync_timeout
        self._records = VolumeRecords()
        self._attachments: dict[str, _Attachment] = {}
        self._references: dict[tuple[str, str], set[str]] = {}
        """The VolumeAttachment names for each recorded (node, volume id)."""
        self._listed_ids: dict[str, str] = {}
        self._updating = asyncio.Lock()

    @asynccontextmanager
    async def recording(self, node: str) -> AsyncIterator[set[str]]:
        """Yield the ids of all volumes that are managed on `node` at any time during the block."""
        await self._wait_for(self.synced)
        interruptions = self.interruptions
        with self._records.recording(node) as managed:
            yield managed
            await self._wait_for(self.caught_up)
            # Wait for `updated`, which may still be fetching a new attachment's PersistentVolume.
            async with self._updating:
                if self.interruptions != interruptions or not self.synced.is_set():
                    raise StaleSnapshot("the VolumeAttachment watch was interrupted")
        if _IN_TREE in managed:
            raise LookupFailed("the node has a migrated in-tree volume, which is not supported")

    async def _wait_for(self, event: asyncio.Event) -> None:
        try:
            async with asyncio.timeout(self._sync_timeout):
                await event.wait()
        except TimeoutError:
            raise ApiError(None, f"cannot read VolumeAttachments: {self.last_error}") from None

    def record(self, node: str, volume_id: str) -> None:
        """Count a volume as managed until its VolumeAttachment is deleted."""
        self._references.setdefault((node, volume_id), set())
        self._records.remember(node, volume_id, published=False)

    async def relist(self) -> str:
        recorded_before = list(self._references)
        try:
            # List all PersistentVolumes once, to avoid a GET request for each attachment.
            self._listed_ids = {
                volume["metadata"]["name"]: _volume_id(volume["spec"])
                async for page in self._kubernetes.pages(PERSISTENT_VOLUMES)
                for volume in page["items"]
            }
            version = await super().relist()
        finally:
            self._listed_ids = {}
        for node, volume_id in recorded_before:
            self._forget_if_unreferenced(node, volume_id)
        return version

    async def updated(self, name: str, item: Json) -> None:
        if item["spec"]["attacher"] != self._driver_name:
            return
        attachment = self._attachments.get(name)
        if attachment is None or attachment.uid != item["metadata"]["uid"]:
            async with self._updating:
                volume_id = await self._resolve(item["spec"]["source"])
            self.deleted(name)
            # Like the scheduler, ignore an attachment whose PersistentVolume is missing.
            if volume_id is None:
                return
            attachment = _Attachment(item["metadata"]["uid"], item["spec"]["nodeName"], volume_id)
            self._attachments[name] = attachment
            self.record(attachment.node, volume_id)
            self._references[attachment.node, volume_id].add(name)
        error = item.get("status", {}).get("attachError", {})
        if error.get("errorCode") == _RESOURCE_EXHAUSTED and error != attachment.error:
            attachment.error = error
            if self.on_exhausted is not None:
                self.on_exhausted(attachment.node)

    def deleted(self, name: str) -> None:
        if attachment := self._attachments.pop(name, None):
            self._references[attachment.node, attachment.volume_id].remove(name)
            self._forget_if_unreferenced(attachment.node, attachment.volume_id)

    def _forget_if_unreferenced(self, node: str, volume_id: str) -> None:
        if not self._references.get((node, volume_id)):
            self._references.pop((node, volume_id), None)
            self._records.forget(node, volume_id)

    async def _resolve(self, source: Json) -> str | None:
        """Return the volume id, or None if the PersistentVolume does not exist."""
        if "inlineVolumeSpec" in source:
            return _volume_id(source["inlineVolumeSpec"])
        name = source["persistentVolumeName"]
        if name in self._listed_ids:
            return self._listed_ids[name]
        volume = await self._kubernetes.get(PERSISTENT_VOLUMES, name)
        return None if volume is None else _volume_id(volume["spec"])


def _volume_id(spec: Json) -> str:
    return str(spec["csi"]["volumeHandle"]) if "csi" in spec else _IN_TREE

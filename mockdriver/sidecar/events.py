"""Report the result of a node info lookup in the log and as an Event on the CSINode."""

from __future__ import annotations

import asyncio
import logging
import time
from datetime import UTC, datetime

from mockdriver.sidecar.errors import ApiError
from mockdriver.sidecar.kubernetes import CSI_NODES, EVENTS, Json, Kubernetes

log = logging.getLogger(__name__)

_MAX_MESSAGE_LENGTH = 1024
_DEDUPLICATION_SECONDS = 300
_MAX_QUEUED = 10_000


class Events:
    """Sends Events in the background, so that they never delay a registration or a refresh."""

    def __init__(self, kubernetes: Kubernetes, driver_name: str) -> None:
        self._kubernetes = kubernetes
        self._driver_name = driver_name
        self._queue: asyncio.Queue[Json] = asyncio.Queue(_MAX_QUEUED)
        self._recent_failures: dict[str, str] = {}
        self._window_start = time.monotonic()

    def updated(self, csinode: Json, message: str) -> None:
        log.info("Node %s: %s", csinode["metadata"]["name"], message)
        self._recent_failures.pop(csinode["metadata"]["uid"], None)
        self._emit(csinode, "Normal", "CSINodeInfoUpdated", message)

    def failed(self, csinode: Json, message: str) -> None:
        """Emit a warning. A failure that keeps recurring gets one Event every five minutes."""
        if time.monotonic() - self._window_start > _DEDUPLICATION_SECONDS:
            self._recent_failures.clear()
            self._window_start = time.monotonic()
        if self._recent_failures.get(csinode["metadata"]["uid"]) != message:
            self._recent_failures[csinode["metadata"]["uid"]] = message
            self._emit(csinode, "Warning", "CSINodeInfoUpdateFailed", message)

    def _emit(self, csinode: Json, event_type: str, reason: str, message: str) -> None:
        name, uid = csinode["metadata"]["name"], csinode["metadata"]["uid"]
        now = datetime.now(UTC).isoformat(timespec="seconds")
        event = {
            "metadata": {"name": f"{uid}.{time.time_ns():x}"},
            "involvedObject": {
                "apiVersion": CSI_NODES.version,
                "kind": "CSINode",
                "name": name,
                "uid": uid,
            },
            "type": event_type,
            "reason": reason,
            "message": f"Driver {self._driver_name}: {message}"[:_MAX_MESSAGE_LENGTH],
            "source": {"component": "node-info-sidecar"},
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
        }
        try:
            self._queue.put_nowait(event)
        except asyncio.QueueFull:
            log.warning("Node %s: dropping the Event %s because the queue is full", name, reason)

    async def run(self) -> None:
        while True:
            event = await self._queue.get()
            try:
                await self._kubernetes.create(EVENTS, event)
            except ApiError as error:
                node = event["involvedObject"]["name"]
                log.warning("Node %s: cannot create the Event %s: %s", node, event["reason"], error)

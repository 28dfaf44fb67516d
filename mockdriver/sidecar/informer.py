"""List and watch one resource, and list it again whenever the watch fails."""

from __future__ import annotations

import asyncio
import logging
from abc import ABC, abstractmethod

from mockdriver.sidecar.errors import ApiError
from mockdriver.sidecar.kubernetes import Json, Kubernetes, Resource

log = logging.getLogger(__name__)

_FIRST_BACKOFF_SECONDS = 0.1
_MAX_BACKOFF_SECONDS = 5.0


class Informer(ABC):
    """Reports changes to its subclass, which stores only the fields that it needs."""

    def __init__(self, kubernetes: Kubernetes, resource: Resource) -> None:
        self.synced = asyncio.Event()
        """Set while the list is complete and the watch is open."""
        self.interruptions = 0
        self.last_error = "the initial list has not finished"
        self._kubernetes = kubernetes
        self._resource = resource
        self._names: set[str] = set()

    @abstractmethod
    async def updated(self, name: str, item: Json) -> None:
        """Handle an object that was listed, added or modified."""

    @abstractmethod
    def deleted(self, name: str) -> None:
        """Handle a deletion, including one that happened while the watch was down."""

    async def run(self) -> None:
        backoff = _FIRST_BACKOFF_SECONDS
        while True:
            try:
                version = await self.relist()
                while True:
                    version = await self._watch(version)
                    backoff = _FIRST_BACKOFF_SECONDS
            except ApiError as error:
                self.synced.clear()
                self.interruptions += 1
                self.last_error = str(error)
                log.warning("Cannot watch %s, listing again: %s", self._resource.plural, error)
                await asyncio.sleep(backoff)
                backoff = min(2 * backoff, _MAX_BACKOFF_SECONDS)

    async def relist(self) -> str:
        """Report all objects, and return the resourceVersion of the list."""
        missing = set(self._names)
        async for page in self._kubernetes.pages(self._resource):
            for item in page["items"]:
                missing.discard(item["metadata"]["name"])
                await self._update(item)
        for name in missing:
            self._delete(name)
        return str(page["metadata"]["resourceVersion"])

    async def _watch(self, version: str) -> str:
        async with self._kubernetes.watch(self._resource, version) as events:
            self.synced.set()
            async for event in events:
                metadata = event["object"]["metadata"]
                version = metadata["resourceVersion"]
                if event["type"] == "DELETED":
                    self._delete(metadata["name"])
                elif event["type"] != "BOOKMARK":
                    await self._update(event["object"])
        return version

    async def _update(self, item: Json) -> None:
        self._names.add(item["metadata"]["name"])
        await self.updated(item["metadata"]["name"], item)

    def _delete(self, name: str) -> None:
        self._names.discard(name)
        self.deleted(name)

"""List and watch one resource, and list it again if the watch cannot be resumed."""

from __future__ import annotations

import asyncio
import logging
from abc import ABC, abstractmethod
from http import HTTPStatus

from mockdriver.sidecar.errors import ApiError
from mockdriver.sidecar.kubernetes import Json, Kubernetes, Resource

log = logging.getLogger(__name__)

_FIRST_BACKOFF_SECONDS = 0.5
_MAX_BACKOFF_SECONDS = 5.0

_STABLE_WATCH_SECONDS = 1.0
"""A watch that stays open this long is assumed to have delivered all pending events. A watch that
ends sooner is called short."""
_SHORT_WATCH_DELAY_SECONDS = 2.0
_MAX_SHORT_WATCHES = 10
"""After this many consecutive short watches without an event, the informer lists again."""

_RESUMABLE_STATUSES = (
    None,
    HTTPStatus.UNAUTHORIZED,
    HTTPStatus.TOO_MANY_REQUESTS,
    HTTPStatus.SERVICE_UNAVAILABLE,
)


class Informer(ABC):
    """Calls `updated` and `deleted` on changes. Subclasses store only the fields that they need."""

    def __init__(self, kubernetes: Kubernetes, resource: Resource) -> None:
        self.listed = asyncio.Event()
        """Set after the first complete list."""
        self.synced = asyncio.Event()
        """Set when the watch opens after a list, and cleared when another list is needed."""
        self.caught_up = asyncio.Event()
        """Set while the informer is up to date. Cleared from an interruption of the watch until the
        resumed watch has delivered the events that it missed."""
        self.interruptions = 0
        """The number of times that lost events forced a new list."""
        self.last_error = "the initial list has not finished"
        self._kubernetes = kubernetes
        self._resource = resource
        self._names: set[str] = set()
        self._version = ""
        self._backoff = _FIRST_BACKOFF_SECONDS

    @abstractmethod
    async def updated(self, name: str, item: Json) -> None:
        """Handle an object that was listed, added or modified."""

    @abstractmethod
    def deleted(self, name: str) -> None:
        """Handle a deletion, including one that happened while the watch was down."""

    async def run(self) -> None:
        while True:
            try:
                self._version = await self.relist()
                self.listed.set()
                self.caught_up.set()
                await self._follow()
            except ApiError as error:
                self.synced.clear()
                self.interruptions += 1
                await self._back_off(error, "listing again")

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

    async def _follow(self) -> None:
        """Watch and resume until a new list is needed, and then raise ApiError."""
        loop, short_watches = asyncio.get_running_loop(), 0
        while short_watches < _MAX_SHORT_WATCHES:
            started, version = loop.time(), self._version
            try:
                await self._watch()
            except ApiError as error:
                if error.status not in _RESUMABLE_STATUSES:
                    raise
                self.caught_up.clear()
                await self._back_off(error, "resuming")
                continue
            self._mark_caught_up()
            short = loop.time() - started < _STABLE_WATCH_SECONDS
            short_watches = short_watches + 1 if short and self._version == version else 0
            if short:
                # No watch is open during the delay, so new lookups must wait for the next one.
                # Lookups that were already waiting were woken by `_mark_caught_up` above.
                self.caught_up.clear()
                await asyncio.sleep(_SHORT_WATCH_DELAY_SECONDS)
        raise ApiError(None, f"{short_watches} watches in a row ended immediately")

    async def _watch(self) -> None:
        async with self._kubernetes.watch(self._resource, self._version) as events:
            self.synced.set()
            loop = asyncio.get_running_loop()
            stable = loop.call_later(_STABLE_WATCH_SECONDS, self._mark_caught_up)
            try:
                async for event in events:
                    metadata = event["object"]["metadata"]
                    if event["type"] == "DELETED":
                        self._delete(metadata["name"])
                    elif event["type"] != "BOOKMARK":
                        await self._update(event["object"])
                    # Update the version last, so that an event is resent if its handler fails.
                    self._version = metadata["resourceVersion"]
            finally:
                stable.cancel()

    def _mark_caught_up(self) -> None:
        self.caught_up.set()
        self._backoff = _FIRST_BACKOFF_SECONDS

    async def _back_off(self, error: ApiError, action: str) -> None:
        self.last_error = str(error)
        delay = max(self._backoff, error.retry_after)
        self._backoff = min(2 * self._backoff, _MAX_BACKOFF_SECONDS)
        log.warning("Cannot watch %s, %s in %gs: %s", self._resource.plural, action, delay, error)
        await asyncio.sleep(delay)

    async def _update(self, item: Json) -> None:
        self._names.add(item["metadata"]["name"])
        await self.updated(item["metadata"]["name"], item)

    def _delete(self, name: str) -> None:
        self._names.discard(name)
        self.deleted(name)

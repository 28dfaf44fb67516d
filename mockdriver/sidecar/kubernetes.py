"""A Kubernetes API client that uses dictionaries, so that unknown fields are preserved."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

import httpx

from mockdriver.sidecar.api_session import ApiSession
from mockdriver.sidecar.errors import ApiError

log = logging.getLogger(__name__)

Json = dict[str, Any]

_REQUEST_TIMEOUT_SECONDS = 30
_WATCH_SECONDS = 60
_PAGE_SIZE = 500
# Keep this low, because httpx scans its whole connection pool for each request.
_CONCURRENT_REQUESTS = 4
_RETRIES = 10  # as in client-go
_MAX_RETRY_AFTER_SECONDS = 300


@dataclass(frozen=True)
class Resource:
    version: str
    plural: str
    namespace: str | None = None


NODES = Resource("v1", "nodes")
PERSISTENT_VOLUMES = Resource("v1", "persistentvolumes")
EVENTS = Resource("v1", "events", "default")  # holds the Events of cluster-scoped objects
CSI_NODES = Resource("storage.k8s.io/v1", "csinodes")
CSI_DRIVERS = Resource("storage.k8s.io/v1", "csidrivers")
VOLUME_ATTACHMENTS = Resource("storage.k8s.io/v1", "volumeattachments")


class Kubernetes:
    """A client of the API server. Every request raises ApiError if it fails.

    Throttled requests are retried. A throttled watch raises instead, because its caller must know
    that it is not receiving events in the meantime.
    """

    def __init__(self, api: ApiSession) -> None:
        self._api = api
        self._request_slots = asyncio.Semaphore(_CONCURRENT_REQUESTS)

    async def get(self, resource: Resource, name: str) -> Json | None:
        """Return the object, or None if it does not exist."""
        try:
            return await self._request("GET", resource, name)
        except ApiError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                return None
            raise

    async def create(self, resource: Resource, manifest: Json) -> Json:
        return await self._request("POST", resource, json=manifest)

    async def patch(
        self,
        resource: Resource,
        snapshot: Json,
        patch: Json,
        *,
        retries: int = _RETRIES,
        **query: str,
    ) -> Json:
        """Apply a merge patch. Fails with status 409 if the object has changed since `snapshot`."""
        metadata = snapshot["metadata"]
        precondition = {"resourceVersion": metadata["resourceVersion"]}
        return await self._request(
            "PATCH",
            resource,
            metadata["name"],
            json=patch | {"metadata": patch.get("metadata", {}) | precondition},
            headers={"Content-Type": "application/merge-patch+json"},
            params=query,
            retries=retries,
        )

    async def pages(self, resource: Resource) -> AsyncIterator[Json]:
        """Yield the pages of one consistent list."""
        query: Json = {"limit": _PAGE_SIZE}
        while True:
            page = await self._request("GET", resource, params=query)
            yield page
            query["continue"] = page["metadata"].get("continue")
            if not query["continue"]:
                return

    @asynccontextmanager
    async def watch(self, resource: Resource, version: str) -> AsyncIterator[AsyncIterator[Json]]:
        """Open a watch that starts after `version`. The API server ends it after a minute."""
        query = {
            "watch": "true",
            "resourceVersion": version,
            "allowWatchBookmarks": "true",
            "timeoutSeconds": _WATCH_SECONDS,
        }
        timeout = _WATCH_SECONDS + _REQUEST_TIMEOUT_SECONDS
        async with self._open("GET", resource, params=query, stream=True, timeout=timeout) as body:
            yield _watch_events(body)

    async def _request(
        self,
        method: str,
        resource: Resource,
        name: str = "",
        *,
        retries: int = _RETRIES,
        **options: Any,
    ) -> Json:
        options["timeout"] = _REQUEST_TIMEOUT_SECONDS
        while True:
            try:
                async with (
                    self._request_slots,
                    self._open(method, resource, name, **options) as body,
                ):
                    result: Json = body.json()
                    return result
            except ApiError as error:
                if not error.retry_after or not retries:
                    raise
                retries -= 1
                log.info("The API server is busy, retrying in %gs: %s", error.retry_after, error)
                await asyncio.sleep(error.retry_after)

    @asynccontextmanager
    async def _open(
        self, method: str, resource: Resource, name: str = "", **options: Any
    ) -> AsyncIterator[httpx.Response]:
        url = f"{resource.plural}/{name}".rstrip("/")
        options |= {"version": resource.version, "namespace": resource.namespace, "url": url}
        try:
            async with self._api.call_api(method, **options) as response:
                if response.is_error:
                    await response.aread()
                    status = response.status_code
                    delay = _retry_after(status, response.headers.get("Retry-After"))
                    raise ApiError(status, f"{method} {url}: {_message(response)}", delay)
                yield response
        except (httpx.HTTPError, OSError) as error:
            raise ApiError(None, f"{method} {url}: {error!r}") from error


async def connect(kubeconfig: str | None) -> Kubernetes:
    """Return a client. Raises ConfigurationError if there are no usable credentials."""
    return Kubernetes(await ApiSession.open(kubeconfig))


def _retry_after(status: int | None, seconds: str | int | None) -> int:
    """Return an error response's Retry-After delay, or 0. Status 429 always gets a delay."""
    throttled = status == HTTPStatus.TOO_MANY_REQUESTS
    if not throttled and (status or 0) < HTTPStatus.INTERNAL_SERVER_ERROR:
        return 0
    try:
        return min(max(int(str(seconds)), 1), _MAX_RETRY_AFTER_SECONDS)
    except ValueError:
        return 1 if throttled else 0


async def _watch_events(response: httpx.Response) -> AsyncIterator[Json]:
    # aiter_lines() would also split at Unicode line breaks inside JSON strings.
    rest = b""
    async for chunk in response.aiter_bytes():
        *lines, rest = (rest + chunk).split(b"\n")
        for event in map(json.loads, lines):
            if event["type"] == "ERROR":
                status = event["object"]
                code = status.get("code", HTTPStatus.INTERNAL_SERVER_ERROR)
                delay = _retry_after(code, (status.get("details") or {}).get("retryAfterSeconds"))
                raise ApiError(code, status.get("message", ""), delay)
            yield event


def _message(response: httpx.Response) -> str:
    try:
        return str(response.json()["message"])
    except (ValueError, KeyError, TypeError):
        return f"{response.status_code} {response.reason_phrase}"

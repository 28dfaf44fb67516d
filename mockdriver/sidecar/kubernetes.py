"""A Kubernetes API client that uses dictionaries, so that unknown fields are preserved."""

from __future__ import annotations

import asyncio
import json
import logging
import warnings
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

import httpx
import kr8s.asyncio
import yaml

from mockdriver.sidecar.errors import ApiError, ConfigurationError

log = logging.getLogger(__name__)

Json = dict[str, Any]

_REQUEST_TIMEOUT_SECONDS = 30
_WATCH_SECONDS = 60
_PAGE_SIZE = 500
_CONCURRENT_REQUESTS = 4  # httpx scans its whole connection pool for each request
_CONNECTION_ERRORS = (httpx.HTTPError, kr8s.APITimeoutError, kr8s.ServerError, OSError)


@dataclass(frozen=True)
class Resource:
    version: str
    plural: str
    namespace: str | None = None


NODES = Resource("v1", "nodes")
PERSISTENT_VOLUMES = Resource("v1", "persistentvolumes")
EVENTS = Resource("v1", "events", "default")  # the namespace for cluster-scoped objects
CSI_NODES = Resource("storage.k8s.io/v1", "csinodes")
CSI_DRIVERS = Resource("storage.k8s.io/v1", "csidrivers")
VOLUME_ATTACHMENTS = Resource("storage.k8s.io/v1", "volumeattachments")


class Kubernetes:
    """A client of the API server. Every request raises ApiError if it fails."""

    def __init__(self, api: kr8s.asyncio.Api) -> None:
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

    async def patch(self, resource: Resource, snapshot: Json, patch: Json, **query: str) -> Json:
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
        self, method: str, resource: Resource, name: str = "", **options: Any
    ) -> Json:
        async with (
            self._request_slots,
            self._open(method, resource, name, timeout=_REQUEST_TIMEOUT_SECONDS, **options) as body,
        ):
            result: Json = body.json()
            return result

    @asynccontextmanager
    async def _open(
        self, method: str, resource: Resource, name: str = "", **options: Any
    ) -> AsyncIterator[httpx.Response]:
        url = f"{resource.plural}/{name}".rstrip("/")
        options |= {"version": resource.version, "namespace": resource.namespace, "url": url}
        try:
            async with AsyncExitStack() as stack:
                # With raise_for_status, kr8s reloads its credentials and closes all connections
                # after a 401 or 403. That suits an expired token, but not a missing permission.
                for reload_credentials in (False, True):
                    response = await stack.enter_async_context(
                        self._api.call_api(method, raise_for_status=reload_credentials, **options)
                    )
                    if response.status_code != HTTPStatus.UNAUTHORIZED:
                        break
                if response.is_error:
                    await response.aread()
                    raise ApiError(response.status_code, f"{method} {url}: {_message(response)}")
                yield response
        except _CONNECTION_ERRORS as error:
            raise ApiError(None, f"{method} {url}: {error!r}") from error


async def connect(kubeconfig: str | None) -> Kubernetes:
    """Wait for the API server. Raises ConfigurationError if there are no usable credentials."""
    # kr8s warns about versions newer than its object classes, which this package does not use.
    warnings.filterwarnings("ignore", message="Kubernetes version .* is not supported")
    account = "" if kubeconfig else None  # an invalid file must not fall back to the pod's token
    while True:
        try:
            async with asyncio.timeout(_REQUEST_TIMEOUT_SECONDS):
                return Kubernetes(
                    await kr8s.asyncio.api(kubeconfig=kubeconfig, serviceaccount=account)
                )
        except _CONNECTION_ERRORS as error:
            log.warning("Cannot connect to the Kubernetes API server, retrying: %r", error)
            await asyncio.sleep(2)
        except (ValueError, LookupError, TypeError, AttributeError, yaml.YAMLError) as error:
            source = f"--kubeconfig {kubeconfig!r}" if kubeconfig else "the environment"
            # A YAML error quotes the file, which contains credentials.
            cause = "invalid YAML" if isinstance(error, yaml.YAMLError) else error
            raise ConfigurationError(
                f"cannot load Kubernetes credentials from {source}: {cause}. "
                "Pass a valid --kubeconfig, or run in a pod that has a ServiceAccount token."
            ) from error


async def _watch_events(response: httpx.Response) -> AsyncIterator[Json]:
    # aiter_lines() would also split at Unicode line breaks inside JSON strings.
    rest = b""
    async for chunk in response.aiter_bytes():
        *lines, rest = (rest + chunk).split(b"\n")
        for event in map(json.loads, lines):
            if event["type"] == "ERROR":
                raise ApiError(event["object"].get("code"), event["object"].get("message", ""))
            yield event


def _message(response: httpx.Response) -> str:
    try:
        return str(response.json()["message"])
    except (ValueError, KeyError, TypeError):
        return f"{response.status_code} {response.reason_phrase}"

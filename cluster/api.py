"""A minimal Kubernetes API client for the tests."""

from __future__ import annotations

import json
import ssl
import weakref
from pathlib import Path

import httpx

from cluster.objects.kinds import KINDS, Json, Kind

_TIMEOUT_SECONDS = 30


class ApiError(Exception):
    """An error response from the API server. `code` is the HTTP status code."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Api:
    """A client that authenticates as one user and addresses objects by kind and name.

    It reuses its connections, because a TLS handshake for each poll would load the API server.
    They are closed when the client is garbage-collected, or when the interpreter exits.
    """

    def __init__(self, server: str, token: str, ca_file: Path) -> None:
        self._client = httpx.Client(
            base_url=server,
            headers={"Authorization": f"Bearer {token}"},
            verify=ssl.create_default_context(cafile=ca_file),
            timeout=_TIMEOUT_SECONDS,
            trust_env=False,  # the API server is on loopback, so never use a proxy
        )
        weakref.finalize(self, self._client.close)

    def find(self, kind: Kind, name: str, namespace: str | None = None) -> Json | None:
        """Return the object, or None if it does not exist."""
        try:
            return self._object("GET", f"{kind.path(namespace)}/{name}")
        except ApiError as error:
            if error.code == 404:
                return None
            raise

    def get(self, kind: Kind, name: str, namespace: str | None = None) -> Json:
        """Return the object. Raises ApiError if it does not exist."""
        return self._object("GET", f"{kind.path(namespace)}/{name}")

    def all(self, kind: Kind, namespace: str | None = None) -> list[Json]:
        """List the objects of a kind, in one namespace or in all namespaces."""
        items: list[Json] = self._object("GET", kind.path(namespace))["items"]
        return items

    def history(self, kind: Kind, earlier: Json) -> list[Json]:
        """Return every version of a cluster-scoped object, from a recent one to the current one."""
        name = earlier["metadata"]["name"]
        versions, current = [earlier], revision(self.get(kind, name))
        while (latest := revision(versions[-1])) < current:
            query = f"watch=true&resourceVersion={latest}&fieldSelector=metadata.name={name}"
            with self._client.stream("GET", f"{kind.path(None)}?{query}") as response:
                for event in map(json.loads, response.raise_for_status().iter_lines()):
                    if event["type"] == "ERROR":
                        raise ApiError(event["object"]["code"], event["object"]["message"])
                    versions.append(event["object"])
                    if revision(versions[-1]) >= current:
                        break
        return versions

    def create(self, manifest: Json, namespace: str | None = None, *, strict: bool = False) -> Json:
        """Create an object. Raises ApiError if the API server rejects it.

        With `strict`, the API server rejects an unknown field instead of dropping it.
        """
        kind = KINDS[manifest["kind"]]
        query = "?fieldValidation=Strict" if strict else ""
        return self._object("POST", kind.path(namespace) + query, manifest)

    def patch(self, kind: Kind, name: str, patch: Json, namespace: str | None = None) -> Json:
        """Apply a JSON merge patch. A key whose value is None is removed from the object."""
        return self._object("PATCH", f"{kind.path(namespace)}/{name}", patch)

    def delete(
        self, kind: Kind, name: str, namespace: str | None = None, *, force: bool = False
    ) -> None:
        """Request the deletion of an object, if it exists.

        `force` removes the finalizers and does not wait for the kubelet.
        """
        path = f"{kind.path(namespace)}/{name}"
        try:
            if force:
                self.patch(kind, name, {"metadata": {"finalizers": None}}, namespace)
            self.request("DELETE", path, {"gracePeriodSeconds": 0} if force else None)
        except ApiError as error:
            if error.code != 404:
                raise

    def request(self, method: str, path: str, body: Json | None = None) -> httpx.Response:
        """Send a request and return its response. Raises ApiError or httpx.TransportError."""
        headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else None
        response = self._client.request(method, path, json=body, headers=headers)
        if not response.is_success:
            code = response.status_code
            raise ApiError(code, f"{method} {path}: {code} {_error_message(response)}")
        return response

    def _object(self, method: str, path: str, body: Json | None = None) -> Json:
        result: Json = self.request(method, path, body).json()
        return result


def revision(item: Json) -> int:
    """Return an object's resourceVersion. With one etcd, it orders the writes to all objects."""
    return int(item["metadata"]["resourceVersion"])


def _error_message(response: httpx.Response) -> str:
    try:
        return str(response.json()["message"])
    except (ValueError, KeyError, TypeError):
        return response.text[:400]

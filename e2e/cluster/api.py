"""A minimal Kubernetes API client for the tests."""

from __future__ import annotations

import json
import ssl
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from e2e.objects.kinds import KINDS, Json, Kind

_TIMEOUT_SECONDS = 30


class ApiError(Exception):
    """An error response from the API server. `code` is the HTTP status code."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Api:
    """A client that authenticates as one user and addresses objects by kind and name."""

    def __init__(self, server: str, token: str, ca_file: Path) -> None:
        self._server = server
        self._token = token
        self._tls = ssl.create_default_context(cafile=ca_file)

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

    def create(self, manifest: Json, namespace: str | None = None) -> Json:
        """Create an object. Raises ApiError if the API server rejects it."""
        kind = KINDS[manifest["kind"]]
        return self._object("POST", kind.path(namespace), manifest)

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

    def request(self, method: str, path: str, body: Json | None = None) -> str:
        """Send a request and return the response body. Raises ApiError or OSError."""
        content = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(  # noqa: S310  (the scheme is ours)
            self._server + path,
            None if body is None else json.dumps(body).encode(),
            {"Authorization": f"Bearer {self._token}", "Content-Type": content},
            method=method,
        )
        try:
            with urllib.request.urlopen(  # noqa: S310
                request, context=self._tls, timeout=_TIMEOUT_SECONDS
            ) as response:
                return str(response.read(), "utf-8")
        except urllib.error.HTTPError as error:
            with error:
                raise ApiError(error.code, f"{method} {path}: {_reason(error)}") from None

    def _object(self, method: str, path: str, body: Json | None = None) -> Json:
        response: Any = json.loads(self.request(method, path, body))
        if not isinstance(response, dict):
            raise TypeError(f"{method} {path}: no object: {response!r}")
        return response


def _reason(error: urllib.error.HTTPError) -> str:
    text = str(error.read(), "utf-8", "replace")
    try:
        message = json.loads(text)["message"]
    except (ValueError, KeyError, TypeError):
        message = text[:400]
    return f"{error.code} {message}"

"""Single requests to the Kubernetes API from inside a pod."""

from __future__ import annotations

import json
import os
import ssl
from contextlib import closing
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_TIMEOUT_SECONDS = 5


class KubeApiError(Exception):
    """The Kubernetes API is not configured, is unreachable, or rejected a request."""


class KubeApi:
    def __init__(self) -> None:
        """Read the pod's in-cluster configuration. Raises KubeApiError."""
        try:
            self._host = os.environ["KUBERNETES_SERVICE_HOST"]
            self._port = int(os.environ["KUBERNETES_SERVICE_PORT"])
            self.namespace = (SERVICE_ACCOUNT / "namespace").read_text().strip()
            self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self._tls.load_verify_locations(SERVICE_ACCOUNT / "ca.crt")
        except (KeyError, OSError, ValueError) as error:
            raise KubeApiError(
                f"this process must run in a pod with a service account token ({error!r})"
            ) from None

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Return the decoded response. Raises KubeApiError."""
        kind = "merge-patch+json" if method == "PATCH" else "json"
        api = HTTPSConnection(self._host, self._port, timeout=_TIMEOUT_SECONDS, context=self._tls)
        try:
            token = (SERVICE_ACCOUNT / "token").read_text().strip()  # The kubelet rotates it.
            headers = {"Authorization": f"Bearer {token}", "Content-Type": f"application/{kind}"}
            with closing(api):
                api.request(method, path, None if body is None else json.dumps(body), headers)
                response = api.getresponse()
                text = response.read().decode()
            if response.status < 300:
                return json.loads(text)
        except (OSError, HTTPException, ValueError) as error:
            raise KubeApiError(f"{method} {path} failed: {error}") from None
        raise KubeApiError(f"{method} {path} returned {response.status}: {text[:500]}")

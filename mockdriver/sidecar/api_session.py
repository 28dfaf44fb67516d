"""Send requests to the API server with the current credentials.

kr8s loads the credentials. Its own HTTP client is not used, because it closes every connection
when one request gets a 401 response.
"""

from __future__ import annotations

import asyncio
import logging
import os
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path
from typing import Any

import httpx
import kr8s.asyncio
import yaml

from mockdriver.sidecar.errors import ConfigurationError

log = logging.getLogger(__name__)

_SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_LOAD_TIMEOUT_SECONDS = 30
_RELOAD_INTERVAL_SECONDS = 0.5
_RELOADS_PER_REQUEST = 2
_LOAD_ERRORS = (
    ValueError,
    LookupError,
    TypeError,
    AttributeError,
    OSError,
    RuntimeError,  # a credential plugin failed
    httpx.InvalidURL,
    yaml.YAMLError,
)


@dataclass
class _Client:
    """A connection pool and the credentials that it was created with."""

    http: httpx.AsyncClient
    tls_server_name: str | None
    token: str | None = field(repr=False)
    token_file: Path | None
    open_requests: int = 0

    def authorization(self) -> dict[str, str]:
        if self.token_file is not None:
            with suppress(OSError, ValueError):  # the file may be in the middle of a rotation
                self.token = _read_token(self.token_file)
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}


class ApiSession:
    """Reloads the credentials after a 401 response, without interrupting other requests."""

    def __init__(self, kubeconfig: str | None, client: _Client) -> None:
        self._kubeconfig = kubeconfig
        self._client = client
        self._reloading = asyncio.Lock()
        self._reloads = 0
        self._next_reload = 0.0

    @classmethod
    async def open(cls, kubeconfig: str | None) -> ApiSession:
        """Load the credentials. Raises ConfigurationError if they are unusable."""
        return cls(kubeconfig, await _load(kubeconfig))

    async def aclose(self) -> None:
        await self._client.http.aclose()

    @asynccontextmanager
    async def call_api(
        self, method: str, *, version: str, namespace: str | None, url: str, **options: Any
    ) -> AsyncIterator[httpx.Response]:
        """Yield the response. Its body has been read unless `stream` is true."""
        path = f"/apis/{version}" if "/" in version else f"/api/{version}"
        if namespace:
            path += f"/namespaces/{namespace}"
        for reloads_left in reversed(range(_RELOADS_PER_REQUEST + 1)):
            reloads = self._reloads
            async with self._send(method, f"{path}/{url}", **options) as response:
                if response.status_code != HTTPStatus.UNAUTHORIZED or not reloads_left:
                    yield response
                    return
            await self._reload(reloads)

    @asynccontextmanager
    async def _send(
        self,
        method: str,
        path: str,
        *,
        stream: bool = False,
        headers: dict[str, str] | None = None,
        **options: Any,
    ) -> AsyncIterator[httpx.Response]:
        client = self._client
        headers = (headers or {}) | client.authorization()
        if client.tls_server_name:
            options["extensions"] = {"sni_hostname": client.tls_server_name}
        client.open_requests += 1
        try:
            async with client.http.stream(method, path, headers=headers, **options) as response:
                if not stream:
                    await response.aread()
                yield response
        finally:
            client.open_requests -= 1
            await self._close_if_unused(client)

    async def _reload(self, reloads_before_request: int) -> None:
        """Reload the credentials once for all requests that were rejected at the same time."""
        async with self._reloading:
            if self._reloads != reloads_before_request:
                return
            loop, previous = asyncio.get_running_loop(), self._client
            await asyncio.sleep(self._next_reload - loop.time())
            try:
                self._client = await _load(self._kubeconfig)
            except ConfigurationError as error:
                log.warning("Keeping the previous credentials: %s", error)
            self._reloads += 1
            self._next_reload = loop.time() + _RELOAD_INTERVAL_SECONDS
            await self._close_if_unused(previous)

    async def _close_if_unused(self, client: _Client) -> None:
        if client is not self._client and not client.open_requests:
            await client.http.aclose()


async def _load(kubeconfig: str | None) -> _Client:
    try:
        with _scratch_directory():
            async with asyncio.timeout(_LOAD_TIMEOUT_SECONDS):
                return await _create_client(kubeconfig)
    except _LOAD_ERRORS as error:
        source = f"--kubeconfig {kubeconfig!r}" if kubeconfig else "the environment"
        raise ConfigurationError(
            f"cannot load Kubernetes credentials from {source}: {_describe(error)}. "
            "Pass a valid --kubeconfig, or run in a pod that has a ServiceAccount token."
        ) from error


def _describe(error: Exception) -> str:
    # A YAML error quotes the kubeconfig, which contains credentials.
    if isinstance(error, yaml.YAMLError):
        return "invalid YAML"
    if isinstance(error, TimeoutError):
        return f"timed out after {_LOAD_TIMEOUT_SECONDS} seconds"
    text = " ".join(str(error).split()).rstrip(":.")
    return f"the credential plugin failed: {text}" if isinstance(error, RuntimeError) else text


async def _create_client(kubeconfig: str | None) -> _Client:
    # An invalid --kubeconfig must not fall back to the pod's token.
    account = "" if kubeconfig else str(_SERVICE_ACCOUNT)
    files = _with_resolved_plugins(kubeconfig or os.environ.get("KUBECONFIG", "~/.kube/config"))
    # kr8s.asyncio.api() would return a shared instance.
    api = kr8s.asyncio.Api(bypass_factory=True, kubeconfig=files, serviceaccount=account)
    auth: Any = api.auth
    await auth.reauthenticate()
    token_file = _token_file(auth)
    if token_file is not None:
        token: str | None = _read_token(token_file)
    else:
        token = auth.token and _checked_token(auth.token, "the token")
    http = httpx.AsyncClient(
        base_url=auth.server,
        headers={"User-Agent": "node-info-sidecar"},
        verify=await auth.ssl_context(),
        proxy=auth.proxy,
        follow_redirects=True,
    )
    return _Client(http, auth.tls_server_name, token, token_file)


def _with_resolved_plugins(files: str) -> str:
    """Make a credential plugin such as `./login` relative to its kubeconfig, as client-go does.

    kr8s would look in the working directory. `files` is a list like KUBECONFIG. The result adds a
    temporary kubeconfig to it, which overrides the users that have such a plugin. That file is
    in the `_scratch_directory`, which is removed once the credentials are loaded.
    """
    users = []
    for path in (Path(name).expanduser() for name in files.split(os.pathsep)):
        config = yaml.safe_load(path.read_bytes()) if path.is_file() else None
        for user in (config or {}).get("users") or ():
            match user:
                case {"user": {"exec": {"command": str(command)} as plugin}}:
                    if "/" in command and not command.startswith("/"):
                        plugin["command"] = str(path.absolute().parent / command)
                        users.append(user)
    if not users:
        return files
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", delete=False) as override:
        yaml.safe_dump({"users": users, "clusters": [], "contexts": []}, override)
    return files + os.pathsep + override.name


def _token_file(auth: Any) -> Path | None:
    """Return the file that holds the bearer token, or None if there is no such file.

    In a pod, this is the ServiceAccount's token. With a kubeconfig, it is the user's `tokenFile`
    setting, which kr8s ignores.
    """
    context = auth.active_context and auth.kubeconfig.get_context(auth.active_context)
    if not context or not context["cluster"]:
        return _SERVICE_ACCOUNT / "token"
    name: str | None = auth.kubeconfig.get_user(context["user"]).get("tokenFile")
    return Path(auth.kubeconfig.get_path(auth.active_context)).parent / name if name else None


def _read_token(file: Path) -> str:
    text = file.read_text(encoding="ascii", errors="replace")
    return _checked_token(text, f"the token in {str(file)!r}")


def _checked_token(text: str, description: str) -> str:
    """Reject an invalid token early, because the error from httpx would quote the token."""
    token = text.strip()
    if not (token and token.isascii() and token.isprintable()):
        raise ValueError(f"{description} must be one line of ASCII text")
    return token


@contextmanager
def _scratch_directory() -> Iterator[None]:
    """Delete the temporary files that the block creates. kr8s leaves private keys in them."""
    try:
        directory = tempfile.TemporaryDirectory(prefix="mockdriver-credentials-")
    except OSError:
        # The file system may be read-only. A ServiceAccount token needs no temporary files.
        yield
        return
    previous, tempfile.tempdir = tempfile.tempdir, directory.name
    try:
        yield
    finally:
        tempfile.tempdir = previous
        directory.cleanup()

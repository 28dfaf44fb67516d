"""Access control for the HTTP servers: checks the Host, Origin and token of every request.

A malicious site can make a browser send requests to a local server. The Host check stops DNS
rebinding, where the site's own name resolves to this machine and therefore appears in the header.
The Origin check stops cross-site request forgery, because browsers send that header with every
state-changing request.
"""

from __future__ import annotations

import hmac
import re
from typing import Final

from starlette.datastructures import MutableHeaders
from starlette.requests import HTTPConnection
from starlette.responses import JSONResponse, RedirectResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from mockdriver.endpoint import is_loopback
from mockdriver.runtime.tokens import new_secret
from mockdriver.web.addresses import BoundSocket

LOGIN_PATH = "/login"
_PUBLIC_PATHS = (LOGIN_PATH, "/static/login.js", "/static/style.css", "/static/icon.svg")
"""The login form and its assets, which require no token."""

_SAFE_METHODS = ("GET", "HEAD")
_HOST = re.compile(r"(?P<name>\[[0-9A-Fa-f:.]+\]|[^:\[\]/@?#\s]+)(?::[0-9]{1,5})?")

HEADERS: Final = {
    # Forbid external resources and inline scripts.
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; "
    "frame-ancestors 'none'",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    # With no-referrer, browsers would also hide the Origin of the login form's POST.
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}


class Token:
    """The optional access token, and the session cookie that a login exchanges it for."""

    def __init__(self, token: str | None, port: int) -> None:
        self._token = token
        # Cookies are not scoped by port, so two dashboards on one host need different names.
        self.cookie_name = f"mockdriver-{port}"
        # The cookie is random rather than the token itself, so a leaked cookie is valid only until
        # this server exits.
        self.cookie = new_secret().hex()

    @property
    def is_required(self) -> bool:
        return self._token is not None

    def matches(self, candidate: str) -> bool:
        return self._token is not None and _constant_time_equal(candidate, self._token)

    def authorizes(self, request: HTTPConnection) -> bool:
        """Return True if no token is required, or the request has the token or the cookie."""
        scheme, _, candidate = request.headers.get("authorization", "").partition(" ")
        return (
            not self.is_required
            or (scheme.lower() == "bearer" and self.matches(candidate.strip()))
            or _constant_time_equal(request.cookies.get(self.cookie_name, ""), self.cookie)
        )


class Guard:
    """ASGI middleware that rejects unauthorized requests and adds security headers."""

    def __init__(self, app: ASGIApp, bound: BoundSocket, token: Token) -> None:
        self._app = app
        self._bound = bound
        self._token = token

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message).update(HEADERS)
            await send(message)

        handler = (
            self._check_request(HTTPConnection(scope), scope["method"], scope["path"]) or self._app
        )
        await handler(scope, receive, send_with_headers)

    def _check_request(self, request: HTTPConnection, method: str, path: str) -> Response | None:
        host = request.headers.get("host", "")
        if not self._is_allowed_host(host):
            return _error_response(
                421, "WrongHost", "the Host header must be localhost or a loopback address"
            )
        origin = request.headers.get("origin")
        if method not in _SAFE_METHODS and (
            origin not in (None, f"http://{host}", f"https://{host}")
            or request.headers.get("sec-fetch-site", "none") not in ("same-origin", "none")
        ):
            return _error_response(403, "CrossSite", "cross-site requests are not allowed")
        if path in _PUBLIC_PATHS or self._token.authorizes(request):
            return None
        if path == "/":
            return RedirectResponse(LOGIN_PATH, status_code=303)
        return _error_response(
            401, "TokenMissing", "the token is missing or wrong: send Authorization: Bearer TOKEN"
        )

    def _is_allowed_host(self, host: str) -> bool:
        """Return whether a Host header is acceptable.

        A loopback server accepts only loopback names, with any port so that tunnels work. Other
        servers cannot know their own names, so they accept any host: the dashboard then requires a
        token, and the metrics are public.
        """
        match = _HOST.fullmatch(host)
        return not self._bound.is_loopback or (
            match is not None and is_loopback(match["name"].strip("[]"))
        )


def _constant_time_equal(actual: str, expected: str) -> bool:
    return hmac.compare_digest(actual.encode(errors="replace"), expected.encode(errors="replace"))


def _error_response(status: int, error: str, message: str) -> Response:
    code = {401: "UNAUTHENTICATED"}.get(status, "PERMISSION_DENIED")
    body = {"code": code, "error": error, "message": f"{error}: {message}"}
    headers = {"WWW-Authenticate": "Bearer"} if status == 401 else None
    return JSONResponse(body, status_code=status, headers=headers)

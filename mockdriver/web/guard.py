"""Who may use an HTTP server: Host, Origin and token are checked before anything else is done.

A page of another site can make a browser send requests to a server on the same machine. Two things
keep it out. The Host header is what stands in the browser's address bar: by DNS rebinding a name of
that site may lead here, and then the header has that name. The Origin header says which site a
request comes from; browsers send it with each request that could change something.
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
from mockdriver.runtime.secrecy import new_secret
from mockdriver.web.addresses import Bound

LOGIN_PATH = "/login"
_WITHOUT_TOKEN = (LOGIN_PATH, "/static/login.js", "/static/style.css", "/static/icon.svg")
"""What somebody needs who has yet to give the token."""

_SAFE_METHODS = ("GET", "HEAD")
_HOST = re.compile(r"(?P<name>\[[0-9A-Fa-f:.]+\]|[^:\[\]/@?#\s]+)(?::[0-9]{1,5})?")

HEADERS: Final = {
    # Nothing is loaded from elsewhere, nothing that stands in the page itself is executed.
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; "
    "frame-ancestors 'none'",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    # Not no-referrer: with that, browsers hide the Origin of the form at /login too.
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}


class Token:
    """The token that users must know, if there is one, and the cookie that stands for it."""

    def __init__(self, token: str | None, port: int) -> None:
        self._token = token
        # Cookies do not know ports: two pages on one machine must not sign each other out.
        self.cookie_name = f"mockdriver-{port}"
        # Not the token: who sees the cookie can use this page until it ends, and no other.
        self.cookie = new_secret().hex()

    @property
    def is_needed(self) -> bool:
        return self._token is not None

    def matches(self, given: str) -> bool:
        return self._token is not None and _same(given, self._token)

    def is_given(self, request: HTTPConnection) -> bool:
        """Tell whether a request may pass: with `Authorization: Bearer`, or with the cookie."""
        scheme, _, given = request.headers.get("authorization", "").partition(" ")
        return (
            not self.is_needed
            or (scheme.lower() == "bearer" and self.matches(given.strip()))
            or _same(request.cookies.get(self.cookie_name, ""), self.cookie)
        )


class Guard:
    """An ASGI application around another one: refuses, or lets through and adds headers."""

    def __init__(self, app: ASGIApp, bound: Bound, token: Token) -> None:
        self._app = app
        self._bound = bound
        self._token = token

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message).update(HEADERS)
            await send(message)

        answer = self._refusal(HTTPConnection(scope), scope["method"], scope["path"]) or self._app
        await answer(scope, receive, send_with_headers)

    def _refusal(self, request: HTTPConnection, method: str, path: str) -> Response | None:
        host = request.headers.get("host", "")
        if not self._is_ours(host):
            return _refuse(
                421, "WrongHost", "the Host header must be localhost or a loopback address"
            )
        origin = request.headers.get("origin")
        if method not in _SAFE_METHODS and (
            origin not in (None, f"http://{host}", f"https://{host}")
            or request.headers.get("sec-fetch-site", "none") not in ("same-origin", "none")
        ):
            return _refuse(403, "CrossSite", "cross-site requests are not allowed")
        if path in _WITHOUT_TOKEN or self._token.is_given(request):
            return None
        if path == "/":
            return RedirectResponse(LOGIN_PATH, status_code=303)
        return _refuse(
            401, "TokenMissing", "the token is missing or wrong: send Authorization: Bearer TOKEN"
        )

    def _is_ours(self, host: str) -> bool:
        """Tell whether a Host header names this server.

        On loopback it must name this machine, with this port or, behind a tunnel, any. Elsewhere a
        server cannot know its names; there is a token, or nothing that needs one.
        """
        found = _HOST.fullmatch(host)
        return not self._bound.is_loopback or (
            found is not None and is_loopback(found["name"].strip("[]"))
        )


def _same(given: str, wanted: str) -> bool:
    return hmac.compare_digest(given.encode(errors="replace"), wanted.encode(errors="replace"))


def _refuse(status: int, error: str, message: str) -> Response:
    code = {401: "UNAUTHENTICATED"}.get(status, "PERMISSION_DENIED")
    body = {"code": code, "error": error, "message": f"{error}: {message}"}
    headers = {"WWW-Authenticate": "Bearer"} if status == 401 else None
    return JSONResponse(body, status_code=status, headers=headers)

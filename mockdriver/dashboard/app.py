"""The page's HTTP application: its files, the gateway to the control API, and signing in."""

from __future__ import annotations

import asyncio
import json
from collections import deque
from collections.abc import AsyncIterator, Callable
from functools import partial
from importlib.resources import files
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import parse_qs

import grpc
from google.protobuf.message import Message
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import (
    FileResponse,
    JSONResponse,
    RedirectResponse,
    Response,
    StreamingResponse,
)
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from mockdriver.cloud import CallContext
from mockdriver.control.services import ControlServices
from mockdriver.dashboard.gateway import HTTP_STATUS, Call, Gateway, Refusal, not_allowed, to_dict
from mockdriver.runtime import Runtime
from mockdriver.web.addresses import HttpError, listen
from mockdriver.web.guard import LOGIN_PATH, Guard, Token
from mockdriver.web.http_server import HttpServer

OPTION = "--dashboard"
TOKEN_OPTION = "--dashboard-token"  # noqa: S105 - the name of an option
MIN_TOKEN_CHARACTERS = 16

STATIC = Path(str(files("mockdriver.dashboard"))) / "static"

MAX_BODY_BYTES = 2 * 1024 * 1024
"""A scenario file has at most half of it."""

MAX_BATCH = 200
"""Calls in one request of /api/batch."""

MAX_BEHIND = 300
"""Answers of a stream that wait to be sent; of more only the newest are, and the rest counted."""

LINGER_SECONDS = 0.05
"""How long answers of a stream are collected before they are sent together."""

ALIVE_LOOKS = 300
"""A stream is silent for so many of these at most, so that a browser which has gone is noticed."""

NO_STORE = {"Cache-Control": "no-store"}

Code = grpc.StatusCode
_Answer = TypeVar("_Answer")


def make_page(
    control: ControlServices, runtime: Runtime, address: str, token: str | None
) -> HttpServer:
    """Return a page that listens; raises HttpError."""
    if token is not None and len(token) < MIN_TOKEN_CHARACTERS:
        raise HttpError(
            f"{TOKEN_OPTION}: must have at least {MIN_TOKEN_CHARACTERS} characters, "
            f"got {len(token)}; generate one with `openssl rand -hex 16`"
        )
    bound = listen(OPTION, address)
    if not bound.is_loopback and token is None:
        bound.socket.close()
        raise HttpError(
            f"{OPTION} {address!r}: a non-loopback address requires authentication; "
            f"set {TOKEN_OPTION} or MOCKDRIVER_DASHBOARD_TOKEN, or choose 127.0.0.1"
        )
    known = Token(token, bound.port)
    page = Page(Gateway(control), runtime, known)
    app = Starlette(
        routes=[
            Route("/", page.index),
            Route(LOGIN_PATH, page.login_form, methods=["GET"]),
            Route(LOGIN_PATH, page.login, methods=["POST"]),
            Route("/api/batch", page.batch, methods=["POST"]),
            Route("/api/{service}/{rpc}", page.call, methods=["POST"]),
            Route("/api/{service}/{rpc}", page.stream, methods=["GET"]),
            Mount("/static", StaticFiles(directory=STATIC)),
        ],
        exception_handlers={Refusal: _answer_refusal, HTTPException: _answer_http_error},
    )
    return HttpServer(bound, Guard(app, bound, known), runtime)


class Page:
    """What each path answers."""

    def __init__(self, gateway: Gateway, runtime: Runtime, token: Token) -> None:
        self._gateway = gateway
        self._runtime = runtime
        self._token = token

    async def index(self, request: Request) -> Response:
        return FileResponse(STATIC / "index.html", headers={"Cache-Control": "no-cache"})

    async def login_form(self, request: Request) -> Response:
        if not self._token.is_needed:
            return RedirectResponse("/", status_code=303)
        return FileResponse(STATIC / "login.html", headers=NO_STORE)

    async def login(self, request: Request) -> Response:
        body = await _read_body(request)
        [given, *_] = parse_qs(body.decode(errors="replace")).get("token", [""])
        if not self._token.matches(given.strip()):
            return RedirectResponse(f"{LOGIN_PATH}?wrong", status_code=303)
        answer = RedirectResponse("/", status_code=303)
        answer.set_cookie(
            self._token.cookie_name, self._token.cookie, httponly=True, samesite="strict"
        )
        return answer

    async def call(self, request: Request) -> Response:
        call = self._read(request, await _read_json(request))
        if call.is_stream:
            raise Refusal(Code.INVALID_ARGUMENT, "IsStream", "IsStream: streaming RPCs require GET")
        return JSONResponse(await self._make(request, call), headers=NO_STORE)

    async def batch(self, request: Request) -> Response:
        wanted = await _read_json(request)
        if not isinstance(wanted, list) or len(wanted) > MAX_BATCH:
            raise not_allowed(f"the body must be a list of at most {MAX_BATCH} calls")
        answers = [await self._answer(request, item) for item in wanted]
        return JSONResponse(answers, headers=NO_STORE)

    async def stream(self, request: Request) -> Response:
        try:
            body = json.loads(request.query_params.get("request", "{}"))
        except (ValueError, RecursionError):
            raise not_allowed("the request query parameter must be valid JSON") from None
        call = self._read(request, body)
        if not call.is_stream:
            raise HTTPException(405, "POST it")
        return StreamingResponse(
            self._events(call), media_type="text/event-stream", headers=NO_STORE
        )

    async def _events(self, call: Call) -> AsyncIterator[str]:
        """Yield what a stream answers, collected for a moment. It never waits for its reader."""
        answers: deque[Message] = deque(maxlen=MAX_BEHIND)
        put = taken = silent = 0
        caller = CallContext(self._runtime)

        def read() -> None:
            nonlocal put
            for answer in self._gateway.stream(call, caller):
                answers.append(answer)
                put += 1

        yield ": open\n\n"
        reading = _on_thread(read)
        try:
            while answers or not reading.done():
                await asyncio.wait([reading], timeout=LINGER_SECONDS)
                so_far = put  # before the look: what comes meanwhile is not skipped
                batch = [answers.popleft() for _ in range(len(answers))]
                silent = 0 if batch else silent + 1
                if batch:
                    skipped = max(0, so_far - taken - len(batch))
                    taken += skipped + len(batch)
                    data = {"answers": [to_dict(answer) for answer in batch], "skipped": skipped}
                    yield f"data: {json.dumps(data)}\n\n"
                elif silent % ALIVE_LOOKS == 0:
                    yield ": alive\n\n"
            await reading
        except Refusal as refusal:
            yield f"event: refused\ndata: {json.dumps(refusal.to_dict())}\n\n"
        finally:
            caller.cancel()

    async def _answer(self, request: Request, item: object) -> dict[str, Any]:
        try:
            if not isinstance(item, dict) or not isinstance(item.get("call"), str):
                raise not_allowed('each item must look like {"call": "service/rpc", "request": {}}')
            service, _, rpc = item["call"].partition("/")
            call = self._gateway.read(service, rpc, item.get("request", {}))
            if call.is_stream:
                raise not_allowed("a batch cannot contain a streaming RPC")
            return {"answer": await self._make(request, call)}
        except Refusal as refusal:
            return {"error": refusal.to_dict()}

    def _read(self, request: Request, body: object) -> Call:
        return self._gateway.read(request.path_params["service"], request.path_params["rpc"], body)

    async def _make(self, request: Request, call: Call) -> dict[str, Any]:
        """Make a call, which leaves when the browser hangs up."""
        caller = CallContext(self._runtime)
        making = _on_thread(partial(self._gateway.make, call, caller))
        hanging_up: asyncio.Future[Any] = asyncio.ensure_future(_disconnection(request))
        try:
            await asyncio.wait((making, hanging_up), return_when=asyncio.FIRST_COMPLETED)
        finally:
            hanging_up.cancel()
            caller.cancel()
        return await making


def _on_thread(work: Callable[[], _Answer]) -> asyncio.Future[_Answer]:
    try:
        working = asyncio.get_running_loop().run_in_executor(None, work)
    except RuntimeError:
        raise Refusal(
            Code.UNAVAILABLE, "NoThread", "NoThread: the server has no free thread"
        ) from None
    # Whoever hung up does not ask how it ended.
    working.add_done_callback(lambda done: done.cancelled() or done.exception())
    return working


async def _disconnection(request: Request) -> None:
    while (await request.receive())["type"] != "http.disconnect":
        pass


async def _read_body(request: Request) -> bytes:
    body = b""
    async for chunk in request.stream():
        body += chunk
        if len(body) > MAX_BODY_BYTES:
            raise HTTPException(413, f"the body exceeds the limit of {MAX_BODY_BYTES} bytes")
    return body


async def _read_json(request: Request) -> object:
    content_type = request.headers.get("content-type", "").partition(";")[0].strip().lower()
    if content_type != "application/json":
        # What forms of other sites can send is not JSON.
        raise HTTPException(415, "Content-Type must be application/json")
    try:
        return json.loads(await _read_body(request) or b"{}")
    except (ValueError, RecursionError):
        raise not_allowed("the body is not valid JSON") from None


async def _answer_refusal(request: Request, error: Exception) -> Response:
    assert isinstance(error, Refusal)
    return JSONResponse(
        error.to_dict(), status_code=HTTP_STATUS.get(error.code, 500), headers=NO_STORE
    )


async def _answer_http_error(request: Request, error: Exception) -> Response:
    assert isinstance(error, HTTPException)
    body = {"code": "INVALID_ARGUMENT", "error": "HttpError", "message": error.detail}
    return JSONResponse(body, status_code=error.status_code, headers=error.headers)

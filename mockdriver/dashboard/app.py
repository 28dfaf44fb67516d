"""The dashboard's HTTP application: static files, the control API gateway and the login form."""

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
from mockdriver.dashboard.gateway import (
    HTTP_STATUS,
    Call,
    Gateway,
    GatewayError,
    invalid_input,
    to_dict,
)
from mockdriver.runtime import Runtime
from mockdriver.web.addresses import HttpError, listen
from mockdriver.web.guard import LOGIN_PATH, Guard, Token
from mockdriver.web.http_server import HttpServer

OPTION = "--dashboard"
TOKEN_OPTION = "--dashboard-token"  # noqa: S105 - the name of an option
MIN_TOKEN_CHARACTERS = 16

STATIC = Path(str(files("mockdriver.dashboard"))) / "static"

MAX_BODY_BYTES = 2 * 1024 * 1024
"""Twice the size limit of a scenario file."""

MAX_BATCH = 200
"""The maximum number of calls in one /api/batch request."""

MAX_BUFFERED_RESPONSES = 300
"""The maximum number of unsent responses per stream. Older ones are dropped and counted."""

LINGER_SECONDS = 0.05
"""How long a stream collects responses before sending them as one event."""

KEEPALIVE_INTERVALS = 300
"""The number of idle LINGER_SECONDS intervals between keepalives, which detect disconnects."""

NO_STORE = {"Cache-Control": "no-store"}

Code = grpc.StatusCode
_Result = TypeVar("_Result")


def make_dashboard(
    control: ControlServices, runtime: Runtime, address: str, token: str | None
) -> HttpServer:
    """Return a bound HTTP server for the dashboard. Raises HttpError."""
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
    auth_token = Token(token, bound.port)
    dashboard = Dashboard(Gateway(control), runtime, auth_token)
    app = Starlette(
        routes=[
            Route("/", dashboard.index),
            Route(LOGIN_PATH, dashboard.login_form, methods=["GET"]),
            Route(LOGIN_PATH, dashboard.login, methods=["POST"]),
            Route("/api/batch", dashboard.batch, methods=["POST"]),
            Route("/api/{service}/{rpc}", dashboard.call, methods=["POST"]),
            Route("/api/{service}/{rpc}", dashboard.stream, methods=["GET"]),
            Mount("/static", StaticFiles(directory=STATIC)),
        ],
        exception_handlers={
            GatewayError: _gateway_error_response,
            HTTPException: _http_error_response,
        },
    )
    return HttpServer(bound, Guard(app, bound, auth_token), runtime)


class Dashboard:
    """The request handlers of the dashboard's routes."""

    def __init__(self, gateway: Gateway, runtime: Runtime, token: Token) -> None:
        self._gateway = gateway
        self._runtime = runtime
        self._token = token

    async def index(self, request: Request) -> Response:
        return FileResponse(STATIC / "index.html", headers={"Cache-Control": "no-cache"})

    async def login_form(self, request: Request) -> Response:
        if not self._token.is_required:
            return RedirectResponse("/", status_code=303)
        return FileResponse(STATIC / "login.html", headers=NO_STORE)

    async def login(self, request: Request) -> Response:
        body = await _read_body(request)
        [submitted, *_] = parse_qs(body.decode(errors="replace")).get("token", [""])
        if not self._token.matches(submitted.strip()):
            return RedirectResponse(f"{LOGIN_PATH}?wrong", status_code=303)
        response = RedirectResponse("/", status_code=303)
        response.set_cookie(
            self._token.cookie_name, self._token.cookie, httponly=True, samesite="strict"
        )
        return response

    async def call(self, request: Request) -> Response:
        call = self._parse(request, await _read_json(request))
        if call.is_stream:
            raise GatewayError(
                Code.INVALID_ARGUMENT, "IsStream", "IsStream: streaming RPCs require GET"
            )
        return JSONResponse(await self._invoke(request, call), headers=NO_STORE)

    async def batch(self, request: Request) -> Response:
        items = await _read_json(request)
        if not isinstance(items, list) or len(items) > MAX_BATCH:
            raise invalid_input(f"the body must be a list of at most {MAX_BATCH} calls")
        responses = [await self._invoke_batch_item(request, item) for item in items]
        return JSONResponse(responses, headers=NO_STORE)

    async def stream(self, request: Request) -> Response:
        try:
            body = json.loads(request.query_params.get("request", "{}"))
        except (ValueError, RecursionError):
            raise invalid_input("the request query parameter must be valid JSON") from None
        call = self._parse(request, body)
        if not call.is_stream:
            raise HTTPException(405, "POST it")
        return StreamingResponse(
            self._events(call), media_type="text/event-stream", headers=NO_STORE
        )

    async def _events(self, call: Call) -> AsyncIterator[str]:
        """Yield the responses of a streaming RPC in batches, as server-sent events.

        A slow browser never blocks the RPC. The oldest unsent responses are dropped instead, and
        the next event reports their number as `skipped`.
        """
        responses: deque[Message] = deque(maxlen=MAX_BUFFERED_RESPONSES)
        received = consumed = idle_intervals = 0
        context = CallContext(self._runtime)

        def receive() -> None:
            nonlocal received
            for response in self._gateway.stream(call, context):
                responses.append(response)
                received += 1

        yield ": open\n\n"
        receiver = _run_in_thread(receive)
        try:
            while responses or not receiver.done():
                await asyncio.wait([receiver], timeout=LINGER_SECONDS)
                received_before = (
                    received  # Read first, so that later arrivals do not count as skipped.
                )
                batch = [responses.popleft() for _ in range(len(responses))]
                idle_intervals = 0 if batch else idle_intervals + 1
                if batch:
                    skipped = max(0, received_before - consumed - len(batch))
                    consumed += skipped + len(batch)
                    data = {
                        "answers": [to_dict(response) for response in batch],
                        "skipped": skipped,
                    }
                    yield f"data: {json.dumps(data)}\n\n"
                elif idle_intervals % KEEPALIVE_INTERVALS == 0:
                    yield ": alive\n\n"
            await receiver
        except GatewayError as error:
            yield f"event: refused\ndata: {json.dumps(error.to_dict())}\n\n"
        finally:
            context.cancel()

    async def _invoke_batch_item(self, request: Request, item: object) -> dict[str, Any]:
        try:
            if not isinstance(item, dict) or not isinstance(item.get("call"), str):
                raise invalid_input(
                    'each item must look like {"call": "service/rpc", "request": {}}'
                )
            service, _, rpc = item["call"].partition("/")
            call = self._gateway.parse(service, rpc, item.get("request", {}))
            if call.is_stream:
                raise invalid_input("a batch cannot contain a streaming RPC")
            return {"answer": await self._invoke(request, call)}
        except GatewayError as error:
            return {"error": error.to_dict()}

    def _parse(self, request: Request, body: object) -> Call:
        return self._gateway.parse(request.path_params["service"], request.path_params["rpc"], body)

    async def _invoke(self, request: Request, call: Call) -> dict[str, Any]:
        """Invoke a unary RPC, and cancel it if the client disconnects."""
        context = CallContext(self._runtime)
        invocation = _run_in_thread(partial(self._gateway.invoke, call, context))
        disconnect: asyncio.Future[Any] = asyncio.ensure_future(_wait_for_disconnect(request))
        try:
            await asyncio.wait((invocation, disconnect), return_when=asyncio.FIRST_COMPLETED)
        finally:
            disconnect.cancel()
            context.cancel()
        return await invocation


def _run_in_thread(function: Callable[[], _Result]) -> asyncio.Future[_Result]:
    try:
        future = asyncio.get_running_loop().run_in_executor(None, function)
    except RuntimeError:
        raise GatewayError(
            Code.UNAVAILABLE, "NoThread", "NoThread: the server has no free thread"
        ) from None
    # After a disconnect, nothing awaits the future. Retrieve its exception so that asyncio does not
    # log it.
    future.add_done_callback(lambda done: done.cancelled() or done.exception())
    return future


async def _wait_for_disconnect(request: Request) -> None:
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
        # A cross-site HTML form cannot send this content type.
        raise HTTPException(415, "Content-Type must be application/json")
    try:
        return json.loads(await _read_body(request) or b"{}")
    except (ValueError, RecursionError):
        raise invalid_input("the body is not valid JSON") from None


async def _gateway_error_response(request: Request, error: Exception) -> Response:
    assert isinstance(error, GatewayError)
    return JSONResponse(
        error.to_dict(), status_code=HTTP_STATUS.get(error.code, 500), headers=NO_STORE
    )


async def _http_error_response(request: Request, error: Exception) -> Response:
    assert isinstance(error, HTTPException)
    body = {"code": "INVALID_ARGUMENT", "error": "HttpError", "message": error.detail}
    return JSONResponse(body, status_code=error.status_code, headers=error.headers)

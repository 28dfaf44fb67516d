"""An HTTP server for an ASGI application, on a thread with an event loop of its own."""

from __future__ import annotations

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Self

import h11
import uvicorn
from starlette.types import ASGIApp
from uvicorn.protocols.http.h11_impl import H11Protocol

from mockdriver.runtime import Runtime
from mockdriver.web.addresses import Bound

MAX_CONNECTIONS = 100
"""More are closed at once. A connection has one request at a time, so each has a thread."""

TIMEOUT_SECONDS = 10.0
"""A connection on which nothing comes for so long, though it is the client's turn, is closed."""

_log = logging.getLogger("mockdriver")


class HttpServer:
    """Listens already; answers while its `with` block runs."""

    def __init__(self, bound: Bound, app: ASGIApp, runtime: Runtime, path: str = "/") -> None:
        self.url = bound.url(path)
        self._bound = bound
        self._runtime = runtime
        self._told = ""
        self._server = uvicorn.Server(
            uvicorn.Config(
                app,
                # What uvicorn brings itself, whatever else is installed.
                loop="asyncio",
                http=_Connection,
                ws="none",
                lifespan="off",
                interface="asgi3",
                access_log=False,
                log_config=None,
                log_level="critical",
                server_header=False,
                # Nobody waits any more for answers that are under way when the server ends.
                timeout_graceful_shutdown=0,
                backlog=MAX_CONNECTIONS,
            )
        )

    def __enter__(self) -> Self:
        self._thread = self._runtime.start(lambda: asyncio.run(self._serve()), "http")
        return self

    def __exit__(self, *_: object) -> None:
        self._server.should_exit = True
        self._thread.join()

    async def _serve(self) -> None:
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(self._note)
        loop.set_default_executor(ThreadPoolExecutor(MAX_CONNECTIONS, "http-call"))
        await self._server.serve(sockets=[self._bound.socket])

    def _note(self, _: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Say once what asyncio tells again and again, such as that no descriptor is left."""
        trouble = f"{context['message']}: {context.get('exception')}"
        if trouble != self._told:
            self._told = trouble
            _log.warning("%s: %s", self.url, trouble)


class _Connection(H11Protocol):
    def connection_made(self, transport: Any) -> None:
        super().connection_made(transport)
        if len(self.connections) > MAX_CONNECTIONS:
            transport.abort()
        self._expect_more()

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        self._expect_more()

    def _expect_more(self) -> None:
        # uvicorn has patience for ever with a request that has not come, or not all of it.
        if self.conn.their_state in (h11.IDLE, h11.SEND_BODY) and not self.timeout_keep_alive_task:
            self.timeout_keep_alive_task = self.loop.call_later(
                TIMEOUT_SECONDS, self.transport.abort
            )

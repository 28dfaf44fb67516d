"""Runs an ASGI application on a dedicated thread and event loop."""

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
from mockdriver.web.addresses import BoundSocket

MAX_CONNECTIONS = 100
"""Connections beyond this limit are closed, because each connection can occupy a worker thread."""

TIMEOUT_SECONDS = 10.0
"""A connection is closed if the client sends nothing for this long while a request is expected."""

_log = logging.getLogger("mockdriver")


class HttpServer:
    """Serves requests on an already bound socket for the duration of a `with` block."""

    def __init__(self, bound: BoundSocket, app: ASGIApp, runtime: Runtime, path: str = "/") -> None:
        self.url = bound.url(path)
        self._bound = bound
        self._runtime = runtime
        self._last_error = ""
        self._server = uvicorn.Server(
            uvicorn.Config(
                app,
                # Use uvicorn's built-in implementations, even if uvloop or httptools is installed.
                loop="asyncio",
                http=_Connection,
                ws="none",
                lifespan="off",
                interface="asgi3",
                access_log=False,
                log_config=None,
                log_level="critical",
                server_header=False,
                # Do not wait for requests in flight at shutdown.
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
        loop.set_exception_handler(self._log_loop_error)
        loop.set_default_executor(ThreadPoolExecutor(MAX_CONNECTIONS, "http-call"))
        await self._server.serve(sockets=[self._bound.socket])

    def _log_loop_error(self, _: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Log an event loop error, such as descriptor exhaustion, omitting consecutive repeats."""
        error = f"{context['message']}: {context.get('exception')}"
        if error != self._last_error:
            self._last_error = error
            _log.warning("%s: %s", self.url, error)


class _Connection(H11Protocol):
    def connection_made(self, transport: Any) -> None:
        super().connection_made(transport)
        if len(self.connections) > MAX_CONNECTIONS:
            transport.abort()
        self._start_read_timeout()

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        self._start_read_timeout()

    def _start_read_timeout(self) -> None:
        # uvicorn has no timeout for a missing or incomplete request.
        if self.conn.their_state in (h11.IDLE, h11.SEND_BODY) and not self.timeout_keep_alive_task:
            self.timeout_keep_alive_task = self.loop.call_later(
                TIMEOUT_SECONDS, self.transport.abort
            )

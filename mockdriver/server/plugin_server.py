"""The listeners and thread pools of one process, which is a server or an agent."""

from __future__ import annotations

from pathlib import Path

from mockdriver.endpoint import Address, TcpAddress
from mockdriver.journal import Journal
from mockdriver.runtime import Runtime
from mockdriver.server import health
from mockdriver.server.router import Router
from mockdriver.server.sockets import GrpcServer, SocketServer, TcpServer
from mockdriver.server.threads import ServerThreads

_POLL_SECONDS = 0.1


class PluginServer:
    def __init__(self, runtime: Runtime, name: str, journal: Journal) -> None:
        self.name = name
        self.journal = journal
        self.health = health.Health()
        self.threads = ServerThreads(runtime)
        self._sockets: list[GrpcServer] = []
        self._stopping: list[GrpcServer] = []

    def open(self, address: Address, router: Router) -> None:
        """Serve a router, with health checks and reflection. Raises EndpointError."""
        router.add(health.SERVICE, self.health.methods(router.services), self.threads.health)
        router.add_reflection()
        if isinstance(address, TcpAddress):
            self.add(TcpServer(address, router))
        else:
            self.add(SocketServer(address, router))

    def open_health(self, address: TcpAddress) -> None:
        """Serve nothing but health checks, which need no authentication."""
        router = Router(self.threads)
        router.add(health.SERVICE, self.health.methods(()), self.threads.health)
        self.add(TcpServer(address, router))

    def add(self, listener: GrpcServer) -> None:
        """Register a listener, so that `stop` also stops it."""
        if not self._sockets:
            self.threads.start()
        self._sockets.append(listener)

    def begin_close(self, socket: GrpcServer, grace_seconds: float) -> None:
        """Remove a socket and reject new calls. Calls in flight get `grace_seconds` to finish."""
        socket.begin_stop(grace_seconds)
        self._stopping = [other for other in self._stopping if not other.has_stopped()]
        self._stopping.append(socket)

    def stop(self, grace_seconds: float) -> None:
        """Reject new calls, drain those in flight and remove the sockets."""
        while self._sockets:
            self.begin_close(self._sockets.pop(), grace_seconds)
        idle_polls = 0
        while self._stopping:
            if not self._stopping[-1].has_stopped(_POLL_SECONDS):
                idle_polls = idle_polls + 1 if self.threads.are_idle() else 0
                # A client can keep a connection or stream open forever, so force the listener to
                # stop once no CSI call is in flight. Require that on two polls in a row, because
                # the last response may still be in transit.
                if idle_polls < 2:
                    continue
                self._stopping[-1].force_stop()
            self._stopping.pop()
        self._finish_calls()

    def _finish_calls(self) -> None:
        """Wait for the handlers of cancelled calls, so that the log lists every call."""
        self.threads.close()

    def lost_sockets(self) -> list[Path]:
        return [
            server.path
            for server in tuple(self._sockets)
            if isinstance(server, SocketServer) and not server.file.exists()
        ]

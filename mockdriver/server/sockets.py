"""gRPC servers on Unix sockets and TCP ports."""

from __future__ import annotations

import contextlib
import errno
import os
import resource
import socket
import stat
from collections.abc import Sequence
from pathlib import Path

import grpc

from mockdriver.endpoint import (
    EndpointError,
    TcpAddress,
    grpc_target,
)
from mockdriver.server.router import Router
from mockdriver.server.runtime_files import OwnFile

MAX_RECEIVE_BYTES = 64 * 1024 * 1024
"""So that an oversized field reaches our own check, which names it, before gRPC's does."""

MAX_PENDING_CALLS = 1_000_000
MAX_CONNECTIONS = 100_000


def make_way(path: Path) -> None:
    """Make sure that a socket can be bound at `path`; raises EndpointError.

    A socket that nobody answers on is left from a killed process and removed. One that somebody
    answers on is in use; anything else in the way is not ours to remove.
    """
    _require_folder(path)
    try:
        mode = os.lstat(path).st_mode
    except FileNotFoundError:
        return
    if not stat.S_ISSOCK(mode):
        raise EndpointError(
            f"endpoint {str(path)!r}: the path exists and is not a socket; remove it or "
            "choose another path"
        )
    if _answers(path):
        raise EndpointError(
            f"endpoint {str(path)!r}: the socket is in use by another process; stop it or "
            "choose another path"
        )
    with contextlib.suppress(FileNotFoundError):
        path.unlink()


def name_to_bind(path: Path) -> Path:
    """Return another name in the same folder, no longer than `path`, for gRPC to bind.

    When gRPC stops listening it removes whatever socket lies at the path that it was given, be it
    another process's. So it gets this name, and the socket is moved to `path` once it is bound.
    """
    first = "_" if path.name.startswith("~") else "~"
    return path.with_name(first + path.name[1:])


def _require_folder(path: Path) -> None:
    folder = path.parent
    try:
        mode = folder.stat().st_mode
    except FileNotFoundError:
        raise EndpointError(
            f"endpoint {str(path)!r}: cannot find the directory {str(folder)!r}; create it first"
        ) from None
    except OSError as error:
        raise EndpointError(
            f"endpoint {str(path)!r}: the directory {str(folder)!r} cannot be used: "
            f"{error.strerror}"
        ) from None
    if not stat.S_ISDIR(mode):
        raise EndpointError(f"endpoint {str(path)!r}: {str(folder)!r} is not a directory")
    if not os.access(folder, os.W_OK | os.X_OK):
        raise EndpointError(
            f"endpoint {str(path)!r}: this user cannot write to the directory {str(folder)!r}"
        )


def _answers(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(1.0)
        try:
            probe.connect(str(path))
        except (ConnectionRefusedError, FileNotFoundError):
            return False
        except (BlockingIOError, TimeoutError):
            # The listener's queue is full (EAGAIN on Linux, a wait elsewhere): it is alive.
            return True
        except OSError as error:
            reason = os.strerror(error.errno or errno.EIO)
            raise EndpointError(
                f"endpoint {str(path)!r}: cannot tell whether it is in use: {reason}"
            ) from None
        return True


class GrpcServer:
    """Serves one router. Subclasses bind it to an address and start it."""

    def __init__(self, router: Router, options: Sequence[tuple[str, int]] = ()) -> None:
        descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        # No maximum_concurrent_rpcs: gRPC would answer RESOURCE_EXHAUSTED by itself, and a CO
        # would take that for a full node.
        self._server = grpc.server(
            router.threads.rejections,
            handlers=[router],
            options=[
                ("grpc.max_receive_message_length", MAX_RECEIVE_BYTES),
                ("grpc.so_reuseport", 0),
                # Connections past half of all descriptors are closed: gRPC would retry each second
                # to take them, and say so, and nothing else could open a file.
                ("grpc.max_allowed_incoming_connections", min(descriptors // 2, MAX_CONNECTIONS)),
                # Else gRPC cancels calls where thousands come at once.
                ("grpc.server.max_pending_requests", MAX_PENDING_CALLS),
                ("grpc.server.max_pending_requests_hard_limit", MAX_PENDING_CALLS),
                *options,
            ],
        )

    def begin_stop(self, grace_seconds: float) -> None:
        """Take no new calls; calls in flight may finish for so long."""
        try:
            self._stopped = self._server.stop(grace_seconds)
        except RuntimeError:  # the system has no thread left, which gRPC needs to wait
            self._stopped = self._server.stop(None)

    def has_stopped(self, patience_seconds: float = 0) -> bool:
        return self._stopped.wait(patience_seconds)

    def end(self) -> None:
        """End what still goes on, connections without calls for one."""
        self._server.stop(None)


class TcpServer(GrpcServer):
    def __init__(
        self,
        address: TcpAddress,
        router: Router,
        tls: grpc.ServerCredentials | None = None,
        options: Sequence[tuple[str, int]] = (),
    ) -> None:
        """Bind and start. Raises EndpointError."""
        super().__init__(router, options)
        try:
            if tls is None:
                self._server.add_insecure_port(str(address))
            else:
                self._server.add_secure_port(str(address), tls)
        except RuntimeError:
            raise EndpointError(
                f"cannot listen on {address}: the port is in use or not permitted, or the address "
                "does not belong to this machine"
            ) from None
        self._server.start()


class SocketServer(GrpcServer):
    """Answers on one socket as soon as it is made."""

    def __init__(self, path: Path, router: Router, bind_as: Path | None = None) -> None:
        """Bind and start; raises EndpointError.

        `bind_as` is another name in the folder to bind first, if the usual one will not do.
        """
        self.path = path
        make_way(path)
        bound = bind_as or name_to_bind(path)
        make_way(bound)
        super().__init__(router)
        try:
            self._server.add_insecure_port(grpc_target(bound))
        except RuntimeError:
            raise EndpointError(f"endpoint {str(path)!r}: cannot bind the socket") from None
        self._server.start()
        try:
            bound.rename(path)
        except OSError as error:
            self._server.stop(None)
            raise EndpointError(
                f"endpoint {str(path)!r}: cannot bind the socket: {error.strerror}"
            ) from None
        self.file = OwnFile(path)

    def begin_stop(self, grace_seconds: float) -> None:
        super().begin_stop(grace_seconds)
        self.file.remove()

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

from mockdriver.endpoint import EndpointError, TcpAddress, grpc_target
from mockdriver.grpc_options import METADATA_LIMIT, QUEUE_LIMITS
from mockdriver.server.router import Router
from mockdriver.server.runtime_files import RuntimeFile

MAX_RECEIVE_BYTES = 64 * 1024 * 1024
"""Set high so that oversized requests reach the driver, whose error names the offending field."""

MAX_CONNECTIONS = 100_000


def prepare_socket_path(path: Path) -> None:
    """Check that a socket can be bound at `path`. Raises EndpointError.

    A stale socket from a killed process is removed. A socket that accepts connections, or any other
    kind of file, is an error and is left untouched.
    """
    _require_directory(path)
    try:
        mode = os.lstat(path).st_mode
    except FileNotFoundError:
        return
    if not stat.S_ISSOCK(mode):
        raise EndpointError(
            f"endpoint {str(path)!r}: the path exists and is not a socket; remove it or "
            "choose another path"
        )
    if _has_listener(path):
        raise EndpointError(
            f"endpoint {str(path)!r}: the socket is in use by another process; stop it or "
            "choose another path"
        )
    with contextlib.suppress(FileNotFoundError):
        path.unlink()


def name_to_bind(path: Path) -> Path:
    """Return a temporary name for gRPC to bind, in the same directory and no longer than `path`.

    On shutdown, gRPC unlinks the socket at the path that it bound, even if another process has
    replaced it. To prevent that, gRPC binds this name and the socket is then renamed to `path`.
    """
    first = "_" if path.name.startswith("~") else "~"
    return path.with_name(first + path.name[1:])


def _require_directory(path: Path) -> None:
    directory = path.parent
    try:
        mode = directory.stat().st_mode
    except FileNotFoundError:
        raise EndpointError(
            f"endpoint {str(path)!r}: cannot find the directory {str(directory)!r}; create it first"
        ) from None
    except OSError as error:
        raise EndpointError(
            f"endpoint {str(path)!r}: the directory {str(directory)!r} cannot be used: "
            f"{error.strerror}"
        ) from None
    if not stat.S_ISDIR(mode):
        raise EndpointError(f"endpoint {str(path)!r}: {str(directory)!r} is not a directory")
    if not os.access(directory, os.W_OK | os.X_OK):
        raise EndpointError(
            f"endpoint {str(path)!r}: this user cannot write to the directory {str(directory)!r}"
        )


def _has_listener(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(1.0)
        try:
            probe.connect(str(path))
        except (ConnectionRefusedError, FileNotFoundError):
            return False
        except (BlockingIOError, TimeoutError):
            # The listener is alive, but its backlog is full (EAGAIN on Linux, a timeout elsewhere).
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
        # maximum_concurrent_rpcs is not set: gRPC would return RESOURCE_EXHAUSTED, which a CO
        # interprets as a full node.
        self._server = grpc.server(
            router.threads.rejections,
            handlers=[router],
            options=[
                ("grpc.max_receive_message_length", MAX_RECEIVE_BYTES),
                ("grpc.so_reuseport", 0),
                ("grpc.enable_channelz", 0),  # Nothing serves these statistics.
                # Limit connections to half of the file descriptors. If they ran out, no file could
                # be opened, and gRPC would log a failed accept every second.
                ("grpc.max_allowed_incoming_connections", min(descriptors // 2, MAX_CONNECTIONS)),
                METADATA_LIMIT,
                *QUEUE_LIMITS,
                *options,
            ],
        )

    def begin_stop(self, grace_seconds: float) -> None:
        """Reject new calls. Calls in flight get `grace_seconds` to finish."""
        try:
            self._stopped = self._server.stop(grace_seconds)
        except RuntimeError:  # gRPC could not start the thread that times the grace period.
            self._stopped = self._server.stop(None)

    def has_stopped(self, timeout_seconds: float = 0) -> bool:
        return self._stopped.wait(timeout_seconds)

    def force_stop(self) -> None:
        """Cancel the remaining calls and close all connections, including idle ones."""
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
    """Serves one Unix socket, starting on construction."""

    def __init__(self, path: Path, router: Router, bind_as: Path | None = None) -> None:
        """Bind and start. Raises EndpointError.

        `bind_as` overrides the temporary name from `name_to_bind`. It must be in the same
        directory.
        """
        self.path = path
        prepare_socket_path(path)
        bound = bind_as or name_to_bind(path)
        prepare_socket_path(bound)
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
        self.file = RuntimeFile(path)

    def begin_stop(self, grace_seconds: float) -> None:
        super().begin_stop(grace_seconds)
        self.file.remove()

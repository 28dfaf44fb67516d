"""Registers the driver with kubelets, replacing the node-driver-registrar sidecar.

The server creates a socket in a directory that the kubelet watches. The kubelet calls GetInfo on
it, calls NodeGetInfo on the CSI socket that GetInfo returned, and reports the result with
NotifyRegistrationStatus. When the socket is removed, the kubelet deregisters the driver. The API is
pluginregistration/v1 in k8s.io/kubelet.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

import grpc
from google.protobuf.message import DecodeError, Message

from kubelet_spec import pluginregistration_pb2
from mockdriver.driver.driver import Role
from mockdriver.driver.pipeline import Handler
from mockdriver.endpoint import EndpointError, TcpAddress, check_socket_path_length, parse_endpoint
from mockdriver.journal import Journal
from mockdriver.runtime import Runtime, WallRuntime
from mockdriver.server.listening import ListeningPlan
from mockdriver.server.plugin_server import PluginServer
from mockdriver.server.router import Router
from mockdriver.server.sockets import SocketServer

DIRECTORY_OPTION = "--kubelet-registration-dir"
SOCKET_OPTION = "--kubelet-csi-socket"

NODE, INDEX = "{node}", "{index}"
"""Placeholders in the --kubelet options for a node's ID and its index among the served nodes."""

SERVICE = pluginregistration_pb2.DESCRIPTOR.services_by_name["Registration"]

PLUGIN_TYPE = "CSIPlugin"
SUPPORTED_VERSIONS = ("1.0.0",)
"""By convention, 1.0.0 stands for all of CSI 1.x in plugin registration."""

MAX_ERROR_CHARACTERS = 1_000
"""The length at which a kubelet's error message is truncated in the log."""

FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS = 2.0, 60.0
"""The delay after a failed registration before the socket is recreated, which makes the kubelet try
again. It doubles with each failure."""

ATTEMPT_SECONDS = 150.0
"""How long to postpone recreating the socket when a kubelet retries a failed registration on its
own. This exceeds the two-minute timeout of the kubelet's NodeGetInfo call."""

_GRACE_SECONDS = 1.0
"""The shutdown grace period for registration calls, which never block."""

_log = logging.getLogger("mockdriver")


class Registration(NamedTuple):
    """One node's registration socket and the CSI socket that it advertises.

    `endpoint` is the CSI socket's path as seen by the kubelet, which may be in another mount
    namespace.
    """

    path: Path
    node_id: str
    endpoint: str


# --------------------------------------------------------------------------------------- planning


def plan_registrations(
    plan: ListeningPlan, *, directory: str, csi_socket: str | None, driver_name: str
) -> tuple[Registration, ...]:
    """Return the registrations for the two --kubelet options. Raises EndpointError.

    Registers every node in --node-socket-dir or, without that option, the main endpoint's node.
    """
    registrations = tuple(
        Registration(
            path=_registration_path(_expand(directory, node_id, index), driver_name),
            node_id=node_id,
            endpoint=_advertised_endpoint(path, csi_socket, node_id, index),
        )
        for index, (node_id, path) in enumerate(_csi_sockets(plan).items())
    )
    if len({registration.path for registration in registrations}) < len(registrations):
        raise EndpointError(
            f"{DIRECTORY_OPTION} {directory!r}: {len(registrations)} nodes would share one "
            f"registration socket; add the {NODE} placeholder to the path, or select one node "
            "with --nodes"
        )
    return registrations


def path_component(node_id: str) -> str:
    """Encode a node ID as a single path component. Distinct IDs give distinct results.

    Everything except letters, digits, `-`, `_` and `.` is percent-encoded, but with `~` instead of
    `%`, because the kubelet's grpc-go parses socket paths as URLs and would decode `%`. A leading
    dot is also encoded, so that `.` and `..` cannot select another directory.
    """
    encoded = quote(node_id, safe="").replace("~", "%7E").replace("%", "~")
    return f"~2E{encoded[1:]}" if encoded.startswith(".") else encoded


def _expand(template: str, node_id: str, index: int) -> str:
    return template.replace(INDEX, str(index)).replace(NODE, path_component(node_id))


def _csi_sockets(plan: ListeningPlan) -> Mapping[str, Path]:
    """Return the CSI socket of each node to register. Raises EndpointError if there is none."""
    sockets = plan.node_sockets
    if plan.node_socket_dir is None and plan.role is Role.CONTROLLER:
        raise EndpointError(
            f"{DIRECTORY_OPTION}: a kubelet registers a Node service, and --role controller has "
            "none; use --role node or all, or serve nodes with --node-socket-dir"
        )
    if plan.node_socket_dir is None and plan.node_id is not None and plan.endpoint is not None:
        if isinstance(plan.endpoint, TcpAddress):
            raise EndpointError(f"{DIRECTORY_OPTION}: a kubelet requires a Unix socket endpoint")
        sockets = {plan.node_id: plan.endpoint}
    if not sockets:
        raise EndpointError(f"{DIRECTORY_OPTION}: the cloud has no instance to register")
    return sockets


def _registration_path(directory: str, driver_name: str) -> Path:
    if not directory:
        raise EndpointError(
            f"{DIRECTORY_OPTION}: the value is empty; expected the plugins_registry directory of a "
            "kubelet"
        )
    absolute = os.path.abspath(directory)  # noqa: PTH100 - Path.absolute() keeps `..`
    path = Path(absolute) / f"{driver_name}-reg.sock"
    try:
        check_socket_path_length(path)
    except EndpointError as error:
        raise EndpointError(f"{DIRECTORY_OPTION}: {error}") from None
    return path


def _advertised_endpoint(path: Path, csi_socket: str | None, node_id: str, index: int) -> str:
    if csi_socket is not None:
        if not csi_socket.removeprefix("unix:").startswith("/"):
            raise EndpointError(
                f"{SOCKET_OPTION} {csi_socket!r}: expected the absolute path at which the "
                "kubelet sees the socket"
            )
        try:
            path = parse_endpoint(_expand(csi_socket, node_id, index))
        except EndpointError as error:
            raise EndpointError(f"{SOCKET_OPTION}: {error}") from None
    try:
        str(path).encode()
    except UnicodeEncodeError:
        raise EndpointError(
            f"endpoint {str(path)!r}: the kubelet requires a UTF-8 path; choose another "
            f"path, or set {SOCKET_OPTION}"
        ) from None
    return str(path)


# ---------------------------------------------------------------------------------------- serving


class _RetryTimer:
    """Decides when a failed registration needs a new socket.

    A kubelet before 1.36 tries each socket only once. Newer kubelets retry, so the socket
    is not replaced while a retry may be in progress.
    """

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._lock = runtime.lock()
        self._backoff = FIRST_RETRY_SECONDS
        self._due: float | None = None

    def attempt_started(self) -> None:
        with self._lock:
            if self._due is not None:
                self._due = self._runtime.now() + ATTEMPT_SECONDS

    def attempt_ended(self, *, registered: bool) -> None:
        with self._lock:
            if registered:
                self._due, self._backoff = None, FIRST_RETRY_SECONDS
            else:
                self._due = self._runtime.now() + self._backoff
                self._backoff = min(self._backoff * 2, MAX_RETRY_SECONDS)

    def is_due(self) -> bool:
        with self._lock:
            return self._due is not None and self._runtime.now() >= self._due

    def cancel(self) -> None:
        with self._lock:
            self._due = None


class RegistrationSocket:
    """Advertises one node to its kubelet.

    Losing this socket does not stop the server, because clients can still reach the CSI socket.
    """

    def __init__(
        self, server: PluginServer, registration: Registration, clock: Runtime | None = None
    ) -> None:
        """`clock` times the retries, and defaults to real time.

        The server's clock is not used, because tests can stop it.
        """
        self.path = registration.path
        self._registration = registration
        self._server = server
        self._router = Router(server.threads)
        self._retry = _RetryTimer(clock or WallRuntime())
        methods = _methods(registration, server.name, server.journal, self._retry)
        self._router.add(SERVICE.full_name, methods, server.threads.health)
        self._router.add_reflection()
        self._socket: SocketServer | None = None
        self._generation = 0
        self._last_error = ""

    def open(self) -> None:
        """Create the socket and, if necessary, its directory. Raises EndpointError.

        The CSI socket must already be serving, because the kubelet may call it immediately.
        """
        _ensure_directory(self.path.parent)
        self._retry.cancel()
        try:
            bind_as = hidden_name(self.path, self._generation)
            self._socket = SocketServer(self.path, self._router, bind_as)
        except EndpointError as error:
            raise EndpointError(f"{DIRECTORY_OPTION}: {error}") from None
        self._generation += 1
        _log.info(
            "registration socket %s advertises node %r with the CSI socket %s",
            self.path,
            self._registration.node_id,
            self._registration.endpoint,
        )

    def maintain(self) -> None:
        """Recreate the socket if it was removed or replaced, or after a failed registration.

        A repeated failure to create it is logged once.
        """
        if self._socket is not None:
            if not self._socket.file.exists():
                _log.warning("registration socket %s was removed or replaced", self.path)
            elif self._retry.is_due():
                _log.info("recreating %s so that the kubelet retries the registration", self.path)
            else:
                return
            self.close()
        try:
            self.open()
        except EndpointError as error:
            if str(error) != self._last_error:
                self._last_error = str(error)
                _log.warning(
                    "cannot recreate the registration socket and will keep retrying: %s", error
                )
        else:
            self._last_error = ""

    def close(self) -> None:
        """Remove the socket, which makes the kubelet deregister the driver."""
        if self._socket is not None:
            self._server.begin_close(self._socket, _GRACE_SECONDS)
            self._socket = None


def hidden_name(path: Path, generation: int) -> Path:
    """Return the temporary name that gRPC binds before the socket is renamed to `path`.

    The kubelet ignores names that start with a dot, so it does not connect before the rename. The
    `generation` number gives a recreated socket a different temporary name. Otherwise, gRPC could
    remove the new socket, because the previous server unlinks its own name when it stops.
    """
    return path.with_name(f".{generation % 10}{path.name[2:]}")


def _ensure_directory(directory: Path) -> None:
    if directory.is_dir():
        return
    try:
        directory.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise EndpointError(
            f"{DIRECTORY_OPTION} {str(directory)!r}: cannot create the directory: {error.strerror}"
        ) from None
    _log.warning(
        "created the missing registration directory %s; check that a kubelet watches this path",
        directory,
    )


def _methods(
    registration: Registration, driver_name: str, journal: Journal, retry: _RetryTimer
) -> dict[str, grpc.RpcMethodHandler[Any, Any]]:
    info = pluginregistration_pb2.PluginInfo(
        type=PLUGIN_TYPE,
        name=driver_name,
        endpoint=registration.endpoint,
        supported_versions=SUPPORTED_VERSIONS,
    )

    def get_info(_: Message) -> Message:
        retry.attempt_started()
        return info

    def notify(status: pluginregistration_pb2.RegistrationStatus) -> Message:
        retry.attempt_ended(registered=status.plugin_registered)
        if not status.plugin_registered:
            _log.warning(
                "the kubelet at %s failed to register node %r: %s",
                registration.path,
                registration.node_id,
                _quote_untrusted(status.error),
            )
        return pluginregistration_pb2.RegistrationStatusResponse()

    methods = {"GetInfo": get_info, "NotifyRegistrationStatus": notify}
    return {
        name: grpc.unary_unary_rpc_method_handler(
            _with_journal(name, method, registration.node_id, journal)
        )
        for name, method in methods.items()
    }


def _with_journal(
    name: str, method: Callable[[Any], Message], node_id: str, journal: Journal
) -> Handler:
    rpc = SERVICE.methods_by_name[name]
    request_type = getattr(pluginregistration_pb2, rpc.input_type.name)
    response_type = getattr(pluginregistration_pb2, rpc.output_type.name)

    def handle(body: bytes, context: grpc.ServicerContext) -> bytes:
        entry = journal.begin(SERVICE.name, name, request_type, response_type, body, node_id)
        code, message, response = grpc.StatusCode.OK, "", b""
        try:
            response = method(request_type.FromString(body)).SerializeToString()
        except DecodeError:
            code = grpc.StatusCode.INVALID_ARGUMENT
            message = f"the request of {len(body)} bytes is not a valid {rpc.input_type.full_name}"
        journal.end(entry, response, code=code.name, code_number=code.value[0], message=message)
        if message:
            context.abort(code, message)
        return response

    return handle


def _quote_untrusted(text: str) -> str:
    """Quote and truncate an untrusted string, escaping terminal control characters."""
    if len(text) > MAX_ERROR_CHARACTERS:
        return f"{text[:MAX_ERROR_CHARACTERS]!r}… ({len(text)} characters)"
    return repr(text)

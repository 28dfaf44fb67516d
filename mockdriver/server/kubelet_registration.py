"""Registration with kubelets: a socket in a folder that a kubelet watches says who and where.

What node-driver-registrar does for other drivers, so that none is needed. The kubelet sees the
socket appear, asks GetInfo, calls NodeGetInfo on the CSI socket that it is told of, and says by
NotifyRegistrationStatus what came of it. When the socket goes away it takes the driver off the
node's list. The API is package pluginregistration, v1 of k8s.io/kubelet.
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
from mockdriver.endpoint import (
    EndpointError,
    TcpAddress,
    check_socket_path_length,
    parse_endpoint,
)
from mockdriver.journal import Journal
from mockdriver.server.listening import ListeningPlan
from mockdriver.server.plugin_server import PluginServer
from mockdriver.server.router import Router
from mockdriver.server.sockets import SocketServer

FOLDER_OPTION = "--kubelet-registration-dir"
SOCKET_OPTION = "--kubelet-csi-socket"

NODE, INDEX = "{node}", "{index}"
"""Placeholders in both options, for the node's ID and its position among the served nodes."""

SERVICE = pluginregistration_pb2.DESCRIPTOR.services_by_name["Registration"]

PLUGIN_TYPE = "CSIPlugin"
SUPPORTED_VERSIONS = ("1.0.0",)
"""The one version that stands for all of CSI 1.x; kubelets take no other of these."""

SHOWN_CHARACTERS = 1_000
"""A kubelet's text is cut here: it says what failed, with the errors below it."""

_GRACE_SECONDS = 1.0
"""For calls in flight. They wait for nothing."""

_log = logging.getLogger("mockdriver")


class Registration(NamedTuple):
    """What one kubelet finds: the registration socket, and where it says that the CSI socket is.

    `endpoint` is the path as the kubelet sees it, which may be in another mount namespace.
    """

    path: Path
    node_id: str
    endpoint: str


# --------------------------------------------------------------------------------------- planning


def plan_registrations(
    plan: ListeningPlan, *, folder: str, csi_socket: str | None, driver_name: str
) -> tuple[Registration, ...]:
    """Return what to register for what the two options say; raises EndpointError.

    Registered are the nodes of --node-socket-dir, or without it the endpoint's node.
    """
    planned = tuple(
        Registration(
            path=_registration_path(_expand(folder, node_id, index), driver_name),
            node_id=node_id,
            endpoint=_as_the_kubelet_sees_it(path, csi_socket, node_id, index),
        )
        for index, (node_id, path) in enumerate(_csi_sockets(plan).items())
    )
    if len({registration.path for registration in planned}) < len(planned):
        raise EndpointError(
            f"{FOLDER_OPTION} {folder!r}: {len(planned)} nodes would share one registration "
            f"socket; add the {NODE} placeholder to the path, or select one node with --nodes"
        )
    return planned


def path_component(node_id: str) -> str:
    """Return a node's id as one name in a path, different for each id.

    All but letters, digits, `-`, `_` and dots is encoded as in URLs, with `~` in the place of `%`:
    gRPC in Go, and so a kubelet, takes a socket's path for a URL and decodes what has a `%`. A dot
    at the start is encoded too: no id leads to another folder.
    """
    encoded = quote(node_id, safe="").replace("~", "%7E").replace("%", "~")
    return f"~2E{encoded[1:]}" if encoded.startswith(".") else encoded


def _expand(template: str, node_id: str, index: int) -> str:
    return template.replace(INDEX, str(index)).replace(NODE, path_component(node_id))


def _csi_sockets(plan: ListeningPlan) -> Mapping[str, Path]:
    """Return the CSI socket of each node to register; raises EndpointError if there is none."""
    sockets = plan.node_sockets
    if plan.folder is None and plan.role is Role.CONTROLLER:
        raise EndpointError(
            f"{FOLDER_OPTION}: a kubelet registers a Node service, and --role controller has "
            "none; use --role node or all, or serve nodes with --node-socket-dir"
        )
    if plan.folder is None and plan.node_id is not None and plan.endpoint is not None:
        if isinstance(plan.endpoint, TcpAddress):
            raise EndpointError(f"{FOLDER_OPTION}: a kubelet requires a Unix socket endpoint")
        sockets = {plan.node_id: plan.endpoint}
    if not sockets:
        raise EndpointError(f"{FOLDER_OPTION}: the cloud has no instance to register")
    return sockets


def _registration_path(folder: str, driver_name: str) -> Path:
    if not folder:
        raise EndpointError(
            f"{FOLDER_OPTION}: the value is empty; expected the plugins_registry directory of a "
            "kubelet"
        )
    absolute = os.path.abspath(folder)  # noqa: PTH100 - Path.absolute() keeps `..`
    path = Path(absolute) / f"{driver_name}-reg.sock"
    try:
        check_socket_path_length(path)
    except EndpointError as mistake:
        raise EndpointError(f"{FOLDER_OPTION}: {mistake}") from None
    return path


def _as_the_kubelet_sees_it(path: Path, csi_socket: str | None, node_id: str, index: int) -> str:
    if csi_socket is not None:
        if not csi_socket.removeprefix("unix:").startswith("/"):
            raise EndpointError(
                f"{SOCKET_OPTION} {csi_socket!r}: expected the absolute path at which the "
                "kubelet sees the socket"
            )
        try:
            path = parse_endpoint(_expand(csi_socket, node_id, index))
        except EndpointError as mistake:
            raise EndpointError(f"{SOCKET_OPTION}: {mistake}") from None
    try:
        str(path).encode()
    except UnicodeEncodeError:
        raise EndpointError(
            f"endpoint {str(path)!r}: the kubelet requires a UTF-8 path; choose another "
            f"path, or set {SOCKET_OPTION}"
        ) from None
    return str(path)


# ---------------------------------------------------------------------------------------- serving


class RegistrationSocket:
    """Tells one kubelet of one node. Its loss does not end the server: the CSI socket is there."""

    def __init__(self, server: PluginServer, registration: Registration) -> None:
        self.path = registration.path
        self._registration = registration
        self._mock = server
        self._router = Router(server.threads)
        methods = _methods(registration, server.name, server.journal)
        self._router.add(SERVICE.full_name, methods, server.threads.health)
        self._router.add_reflection()
        self._socket: SocketServer | None = None
        self._made = 0
        self._trouble = ""

    def open(self) -> None:
        """Make the socket, and its folder if there is none; raises EndpointError.

        The CSI socket must answer by now: a kubelet may call at once.
        """
        _make_folder(self.path.parent)
        try:
            bind_as = hidden_name(self.path, self._made)
            self._socket = SocketServer(self.path, self._router, bind_as)
        except EndpointError as mistake:
            raise EndpointError(f"{FOLDER_OPTION}: {mistake}") from None
        self._made += 1
        _log.info(
            "registration socket %s advertises node %r with the CSI socket %s",
            self.path,
            self._registration.node_id,
            self._registration.endpoint,
        )

    def look(self) -> None:
        """Make the socket again if it has gone, and say so; say once if that is not possible."""
        if self._socket is not None:
            if self._socket.file.is_there():
                return
            _log.warning("registration socket %s was removed or replaced", self.path)
            self.close()
        try:
            self.open()
        except EndpointError as mistake:
            if str(mistake) != self._trouble:
                self._trouble = str(mistake)
                _log.warning(
                    "cannot recreate the registration socket and will keep retrying: %s", mistake
                )
        else:
            self._trouble = ""

    def close(self) -> None:
        """Remove the socket, which makes the kubelet forget the driver."""
        if self._socket is not None:
            self._mock.retire(self._socket, _GRACE_SECONDS)
            self._socket = None


def hidden_name(path: Path, made: int) -> Path:
    """Return the name under which gRPC binds a registration socket before it is moved to `path`.

    Kubelets ignore names that begin with a dot: none asks before the socket is at its place. The
    number keeps a socket that is made again apart from the one before, whose end gRPC cleans up.
    """
    return path.with_name(f".{made % 10}{path.name[2:]}")


def _make_folder(folder: Path) -> None:
    if folder.is_dir():
        return
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise EndpointError(
            f"{FOLDER_OPTION} {str(folder)!r}: cannot create the directory: {error.strerror}"
        ) from None
    _log.warning(
        "created the missing registration directory %s; check that a kubelet watches this path",
        folder,
    )


def _methods(
    registration: Registration, driver_name: str, journal: Journal
) -> dict[str, grpc.RpcMethodHandler[Any, Any]]:
    info = pluginregistration_pb2.PluginInfo(
        type=PLUGIN_TYPE,
        name=driver_name,
        endpoint=registration.endpoint,
        supported_versions=SUPPORTED_VERSIONS,
    )

    def notify(status: pluginregistration_pb2.RegistrationStatus) -> Message:
        if not status.plugin_registered:
            _log.warning(
                "the kubelet at %s failed to register node %r: %s",
                registration.path,
                registration.node_id,
                _shown(status.error),
            )
        return pluginregistration_pb2.RegistrationStatusResponse()

    methods = {"GetInfo": lambda _: info, "NotifyRegistrationStatus": notify}
    return {
        name: grpc.unary_unary_rpc_method_handler(
            _recorded(name, method, registration.node_id, journal)
        )
        for name, method in methods.items()
    }


def _recorded(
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


def _shown(text: str) -> str:
    """Return text from outside in quotes, cut, with all escaped that a terminal might obey."""
    if len(text) > SHOWN_CHARACTERS:
        return f"{text[:SHOWN_CHARACTERS]!r}… ({len(text)} characters)"
    return repr(text)

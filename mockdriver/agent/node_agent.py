"""The lifecycle of an agent.

The agent listens on its CSI socket, announces its node to the controller with the Join RPC, and
registers with the kubelet. It then repeats Join every few seconds.
"""

from __future__ import annotations

import logging
import re
from contextlib import ExitStack, suppress
from functools import partial

import grpc

from mockdriver.agent.config import AgentConfig
from mockdriver.agent.controller_client import ControllerClient
from mockdriver.agent.forwarder import Forwarder
from mockdriver.agent.storage import NodeStorage, open_storage
from mockdriver.driver.driver import Role
from mockdriver.journal import Journal
from mockdriver.journal.log_writer import LogWriter
from mockdriver.relay import relay_pb2 as pb
from mockdriver.runtime import Runtime
from mockdriver.runtime.tokens import unique_token
from mockdriver.server.assembly import crash
from mockdriver.server.config import option_errors
from mockdriver.server.kubelet_registration import RegistrationSocket, plan_registrations
from mockdriver.server.listening import ListeningPlan
from mockdriver.server.plugin_server import PluginServer
from mockdriver.server.router import Router
from mockdriver.state.ownership.agent_presence import SYNC_SECONDS

_RETRY_SECONDS = 0.5
_GRACE_SECONDS = 5.0
_TRANSIENT = (
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.CANCELLED,
)
_UNPROVEN_DELETIONS = (
    "keeping the data of deleted volumes until the controller is upgraded, because its release "
    "cannot prove that it owns the data"
)

_log = logging.getLogger("mockdriver")


class AgentError(Exception):
    """The agent cannot continue."""


class AgentStopped(Exception):
    """`stop` was called."""


class NodeAgent:
    def __init__(self, config: AgentConfig, runtime: Runtime, log: LogWriter) -> None:
        self._config = config
        self._runtime = runtime
        self._controller = ControllerClient(
            config.controller, config.node, config.token_file, config.tls_ca
        )
        self._forwarder = Forwarder(self._controller, partial(crash, [log]))
        # This journal only logs the kubelet's registration calls, which are not relayed.
        self._server = PluginServer(runtime, "", Journal(runtime, capacity=1, on_end=log.call))
        self._registration: RegistrationSocket | None = None
        self._stopping = runtime.event()
        self._process_id = unique_token()

    def start(self) -> None:
        """Listen, join the controller, and open the kubelet registration socket.

        Blocks until the controller accepts the node. Until then, CSI calls fail with UNAVAILABLE.
        """
        self._listen()
        # The first Join is a dry run that only fetches the driver name. The real Join can create
        # the node's instance, so it comes after every step that can fail.
        self._server.name = self._join(pb.JoinRequest(starting=True, dry_run=True)).driver_name
        self._storage: NodeStorage = open_storage(self._config, self._runtime)
        with ExitStack() as on_failure:
            on_failure.callback(self._storage.abandon)
            registration = self._plan_registration()
            self._join(pb.JoinRequest(starting=True))
            on_failure.pop_all()
        self._forwarder.storage = self._storage
        self._server.health.serving = True
        self._registration = registration
        if registration is not None:
            registration.open()

    def run(self) -> None:
        """Call Join periodically, and remove the data of the deleted volumes in each response.

        Ends only by raising AgentStopped or AgentError.
        """
        completed: list[pb.Deletion] = []
        logged = ""
        while True:
            response = self._join(pb.JoinRequest(completed_deletions=completed))
            if response.driver_name != self._server.name:
                raise AgentError(
                    f"the driver was renamed to {response.driver_name!r}; restart the agent"
                )
            warning = _UNPROVEN_DELETIONS if response.deleted_volumes else response.warning
            if warning and warning != logged:
                _log.warning("%s", warning)
            logged = warning
            completed = self._storage.reclaim(response.deletions)
            self._pause(0 if completed else SYNC_SECONDS)

    def stop(self) -> None:
        self._stopping.set()

    def close(self) -> None:
        """Unregister and stop serving. Volumes stay mounted."""
        if self._registration is not None:
            self._registration.close()
        self._server.stop(_GRACE_SECONDS)
        self._controller.close()

    def _listen(self) -> None:
        config, server = self._config, self._server
        router = Router(server.threads)
        router.add("csi.v1.Identity", self._forwarder.methods("Identity"), server.threads.identity)
        router.add("csi.v1.Node", self._forwarder.methods("Node"), server.threads.csi)
        with suppress(OSError):  # open() reports an unusable directory.
            config.endpoint.parent.mkdir(parents=True, exist_ok=True)
        server.open(config.endpoint, router)
        if config.health_address is not None:
            server.open_health(config.health_address)

    def _plan_registration(self) -> RegistrationSocket | None:
        config = self._config
        if config.registration_dir is None:
            return None
        (registration,) = plan_registrations(
            ListeningPlan(config.endpoint, Role.NODE, config.node),
            directory=config.registration_dir,
            csi_socket=config.csi_socket,
            driver_name=self._server.name,
        )
        with option_errors("--kubelet-registration-dir", OSError):
            registration.path.parent.mkdir(parents=True, exist_ok=True)
        return RegistrationSocket(self._server, registration)

    def _join(self, request: pb.JoinRequest) -> pb.JoinResponse:
        """Call Join until it succeeds.

        At startup, an error that is not transient, such as a rejected token, raises AgentError.
        After startup, every error is retried.
        """
        request.shared_volumes = self._config.shared_volumes
        request.process_id = self._process_id
        address, logged = self._config.controller, set[str]()
        while True:
            try:
                response = self._controller.join(request)
            except grpc.RpcError as error:
                code = error.code()
                problem = f"cannot join the controller at {address}: {code.name}: {error.details()}"
                if request.starting and code not in _TRANSIENT:
                    raise AgentError(problem) from None
                # Log each distinct error once. Digits are ignored in the comparison, because
                # addresses and ports can differ between attempts.
                if (cause := re.sub(r"\d+", "", problem)) not in logged:
                    _log.warning("%s; retrying", problem)
                    logged.add(cause)
                self._pause(_RETRY_SECONDS if code in _TRANSIENT else SYNC_SECONDS)
            else:
                if logged:
                    _log.info("connected to the controller at %s", address)
                return response

    def _pause(self, seconds: float) -> None:
        """Wait, then check that the sockets still exist."""
        if self._runtime.wait(self._stopping, self._runtime.now() + seconds):
            raise AgentStopped
        if self._server.lost_sockets():
            raise AgentError(f"the socket {self._config.endpoint} was removed or replaced")
        if self._registration is not None:
            self._registration.maintain()

"""The servers that a story can run against, each with a control API and a clock."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, Self
from urllib.parse import quote

from google.protobuf.message import Message

from mockdriver.client import ControlError, control_rpcs
from mockdriver.client.rpc import Connection
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import (
    Address,
    parse_address,
    socket_temp_root,
)
from mockdriver.journal.entry import RUNNING
from mockdriver.mounts.private_directory import remove_private_directory
from mockdriver.runtime import Runtime, VirtualRuntime, WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.model import LoadedScenario
from mockdriver.server.mock_server import make_server
from mockdriver.server.router import NODE_KEY
from mockdriver.server.runtime_files import REMOVE_ON_EXIT
from mockdriver.story.control_verbs import RPCS

MAX_CONCURRENT_CALLS = 800
"""The limit on a story's concurrent calls. It matches the driver's limit on blocked calls."""

_DEADLINE_SECONDS = 120.0
"""The deadline for control API calls. It is long so that a busy machine does not fail a story."""

_GRACE_SECONDS = 5.0

_MAX_TEMP_ROOT_BYTES = 64
"""The longest temporary directory path that leaves room for the sockets. A Unix socket path is
limited to 107 bytes, and this module appends about 33."""

_POLL_INTERVAL_SECONDS = 0.02
"""The interval for polling a remote server's calls in flight."""

_POLL_TIMEOUT_SECONDS = 5.0
"""The time limit for polling a remote server. Other clients may keep calls in flight forever."""


class MissingEndpoint(Exception):
    """The server lacks an endpoint that the story needs."""


class _Target:
    """A server that a story runs against, usable from `__enter__` to `__exit__`.

    `runtime` times the CO's backoff and tracks when the CO is waiting. `is_fresh` is true if the
    server starts in exactly the state that the story's scenario describes.
    """

    def __init__(self, runtime: Runtime, endpoint: str | Path, *, is_fresh: bool) -> None:
        self.runtime = runtime
        self.is_fresh = is_fresh
        # A ControlClient would print or raise the warnings that belong in a step's result.
        self._connection = Connection(endpoint, _DEADLINE_SECONDS, ControlError)
        self._services = {kind.__name__: kind(self._connection) for kind in control_rpcs.SERVICES}

    def control(self, verb: str, request: Message | None = None, **fields: Any) -> Any:
        """Call the control API RPC for a story verb. Raises ControlError."""
        method = RPCS[verb]
        rpc = getattr(self._services[method.containing_service.name], method.name)
        return rpc(**fields) if request is None else rpc(request)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._connection.channel.close()


class _SocketDirectory:
    """A temporary directory that is also removed if the process exits abruptly."""

    def __init__(self, parent: str) -> None:
        self.path = Path(mkdtemp(prefix="mockdriver-", dir=parent))
        REMOVE_ON_EXIT.add(self)

    def remove(self) -> None:
        REMOVE_ON_EXIT.discard(self)
        remove_private_directory(self.path)


class PrivateTarget(_Target):
    """An in-process server with a virtual clock, used by a single story.

    Its sockets are created on first use, in a temporary directory.
    """

    def __init__(self, loaded: LoadedScenario) -> None:
        runtime = VirtualRuntime()
        self._call_ended = runtime.event()
        self._server = make_server(loaded, build(loaded, runtime), runtime)
        self._server.on_call.append(lambda entry: self._call_ended.set())
        self._directory = _SocketDirectory(socket_temp_root(_MAX_TEMP_ROOT_BYTES))
        self._sockets: dict[str | None, Path] = {}
        self._virtual = runtime
        super().__init__(runtime, self._socket(None), is_fresh=True)

    def __exit__(self, *error: object) -> None:
        super().__exit__(*error)
        self._server.stop(_GRACE_SECONDS)
        self._directory.remove()

    def controller(self) -> CsiClient:
        return CsiClient(self._socket(None))

    def node(self, node_id: str) -> CsiClient:
        return CsiClient(self._socket(node_id))

    def settle(self, in_flight: Callable[[], int]) -> None:
        """Wait until all background work is blocked or finished."""
        self._virtual.settle()

    def wait_until_in_flight(self, limit: int) -> None:
        """Wait until the driver has noticed timed-out calls, and at most `limit` are in flight.

        Otherwise, the handlers of the timed-out calls could still be running during the next step.
        The driver could then reject that step's calls with ABORTED, or the virtual clock could
        advance too early.
        """
        # The virtual clock advances when all work is blocked. This extra `working` block keeps the
        # thread counted as busy during the wait below, so the clock does not advance.
        with self.runtime.working():
            while True:
                self._call_ended.clear()
                entries = self._server.journal.entries()
                if sum(entry.code == RUNNING for entry in entries) <= limit:
                    return
                self.runtime.wait(self._call_ended)

    def _socket(self, node_id: str | None) -> Path:
        path = self._sockets.get(node_id)
        if path is None:
            path = self._directory.path / f"{len(self._sockets)}.sock"
            self._server.listen(path, node_id)
            self._sockets[node_id] = path
        return path


class RemoteTarget(_Target):
    """A running server, reached through its control API endpoint.

    The story's scenario is loaded into it unless `keep_state` is set. The server uses its own
    clock, and the CO's backoff takes real time.
    """

    def __init__(self, endpoint: str, loaded: LoadedScenario, *, keep_state: bool) -> None:
        """Raise EndpointError if the control API endpoint is invalid."""
        super().__init__(WallRuntime(), endpoint, is_fresh=not keep_state)
        self._loaded = loaded
        self._endpoint = endpoint
        self._server: Any = None

    def __enter__(self) -> Self:
        """Load the scenario unless the server keeps its state. Raises ControlError."""
        try:
            if self.is_fresh:
                self.control("load_scenario", yaml=self._loaded.text)
            self._server = self.control("get_server")
        except ControlError:
            self._connection.channel.close()
            raise
        return self

    def controller(self) -> CsiClient:
        if not self._server.endpoint:
            raise MissingEndpoint(f"the server at {self._endpoint} has no controller endpoint")
        return CsiClient(parse_address(self._server.endpoint))

    def node(self, node_id: str) -> CsiClient:
        """Connect to a node. A node without a socket is reached through another node's socket."""
        server = self._server
        if node_id in server.node_endpoints:
            return CsiClient(parse_address(server.node_endpoints[node_id]))
        is_main = server.node_id or server.serves_nodes
        others = [server.endpoint] if is_main else list(server.node_endpoints.values())
        if not others:
            raise MissingEndpoint(f"the server at {self._endpoint} has no node endpoint")
        return _RoutedNodeClient(parse_address(others[0]), node_id)

    def settle(self, in_flight: Callable[[], int]) -> None:
        """Wait until the calls of background steps have reached the server.

        A remote server does not report whether a call has blocked, so this cannot wait for that.
        """
        self._poll(lambda: self._running() >= in_flight())

    def wait_until_in_flight(self, limit: int) -> None:
        """Wait up to a few seconds until at most `limit` calls are in flight."""
        self._poll(lambda: self._running() <= limit)

    def _running(self) -> int:
        count: int = self.control("count_calls", filter={"code": RUNNING}).count
        return count

    def _poll(self, condition: Callable[[], bool]) -> None:
        deadline = self.runtime.now() + _POLL_TIMEOUT_SECONDS
        while not condition() and self.runtime.now() < deadline:
            self.runtime.sleep(_POLL_INTERVAL_SECONDS)


StoryTarget = PrivateTarget | RemoteTarget


class _RoutedNodeClient(CsiClient):
    """A connection to a Node service that selects the node through request metadata."""

    def __init__(self, socket: Address, node_id: str) -> None:
        super().__init__(socket)
        self._metadata = ((NODE_KEY, quote(node_id)),)
        self.node: Any = _StubWithMetadata(self.node, self._metadata)

    def rpc(self, service: str, name: str) -> Any:
        return _StubWithMetadata(super().rpc(service, name), self._metadata)


class _StubWithMetadata:
    def __init__(self, stub: Any, metadata: tuple[tuple[str, str], ...]) -> None:
        self._stub = stub
        self._metadata = metadata

    def __getattr__(self, name: str) -> Any:
        """Wrap an RPC, or an attribute such as `future`, so that its calls carry the metadata."""
        return _StubWithMetadata(getattr(self._stub, name), self._metadata)

    def __call__(self, request: Any, *, timeout: float) -> Any:
        return self._stub(request, timeout=timeout, metadata=self._metadata)

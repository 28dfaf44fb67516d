"""Where a story is played: a server with its control API, and a clock."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self
from urllib.parse import quote

from google.protobuf.message import Message

from mockdriver.client import ControlClient, ControlError
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import (
    Address,
    parse_address,
    socket_temp_root,
)
from mockdriver.journal.entry import RUNNING
from mockdriver.runtime import Runtime, VirtualRuntime, WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.model import LoadedScenario
from mockdriver.server.mock_server import make_server
from mockdriver.server.router import NODE_KEY
from mockdriver.server.runtime_files import THERE
from mockdriver.story.control_verbs import RPCS

AT_ONCE = 800
"""So many calls of a story are in flight together: the driver lets no more of them wait."""

_DEADLINE_SECONDS = 120.0
"""Of the control API: a machine that is busy takes its time, and nothing else is to blame."""

_GRACE_SECONDS = 5.0

_LONGEST_FOLDER_BYTES = 64
"""A socket's path has 107 bytes at most, and 33 or so of them are ours."""

_PAUSE_SECONDS = 0.02
"""Between two looks at which calls are in flight elsewhere."""

_PATIENCE_SECONDS = 5.0
"""Other clients may have calls in flight there, for as long as they like."""


class NotServed(Exception):
    """The server has no socket for something that the story needs; the text says what to do."""


class _Target:
    """A server that a story is played on. It runs from `__enter__` to `__exit__`.

    `runtime` is the clock that the CO's own pauses go by, and what its waiting is counted with.
    `is_fresh` tells whether the server begins as the story's scenario says, and with nothing else.
    """

    def __init__(self, runtime: Runtime, endpoint: str | Path, *, is_fresh: bool) -> None:
        self.runtime = runtime
        self.is_fresh = is_fresh
        self._control = ControlClient(endpoint, deadline_seconds=_DEADLINE_SECONDS)

    def ask(self, verb: str, request: Message | None = None, **fields: Any) -> Any:
        """Call an RPC of the control API by its verb; raises ControlError."""
        method = RPCS[verb]
        service = getattr(self._control, method.containing_service.name.lower())
        rpc = getattr(service, method.name)
        return rpc(**fields) if request is None else rpc(request)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._control.close()


class _Folder(TemporaryDirectory[str]):
    """One that goes away when the process ends at once, too."""

    def __init__(self, place: str) -> None:
        super().__init__(prefix="mockdriver-", dir=place)
        THERE.add(self)

    def remove(self) -> None:
        THERE.discard(self)
        self.cleanup()


class PrivateTarget(_Target):
    """A server of the story's own, in this process, on a virtual clock.

    Its sockets are in a temporary folder, each there from the first time on that it is needed.
    """

    def __init__(self, loaded: LoadedScenario) -> None:
        runtime = VirtualRuntime()
        self._call_ended = runtime.event()
        self._server = make_server(loaded, build(loaded, runtime), runtime)
        self._server.on_call.append(lambda entry: self._call_ended.set())
        self._folder = _Folder(socket_temp_root(_LONGEST_FOLDER_BYTES))
        self._sockets: dict[str | None, Path] = {}
        self._virtual = runtime
        super().__init__(runtime, self._socket(None), is_fresh=True)

    def __exit__(self, *error: object) -> None:
        super().__exit__(*error)
        self._server.stop(_GRACE_SECONDS)
        self._folder.remove()

    def controller(self) -> CsiClient:
        return CsiClient(self._socket(None))

    def node(self, node_id: str) -> CsiClient:
        return CsiClient(self._socket(node_id))

    def settle(self, in_flight: Callable[[], int]) -> None:
        """Wait until all that is under way waits or has ended: the next step finds it there."""
        self._virtual.settle()

    def wait_until_in_flight(self, most: int) -> None:
        """Wait until the driver has ended the calls that the CO gave up.

        A moment later it does so anyway. Until then the next step could meet them: its calls would
        be ABORTED, or the clock, which counts them, would jump too early.
        """
        # The story goes on working: nobody waits for the clock here.
        with self.runtime.working():
            while True:
                self._call_ended.clear()
                entries = self._server.journal.entries()
                if sum(entry.code == RUNNING for entry in entries) <= most:
                    return
                self.runtime.wait(self._call_ended)

    def _socket(self, node_id: str | None) -> Path:
        path = self._sockets.get(node_id)
        if path is None:
            path = Path(self._folder.name) / f"{len(self._sockets)}.sock"
            self._server.listen(path, node_id)
            self._sockets[node_id] = path
        return path


class RemoteTarget(_Target):
    """A server that runs anywhere, at the endpoint of its control API.

    The story's scenario is loaded into it, unless it keeps its state. Time passes there as its own
    clock says, a wall's for one; the CO's pauses are real.
    """

    def __init__(self, endpoint: str, loaded: LoadedScenario, *, keep_state: bool) -> None:
        """Take where the control API is; raises EndpointError."""
        super().__init__(WallRuntime(), endpoint, is_fresh=not keep_state)
        self._loaded = loaded
        self._endpoint = endpoint
        self._server: Any = None

    def __enter__(self) -> Self:
        """Load the scenario; raises ControlError."""
        try:
            if self.is_fresh:
                self.ask("load_scenario", yaml=self._loaded.text)
            self._server = self.ask("get_server")
        except ControlError:
            self._control.close()
            raise
        return self

    def controller(self) -> CsiClient:
        if not self._server.endpoint:
            raise NotServed(f"the server at {self._endpoint} has no controller endpoint")
        return CsiClient(parse_address(self._server.endpoint))

    def node(self, node_id: str) -> CsiClient:
        """Return a connection to a node; one without a socket is asked by name at another one's."""
        server = self._server
        if node_id in server.node_endpoints:
            return CsiClient(parse_address(server.node_endpoints[node_id]))
        others = [server.endpoint] if server.node_id else list(server.node_endpoints.values())
        if not others:
            raise NotServed(f"the server at {self._endpoint} has no node endpoint")
        return _NamedNode(parse_address(others[0]), node_id)

    def settle(self, in_flight: Callable[[], int]) -> None:
        """Wait until the story's calls have arrived; there is no telling how far they have come."""
        self._wait(lambda: self._running() >= in_flight())

    def wait_until_in_flight(self, most: int) -> None:
        """Wait until so many calls are in flight at most, or for a few seconds."""
        self._wait(lambda: self._running() <= most)

    def _running(self) -> int:
        count: int = self.ask("count_calls", filter={"code": RUNNING}).count
        return count

    def _wait(self, is_so: Callable[[], bool]) -> None:
        never = self.runtime.event()
        until = self.runtime.now() + _PATIENCE_SECONDS
        while not is_so() and self.runtime.now() < until:
            self.runtime.wait(never, self.runtime.now() + _PAUSE_SECONDS)


StoryTarget = PrivateTarget | RemoteTarget


class _NamedNode(CsiClient):
    """A connection to a Node service whose calls say which node they mean."""

    def __init__(self, socket: Address, node_id: str) -> None:
        super().__init__(socket)
        self._metadata = ((NODE_KEY, quote(node_id)),)
        self.node: Any = _NamedStub(self.node, self._metadata)

    def rpc(self, service: str, name: str) -> Any:
        return _NamedStub(super().rpc(service, name), self._metadata)


class _NamedStub:
    def __init__(self, stub: Any, metadata: tuple[tuple[str, str], ...]) -> None:
        self._stub = stub
        self._metadata = metadata

    def __getattr__(self, name: str) -> Any:
        """Return an RPC, or how one is called: what is called has the metadata."""
        return _NamedStub(getattr(self._stub, name), self._metadata)

    def __call__(self, request: Any, *, timeout: float) -> Any:
        return self._stub(request, timeout=timeout, metadata=self._metadata)

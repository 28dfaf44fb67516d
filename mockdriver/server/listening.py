"""Which sockets a server listens on, with what on each."""

from __future__ import annotations

import fnmatch
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

from mockdriver.cloud.errors import quoted
from mockdriver.driver.driver import Role
from mockdriver.endpoint import (
    DEFAULT_ENDPOINT,
    Address,
    EndpointError,
    check_socket_path_length,
    endpoint_url,
    parse_address,
)
from mockdriver.runtime import Runtime
from mockdriver.server.mock_server import MockServer
from mockdriver.server.runtime_files import AnnouncedFile
from mockdriver.state.server_state import Endpoints

MAX_NODES = 256
"""Each socket has a gRPC server with threads of its own."""

INDEX = "index.json"
"""The file in the folder of the nodes' sockets that tells which socket is which node's."""

LOOK_SECONDS = 1.0
"""The pause between two looks at whether the sockets are still there."""

CONTROL_OFF = "off"
"""Says in the place of an endpoint that the control API is not served."""


@dataclass(frozen=True)
class ListeningPlan:
    """The endpoint with its role and node, and the sockets of other nodes in a folder.

    `control` is where the control API is: at the endpoint, on a socket of its own, or nowhere.
    With `follow` the endpoint's node is the first one of whatever scenario is loaded.
    """

    endpoint: Address | None
    role: Role
    node_id: str | None
    node_sockets: Mapping[str, Path] = field(default_factory=dict)
    folder: Path | None = None
    control: Address | None = None
    follow: bool = False

    def __str__(self) -> str:
        parts = []
        if self.endpoint is not None:
            what = (
                "controller" if self.role is Role.CONTROLLER else f"node {self.node_id or 'none'}"
            )
            parts.append(f"{what}, listening on {endpoint_url(self.endpoint)}")
        if self.folder is not None:
            count = len(self.node_sockets)
            nodes = "1 node" if count == 1 else f"{count} nodes"
            parts.append(f"{nodes} in {self.folder}, see index.json")
        if self.control is not None and self.control != self.endpoint:
            parts.append(f"control API on {endpoint_url(self.control)}")
        return ", ".join(parts)


def plan_listening(
    *,
    endpoint: str | None,
    role: Role,
    node_id: str | None,
    node_socket_dir: Path | None,
    node_ids: Sequence[str],
    control_endpoint: str | None = None,
    follow: bool = False,
) -> ListeningPlan:
    """Return the plan for what the command line says; raises EndpointError.

    Without an endpoint there is the default one, unless only nodes are served and have a folder.
    """
    sockets: Mapping[str, Path] = {}
    if node_socket_dir is not None:
        node_socket_dir = node_socket_dir.absolute()
        # By its place among them, since an id can be any text.
        sockets = {id: node_socket_dir / f"{place}.sock" for place, id in enumerate(node_ids)}
        check_socket_path_length(
            max(
                sockets.values(),
                key=lambda path: len(path.name),
                default=node_socket_dir / "0.sock",
            )
        )
    path = None
    if endpoint is not None or role is not Role.NODE or node_socket_dir is None:
        path = parse_address(endpoint if endpoint is not None else DEFAULT_ENDPOINT)
    control = path
    if control_endpoint is not None:
        control = None if control_endpoint == CONTROL_OFF else parse_address(control_endpoint)
    return ListeningPlan(path, role, node_id, sockets, node_socket_dir, control, follow)


def choose_nodes(ids: Sequence[str], patterns: Iterable[str]) -> list[str]:
    """Return the ids that one of the patterns matches, in the scenario's order; all without any.

    A pattern is an id, or one with `*`, `?` and `[…]` as shells have them. Raises EndpointError
    for a pattern that matches nothing, and for more nodes than `MAX_NODES`.
    """
    wanted = dict.fromkeys(ids) if not (listed := list(patterns)) else {}
    known = frozenset(ids)
    for pattern in listed:
        matches = [pattern] if pattern in known else fnmatch.filter(ids, pattern)
        if not matches:
            raise EndpointError(f"--nodes: the cloud has no instance {quoted(pattern)}")
        wanted |= dict.fromkeys(matches)
    chosen = [id for id in ids if id in wanted]
    if len(chosen) > MAX_NODES:
        raise EndpointError(
            f"--nodes: {len(chosen)} nodes are selected, but the limit is {MAX_NODES}; select fewer"
        )
    return chosen


class Announcement(Protocol):
    """Tells others of the sockets: made when they answer, taken back before they go."""

    def open(self) -> None:
        """Make what others find; raises EndpointError."""

    def look(self) -> None:
        """Look after it, now and then."""

    def close(self) -> None: ...


class Listening:
    """A server that listens as planned, from `open` to `close`."""

    def __init__(
        self,
        server: MockServer,
        plan: ListeningPlan,
        runtime: Runtime,
        announcements: Sequence[Announcement] = (),
    ) -> None:
        """`announcements` are made in their order, and taken back in the opposite one."""
        self._server = server
        self._plan = plan
        self._runtime = runtime
        self._announcements = list(announcements)
        if plan.folder is not None:
            index = {id: str(path) for id, path in plan.node_sockets.items()}
            name = f"--node-socket-dir {str(plan.folder)!r}: {INDEX}"
            self._announcements.insert(0, AnnouncedFile(plan.folder / INDEX, index, name))
        self._closing = runtime.event()
        self._lock = runtime.lock()

    def open(self) -> None:
        """Open all sockets; raises EndpointError.

        Only then the health service says so, and what is announced is announced: who reads of a
        socket can connect.
        """
        plan, server = self._plan, self._server
        server.world.endpoints = Endpoints(
            endpoint=_endpoint(plan.endpoint),
            node_id=None if plan.endpoint is None or plan.role is Role.CONTROLLER else plan.node_id,
            nodes={id: _endpoint(path) for id, path in plan.node_sockets.items()},
            control=_endpoint(plan.control),
        )
        if plan.endpoint is not None:
            is_control = plan.control == plan.endpoint
            server.listen(
                plan.endpoint, plan.node_id, plan.role, control=is_control, follow=plan.follow
            )
        if plan.control is not None and plan.control != plan.endpoint:
            server.listen_for_control(plan.control)
        if plan.folder is not None:
            try:
                plan.folder.mkdir(exist_ok=True)
            except OSError as error:
                raise EndpointError(
                    f"--node-socket-dir {str(plan.folder)!r}: cannot create the directory: "
                    f"{error.strerror}"
                ) from None
            for node_id, path in plan.node_sockets.items():
                server.listen(path, node_id, Role.NODE, control=False)
        server.health.serving = True
        for announcement in self._announcements:
            announcement.open()

    def announce(self, announcement: Announcement) -> None:
        """Add an announcement after `open`. Raises EndpointError."""
        self._announcements.append(announcement)
        announcement.open()

    def watch(self, on_loss: Callable[[list[Path]], None]) -> None:
        """Call `on_loss` once, on another thread, when somebody takes a socket away.

        No client could find the server any more, and it would live on unseen. What is announced
        is looked after besides.
        """

        def look_again_and_again() -> None:
            while not self._runtime.wait(self._closing, self._runtime.now() + LOOK_SECONDS):
                # Under the lock: what close() removes is not lost.
                with self._lock:
                    if self._closing.is_set():
                        return
                    lost = self._server.lost_sockets()
                    if lost:
                        on_loss(lost)
                        return
                    for announcement in self._announcements:
                        announcement.look()

        self._runtime.start(look_again_and_again, "socket-watch")

    def close(self, grace_seconds: float) -> None:
        """Take back what was announced, take no new calls, let those in flight finish, clean up."""
        with self._lock:
            self._closing.set()
        for announcement in reversed(self._announcements):
            announcement.close()
        self._server.stop(grace_seconds)


def _endpoint(path: Address | None) -> str:
    return "" if path is None else os.fsencode(endpoint_url(path)).decode(errors="replace")

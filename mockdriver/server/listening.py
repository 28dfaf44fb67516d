"""Plans, opens and watches a server's sockets."""

from __future__ import annotations

import fnmatch
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

from mockdriver.driver.driver import Role
from mockdriver.endpoint import (
    DEFAULT_ENDPOINT,
    Address,
    EndpointError,
    check_socket_path_length,
    endpoint_url,
    parse_address,
)
from mockdriver.message_text import single_quoted
from mockdriver.runtime import Runtime
from mockdriver.server.mock_server import MockServer
from mockdriver.server.runtime_files import AnnouncedFile
from mockdriver.state.server_state import Endpoints

MAX_NODES = 256
"""The limit on node sockets, each of which needs its own gRPC server and threads."""

INDEX = "index.json"
"""The file in --node-socket-dir that maps node IDs to socket paths."""

WATCH_INTERVAL_SECONDS = 1.0
"""How often the server checks that its sockets still exist."""

CONTROL_OFF = "off"
"""The --control-endpoint value that disables the control API."""


@dataclass(frozen=True)
class ListeningPlan:
    """The main endpoint with its role and node, and any per-node sockets.

    `control` is the control API's address: the main endpoint, a separate one, or None if disabled.
    If `follow` is true, loading another scenario switches the main endpoint's Node service to the
    first node of that scenario.
    """

    endpoint: Address | None
    role: Role
    node_id: str | None
    node_sockets: Mapping[str, Path] = field(default_factory=dict)
    node_socket_dir: Path | None = None
    control: Address | None = None
    follow: bool = False

    def __str__(self) -> str:
        parts = []
        if self.endpoint is not None:
            served = (
                "controller" if self.role is Role.CONTROLLER else f"node {self.node_id or 'none'}"
            )
            parts.append(f"{served}, listening on {endpoint_url(self.endpoint)}")
        if self.node_socket_dir is not None:
            count = len(self.node_sockets)
            nodes = "1 node" if count == 1 else f"{count} nodes"
            parts.append(f"{nodes} in {self.node_socket_dir}, see index.json")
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
    """Build the plan from the command-line options. Raises EndpointError.

    `endpoint` defaults to DEFAULT_ENDPOINT, except that --role node with --node-socket-dir needs no
    main endpoint.
    """
    sockets: Mapping[str, Path] = {}
    if node_socket_dir is not None:
        node_socket_dir = node_socket_dir.absolute()
        # Sockets are named by index, because a node ID can be any string.
        sockets = {id: node_socket_dir / f"{index}.sock" for index, id in enumerate(node_ids)}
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
    """Return the IDs that match any pattern, in scenario order. No patterns select all.

    A pattern is an ID or a shell glob with `*`, `?` and `[…]`. Raises EndpointError if a pattern
    matches nothing or more than `MAX_NODES` nodes are selected.
    """
    selected = dict.fromkeys(ids) if not (pattern_list := list(patterns)) else {}
    known = frozenset(ids)
    for pattern in pattern_list:
        glob = "*" if pattern.lower() == "all" else pattern
        matches = [pattern] if pattern in known else fnmatch.filter(ids, glob)
        if not matches:
            raise EndpointError(
                f"--nodes: the cloud has no instance {single_quoted(pattern)}; "
                "expected an ID, a pattern or all"
            )
        selected |= dict.fromkeys(matches)
    chosen = [id for id in ids if id in selected]
    if len(chosen) > MAX_NODES:
        raise EndpointError(
            f"--nodes: {len(chosen)} nodes are selected, but the limit is {MAX_NODES}; select fewer"
        )
    return chosen


class Announcement(Protocol):
    """Tells clients where the sockets are: the ready file, index.json or a kubelet registration.

    It is opened after the sockets start serving, and closed before they stop.
    """

    def open(self) -> None:
        """Publish the announcement. Raises EndpointError."""

    def maintain(self) -> None:
        """Restore the announcement if necessary. Called periodically."""

    def close(self) -> None: ...


class Listening:
    """Manages the sockets and announcements of a ListeningPlan, from `open` to `close`."""

    def __init__(
        self,
        server: MockServer,
        plan: ListeningPlan,
        runtime: Runtime,
        announcements: Sequence[Announcement] = (),
    ) -> None:
        """`announcements` are opened in order and closed in reverse order."""
        self._server = server
        self._plan = plan
        self._runtime = runtime
        self._announcements = list(announcements)
        if plan.node_socket_dir is not None:
            index = {id: str(path) for id, path in plan.node_sockets.items()}
            name = f"--node-socket-dir {str(plan.node_socket_dir)!r}: {INDEX}"
            self._announcements.insert(0, AnnouncedFile(plan.node_socket_dir / INDEX, index, name))
        self._closing = runtime.event()
        self._lock = runtime.lock()

    def open(self) -> None:
        """Open all sockets. Raises EndpointError.

        The health status and the announcements come last, so clients never connect too early.
        """
        plan, server = self._plan, self._server
        server.state.endpoints = Endpoints(
            endpoint=_endpoint(plan.endpoint),
            node_id=None if plan.endpoint is None or plan.role is Role.CONTROLLER else plan.node_id,
            nodes={id: _endpoint(path) for id, path in plan.node_sockets.items()},
            control=_endpoint(plan.control),
            serves_nodes=plan.endpoint is not None and plan.role is not Role.CONTROLLER,
        )
        if plan.endpoint is not None:
            is_control = plan.control == plan.endpoint
            server.listen(
                plan.endpoint, plan.node_id, plan.role, control=is_control, follow=plan.follow
            )
        if plan.control is not None and plan.control != plan.endpoint:
            server.listen_for_control(plan.control)
        if plan.node_socket_dir is not None:
            try:
                plan.node_socket_dir.mkdir(exist_ok=True)
            except OSError as error:
                raise EndpointError(
                    f"--node-socket-dir {str(plan.node_socket_dir)!r}: cannot create the "
                    f"directory: {error.strerror}"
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
        """Start a thread that calls `on_loss` once if a socket is removed or replaced.

        Without its socket, the server would keep running unreachable. The thread also maintains the
        announcements.
        """

        def watch_sockets() -> None:
            while not self._runtime.wait(
                self._closing, self._runtime.now() + WATCH_INTERVAL_SECONDS
            ):
                # The lock keeps a socket that close() removes from being reported as lost.
                with self._lock:
                    if self._closing.is_set():
                        return
                    lost = self._server.lost_sockets()
                    if lost:
                        on_loss(lost)
                        return
                    for announcement in self._announcements:
                        announcement.maintain()

        self._runtime.start(watch_sockets, "socket-watch")

    def close(self, grace_seconds: float) -> None:
        """Close the announcements, then drain the calls in flight and remove the sockets."""
        with self._lock:
            self._closing.set()
        for announcement in reversed(self._announcements):
            announcement.close()
        self._server.stop(grace_seconds)


def _endpoint(path: Address | None) -> str:
    return "" if path is None else os.fsencode(endpoint_url(path)).decode(errors="replace")

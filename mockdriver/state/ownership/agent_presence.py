"""Tracks when each node's agent last contacted the controller. Nothing here is persisted."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple

from mockdriver.runtime import WallRuntime

SYNC_SECONDS = 5.0
"""How often an agent calls the controller's Join RPC, which also serves as its heartbeat."""

_OVERDUE_SECONDS = SYNC_SECONDS + 2
_POLL_SECONDS = 0.05


class _Contact(NamedTuple):
    seconds: float
    process_id: str


class AgentPresence:
    def __init__(self) -> None:
        # Use real time, because users can stop or advance the server's clock.
        self._clock = WallRuntime()
        self._contacts: dict[str, _Contact] = {}
        self._duplicate_until: dict[str, float] = {}

    def record(self, node: str, process_id: str, *, starting: bool) -> bool:
        """Record a Join call. Return True when it newly reveals two agents with one node name."""
        now, previous = self._clock.now(), self._contacts.get(node)
        self._contacts[node] = _Contact(now, process_id)
        # A restarted agent sets `starting` when it first sends its new process ID. Any other change
        # of the ID means that a second agent is running.
        if starting or previous is None or previous.process_id == process_id:
            return False
        is_new = not self.is_duplicate(node)
        self._duplicate_until[node] = now + 2 * _OVERDUE_SECONDS
        return is_new

    def is_duplicate(self, node: str) -> bool:
        return self._clock.now() < self._duplicate_until.get(node, 0)

    def responding(self, nodes: Collection[str]) -> set[str]:
        """Return the nodes whose agents are still running.

        Waits for each agent's next Join call, unless that call is already overdue.
        """
        start = self._clock.now()

        def came() -> set[str]:
            return {node for node in nodes if self._last_seconds(node) > start}

        self.wait(nodes, lambda: len(came()) == len(nodes))
        return came()

    def wait(self, nodes: Collection[str], is_done: Callable[[], bool]) -> None:
        """Wait until `is_done` returns True, or until these nodes' next Join calls are overdue."""
        deadline = max(map(self._last_seconds, nodes), default=0) + _OVERDUE_SECONDS
        while nodes and not is_done() and self._clock.now() < deadline:
            self._clock.sleep(_POLL_SECONDS)

    def _last_seconds(self, node: str) -> float:
        """Return the time of the node's last Join, or this process's start time if it has none."""
        return self._contacts.get(node, _Contact(0, "")).seconds

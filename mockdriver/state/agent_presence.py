"""Tracks when each node's agent last contacted the controller. Nothing here is persisted."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple

from mockdriver.runtime import WallRuntime

SYNC_SECONDS = 5.0
"""How often an agent calls Join."""

_OVERDUE_SECONDS = SYNC_SECONDS + 2
_POLL_SECONDS = 0.05


class _Contact(NamedTuple):
    seconds: float
    process_id: str


class AgentPresence:
    def __init__(self) -> None:
        self._clock = WallRuntime()  # Users can stop or advance the server's clock.
        self._contacts: dict[str, _Contact] = {}
        self._duplicate_until: dict[str, float] = {}

    def record(self, node: str, process_id: str, *, starting: bool) -> bool:
        """Record a Join. Return True if it reveals that two agents use the node's name."""
        now, previous = self._clock.now(), self._contacts.get(node)
        self._contacts[node] = _Contact(now, process_id)
        # A restart changes the process only once, with `starting`.
        if starting or previous is None or previous.process_id == process_id:
            return False
        is_new = not self.is_duplicate(node)
        self._duplicate_until[node] = now + 2 * _OVERDUE_SECONDS
        return is_new

    def is_duplicate(self, node: str) -> bool:
        return self._clock.now() < self._duplicate_until.get(node, 0)

    def responding(self, nodes: Collection[str]) -> set[str]:
        """Wait for the next Join of each node, unless it is overdue. Return the nodes that came."""
        start = self._clock.now()

        def came() -> set[str]:
            return {node for node in nodes if self._last_seconds(node) > start}

        self.wait(nodes, lambda: len(came()) == len(nodes))
        return came()

    def wait(self, nodes: Collection[str], is_done: Callable[[], bool]) -> None:
        """Wait until `is_done`, but no longer than the next Join of these nodes can take."""
        deadline = max(map(self._last_seconds, nodes), default=0) + _OVERDUE_SECONDS
        while nodes and not is_done() and (now := self._clock.now()) < deadline:
            self._clock.wait(self._clock.event(), now + _POLL_SECONDS)

    def _last_seconds(self, node: str) -> float:
        """Return the time of the last Join, or else the start of this process."""
        return self._contacts.get(node, _Contact(0, "")).seconds

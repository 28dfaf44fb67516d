"""Decide when each node is looked up: on registration, on retry, periodically and on demand."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass, field
from random import Random
from typing import Protocol

from mockdriver.sidecar.errors import ApiError, LookupFailed, StaleSnapshot

log = logging.getLogger(__name__)

_JITTER = 0.2


class Reconcile(Protocol):
    async def __call__(self, node: str, *, refresh: bool) -> None: ...


@dataclass(slots=True, eq=False)
class _Node:
    name: str
    node_id: str
    pending: bool
    queued: bool = False
    refresh_due: bool = False
    backoff: float = 0.0
    timer: asyncio.TimerHandle | None = None
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    def cancel_timer(self) -> None:
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None


class WorkQueue:
    """Schedules ControllerGetNodeInfo lookups for the nodes that use the controller-side flow.

    A node has at most one lookup in flight.
    """

    def __init__(
        self, reconcile: Reconcile, first_backoff: float, max_backoff: float, random: Random
    ) -> None:
        self._reconcile = reconcile
        self._first_backoff = first_backoff
        self._max_backoff = max_backoff
        self._random = random
        self._period: float | None = None
        self._nodes: dict[str, _Node] = {}
        self._ready: asyncio.Queue[_Node] = asyncio.Queue()

    def track(self, name: str, node_id: str, *, pending: bool) -> None:
        """Record a node's registration. `pending` means that it has no `spec.drivers` entry."""
        node = self._nodes.setdefault(name, _Node(name, node_id, pending))
        node.node_id, node.pending = node_id, pending
        if pending:
            self._enqueue(node)
        elif node.timer is None:
            self._schedule_refresh(node, 0, 1)

    def forget(self, name: str) -> None:
        if node := self._nodes.pop(name, None):
            node.cancel_timer()

    def names_of(self, node_id: str) -> list[str]:
        return [node.name for node in self._nodes.values() if node.node_id == node_id]

    def set_period(self, seconds: float | None) -> None:
        """Apply `nodeAllocatableUpdatePeriodSeconds`. None disables all refreshes."""
        if seconds != self._period:
            self._period = seconds
            for node in self._nodes.values():
                if not node.pending:
                    self._schedule_refresh(node, 0, 1)

    def request_refresh(self, name: str) -> None:
        if self._period and (node := self._nodes.get(name)):
            node.refresh_due = True
            self._enqueue(node)

    async def refresh_now(self, name: str) -> None:
        """Look up a node now, bypassing the queue, and wait for the lookup to finish.

        A lookup that is already in flight does not count, because its result may be stale. Callers
        that are waiting for the same node share the next lookup. Does nothing if refreshes are
        disabled or the node is unknown.
        """
        if self._period and (node := self._nodes.get(name)):
            node.refresh_due = True
            async with node.lock:
                if node.refresh_due:
                    await self._process(node)

    async def run_worker(self) -> None:
        while True:
            node = await self._ready.get()
            async with node.lock:
                node.queued = False
                if node.pending or node.refresh_due:
                    await self._process(node)

    async def _process(self, node: _Node) -> None:
        refresh, node.refresh_due = node.refresh_due, False
        error = await self._look_up(node.name, refresh=refresh)
        if self._nodes.get(node.name) is not node:
            return
        # KEP-6011 retries a failed refresh only if the API server was unavailable.
        unavailable = isinstance(error, ApiError) and error.transient
        if error is None or not (node.pending or unavailable):
            node.backoff = 0
            self._schedule_refresh(node, 1 - _JITTER, 1 + _JITTER)
            return
        node.backoff = min(2 * node.backoff or self._first_backoff, self._max_backoff)
        delay = max(node.backoff, error.retry_after if isinstance(error, ApiError) else 0)
        node.cancel_timer()
        node.timer = asyncio.get_running_loop().call_later(delay, self._retry, node, refresh)

    async def _look_up(self, name: str, *, refresh: bool) -> LookupFailed | None:
        while True:
            try:
                await self._reconcile(name, refresh=refresh)
                return None
            except StaleSnapshot as reason:
                log.info("Node %s: discarding the lookup result because %s", name, reason)
            except LookupFailed as error:
                log.warning("Node %s: %s", name, error)
                return error

    def _retry(self, node: _Node, refresh: bool) -> None:
        node.timer = None
        self.track(node.name, node.node_id, pending=node.pending)
        if refresh:
            self.request_refresh(node.name)

    def _schedule_refresh(self, node: _Node, earliest: float, latest: float) -> None:
        """Refresh the node after a random delay, bounded in multiples of the update period."""
        node.cancel_timer()
        if self._period:
            delay = self._period * self._random.uniform(earliest, latest)
            loop = asyncio.get_running_loop()
            node.timer = loop.call_later(delay, self.request_refresh, node.name)

    def _enqueue(self, node: _Node) -> None:
        if not node.queued:
            node.queued = True
            self._ready.put_nowait(node)

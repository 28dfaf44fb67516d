"""Decides when a queued RPC starts."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

Call = Callable[[], object]


class CallQueue:
    """Starts calls in order of arrival: `concurrency` at a time, plus two for each blocked call.

    One of the two replaces the blocked call. The other lets the number of running calls double when
    many calls block and only `check` notices. The caller must serialize access.
    """

    def __init__(self, concurrency: int) -> None:
        self.concurrency = concurrency
        self.queued: deque[Call] = deque()
        self._running: set[Call] = set()
        self._seen: set[Call] = set()
        self._blocked: set[Call] = set()

    def __len__(self) -> int:
        return len(self.queued) + len(self._running)

    def start_next(self, threads: int) -> Call | None:
        """Return the next call and count it as running, or return None if it has to wait."""
        limit = min(threads, self.concurrency + 2 * len(self._blocked))
        if not self.queued or len(self._running) >= limit:
            return None
        call = self.queued.popleft()
        self._running.add(call)
        return call

    def start_all(self) -> list[Call]:
        """Return all queued calls and count them as running."""
        calls = list(self.queued)
        self.queued.clear()
        self._running.update(calls)
        return calls

    def block(self, call: Call) -> None:
        """Count a running call as blocked until it finishes."""
        self._blocked.add(call)

    def check(self) -> None:
        """Count the calls that were already running at the previous check as blocked."""
        self._blocked |= self._seen
        self._seen = set(self._running)

    def finish(self, call: Call) -> None:
        self._running.remove(call)
        self._seen.discard(call)
        self._blocked.discard(call)

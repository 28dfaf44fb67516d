"""Keeps the calls that polling has pushed out of the journal's ring, and records what was dropped.

Periodic lookups of 5,000 nodes replace the whole ring in seconds. The calls that explain a failure
are rare in comparison, so they move here. Uneventful polling calls are dropped instead.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from google.protobuf.message import Message

from mockdriver.journal.entry import Entry
from mockdriver.journal.polling import POLLING_RPCS, is_uneventful

MIN_CAPACITY = 1_000
"""A smaller journal keeps only its ring, so that a test can make it lose any call on purpose."""


class DroppedKind(NamedTuple):
    """What the journal still knows about a dropped call."""

    service: str
    rpc: str
    request_type: type[Message]
    response_type: type[Message]
    uneventful: bool


Relevance = Callable[[DroppedKind], bool]
"""Returns whether a dropped call of a kind could change the result of a query."""


@dataclass(eq=False)
class _Queue:
    """Calls of one class, oldest first, and the total size of their messages."""

    calls: deque[Entry] = field(default_factory=deque)
    size_bytes: int = 0


class OlderCalls:
    """The calls that have left a ring of `capacity` calls. The journal's lock must be held.

    There are three limits:

    * At most `capacity` calls that are not polling, including those still in the ring.
    * At most `capacity // 2` polling calls. They are queued by RPC and status code, and the longest
      queue loses a call first, so that a flood of one error does not displace another error.
    * At most `max_bytes` of messages. The largest queue loses a call first.
    """

    def __init__(self, capacity: int, max_bytes: int) -> None:
        self._capacity = capacity
        self._max_bytes = max_bytes
        self._is_enabled = capacity >= MIN_CAPACITY
        self._operations = _Queue()
        self._polling: dict[tuple[str, str], _Queue] = defaultdict(_Queue)
        self._polling_count = 0
        self._bytes = 0
        self._running: dict[Entry, _Queue] = {}
        # The keys are plain tuples with the fields of DroppedKind, which are faster to create.
        self._newest_dropped: dict[tuple[str, str, type[Message], type[Message], bool], int] = {}
        self.dropped = 0
        """The number of calls dropped since `clear`."""

    def __iter__(self) -> Iterator[Entry]:
        """Iterate over the calls, oldest first."""
        calls = [call for queue in self._queues() for call in queue.calls]
        return iter(sorted(calls, key=attrgetter("sequence")))

    def __len__(self) -> int:
        return len(self._operations.calls) + self._polling_count

    def add(self, call: Entry, operations_in_ring: int = 0) -> None:
        """Keep or drop a call that has left the ring, given the ring's calls that are not polls."""
        is_polling = call.rpc in POLLING_RPCS
        uneventful = is_polling and is_uneventful(call)
        has_room = is_polling or operations_in_ring < self._capacity
        if uneventful or not has_room or not self._is_enabled:
            self._record_drop(call, uneventful)
            return
        queue = self._polling[call.rpc, call.code] if is_polling else self._operations
        queue.calls.append(call)
        self._polling_count += is_polling
        if not call.ended:
            self._running[call] = queue
        self._grow(queue, call.size_bytes)
        if self._polling_count > self._capacity // 2:
            self._drop_oldest(max(self._polling.values(), key=lambda queue: len(queue.calls)))

    def make_room(self, operations_in_ring: int) -> None:
        """Apply the limit on calls that are not polling, given how many of them the ring has."""
        calls = self._operations.calls
        while calls and len(calls) + operations_in_ring > self._capacity:
            self._drop_oldest(self._operations)

    def count_response(self, call: Entry) -> None:
        """Account for the response of a call that has ended since it left the ring."""
        if queue := self._running.pop(call, None):
            self._grow(queue, len(call.response_bytes))

    def newest_dropped(self, is_relevant: Relevance | None = None) -> int:
        """Return the sequence number of the newest dropped call that is relevant, or 0."""
        relevant = (
            sequence
            for kind, sequence in self._newest_dropped.items()
            if is_relevant is None or not self._is_enabled or is_relevant(DroppedKind(*kind))
        )
        return max(relevant, default=0)

    def clear(self) -> None:
        """Remove the calls that have ended, and forget the dropped calls."""
        for queue in self._queues():
            queue.calls = deque(call for call in queue.calls if not call.ended)
            queue.size_bytes = sum(call.size_bytes for call in queue.calls)
        self._polling_count = sum(len(queue.calls) for queue in self._polling.values())
        self._bytes = sum(queue.size_bytes for queue in self._queues())
        self._newest_dropped.clear()
        self.dropped = 0

    def _queues(self) -> list[_Queue]:
        return [self._operations, *self._polling.values()]

    def _grow(self, queue: _Queue, size_bytes: int) -> None:
        queue.size_bytes += size_bytes
        self._bytes += size_bytes
        while self._bytes > self._max_bytes:
            self._drop_oldest(max(self._queues(), key=attrgetter("size_bytes")))

    def _drop_oldest(self, queue: _Queue) -> None:
        call = queue.calls.popleft()
        size_bytes = call.size_bytes
        queue.size_bytes -= size_bytes
        self._bytes -= size_bytes
        self._polling_count -= queue is not self._operations
        self._running.pop(call, None)
        self._record_drop(call, is_uneventful(call))

    def _record_drop(self, call: Entry, uneventful: bool) -> None:
        kind = call.service, call.rpc, call.request_type, call.response_type, uneventful
        if call.sequence > self._newest_dropped.get(kind, 0):
            self._newest_dropped[kind] = call.sequence
        self.dropped += 1

"""The record of calls: the newest ones, and who is told of each as it arrives and as it ends."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from google.protobuf.message import Message

from mockdriver.cloud import CallContext
from mockdriver.journal.entry import MAX_REQUEST_BYTES, Entry
from mockdriver.journal.violations import Rule, Violations
from mockdriver.runtime import Runtime

DEFAULT_CAPACITY = 10_000
"""How many calls are remembered."""

MAX_CAPACITY = 1_000_000
"""How many it may be told to remember; a call takes about 1 KiB besides its messages."""

MAX_BYTES = 256 * 1024 * 1024
"""How many bytes the remembered requests and responses have at most, the newest call's aside."""


MAX_BEHIND = 10_000
"""How many arrivals and ends are kept for those who follow; who is further behind misses some."""


class Journal:
    """Remembers the newest `capacity` calls, fewer if they are larger than `max_bytes` together.

    `on_end` is called with each call that has ended. Recording a call takes the same short time
    however many are remembered; nothing is decoded until somebody reads it.
    """

    def __init__(
        self,
        runtime: Runtime,
        *,
        capacity: int = DEFAULT_CAPACITY,
        max_bytes: int = MAX_BYTES,
        on_end: Callable[[Entry], None] | None = None,
    ) -> None:
        self.capacity = capacity
        self._runtime = runtime
        self._lock = runtime.lock()
        self._ring: deque[Entry] = deque()
        self._max_bytes = max_bytes
        self._bytes = 0
        self._on_end = on_end
        self.sequence = 0
        """The number of the newest call."""
        self._in_flight = 0
        self._forgotten = 0
        self._newest_forgotten = 0
        # Replaced, never changed: whoever wakes the followers needs no copy.
        self._followers: tuple[CallContext, ...] = ()
        self._changes: deque[Entry] = deque()
        self._changes_made = 0
        self._violations: dict[Rule, Violations] = {}

    def begin(
        self,
        service: str,
        rpc: str,
        request_type: type[Message],
        response_type: type[Message],
        request_bytes: bytes,
        node_id: str | None,
    ) -> Entry:
        now = self._runtime.now()
        entry = Entry(service, rpc, request_type, response_type, request_bytes, node_id, now)
        if len(request_bytes) > MAX_REQUEST_BYTES:
            entry.shorten()
        with self._lock:
            self.sequence += 1
            entry.sequence, entry.calls_in_flight = self.sequence, self._in_flight
            self._in_flight += 1
            self._ring.append(entry)
            self._bytes += len(entry.request_bytes)
            if len(self._ring) > self.capacity or self._bytes > self._max_bytes:
                self._forget_oldest()
            if not self._followers:
                return entry
            followers = self._tell(entry.seen(ended=False))
        _wake(followers)
        return entry

    def end(
        self,
        entry: Entry,
        response_bytes: bytes = b"",
        *,
        code: str = "OK",
        code_number: int = 0,
        message: str = "",
    ) -> None:
        """Complete a call's record with what it was answered."""
        entry.duration_seconds = self._runtime.now() - entry.started_seconds
        entry.response_bytes = response_bytes
        entry.message = message
        entry.code_number = code_number
        followers: Sequence[CallContext] = ()
        with self._lock:
            entry.code = code
            self._in_flight -= 1
            # Only the oldest are ever dropped, and clear() leaves calls in flight.
            if self._ring and entry.sequence >= self._ring[0].sequence:
                self._bytes += len(response_bytes)
                if self._bytes > self._max_bytes:
                    self._forget_oldest()
            if self._followers:
                followers = self._tell(entry.seen(ended=True))
        if followers:
            _wake(followers)
        if self._on_end is not None:
            self._on_end(entry)

    def note(self, entry: Entry, rule: Rule, detail: str) -> None:
        """Record that the CO broke a rule with a call."""
        entry.notes = (*entry.notes, f"{rule}: {detail}")
        with self._lock:
            tally = self._violations.get(rule) or Violations(
                rule, 0, entry.sequence, entry.rpc, detail
            )
            self._violations[rule] = tally._replace(times=tally.times + 1)

    def violations(self) -> tuple[list[Violations], int]:
        """Return the violations and the number of calls since `clear`, dropped calls included."""
        with self._lock:
            return list(self._violations.values()), len(self._ring) + self._forgotten

    def entries(self) -> list[Entry]:
        """Return the remembered calls, oldest first."""
        with self._lock:
            return list(self._ring)

    def calls(self) -> list[Entry]:
        """Return the remembered calls as they are now, oldest first."""
        return self.view()[0]

    def view(self, after: int = 0) -> tuple[list[Entry], int]:
        """Return the remembered calls, and how many the record has lost because it is bounded.

        Calls no later than the sequence number `after` do not count as lost, nor do those that
        were lost before the last clear().
        """
        with self._lock:
            entries = list(self._ring)
            lost = self._forgotten if self._newest_forgotten > after else 0
        return [entry.seen(ended=entry.ended) for entry in entries], lost

    def clear(self) -> int:
        """Forget all calls that have ended; return how many those were.

        Calls in flight stay, sequence numbers go on, and the count of lost calls begins anew.
        """
        with self._lock:
            before = len(self._ring)
            self._ring = deque(entry for entry in self._ring if not entry.ended)
            self._bytes = sum(len(entry.request_bytes) for entry in self._ring)
            self._forgotten = self._newest_forgotten = 0
            self._violations.clear()
            return before - len(self._ring)

    def in_flight(self) -> int:
        with self._lock:
            return self._in_flight

    @contextmanager
    def following(
        self, caller: CallContext, *, from_start: bool = True
    ) -> Iterator[tuple[Iterator[Entry], Callable[[], tuple[list[Entry], int]]]]:
        """Have `caller` woken for each call that arrives or ends while the block runs.

        Gives the calls remembered at its beginning, if they are wanted, and a function that returns
        what came since the last time, and how many it has missed before that. Nothing comes twice.
        """
        with self._lock:
            present = [(entry, entry.ended) for entry in self._ring] if from_start else []
            self._followers = (*self._followers, caller)
            read = self._changes_made

        def take() -> tuple[list[Entry], int]:
            nonlocal read
            with self._lock:
                new, read = self._changes_made - read, self._changes_made
                kept = min(new, len(self._changes))
                return [self._changes[-back] for back in range(kept, 0, -1)], new - kept

        try:
            # One at a time: thousands of copies for each of many readers would fill the memory.
            yield (entry.seen(ended=ended) for entry, ended in present), take
        finally:
            with self._lock:
                self._followers = tuple(other for other in self._followers if other is not caller)
                if not self._followers:
                    self._changes.clear()

    def _tell(self, call: Entry) -> Sequence[CallContext]:
        """Keep what followers are told, with the lock; return who has to be woken without it."""
        self._changes.append(call)
        self._changes_made += 1
        if len(self._changes) > MAX_BEHIND:
            self._changes.popleft()
        return self._followers

    def _forget_oldest(self) -> None:
        """Drop calls until the bounds hold. Each is dropped once, so that a call stays O(1)."""
        ring, are_too_large = self._ring, self._bytes > self._max_bytes
        while len(ring) > self.capacity or (self._bytes > self._max_bytes and len(ring) > 1):
            oldest = ring.popleft()
            self._bytes -= len(oldest.request_bytes)
            if oldest.ended:
                self._bytes -= len(oldest.response_bytes)
            self._forgotten += 1
            self._newest_forgotten = oldest.sequence
        # For a follower that reads nothing, what is large is not kept either.
        while are_too_large and self._changes and self._changes[0].sequence < ring[0].sequence:
            self._changes.popleft()


def _wake(followers: Sequence[CallContext]) -> None:
    # Without the lock: whoever wakes up takes it first of all.
    for follower in followers:
        follower.wake()

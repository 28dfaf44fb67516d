"""A ring buffer of recent calls, which notifies subscribers when a call arrives or ends."""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from operator import attrgetter

from google.protobuf.message import Message

from mockdriver.cloud import CallContext
from mockdriver.journal.entry import MAX_REQUEST_BYTES, Entry
from mockdriver.journal.older_calls import OlderCalls, Relevance
from mockdriver.journal.polling import POLLING_RPCS, is_uneventful
from mockdriver.journal.summary import Summary, SummaryRecord
from mockdriver.journal.violations import Finding, OptionalCheck, Rule, Violations
from mockdriver.message_text import plural
from mockdriver.runtime import Runtime

DEFAULT_CAPACITY = 10_000
"""The default number of calls to retain."""

MAX_CAPACITY = 1_000_000
"""The largest allowed capacity. An entry uses about 1 KiB in addition to its messages."""

MAX_BYTES = 256 * 1024 * 1024
"""The limit on the total size of the messages in the ring. The newest call is always retained.

The older calls can use another quarter of this.
"""


BEFORE_FIRST_CALL = -1
"""The `after` value of a call filter that means "before the first call".

Sequence numbers start at 1, but 0 cannot be used for this, because it means that `after` is unset.
"""

RESTART_STRIDE = 1_000_000
"""After n restarts, sequence numbers start above n * RESTART_STRIDE, so that none is reused."""

MAX_BUFFERED_EVENTS = 10_000
"""The number of events buffered for subscribers. A subscriber further behind misses events."""


class Journal:
    """Retains the newest `capacity` calls, or fewer if their messages exceed `max_bytes`.

    It also retains the older calls that only polling has displaced; see `OlderCalls`.

    `on_end` is called with each completed call. Recording a call takes constant time, and messages
    are decoded only when they are read.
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
        self._operations = 0
        """The number of calls in the ring that are not polling."""
        self._older = OlderCalls(capacity, max_bytes // 4)
        self._max_bytes = max_bytes
        self._bytes = 0
        self._on_end = on_end
        self.sequence = 0
        """The sequence number of the newest call."""
        self.window_start = 0
        """The sequence number after which the journal's record begins.

        Calls up to this number were removed by `clear`, or were served before a restart.
        """
        self.cleared_through = 0
        """Like `window_start`, but it stays the same when a process resumes a state file."""
        self.persist_clear: Callable[[int, frozenset[int]], None] | None = None
        """A callback that stores `cleared_through` and `carried_over` before they change."""
        self.carried_over: frozenset[int] = frozenset()
        """The sequence numbers of the calls that were in flight at the last `clear`.

        They remain in the journal, even if their numbers are below `window_start`.
        """
        self.unread: dict[str, int] = {}
        """The RPCs with a call that timed out in the server's queue, and so has no entry.

        Each value is the sequence number of the newest call at that time.
        """
        self.latest_findings = deque[Violations](maxlen=DEFAULT_CAPACITY)
        """What `count` has received, before it is added up. Read a copy."""
        self._in_flight: set[Entry] = set()
        # Copy-on-write, so that subscribers can be woken outside the lock without a copy.
        self._subscribers: tuple[CallContext, ...] = ()
        self._events: deque[Entry] = deque()
        self._event_count = 0
        self._summary = Summary()

    def skip_earlier_processes(self, count: int) -> None:
        """Skip the sequence numbers of `count` earlier processes. Call this before serving."""
        self.sequence = self.window_start = max(self.sequence, count * RESTART_STRIDE)
        self.cleared_through = self.window_start

    def resume(self, earlier: SummaryRecord, persist: Callable[[SummaryRecord], None]) -> None:
        """Take over the summary of earlier processes, and pass every change to `persist`."""
        with self._lock:
            self._summary.set_mark(self.sequence)
            self._summary.resume(earlier, persist)

    @property
    def earlier(self) -> SummaryRecord:
        """What earlier processes served since the journal was last cleared."""
        return self._summary.earlier

    def set_mark(self) -> int:
        """Return the newest sequence number, for use with `earlier.since` after a restart."""
        with self._lock:
            self._summary.set_mark(self.sequence)
            return self.sequence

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
            entry.truncate_request()
        with self._lock:
            self.sequence += 1
            entry.sequence, entry.calls_in_flight = self.sequence, len(self._in_flight)
            self._in_flight.add(entry)
            self._ring.append(entry)
            if rpc not in self._summary.rpcs:
                self._summary.add_rpc(rpc)
            self._bytes += len(entry.request_bytes)
            if rpc not in POLLING_RPCS:
                self._operations += 1
                self._older.make_room(self._operations)
            if len(self._ring) > self.capacity or self._bytes > self._max_bytes:
                self._evict_oldest()
            if not self._subscribers:
                return entry
            subscribers = self._publish(entry.snapshot(ended=False))
        _wake(subscribers)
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
        """Record a call's response or error."""
        entry.duration_seconds = self._runtime.now() - entry.started_seconds
        entry.response_bytes = response_bytes
        entry.message = message
        entry.code_number = code_number
        if (deadline := entry.deadline) is not None:
            entry.timed_out, entry.timeout_seconds = deadline.has_passed(), deadline.timeout_seconds
            entry.deadline = None
        subscribers: Sequence[CallContext] = ()
        with self._lock:
            entry.code = code
            self._in_flight.discard(entry)
            if not is_uneventful(entry):
                self._summary.add_eventful(entry.rpc)
            # Comparing sequence numbers shows whether the entry is still in the ring, because only
            # the oldest entries leave it and clear() keeps calls in flight.
            if self._ring and entry.sequence >= self._ring[0].sequence:
                self._bytes += len(response_bytes)
                if self._bytes > self._max_bytes:
                    self._evict_oldest()
            else:
                self._older.count_response(entry)
            if self._subscribers:
                subscribers = self._publish(entry.snapshot(ended=True))
        if subscribers:
            _wake(subscribers)
        if self._on_end is not None:
            self._on_end(entry)

    def note(self, entry: Entry, finding: Finding) -> None:
        """Record a violation in the call's notes, or dangerous behavior in its warnings."""
        rule, detail, deviation, former_rule = finding
        entry.findings = (*entry.findings, finding)
        if isinstance(rule, Rule):
            entry.notes = (*entry.notes, f"{rule}: {detail}")
        else:
            entry.warnings = (*entry.warnings, f"{rule}: {detail}")
        if former_rule:
            entry.former_notes = (*entry.former_notes, f"{former_rule}: {detail}")
        self.count(Violations(rule, 1, entry.sequence, entry.rpc, detail, deviation, former_rule))

    def count(self, tally: Violations) -> None:
        """Add findings to the totals, without showing them on a call."""
        with self._lock:
            self._summary.add_finding(tally)
            self.latest_findings.append(tally)

    def set_provisional(self, findings: Iterable[Violations]) -> None:
        """Name the findings that can still be withdrawn, so that a restart does not lose them."""
        with self._lock:
            self._summary.set_provisional(filter(self.covers, findings))

    def covers(self, tally: Violations) -> bool:
        """Return whether a finding is about a call that `clear` has not removed."""
        return tally.sequence > self.cleared_through or tally.sequence in self.carried_over

    def note_eventful(self, rpc: str) -> None:
        """Record that a call is about to wait, so that a crash can make it fail."""
        with self._lock:
            self._summary.add_eventful(rpc)

    def note_unread(self, rpc: str) -> None:
        """Record that a call timed out before the server read its request."""
        with self._lock:
            self.unread = {**self.unread, rpc: self.sequence}

    def violations(self) -> tuple[list[Violations], int]:
        """Return the violation and warning counts, and the number of calls, since `clear`.

        The number of calls includes those that the journal has dropped.
        """
        with self._lock:
            calls = len(self._ring) + len(self._older) + self._older.dropped
            tallies = list(self._summary.tallies.values())
        return [item for item in tallies if not isinstance(item.rule, OptionalCheck)], calls

    def optional_findings(self) -> list[Violations]:
        """Return the counts of the optional checks' findings since `clear`."""
        with self._lock:
            tallies = list(self._summary.tallies.values())
        return [item for item in tallies if isinstance(item.rule, OptionalCheck)]

    def entries(self, after: int = 0) -> list[Entry]:
        """Return the live entries after a sequence number, oldest first.

        The entry of a call in flight can still change.
        """
        return self.view(after)[0]

    def calls(self, after: int = 0) -> list[Entry]:
        """Return snapshots of the entries after a sequence number, oldest first."""
        return [entry.snapshot(ended=entry.ended) for entry in self.entries(after)]

    def view(self, after: int = 0) -> tuple[list[Entry], int]:
        """Return the result of `entries`, and the number of calls dropped since `clear`."""
        with self._lock:
            return self._retained(after), self._older.dropped

    def outside_window(self, after: int) -> str:
        """Return why the journal cannot report the calls since sequence number `after`, or "".

        There are two possible reasons. No call has the number `after` yet, or the record of later
        calls was lost because the journal was cleared or the server restarted.
        """
        if after > self.sequence:
            return f"there is no call {after} yet, so the server may have restarted since"
        if after and max(after, 0) < self.window_start:
            point = f"call {after}" if after > 0 else "the starting point"
            return f"the journal was cleared or the server restarted after {point}"
        return ""

    def has_dropped(self, after: int, is_relevant: Relevance | None = None) -> bool:
        """Return whether a call since `after` was dropped. By default, every call is relevant."""
        with self._lock:
            return self._older.newest_dropped(is_relevant) > max(after, 0)

    def gap(self, after: int, is_relevant: Relevance | None = None) -> str:
        """Explain why some relevant calls since `after` are missing, or return an empty string."""
        with self._lock:
            if self._older.newest_dropped(is_relevant) > max(after, 0):
                dropped = plural(self._older.dropped, "older call")
                return f"the journal dropped {dropped}; raise --journal-size"
            return self.outside_window(after)

    def clear(self) -> int:
        """Remove all completed calls, and return the number removed.

        Calls in flight are kept and sequence numbers continue. The counts of dropped calls and of
        violations are reset, and the calls of earlier processes no longer count as missing.
        """
        with self._lock:
            entries = self._retained()
            cleared = (entry.sequence for entry in reversed(entries) if entry.ended)
            start = max(self.window_start, self._older.newest_dropped(), next(cleared, 0))
            carried_over = frozenset(entry.sequence for entry in entries if not entry.ended)
            if self.persist_clear is not None:
                self.persist_clear(start, carried_over)
            self.window_start = self.cleared_through = start
            self.carried_over = carried_over
            self._ring = deque(entry for entry in self._ring if not entry.ended)
            self._operations = sum(entry.rpc not in POLLING_RPCS for entry in self._ring)
            self._bytes = sum(len(entry.request_bytes) for entry in self._ring)
            self._older.clear()
            self._summary.clear(entry.rpc for entry in entries if not entry.ended)
            self.unread = {}
            self.latest_findings.clear()
            return len(entries) - len(carried_over)

    def start_over(self, newest: int) -> bool:
        """Restart the sequence numbers at 1, after `clear`.

        Returns False instead if a call is in flight, or has arrived since the call `newest`.
        """
        with self._lock:
            if self._in_flight or self.sequence != newest:
                return False
            if self.persist_clear is not None:
                self.persist_clear(0, frozenset())
            self.sequence = self.window_start = self.cleared_through = 0
            self.carried_over = frozenset()
            self._summary.set_mark(0)
            return True

    def in_flight(self) -> int:
        with self._lock:
            return len(self._in_flight)

    def running(self) -> list[Entry]:
        """Return the calls in flight, including those that the journal has dropped."""
        with self._lock:
            return list(self._in_flight)

    @contextmanager
    def subscribe(
        self, caller: CallContext, *, from_start: bool = True, after: int = 0
    ) -> Iterator[tuple[Iterator[Entry], Callable[[], tuple[list[Entry], int]]]]:
        """Wake `caller` whenever a call arrives or ends, for the duration of the block.

        Yields the existing calls (none unless `from_start`) and a function that polls for events.
        Existing calls up to the sequence number `after` are omitted.

        An event is a snapshot of a call, taken when the call arrives or ends. The function returns
        the new events, and the number of events lost because the buffer overflowed. No event is
        delivered twice.
        """
        with self._lock:
            entries = self._retained(after) if from_start else []
            existing = [(entry, entry.ended) for entry in entries]
            self._subscribers = (*self._subscribers, caller)
            cursor = self._event_count

        def take() -> tuple[list[Entry], int]:
            nonlocal cursor
            with self._lock:
                new, cursor = self._event_count - cursor, self._event_count
                available = min(new, len(self._events))
                return [self._events[-back] for back in range(available, 0, -1)], new - available

        try:
            # Copy lazily. Thousands of copies for each subscriber would use too much memory.
            yield (entry.snapshot(ended=ended) for entry, ended in existing), take
        finally:
            with self._lock:
                self._subscribers = tuple(
                    other for other in self._subscribers if other is not caller
                )
                if not self._subscribers:
                    self._events.clear()

    def _publish(self, call: Entry) -> Sequence[CallContext]:
        """Buffer an event and return the subscribers to wake. The lock must be held."""
        self._events.append(call)
        self._event_count += 1
        if len(self._events) > MAX_BUFFERED_EVENTS:
            self._events.popleft()
        return self._subscribers

    def _retained(self, after: int = 0) -> list[Entry]:
        """Return the entries after a sequence number, oldest first. The lock must be held."""
        if self._ring and after >= self._ring[0].sequence:
            entries = [*islice(reversed(self._ring), max(0, self.sequence - after))][::-1]
        else:
            entries = [*self._older, *self._ring]
        return entries[bisect_right(entries, after, key=attrgetter("sequence")) :]

    def _evict_oldest(self) -> None:
        """Move calls out of the ring until it meets its limits, in amortized constant time."""
        ring, over_byte_limit = self._ring, self._bytes > self._max_bytes
        while len(ring) > self.capacity or (self._bytes > self._max_bytes and len(ring) > 1):
            oldest = ring.popleft()
            self._bytes -= oldest.size_bytes
            if oldest.rpc not in POLLING_RPCS:
                self._operations -= 1
            self._older.add(oldest, self._operations)
        # Also drop their events, so that a stalled subscriber cannot retain large messages.
        while over_byte_limit and self._events and self._events[0].sequence < ring[0].sequence:
            self._events.popleft()


def _wake(subscribers: Sequence[CallContext]) -> None:
    # Call this outside the lock, because each woken thread immediately acquires it.
    for subscriber in subscribers:
        subscriber.wake()

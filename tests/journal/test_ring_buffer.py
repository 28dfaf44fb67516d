"""Compares the journal's ring buffer with a reference model under random operations."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.journal import Entry
from tests.journal.small_journal import SmallJournal
from tests.seeds import examples

CAPACITY, MAX_BYTES = 5, 100


@dataclass
class ModelCall:
    """The model's view of a call."""

    entry: Entry
    request_bytes: int
    response_bytes: int = 0
    ended: bool = False

    @property
    def size(self) -> int:
        return self.request_bytes + self.response_bytes


@dataclass
class Subscriber:
    """A subscription and the events that it should receive."""

    subscription: Any
    take: Any
    expected: list[tuple[int, bool]] = field(default_factory=list)


class RingMachine(RuleBasedStateMachine):
    """Interleaves call arrivals, completions, clearing and subscriptions."""

    def __init__(self) -> None:
        super().__init__()
        self.recorder = SmallJournal(CAPACITY, max_bytes=MAX_BYTES)
        self.retained: list[ModelCall] = []
        self.running: list[ModelCall] = []
        self.dropped = 0
        self.call_count = 0
        self.subscribers: list[Subscriber] = []

    def _drop_oldest(self) -> None:
        while len(self.retained) > CAPACITY or (
            len(self.retained) > 1 and sum(call.size for call in self.retained) > MAX_BYTES
        ):
            self.retained.pop(0)
            self.dropped += 1

    @rule(size=st.integers(0, 120))
    def begin_call(self, size: int) -> None:
        entry = self.recorder.begin(bytes(size))
        self.call_count += 1
        assert entry.sequence == self.call_count
        assert entry.calls_in_flight == len(self.running)
        call = ModelCall(entry, size)
        self.retained.append(call)
        self.running.append(call)
        self._drop_oldest()
        for subscriber in self.subscribers:
            subscriber.expected.append((entry.sequence, False))

    @precondition(lambda self: self.running)
    @rule(data=st.data(), size=st.integers(0, 120))
    def end_call(self, data: st.DataObject, size: int) -> None:
        call = data.draw(st.sampled_from(self.running))
        self.running.remove(call)
        response = csi_pb2.GetPluginInfoResponse(name="x" * size)
        call.response_bytes, call.ended = response.ByteSize(), True
        self.recorder.end(call.entry, response=response)
        self._drop_oldest()
        for subscriber in self.subscribers:
            subscriber.expected.append((call.entry.sequence, True))

    @rule()
    def clear(self) -> None:
        ended = [call for call in self.retained if call.ended]
        assert self.recorder.journal.clear() == len(ended)
        self.retained = [call for call in self.retained if not call.ended]
        self.dropped = 0

    @precondition(lambda self: len(self.subscribers) < 3)
    @rule()
    def subscribe(self) -> None:
        subscription = self.recorder.journal.subscribe(CallContext(self.recorder.runtime))
        snapshots, take = subscription.__enter__()
        existing = list(snapshots)
        assert [entry.sequence for entry in existing] == [
            call.entry.sequence for call in self.retained
        ]
        assert [entry.ended for entry in existing] == [call.ended for call in self.retained]
        self.subscribers.append(Subscriber(subscription, take))

    @precondition(lambda self: self.subscribers)
    @rule(data=st.data())
    def read_events(self, data: st.DataObject) -> None:
        subscriber = data.draw(st.sampled_from(self.subscribers))
        entries, missed = subscriber.take()
        actual = [(entry.sequence, entry.ended) for entry in entries]
        # A journal over its byte limit also drops its oldest events. `missed` counts those.
        assert actual == subscriber.expected[missed:]
        subscriber.expected.clear()

    @precondition(lambda self: self.subscribers)
    @rule()
    def unsubscribe(self) -> None:
        self.subscribers.pop().subscription.__exit__(None, None, None)
        assert len(self.recorder.journal._subscribers) == len(self.subscribers)

    @invariant()
    def journal_retains_the_newest_calls_that_fit(self) -> None:
        entries, dropped = self.recorder.journal.view()
        for after in range(-1, self.recorder.journal.sequence + 2):
            later = [entry for entry in entries if entry.sequence > after]
            assert self.recorder.journal.entries(after) == later
        assert [entry.sequence for entry in entries] == [
            call.entry.sequence for call in self.retained
        ]
        assert dropped == self.dropped
        assert self.recorder.journal.in_flight() == len(self.running)
        assert self.recorder.journal._bytes == sum(call.size for call in self.retained)


TestJournalMatchesModel = RingMachine.TestCase
TestJournalMatchesModel.settings = settings(
    max_examples=examples(50), stateful_step_count=40, deadline=None
)

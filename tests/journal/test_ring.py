"""The record of calls beside a naive one, which keeps everything and looks at all of it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.journal import Entry
from tests.journal.recorded import SmallJournal

CAPACITY, MAX_BYTES = 5, 100


@dataclass
class Fact:
    """What the model knows of a call."""

    entry: Entry
    request_bytes: int
    response_bytes: int = 0
    ended: bool = False

    @property
    def size(self) -> int:
        return self.request_bytes + self.response_bytes


@dataclass
class Follow:
    """Somebody who follows, and what he should have been told."""

    stack: Any
    take: Any
    expected: list[tuple[int, bool]] = field(default_factory=list)


class RingMachine(RuleBasedStateMachine):
    """Calls arrive and end in any order, are cleared, pushed out, and followed."""

    def __init__(self) -> None:
        super().__init__()
        self.small = SmallJournal(CAPACITY, max_bytes=MAX_BYTES)
        self.kept: list[Fact] = []
        self.running: list[Fact] = []
        self.lost = 0
        self.made = 0
        self.follows: list[Follow] = []

    def _push_out(self) -> None:
        while len(self.kept) > CAPACITY or (
            len(self.kept) > 1 and sum(fact.size for fact in self.kept) > MAX_BYTES
        ):
            self.kept.pop(0)
            self.lost += 1

    @rule(size=st.integers(0, 120))
    def a_call_arrives(self, size: int) -> None:
        entry = self.small.begin(bytes(size))
        self.made += 1
        assert entry.sequence == self.made
        assert entry.calls_in_flight == len(self.running)
        fact = Fact(entry, size)
        self.kept.append(fact)
        self.running.append(fact)
        self._push_out()
        for follow in self.follows:
            follow.expected.append((entry.sequence, False))

    @precondition(lambda self: self.running)
    @rule(data=st.data(), size=st.integers(0, 120))
    def a_call_ends(self, data: st.DataObject, size: int) -> None:
        fact = data.draw(st.sampled_from(self.running))
        self.running.remove(fact)
        response = csi_pb2.GetPluginInfoResponse(name="x" * size)
        fact.response_bytes, fact.ended = response.ByteSize(), True
        self.small.end(fact.entry, response=response)
        self._push_out()
        for follow in self.follows:
            follow.expected.append((fact.entry.sequence, True))

    @rule()
    def the_record_is_cleared(self) -> None:
        ended = [fact for fact in self.kept if fact.ended]
        assert self.small.journal.clear() == len(ended)
        self.kept = [fact for fact in self.kept if not fact.ended]
        self.lost = 0

    @precondition(lambda self: len(self.follows) < 3)
    @rule()
    def somebody_begins_to_follow(self) -> None:
        stack = self.small.journal.following(CallContext(self.small.runtime))
        remembered, take = stack.__enter__()
        present = list(remembered)
        assert [moment.sequence for moment in present] == [
            fact.entry.sequence for fact in self.kept
        ]
        assert [moment.ended for moment in present] == [fact.ended for fact in self.kept]
        self.follows.append(Follow(stack, take))

    @precondition(lambda self: self.follows)
    @rule(data=st.data())
    def somebody_takes_what_there_is(self, data: st.DataObject) -> None:
        follow = data.draw(st.sampled_from(self.follows))
        moments, missed = follow.take()
        found = [(moment.sequence, moment.ended) for moment in moments]
        assert found == follow.expected[missed:]  # large ones are not kept for him
        follow.expected.clear()

    @precondition(lambda self: self.follows)
    @rule()
    def somebody_stops_following(self) -> None:
        self.follows.pop().stack.__exit__(None, None, None)
        assert len(self.small.journal._followers) == len(self.follows)

    @invariant()
    def the_record_is_the_newest_that_fits(self) -> None:
        moments, lost = self.small.journal.view()
        assert [moment.sequence for moment in moments] == [
            fact.entry.sequence for fact in self.kept
        ]
        assert lost == self.lost
        assert self.small.journal.in_flight() == len(self.running)
        assert self.small.journal._bytes == sum(fact.size for fact in self.kept)


TestRing = RingMachine.TestCase
TestRing.settings = settings(max_examples=50, stateful_step_count=40, deadline=None)

"""Waiting until calls have come, whatever races with it. Nobody polls, no wake-up is lost.

In the seeded runtime a lost wake-up is a `Deadlock` or a wait that ends too late; both fail a test.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.journal import journal
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.waiting import CallsNotSeen, wait_for_calls
from mockdriver.runtime import VirtualRuntime
from mockdriver.validation.errors import InvalidInput
from tests.journal.recorded import SmallJournal
from tests.seeded_runtime import SeededRuntime

SEEDS = range(100)
PROBE = CallFilter(rpc="Probe")


class Racing:
    """A journal on the seeded runtime, with somebody who waits for its calls."""

    def __init__(self, seed: int = 0, capacity: int = 100) -> None:
        self.runtime = SeededRuntime(seed)
        self.small = SmallJournal(capacity, runtime=self.runtime)
        self.caller = CallContext(self.runtime)
        self.outcome: list[int] | str = "none"
        self.ended_at: float | None = None

    def wait(self, wanted: CallFilter = PROBE, **fields: Any) -> Callable[[], None]:
        """Make a task that waits."""

        def task() -> None:
            try:
                found = wait_for_calls(
                    self.small.journal, wanted, self.caller, self.runtime, **fields
                )
                self.outcome = [moment.sequence for moment in found]
            except (CallsNotSeen, CallerGone) as error:
                self.outcome = f"{type(error).__name__}: {error}"
            self.ended_at = self.runtime.now()

        return task

    def calls(self, *rpcs: str, takes_seconds: float = 0.0) -> Callable[[], None]:
        """Make a task that makes calls, one after the other."""

        def task() -> None:
            for rpc in rpcs:
                entry = self.small.begin(b"", rpc)
                if takes_seconds:
                    self.pause(takes_seconds)
                self.small.end(entry)

        return task

    def pause(self, seconds: float) -> None:
        self.runtime.wait(self.runtime.event(), self.runtime.now() + seconds)

    def run(self, *tasks: Callable[[], None]) -> list[int] | str:
        """Run tasks at once; return what the one who waits has got."""
        self.runtime.run(*tasks)
        assert self.small.journal._followers == ()
        return self.outcome


@pytest.mark.parametrize("seed", SEEDS)
def test_a_wait_ends_when_enough_calls_match_whatever_the_order(seed: int) -> None:
    racing = Racing(seed)
    outcome = racing.run(
        racing.wait(count=3),
        racing.calls("Probe", "DeleteVolume", "Probe"),
        racing.calls("DeleteVolume", "Probe"),
    )
    assert isinstance(outcome, list)
    assert len(outcome) == 3
    assert outcome == sorted(outcome)
    assert racing.ended_at == 0


@pytest.mark.parametrize(("arrived", "ended_at"), [(False, 3), (True, 0)])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_call_counts_when_it_ends_or_if_wanted_when_it_arrives(
    seed: int, arrived: bool, ended_at: float
) -> None:
    racing = Racing(seed)
    calls = racing.calls("Probe", takes_seconds=3)
    assert racing.run(racing.wait(arrived=arrived), calls) == [1]
    assert racing.ended_at == ended_at


@pytest.mark.parametrize("seed", SEEDS)
def test_calls_with_the_code_running_are_counted_while_they_run_at_the_same_time(seed: int) -> None:
    racing = Racing(seed)

    def delete_later() -> None:
        racing.pause(5)
        racing.calls("DeleteVolume")()

    outcome = racing.run(
        racing.wait(CallFilter(code="RUNNING"), count=2),
        racing.calls("Probe", "Probe", "Probe", takes_seconds=2),
        delete_later,
    )
    # The third Probe runs from 4 s to 6 s, and DeleteVolume arrives in between.
    assert outcome == [3, 4]
    assert racing.ended_at == 5


@pytest.mark.parametrize("seed", SEEDS)
def test_when_the_time_is_over_the_wait_says_what_was_seen(seed: int) -> None:
    racing = Racing(seed)
    outcome = racing.run(
        racing.wait(count=3, timeout_seconds=2.5), racing.calls("Probe", "DeleteVolume", "Probe")
    )
    assert outcome == (
        'CallsNotSeen: timed out after 2.5 s: found 2 of 3 calls with rpc="Probe"; '
        "nearest: call 2, DeleteVolume OK"
    )
    assert racing.ended_at == 2.5


def test_a_timeout_of_nothing_looks_once() -> None:
    racing = Racing()
    assert str(racing.run(racing.wait(timeout_seconds=0))).startswith(
        "CallsNotSeen: timed out after 0 s"
    )
    racing.small.call(b"", "Probe")
    assert racing.run(racing.wait(timeout_seconds=0)) == [1]


@pytest.mark.parametrize("seed", SEEDS)
def test_whoever_leaves_does_not_wait_on(seed: int) -> None:
    racing = Racing(seed)

    def leave() -> None:
        racing.pause(1)
        racing.caller.cancel()

    assert racing.run(racing.wait(), leave) == "CallerGone: the request was canceled or timed out"
    assert racing.ended_at == 1


@pytest.mark.parametrize("seed", SEEDS)
def test_clearing_the_record_takes_nothing_from_a_wait(seed: int) -> None:
    racing = Racing(seed)

    def clear_between() -> None:
        racing.calls("Probe")()
        racing.pause(1)
        racing.small.journal.clear()
        racing.calls("Probe")()

    assert racing.run(racing.wait(count=2), clear_between) == [1, 2]


@pytest.mark.parametrize("count", [0, -1, 101])
def test_a_count_that_the_record_cannot_hold_is_a_mistake(count: int) -> None:
    small = SmallJournal(capacity=100)
    with pytest.raises(InvalidInput, match=f"count: {count} is not allowed; expected 1 to 100"):
        wait_for_calls(
            small.journal, PROBE, CallContext(small.runtime), VirtualRuntime(), count=count
        )


# ------------------------------------------------------------------------------------ far behind


class _Slow(CallContext):
    """A caller that finds many calls made when it comes to look."""

    def __init__(self, runtime: VirtualRuntime, make_calls: Callable[[], None]) -> None:
        super().__init__(runtime)
        self._make_calls: list[Callable[[], None]] = [make_calls]

    def prepare(self) -> None:
        super().prepare()
        while self._make_calls:
            self._make_calls.pop()()


def test_a_wait_that_misses_calls_does_not_count_what_it_has_seen_running_before(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(journal, "MAX_BEHIND", 2)
    runtime = VirtualRuntime()
    small = SmallJournal(2, runtime=runtime)
    first = small.begin(b"", "Probe")

    def make_calls() -> None:
        small.call()
        small.call()
        small.end(first)  # nobody is told, and the record has lost it
        small.begin(b"", "Probe")

    caller = _Slow(runtime, make_calls)
    with runtime.working(), pytest.raises(CallsNotSeen, match="1 of 2 calls"):
        wait_for_calls(
            small.journal, CallFilter(rpc="Probe", code="RUNNING"), caller, runtime, count=2
        )


# ------------------------------------------------------------------------------- virtual clock


def test_a_wait_on_the_virtual_clock_lets_it_jump_to_its_end() -> None:
    runtime = VirtualRuntime()
    small = SmallJournal(runtime=runtime)
    with runtime.working(), pytest.raises(CallsNotSeen, match="timed out after 3600 s"):
        wait_for_calls(small.journal, PROBE, CallContext(runtime), runtime, timeout_seconds=3600)
    assert runtime.now() == 3600

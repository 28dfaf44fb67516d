"""Waiting for calls, under seeded interleavings.

In the seeded runtime, a lost wakeup causes a `Deadlock` or a late return, and either fails the
test.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.journal import journal
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.waiting import CallsNotSeen, wait_for_calls
from mockdriver.runtime import VirtualRuntime
from mockdriver.validation.errors import InvalidInput
from tests.journal.small_journal import SmallJournal
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

SEEDS = seeds(100)
PROBE = CallFilter(rpc="Probe")


class WaitRace:
    """A journal on the seeded runtime, with one client that waits for calls."""

    def __init__(self, seed: int = 0, capacity: int = 100) -> None:
        self.runtime = SeededRuntime(seed)
        self.recorder = SmallJournal(capacity, runtime=self.runtime)
        self.caller = CallContext(self.runtime)
        self.outcome: list[int] | str = "none"
        self.ended_at: float | None = None

    def wait(self, call_filter: CallFilter = PROBE, **fields: Any) -> Callable[[], None]:
        """Return a task that waits for calls and records the outcome."""

        def task() -> None:
            try:
                matches = wait_for_calls(
                    self.recorder.journal, call_filter, self.caller, self.runtime, **fields
                )
                self.outcome = [entry.sequence for entry in matches]
            except (CallsNotSeen, CallerGone) as error:
                self.outcome = f"{type(error).__name__}: {error}"
            self.ended_at = self.runtime.now()

        return task

    def calls(self, *rpcs: str, duration_seconds: float = 0.0) -> Callable[[], None]:
        """Return a task that records the calls in order."""

        def task() -> None:
            for rpc in rpcs:
                entry = self.recorder.begin(b"", rpc)
                if duration_seconds:
                    self.pause(duration_seconds)
                self.recorder.end(entry)

        return task

    def pause(self, seconds: float) -> None:
        self.runtime.wait(self.runtime.event(), self.runtime.now() + seconds)

    def run(self, *tasks: Callable[[], None]) -> list[int] | str:
        """Run the tasks concurrently, and return the outcome of the wait."""
        self.runtime.run(*tasks)
        assert self.recorder.journal._subscribers == ()
        return self.outcome


@pytest.mark.parametrize("seed", SEEDS)
def test_wait_returns_once_enough_calls_match(seed: int) -> None:
    race = WaitRace(seed)
    outcome = race.run(
        race.wait(count=3),
        race.calls("Probe", "DeleteVolume", "Probe"),
        race.calls("DeleteVolume", "Probe"),
    )
    assert isinstance(outcome, list)
    assert len(outcome) == 3
    assert outcome == sorted(outcome)
    assert race.ended_at == 0


@pytest.mark.parametrize(("arrived", "ended_at"), [(False, 3), (True, 0)])
@pytest.mark.parametrize("seed", SEEDS)
def test_wait_counts_a_call_when_it_ends_or_optionally_when_it_arrives(
    seed: int, arrived: bool, ended_at: float
) -> None:
    race = WaitRace(seed)
    calls = race.calls("Probe", duration_seconds=3)
    assert race.run(race.wait(arrived=arrived), calls) == [1]
    assert race.ended_at == ended_at


@pytest.mark.parametrize("seed", SEEDS)
def test_wait_for_running_calls_counts_only_concurrent_calls(seed: int) -> None:
    race = WaitRace(seed)

    def delete_later() -> None:
        race.pause(5)
        race.calls("DeleteVolume")()

    outcome = race.run(
        race.wait(CallFilter(code="RUNNING"), count=2),
        race.calls("Probe", "Probe", "Probe", duration_seconds=2),
        delete_later,
    )
    # The third Probe runs from 4 s to 6 s, and DeleteVolume arrives in between.
    assert outcome == [3, 4]
    assert race.ended_at == 5


@pytest.mark.parametrize("seed", SEEDS)
def test_wait_timeout_reports_the_match_count_and_the_closest_calls(seed: int) -> None:
    race = WaitRace(seed)
    outcome = race.run(
        race.wait(count=3, timeout_seconds=2.5), race.calls("Probe", "DeleteVolume", "Probe")
    )
    assert outcome == (
        'CallsNotSeen: timed out after 2.5 s: found 2 of 3 calls with rpc="Probe"; '
        "nearest: call 2, DeleteVolume OK"
    )
    assert race.ended_at == 2.5


def test_wait_timeout_reports_dropped_calls_and_no_fields_of_another_rpc() -> None:
    recorder = SmallJournal(capacity=1)
    recorder.call(csi_pb2.ControllerPublishVolumeRequest(volume_id="v"), "ControllerPublishVolume")
    recorder.call(csi_pb2.DeleteVolumeRequest(volume_id="v"))
    publish = CallFilter(rpc="ControllerPublishVolume", request={"volume_id": "v"})
    runtime = recorder.runtime

    with pytest.raises(CallsNotSeen) as raised:
        wait_for_calls(recorder.journal, publish, CallContext(runtime), runtime, timeout_seconds=0)

    assert str(raised.value).endswith(
        "(the journal dropped 1 older call; raise --journal-size); nearest: call 2, DeleteVolume OK"
    )


def test_wait_with_zero_timeout_checks_the_journal_once() -> None:
    race = WaitRace()
    assert str(race.run(race.wait(timeout_seconds=0))).startswith(
        "CallsNotSeen: timed out after 0 s"
    )
    race.recorder.call(b"", "Probe")
    assert race.run(race.wait(timeout_seconds=0)) == [1]


@pytest.mark.parametrize("seed", SEEDS)
def test_cancellation_ends_a_wait_for_calls(seed: int) -> None:
    race = WaitRace(seed)

    def cancel() -> None:
        race.pause(1)
        race.caller.cancel()

    assert race.run(race.wait(), cancel) == "CallerGone: the request was canceled or timed out"
    assert race.ended_at == 1


@pytest.mark.parametrize("seed", SEEDS)
def test_clearing_the_journal_keeps_calls_already_counted_by_a_wait(seed: int) -> None:
    race = WaitRace(seed)

    def clear_between() -> None:
        race.calls("Probe")()
        race.pause(1)
        race.recorder.journal.clear()
        race.calls("Probe")()

    assert race.run(race.wait(count=2), clear_between) == [1, 2]


@pytest.mark.parametrize("count", [0, -1, 101])
def test_wait_rejects_a_count_outside_the_journal_capacity(count: int) -> None:
    recorder = SmallJournal(capacity=100)
    with pytest.raises(InvalidInput, match=f"count: {count} is not allowed; expected 1 to 100"):
        wait_for_calls(
            recorder.journal, PROBE, CallContext(recorder.runtime), VirtualRuntime(), count=count
        )


# ------------------------------------------------------------------------------------ missed events


class _SlowCaller(CallContext):
    """A waiting client that falls behind: `make_calls` runs before it first reads events."""

    def __init__(self, runtime: VirtualRuntime, make_calls: Callable[[], None]) -> None:
        super().__init__(runtime)
        self._make_calls: list[Callable[[], None]] = [make_calls]

    def prepare(self) -> None:
        super().prepare()
        while self._make_calls:
            self._make_calls.pop()()


def test_wait_discards_stale_running_calls_after_missing_events(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(journal, "MAX_BUFFERED_EVENTS", 2)
    runtime = VirtualRuntime()
    recorder = SmallJournal(2, runtime=runtime)
    first = recorder.begin(b"", "Probe")

    def make_calls() -> None:
        recorder.call()
        recorder.call()
        # The waiter is too far behind to see `first` end, and the journal has already dropped
        # that call. The waiter must still stop counting `first` as running.
        recorder.end(first)
        recorder.begin(b"", "Probe")

    caller = _SlowCaller(runtime, make_calls)
    with runtime.working(), pytest.raises(CallsNotSeen, match="1 of 2 calls"):
        wait_for_calls(
            recorder.journal, CallFilter(rpc="Probe", code="RUNNING"), caller, runtime, count=2
        )


# ------------------------------------------------------------------------------- virtual clock


def test_virtual_clock_advances_to_the_wait_timeout() -> None:
    runtime = VirtualRuntime()
    recorder = SmallJournal(runtime=runtime)
    with runtime.working(), pytest.raises(CallsNotSeen, match="timed out after 3600 s"):
        wait_for_calls(recorder.journal, PROBE, CallContext(runtime), runtime, timeout_seconds=3600)
    assert runtime.now() == 3600

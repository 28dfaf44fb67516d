"""Streaming calls as they arrive and end, without blocking on slow readers."""

from __future__ import annotations

import gc
from collections.abc import Callable

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.journal import journal
from mockdriver.journal.entry import CloudCall, Entry
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.waiting import TooFarBehind, watch_calls
from mockdriver.runtime import Runtime, VirtualRuntime
from tests.journal.small_journal import SmallJournal
from tests.runtime.threads import join_all, spin_until
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

SEEDS = seeds(100)
EVERY_CALL = CallFilter()
Summary = tuple[int, str]


def summary(entry: Entry) -> Summary:
    return entry.sequence, entry.code


class _ScriptedCaller(CallContext):
    """A caller that runs `actions` during its first wait, and cancels on its second."""

    def __init__(self, runtime: Runtime, *actions: Callable[[], object]) -> None:
        super().__init__(runtime)
        self._actions = list(actions)

    def wait(self, until_seconds: float | None) -> None:
        if not self._actions:
            self.cancel()
        for action in self._actions:
            action()
        self._actions.clear()
        super().wait(until_seconds)


def watch_events(
    recorder: SmallJournal,
    *actions: Callable[[], object],
    call_filter: CallFilter = EVERY_CALL,
    from_start: bool = False,
) -> list[Entry]:
    """Return the events that a watcher receives while `actions` run."""
    events: list[Entry] = []
    caller = _ScriptedCaller(recorder.runtime, *actions)
    stream = watch_calls(
        recorder.journal, call_filter, caller, recorder.runtime, from_start=from_start
    )
    with pytest.raises(CallerGone):
        events.extend(stream)
    assert recorder.journal._subscribers == ()
    return events


def test_watch_arrival_event_excludes_later_updates_to_the_call() -> None:
    recorder = SmallJournal()

    def detailed_call() -> None:
        entry = recorder.begin(csi_pb2.DeleteVolumeRequest(volume_id="v"))
        entry.faults = ("flaky",)
        entry.cloud_calls.append(CloudCall("attach", ("v",), 1.0, ""))
        recorder.end(entry, "ABORTED", number=10, message="why")

    arrival, end = watch_events(recorder, detailed_call)
    assert arrival.request() == end.request() == {"volume_id": "v"}
    assert (arrival.faults, arrival.cloud_calls, arrival.message) == ((), [], "")
    assert (arrival.code_number, arrival.duration_seconds) == (-1, 0)
    assert (end.faults, end.message, end.code_number) == (("flaky",), "why", 10)
    assert len(end.cloud_calls) == 1


def test_watch_from_start_delivers_existing_calls_first_and_once() -> None:
    recorder = SmallJournal()
    recorder.call()
    running = recorder.begin()
    events = watch_events(recorder, lambda: recorder.end(running), recorder.call, from_start=True)
    assert [summary(entry) for entry in events] == [
        *((1, "OK"), (2, "RUNNING")),
        *((2, "OK"), (3, "RUNNING"), (3, "OK")),
    ]


@pytest.mark.parametrize(
    ("call_filter", "expected"),
    [
        (CallFilter(code="RUNNING"), [(1, "RUNNING"), (2, "RUNNING")]),
        (CallFilter(code="!OK"), [(2, "ABORTED")]),
    ],
)
def test_watch_filter_is_evaluated_separately_when_a_call_arrives_and_ends(
    call_filter: CallFilter, expected: list[Summary]
) -> None:
    recorder = SmallJournal()
    events = watch_events(
        recorder,
        recorder.call,
        lambda: recorder.fail("ABORTED", b"", "Probe"),
        call_filter=call_filter,
    )
    assert [summary(entry) for entry in events] == expected


# ------------------------------------------------------------------------------------------ races


@pytest.mark.parametrize("seed", SEEDS)
def test_concurrent_calls_are_delivered_exactly_once(seed: int) -> None:
    runtime = SeededRuntime(seed)
    recorder = SmallJournal(runtime=runtime)
    caller = CallContext(runtime)
    events: list[Summary] = []

    def watch() -> None:
        stream = watch_calls(recorder.journal, CallFilter(), caller, runtime, from_start=True)
        ends = 0
        for entry in stream:
            events.append(summary(entry))
            ends += entry.ended
            if ends == 4:
                break
        stream.close()  # type: ignore[attr-defined]  # it is a generator

    def two_calls() -> None:
        recorder.call()
        recorder.call()

    runtime.run(two_calls, watch, two_calls)

    assert recorder.journal._subscribers == ()
    assert len(set(events)) == len(events)
    assert {sequence for sequence, code in events if code == "OK"} == {1, 2, 3, 4}
    for sequence in range(1, 5):
        codes = [code for number, code in events if number == sequence]
        assert codes in (["OK"], ["RUNNING", "OK"])


# ----------------------------------------------------------------------------------- slow readers


def test_slow_reader_error_gives_the_sequence_to_resume_after(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(journal, "MAX_BUFFERED_EVENTS", 6)
    recorder = SmallJournal()

    def ten_calls() -> None:
        for _ in range(10):
            recorder.call()

    caller = _ScriptedCaller(recorder.runtime, recorder.call, ten_calls)
    stream = watch_calls(recorder.journal, CallFilter(), caller, recorder.runtime)
    with pytest.raises(TooFarBehind) as behind:
        next(stream)
    assert "has missed 16 messages; resume with after=0" in str(behind.value)
    assert recorder.journal._subscribers == ()


def test_event_buffer_respects_the_journal_byte_limit() -> None:
    recorder = SmallJournal(max_bytes=10_000)
    with recorder.journal.subscribe(CallContext(recorder.runtime)) as (_, take):
        for _ in range(100):
            recorder.call(csi_pb2.DeleteVolumeRequest(volume_id="x" * 1_000))
        buffered, missed = take()
    assert len(buffered) < 20
    assert len(buffered) + missed == 200


def test_idle_watchers_do_not_copy_the_journal() -> None:
    recorder, caller = SmallJournal(), CallContext(VirtualRuntime())
    for _ in range(100):
        recorder.call()
    before = sum(isinstance(item, Entry) for item in gc.get_objects())
    readers = [
        watch_calls(recorder.journal, EVERY_CALL, caller, recorder.runtime, from_start=from_start)
        for from_start in (True, False) * 20
    ]
    assert sum(isinstance(item, Entry) for item in gc.get_objects()) <= before, len(readers)


# ---------------------------------------------------------------------------------- virtual clock


def test_watching_does_not_advance_the_virtual_clock() -> None:
    runtime = VirtualRuntime()
    recorder = SmallJournal(runtime=runtime)
    caller = CallContext(runtime)

    def watch() -> None:
        with pytest.raises(CallerGone):
            list(watch_calls(recorder.journal, CallFilter(), caller, runtime))

    def wait_an_hour() -> None:
        with runtime.working():
            runtime.wait(runtime.event(), 3600)

    with runtime.working():
        watcher = runtime.start(watch, "watcher")
        spin_until(lambda: len(runtime._waiters) == 1)
        waiter = runtime.start(wait_an_hour, "waiter")
        spin_until(lambda: len(runtime._waiters) == 2 or runtime.now() > 0)
        # The clock stands still while any thread is busy, and `working()` marks this one as busy.
        assert runtime.now() == 0
        caller.cancel()
    join_all(watcher, waiter)
    assert runtime.now() == 3600

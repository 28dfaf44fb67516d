"""Watching calls come: each as it arrives and as it ends, and no call ever waits for a reader."""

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
from tests.journal.recorded import SmallJournal
from tests.runtime.threads import finish, spin_until
from tests.seeded_runtime import SeededRuntime

SEEDS = range(100)
EVERY_CALL = CallFilter()
Shown = tuple[int, str]


def shown(moment: Entry) -> Shown:
    return moment.sequence, moment.code


class _During(CallContext):
    """A caller during whose first wait something is done, after which it leaves."""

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


def watched(
    small: SmallJournal,
    *actions: Callable[[], object],
    wanted: CallFilter = EVERY_CALL,
    from_start: bool = False,
) -> list[Entry]:
    """Return what somebody sees who watches while actions are done."""
    found: list[Entry] = []
    caller = _During(small.runtime, *actions)
    stream = watch_calls(small.journal, wanted, caller, small.runtime, from_start=from_start)
    with pytest.raises(CallerGone):
        found.extend(stream)
    assert small.journal._followers == ()
    return found


def test_what_arrives_tells_nothing_of_what_came_later() -> None:
    small = SmallJournal()

    def call_with_all() -> None:
        entry = small.begin(csi_pb2.DeleteVolumeRequest(volume_id="v"))
        entry.faults = ("flaky",)
        entry.cloud_calls.append(CloudCall("attach", ("v",), 1.0, ""))
        small.end(entry, "ABORTED", number=10, message="why")

    arrival, end = watched(small, call_with_all)
    assert arrival.request() == end.request() == {"volume_id": "v"}
    assert (arrival.faults, arrival.cloud_calls, arrival.message) == ((), [], "")
    assert (arrival.code_number, arrival.duration_seconds) == (-1, 0)
    assert (end.faults, end.message, end.code_number) == (("flaky",), "why", 10)
    assert len(end.cloud_calls) == 1


def test_from_the_start_those_in_the_record_come_first_each_once() -> None:
    small = SmallJournal()
    small.call()
    running = small.begin()
    found = watched(small, lambda: small.end(running), small.call, from_start=True)
    assert [shown(moment) for moment in found] == [
        *((1, "OK"), (2, "RUNNING")),
        *((2, "OK"), (3, "RUNNING"), (3, "OK")),
    ]


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        (CallFilter(code="RUNNING"), [(1, "RUNNING"), (2, "RUNNING")]),
        (CallFilter(code="!OK"), [(2, "ABORTED")]),
    ],
)
def test_only_what_matches_at_that_moment_is_seen(
    wanted: CallFilter, expected: list[Shown]
) -> None:
    small = SmallJournal()
    found = watched(small, small.call, lambda: small.fail("ABORTED", b"", "Probe"), wanted=wanted)
    assert [shown(moment) for moment in found] == expected


# ------------------------------------------------------------------------------------------ races


@pytest.mark.parametrize("seed", SEEDS)
def test_nothing_is_missed_and_nothing_comes_twice(seed: int) -> None:
    runtime = SeededRuntime(seed)
    small = SmallJournal(runtime=runtime)
    caller = CallContext(runtime)
    found: list[Shown] = []

    def watch() -> None:
        stream = watch_calls(small.journal, CallFilter(), caller, runtime, from_start=True)
        ends = 0
        for moment in stream:
            found.append(shown(moment))
            ends += moment.ended
            if ends == 4:
                break
        stream.close()  # type: ignore[attr-defined]  # it is a generator

    def two_calls() -> None:
        small.call()
        small.call()

    runtime.run(two_calls, watch, two_calls)

    assert small.journal._followers == ()
    assert len(set(found)) == len(found)
    assert {sequence for sequence, code in found if code == "OK"} == {1, 2, 3, 4}
    for sequence in range(1, 5):
        codes = [code for number, code in found if number == sequence]
        assert codes in (["OK"], ["RUNNING", "OK"])


# ----------------------------------------------------------------------------------- slow readers


def test_a_reader_that_is_too_slow_is_told_where_to_go_on(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(journal, "MAX_BEHIND", 6)
    small = SmallJournal()

    def many() -> None:
        for _ in range(10):
            small.call()

    caller = _During(small.runtime, small.call, many)
    stream = watch_calls(small.journal, CallFilter(), caller, small.runtime)
    with pytest.raises(TooFarBehind) as behind:
        next(stream)
    assert "has missed 16 messages; resume with after=0" in str(behind.value)
    assert small.journal._followers == ()


def test_for_a_reader_that_reads_nothing_no_more_bytes_are_kept_than_for_the_record() -> None:
    small = SmallJournal(max_bytes=10_000)
    with small.journal.following(CallContext(small.runtime)) as (_, take):
        for _ in range(100):
            small.call(csi_pb2.DeleteVolumeRequest(volume_id="x" * 1_000))
        kept, missed = take()
    assert len(kept) < 20
    assert len(kept) + missed == 200


def test_many_readers_of_a_long_record_hold_no_copies_of_it() -> None:
    small, caller = SmallJournal(), CallContext(VirtualRuntime())
    for _ in range(100):
        small.call()
    readers = [
        watch_calls(small.journal, EVERY_CALL, caller, small.runtime, from_start=from_start)
        for from_start in (True, False) * 20
    ]
    assert sum(isinstance(item, Entry) for item in gc.get_objects()) < 300, len(readers)


# ---------------------------------------------------------------------------------- virtual clock


def test_watching_does_not_let_the_clock_of_a_story_jump() -> None:
    runtime = VirtualRuntime()
    small = SmallJournal(runtime=runtime)
    caller = CallContext(runtime)

    def watch() -> None:
        with pytest.raises(CallerGone):
            list(watch_calls(small.journal, CallFilter(), caller, runtime))

    def wait_an_hour() -> None:
        with runtime.working():
            runtime.wait(runtime.event(), 3600)

    with runtime.working():
        watcher = runtime.start(watch, "watcher")
        spin_until(lambda: len(runtime._waiters) == 1)
        waiter = runtime.start(wait_an_hour, "waiter")
        spin_until(lambda: len(runtime._waiters) == 2 or runtime.now() > 0)
        # This block is work that does not wait.
        assert runtime.now() == 0
        caller.cancel()
    finish(watcher, waiter)
    assert runtime.now() == 3600

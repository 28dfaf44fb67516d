"""WallRuntime follows real time. These tests call `advance` on its clock instead of sleeping."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.runtime import Event, WallRuntime
from mockdriver.runtime.wall import _WallEvent
from tests.runtime.threads import join_all, spin_until

HOUR = 3_600.0


def waiter_count(event: Event) -> int:
    assert isinstance(event, _WallEvent)
    return len(event.waiters)


def test_advance_ends_a_timed_wait() -> None:
    runtime = WallRuntime()
    event = runtime.event()
    results: list[bool] = []
    until = runtime.now() + HOUR
    thread = runtime.start(lambda: results.append(runtime.wait(event, until)), "waiter")
    spin_until(lambda: waiter_count(event) == 1)
    runtime.advance(HOUR)
    join_all(thread)
    assert results == [False]
    assert waiter_count(event) == 0


@pytest.mark.parametrize("timed", [False, True], ids=["no-deadline", "deadline"])
def test_event_wakes_all_waiters(timed: bool) -> None:
    runtime = WallRuntime()
    event = runtime.event()
    results: list[bool] = []
    until = runtime.now() + HOUR if timed else None
    threads = [
        runtime.start(lambda: results.append(runtime.wait(event, until)), "waiter")
        for _ in range(8)
    ]
    spin_until(lambda: waiter_count(event) == 8)
    event.set()
    join_all(*threads)
    assert results == [True] * 8
    assert waiter_count(event) == 0


def test_no_wakeup_is_lost_between_alternating_threads() -> None:
    runtime = WallRuntime()
    ping, pong = runtime.event(), runtime.event()
    rounds: list[str] = []

    def player(name: str, mine: Event, theirs: Event) -> Callable[[], None]:
        def play() -> None:
            for _ in range(1_000):
                runtime.wait(mine)
                mine.clear()
                rounds.append(name)
                theirs.set()

        return play

    ping.set()
    join_all(
        runtime.start(player("a", ping, pong), "a"), runtime.start(player("b", pong, ping), "b")
    )
    assert rounds == ["a", "b"] * 1_000


def test_clock_advance_that_races_with_a_wait_still_wakes_the_waiter() -> None:
    runtime = WallRuntime()
    event, started = runtime.event(), runtime.event()
    waits = 0

    def wait() -> None:
        nonlocal waits
        for _ in range(200):
            until = runtime.now() + HOUR
            started.set()
            runtime.wait(event, until)
            waits += 1

    thread = runtime.start(wait, "waiter")
    for _ in range(200):
        runtime.wait(started)
        started.clear()
        # The clock advance must end the wait, even if it happens before or as the wait starts.
        runtime.advance(HOUR)
    join_all(thread)
    assert waits == 200


def test_timed_wait_survives_stopping_and_starting_the_clock() -> None:
    runtime = WallRuntime()
    event = runtime.event()
    results: list[bool] = []
    until = runtime.now() + HOUR
    runtime.stop_clock()
    thread = runtime.start(lambda: results.append(runtime.wait(event, until)), "waiter")
    spin_until(lambda: waiter_count(event) == 1)
    runtime.advance(HOUR / 2)
    assert results == []
    runtime.start_clock()
    runtime.advance(HOUR)
    join_all(thread)
    assert results == [False]


def test_wait_begun_on_a_stopped_clock_expires_after_the_clock_resumes() -> None:
    runtime = WallRuntime()
    event = runtime.event()
    woke_at: list[float] = []
    runtime.stop_clock()
    until = runtime.now() + 0.05

    def wait() -> None:
        runtime.wait(event, until)
        woke_at.append(runtime.now())

    thread = runtime.start(wait, "waiter")
    spin_until(lambda: waiter_count(event) == 1)
    runtime.start_clock()
    join_all(thread)
    assert woke_at[0] >= until


def test_clock_is_monotonic_during_concurrent_stops_and_starts() -> None:
    runtime = WallRuntime()
    backwards: list[tuple[float, float]] = []
    done = False

    def read_clock() -> None:
        last = runtime.now()
        while not done:
            now = runtime.now()
            if now < last:
                backwards.append((last, now))
            last = now

    threads = [runtime.start(read_clock, f"reader-{n}") for n in range(3)]
    for _ in range(2_000):
        runtime.stop_clock()
        runtime.advance(0.001)
        runtime.start_clock()
    done = True
    join_all(*threads)
    assert backwards == []

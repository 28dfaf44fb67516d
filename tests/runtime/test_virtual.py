"""VirtualRuntime's clock skips ahead to the next deadline when no work is active.

Active work is a `runtime.working()` block whose thread is not blocked in `runtime.wait`.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from functools import partial

import pytest

from mockdriver.runtime import Event, Thread, VirtualRuntime
from tests.runtime.threads import join_all, spin_until


def start_workers(runtime: VirtualRuntime, *targets: Callable[[], None]) -> list[Thread]:
    """Start threads that all count as active work before any of them runs."""
    blocks = [runtime.working() for _ in targets]
    for work in blocks:
        work.__enter__()

    def run_worker(target: Callable[[], None], work: AbstractContextManager[None]) -> None:
        with ExitStack() as stack:
            stack.push(work)
            target()

    return [
        runtime.start(partial(run_worker, target, work), "worker")
        for target, work in zip(targets, blocks, strict=True)
    ]


def waiter_count(runtime: VirtualRuntime) -> int:
    return len(runtime._waiters)


def test_clock_starts_at_a_fixed_epoch() -> None:
    assert VirtualRuntime().now() == 0
    assert VirtualRuntime().epoch_seconds == VirtualRuntime().epoch_seconds == 1_767_225_600


def test_clock_is_paused_while_any_work_is_active() -> None:
    runtime = VirtualRuntime()
    log: list[tuple[str, float]] = []

    def sleep() -> None:
        runtime.wait(runtime.event(), until=5)
        log.append(("woke", runtime.now()))

    def work() -> None:
        spin_until(lambda: waiter_count(runtime) == 1 or runtime.now() > 0)
        log.append(("worked", runtime.now()))

    join_all(*start_workers(runtime, sleep, work))
    assert log == [("worked", 0), ("woke", 5)]


def test_wait_in_another_thread_lets_the_clock_skip_during_a_working_block() -> None:
    runtime = VirtualRuntime()
    woke_at: list[float] = []
    call = runtime.working()
    call.__enter__()

    def handle() -> None:
        runtime.wait(runtime.event(), until=5)
        woke_at.append(runtime.now())
        call.__exit__(None, None, None)

    join_all(runtime.start(handle, "handler"))
    assert woke_at == [5]
    # No active work remains, so the clock can skip ahead.
    runtime.wait(runtime.event(), until=6)
    assert runtime.now() == 6


def test_exception_in_a_working_block_releases_the_virtual_clock() -> None:
    runtime = VirtualRuntime()
    with pytest.raises(ZeroDivisionError), runtime.working():
        _ = 1 // 0
    with runtime.working():
        runtime.wait(runtime.event(), until=5)
    assert runtime.now() == 5


def test_clock_skips_from_one_deadline_to_the_next() -> None:
    runtime = VirtualRuntime()
    woke_at: list[float] = []

    def sleeper(deadline: float) -> Callable[[], None]:
        def sleep() -> None:
            runtime.wait(runtime.event(), until=deadline)
            woke_at.append(runtime.now())

        return sleep

    join_all(*start_workers(runtime, *[sleeper(deadline) for deadline in (30, 10, 20, 40)]))
    assert woke_at == [10, 20, 30, 40]


def test_waits_with_the_same_deadline_wake_at_the_same_time() -> None:
    """A thread that immediately waits again must not advance the clock before the others run."""
    for _ in range(100):
        runtime = VirtualRuntime()
        woke_at: list[float] = []

        def sleep_twice(runtime: VirtualRuntime = runtime) -> None:
            runtime.wait(runtime.event(), until=5)
            runtime.wait(runtime.event(), until=9)

        def sleep_once(runtime: VirtualRuntime = runtime, woke_at: list[float] = woke_at) -> None:
            runtime.wait(runtime.event(), until=5)
            woke_at.append(runtime.now())

        join_all(*start_workers(runtime, sleep_twice, sleep_once, sleep_twice, sleep_once))
        assert woke_at == [5, 5]
        assert runtime.now() == 9


def test_woken_thread_counts_as_active_before_it_runs() -> None:
    """The clock must not skip ahead between `event.set()` and the waiting thread's wakeup."""
    for _ in range(100):
        runtime = VirtualRuntime()
        event = runtime.event()
        woke_at: list[float] = []

        def wait(
            runtime: VirtualRuntime = runtime,
            event: Event = event,
            woke_at: list[float] = woke_at,
        ) -> None:
            runtime.wait(event)
            woke_at.append(runtime.now())

        def wake_and_sleep(runtime: VirtualRuntime = runtime, event: Event = event) -> None:
            spin_until(lambda: waiter_count(runtime) == 1)
            event.set()
            runtime.wait(runtime.event(), until=5)

        join_all(*start_workers(runtime, wait, wake_and_sleep))
        assert woke_at == [0]
        assert runtime.now() == 5


def test_event_wakes_all_waiters_without_moving_the_clock() -> None:
    runtime = VirtualRuntime()
    event = runtime.event()
    results: list[bool] = []

    def wait() -> None:
        results.append(runtime.wait(event))

    def wait_with_deadline() -> None:
        results.append(runtime.wait(event, until=60))

    def wake() -> None:
        spin_until(lambda: waiter_count(runtime) == 4)
        event.set()

    join_all(*start_workers(runtime, wait, wait_with_deadline, wait, wait_with_deadline, wake))
    assert results == [True] * 4
    assert runtime.now() == 0
    assert waiter_count(runtime) == 0


def test_advance_wakes_only_waits_whose_deadline_has_passed() -> None:
    runtime = VirtualRuntime()
    event = runtime.event()
    results: dict[float, bool] = {}

    def sleeper(deadline: float) -> Callable[[], None]:
        def sleep() -> None:
            results[deadline] = runtime.wait(event, until=deadline)

        return sleep

    # This thread counts as active work, so only `advance` moves the clock.
    with runtime.working():
        near, exact, far = start_workers(runtime, sleeper(5), sleeper(10), sleeper(10.5))
        spin_until(lambda: waiter_count(runtime) == 3)
        runtime.advance(10)
        join_all(near, exact)
        assert results == {5: False, 10: False}
        assert waiter_count(runtime) == 1
        event.set()
        join_all(far)
    assert results == {5: False, 10: False, 10.5: True}
    assert runtime.now() == 10


def test_settle_waits_until_other_threads_block_and_does_not_move_the_clock() -> None:
    runtime = VirtualRuntime()
    log: list[tuple[str, float]] = []

    def work_and_wait() -> None:
        spin_until(lambda: len(runtime._settling) == 1)
        log.append(("worked", runtime.now()))
        runtime.wait(runtime.event(), until=5)
        log.append(("woke", runtime.now()))

    with runtime.working():
        threads = start_workers(runtime, work_and_wait)
        runtime.settle()
        log.append(("settled", runtime.now()))
    join_all(*threads)
    assert log == [("worked", 0), ("settled", 0), ("woke", 5)]


def test_stopped_clock_does_not_skip_ahead_until_started() -> None:
    runtime = VirtualRuntime()
    event = runtime.event()
    results: list[bool] = []

    def wait() -> None:
        with runtime.working():
            results.append(runtime.wait(event, 10))

    runtime.stop_clock()
    thread = runtime.start(wait, "waiter")
    spin_until(lambda: len(runtime._waiters) == 1)
    assert runtime.now() == 0
    runtime.start_clock()
    join_all(thread)
    assert (results, runtime.now()) == ([False], 10)

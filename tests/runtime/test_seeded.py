"""SeededRuntime runs one thread at a time, in an order that the seed determines."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest

from tests.seeded_runtime import Deadlock, SeededRuntime
from tests.seeds import seeds

SEEDS = seeds(20)
MANY_SEEDS = range(50)
"""Seeds for tests that must observe every possible outcome. Even `make check` runs all of them."""


def trace(seed: int) -> list[str]:
    """Run three threads that use every synchronization primitive, and return a log of steps."""
    runtime = SeededRuntime(seed)
    lock, event = runtime.lock(), runtime.event()
    steps: list[str] = []

    def step(name: str, action: str) -> None:
        steps.append(f"{runtime.now():g} {name} {action}")

    def worker(name: str) -> Callable[[], None]:
        def work() -> None:
            for number in range(3):
                with lock:
                    step(name, f"locked {number}")
            event.set()
            runtime.wait(runtime.event(), until=runtime.now() + len(name))
            step(name, "slept")

        return work

    def starter() -> None:
        runtime.wait(event)
        step("starter", "woke")
        child = runtime.start(lambda: step("child", "ran"), "child")
        child.join()
        step("starter", "joined")

    runtime.run(worker("a"), worker("bb"), starter)
    return steps


# ----------------------------------------------------------------------------------------- order


@pytest.mark.parametrize("seed", seeds(5))
def test_same_seed_gives_the_same_schedule(seed: int) -> None:
    assert trace(seed) == trace(seed)


def test_each_thread_runs_first_for_some_seed() -> None:
    def first(seed: int) -> str:
        order: list[str] = []
        SeededRuntime(seed).run(*[partial(order.append, name) for name in "abc"])
        return order[0]

    assert {first(seed) for seed in MANY_SEEDS} == {"a", "b", "c"}


# ------------------------------------------------------------------------------- scheduling points


def count_without_lock(seed: int, operation: Callable[[SeededRuntime], object]) -> int:
    """Increment a counter from two threads, calling `operation` between each read and write."""
    runtime = SeededRuntime(seed)
    total = 0

    def count() -> None:
        nonlocal total
        value = total
        operation(runtime)
        total = value + 1

    runtime.run(count, count)
    return total


def acquire_lock(runtime: SeededRuntime) -> None:
    with runtime.lock():
        pass


SCHEDULING_POINTS: dict[str, Callable[[SeededRuntime], object]] = {
    "lock": acquire_lock,
    "event-set": lambda runtime: runtime.event().set(),
    "expired-wait": lambda runtime: runtime.wait(runtime.event(), until=0),
    "thread-start": lambda runtime: runtime.start(lambda: None, "child"),
    "clock-advance": lambda runtime: runtime.advance(0),
}


@pytest.mark.parametrize("name", SCHEDULING_POINTS)
def test_each_synchronization_primitive_allows_a_thread_switch(name: str) -> None:
    """Some seeds switch threads at the primitive and lose an update, and others do not."""
    assert {count_without_lock(seed, SCHEDULING_POINTS[name]) for seed in MANY_SEEDS} == {1, 2}


# ---------------------------------------------------------------------------------------- deadlock


def test_endless_wait_raises_deadlock_with_the_thread_name() -> None:
    runtime = SeededRuntime(seed=0)
    with pytest.raises(Deadlock, match="task-0"):
        runtime.run(lambda: _wait_forever(runtime))


def _wait_forever(runtime: SeededRuntime) -> None:
    runtime.wait(runtime.event())


def test_opposite_lock_orders_deadlock_only_for_some_seeds() -> None:
    def completes(seed: int) -> bool:
        runtime = SeededRuntime(seed)
        left, right = runtime.lock(), runtime.lock()

        def left_first() -> None:
            with left, right:
                pass

        def right_first() -> None:
            with right, left:
                pass

        try:
            runtime.run(left_first, right_first)
        except Deadlock:
            return False
        return True

    assert {completes(seed) for seed in MANY_SEEDS} == {True, False}


# ------------------------------------------------------------------------------------------- clock


@pytest.mark.parametrize("seed", SEEDS)
def test_clock_skips_from_one_deadline_to_the_next(seed: int) -> None:
    runtime = SeededRuntime(seed)
    woke_at: list[float] = []

    def sleep_until(deadline: float) -> Callable[[], None]:
        def sleep() -> None:
            runtime.wait(runtime.event(), until=deadline)
            woke_at.append(runtime.now())

        return sleep

    runtime.run(sleep_until(30), sleep_until(10), sleep_until(20), sleep_until(10))
    assert woke_at == [10, 10, 20, 30]


@pytest.mark.parametrize("seed", SEEDS)
def test_advance_wakes_only_waits_whose_deadline_has_passed(seed: int) -> None:
    runtime = SeededRuntime(seed)
    never = runtime.event()
    woke: list[float] = []

    def sleep_until(deadline: float) -> Callable[[], None]:
        def sleep() -> None:
            runtime.wait(never, until=deadline)
            woke.append(runtime.now())

        return sleep

    def advance() -> None:
        runtime.advance(15)

    runtime.run(sleep_until(10), sleep_until(20), advance)
    # The clock does not skip to 10 first, because the advancing thread is always runnable.
    assert woke == [15, 20]

"""Behavior that WallRuntime, VirtualRuntime and SeededRuntime share."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.runtime import Runtime, VirtualRuntime, WallRuntime
from tests.seeded_runtime import SeededRuntime

RuntimeFactory = Callable[[int], Runtime]

RUNTIMES: list[RuntimeFactory] = [SeededRuntime, VirtualRuntime, WallRuntime]

pytestmark = pytest.mark.parametrize(
    "new_runtime", RUNTIMES, ids=["SeededRuntime", "VirtualRuntime", "WallRuntime"]
)


def numbers(runtime: Runtime, purpose: str) -> list[float]:
    source = runtime.random(purpose)
    return [source.random() for _ in range(5)]


def test_random_numbers_depend_only_on_seed_and_purpose(new_runtime: RuntimeFactory) -> None:
    assert numbers(new_runtime(7), "jitter") == numbers(new_runtime(7), "jitter")
    assert numbers(new_runtime(7), "jitter") != numbers(new_runtime(8), "jitter")


def test_different_purposes_get_different_random_numbers(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(7)
    assert numbers(runtime, "jitter") != numbers(runtime, "faults")


def test_all_runtimes_generate_the_same_random_numbers(new_runtime: RuntimeFactory) -> None:
    assert numbers(new_runtime(7), "jitter") == numbers(VirtualRuntime(7), "jitter")


def test_advance_moves_the_clock_forward(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(0)
    before = runtime.now()
    runtime.advance(3_600)
    assert runtime.now() - before >= 3_600


def test_clock_never_moves_backwards(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(0)
    runtime.advance(10)
    before = runtime.now()
    runtime.advance(-5)
    assert runtime.now() >= before


def test_event_can_be_set_and_cleared(new_runtime: RuntimeFactory) -> None:
    event = new_runtime(0).event()
    event.set()
    event.set()
    assert event.is_set()
    event.clear()
    assert not event.is_set()


def test_wait_on_a_set_event_returns_true_immediately(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(0)
    event = runtime.event()
    event.set()
    assert runtime.wait(event)
    assert runtime.wait(event, until=runtime.now() + 3_600)
    assert runtime.now() < 3_600


def test_wait_with_a_past_deadline_returns_false_immediately(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(0)
    runtime.advance(10)
    assert not runtime.wait(runtime.event(), until=5)


def test_lock_is_released_when_its_block_raises(new_runtime: RuntimeFactory) -> None:
    lock = new_runtime(0).lock()
    with pytest.raises(ZeroDivisionError), lock:
        _ = 1 // 0
    with lock:
        pass


def test_stopped_clock_moves_only_with_advance(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(0)
    runtime.stop_clock()
    assert runtime.clock_is_stopped()
    before = runtime.now()
    assert runtime.now() == before
    runtime.advance(5)
    assert runtime.now() == before + 5


def test_restarted_clock_resumes_from_its_last_reading(new_runtime: RuntimeFactory) -> None:
    runtime = new_runtime(0)
    runtime.advance(10)
    runtime.stop_clock()
    runtime.advance(5)
    stopped_at = runtime.now()
    runtime.start_clock()
    assert not runtime.clock_is_stopped()
    assert stopped_at <= runtime.now() < stopped_at + 60

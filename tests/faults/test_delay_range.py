"""A fault with `max_delay` adds a random but reproducible latency."""

import pytest

from mockdriver.cloud import CallContext
from mockdriver.faults.unused_keys import unused_keys
from mockdriver.runtime import VirtualRuntime
from mockdriver.validation.errors import InvalidInput
from tests.faults.calls import RPC, engine, make_fault, publish


def latencies(**keys):
    runtime, results = VirtualRuntime(), []
    faults = engine(make_fault(rpc=RPC, **keys), runtime=runtime)
    with runtime.working():
        for _ in range(200):
            started = runtime.now()
            if chosen := faults.choose(publish()):
                chosen.wait(CallContext(runtime))
                results.append(runtime.now() - started)
    return results


def test_random_fault_delay_covers_its_range_and_depends_on_the_seed():
    first = latencies(delay_seconds=1, max_delay_seconds=3)

    assert 1 <= min(first) < 1.1
    assert 2.9 < max(first) <= 3
    assert first == latencies(delay_seconds=1, max_delay_seconds=3)
    assert first != latencies(delay_seconds=1, max_delay_seconds=3, seed=1)


def test_random_fault_delay_is_independent_of_the_probability_draw():
    assert max(latencies(max_delay_seconds=1, probability=0.3)) > 0.9


def test_max_delay_can_equal_the_delay():
    assert set(latencies(delay_seconds=2, max_delay_seconds=2, times=2)) == {2}


def test_seed_of_a_random_delay_gets_no_warning():
    assert not list(unused_keys(make_fault(rpc=RPC, max_delay_seconds=1, seed=1)))


def test_max_delay_below_delay_is_rejected():
    with pytest.raises(InvalidInput, match=r"max_delay.*at least the delay, 2s"):
        latencies(delay_seconds=2, max_delay_seconds=1)

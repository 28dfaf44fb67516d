import asyncio
from itertools import pairwise
from random import Random

import pytest

from mockdriver.sidecar.errors import LookupFailed, StaleSnapshot
from mockdriver.sidecar.work_queue import WorkQueue


class Harness:
    def __init__(self, runner):
        self.runner = runner
        self.times, self.errors, self.latency = [], [], 0
        self.queue = WorkQueue(self.reconcile, 1, 8, Random(0))
        self.workers = [runner.get_loop().create_task(self.queue.run_worker()) for _ in range(2)]

    async def reconcile(self, node, *, refresh):
        self.times.append(self.runner.get_loop().time())
        await asyncio.sleep(self.latency)
        if self.errors:
            raise self.errors.pop(0)

    def track(self, *names, pending=False):
        for name in names:
            self.soon(lambda name=name: self.queue.track(name, name, pending=pending))

    def soon(self, function, *arguments):
        self.runner.get_loop().call_soon(function, *arguments)

    def run(self, seconds):
        self.runner.run(asyncio.sleep(seconds))


@pytest.fixture
def harness(runner):
    return Harness(runner)


def test_pending_registration_is_retried_with_capped_backoff(harness):
    harness.errors = [LookupFailed()] * 5
    harness.track("a", pending=True)
    harness.run(1000)
    assert harness.times == [0, 1, 3, 7, 15, 23]


def test_stale_lookup_is_repeated_without_backoff(harness):
    harness.errors = [StaleSnapshot()]
    harness.track("a", pending=True)
    harness.run(1000)
    assert harness.times == [0, 0]


def test_failed_lookup_is_not_retried_after_the_node_leaves_the_queue(harness):
    harness.errors, harness.latency = [LookupFailed()], 2
    harness.track("a", pending=True)
    harness.run(1)
    harness.queue.forget("a")
    harness.run(1000)
    assert harness.times == [0]


def test_first_refreshes_are_spread_over_the_period(harness):
    harness.track(*map(str, range(1000)))
    harness.soon(harness.queue.set_period, 100)
    harness.run(80)
    for start in range(0, 80, 20):
        assert 160 < sum(start <= time < start + 20 for time in harness.times) < 240


@pytest.mark.parametrize("errors", [0, 1000])
def test_refresh_interval_has_20_percent_jitter_even_after_a_failure(harness, errors):
    harness.errors = [LookupFailed() for _ in range(errors)]
    harness.queue.set_period(100)
    harness.track("a")
    harness.run(20_000)
    intervals = [later - earlier for earlier, later in pairwise(harness.times)]
    assert 80 <= min(intervals) < 82
    assert 118 < max(intervals) <= 120


def test_changed_refresh_period_takes_effect_immediately(harness):
    harness.queue.set_period(10)
    harness.track("a")
    harness.soon(harness.queue.set_period, None)
    harness.run(1000)
    assert harness.times == []
    harness.soon(harness.queue.set_period, 10)
    harness.run(10)
    assert len(harness.times) == 1


def test_refreshes_requested_during_a_lookup_are_merged_into_one_more_lookup(harness):
    harness.latency = 2
    harness.queue.set_period(10**6)
    harness.track("a", pending=True)
    harness.run(1)

    async def ten_failed_attaches():
        await asyncio.gather(*(harness.queue.refresh_now("a") for _ in range(10)))

    harness.runner.run(ten_failed_attaches())
    assert harness.times == [0, 2]
